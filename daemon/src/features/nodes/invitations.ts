// The tokens with which machines may join, and the TCP port on which they do. The port is open only while there is a token. Tokens are kept in memory.
import { randomBytes } from "node:crypto";
import { BlockList } from "node:net";
import { errorText, type Logger, Mutex } from "@systole/core/ports";
import { errnoOf } from "@systole/core/errors";
import type { Socket, OpenPort, Machine, System } from "../../kit/machine.js";
import { familyOf } from "../../kit/subnets.js";
import { type Cancel, after, background, pause } from "../../kit/time.js";
import { acceptChannel, type JoinChannel, REFUSAL } from "./join-channel.js";
import type { FromNode } from "./join-messages.js";

/** A connection that has not proven a token holds one of few places, for at least `refusalMs`. That bounds the rate of guesses. */
export const JOIN_LIMITS = {
  /** @limit Commands: Open invitations of a node. */
  tokens: 100,
  strangers: 16,
  strangersOfOneAddress: 2,
  refusalMs: 1000,
  proofMs: 5000,
  /** A machine that stays silent for this long has failed. Its operator may have to answer a question. */
  silenceMs: 180_000,
} as const;
const LOG_EVERY_MS = 60_000;

export interface Guest {
  readonly channel: JoinChannel<FromNode>;
  /** The address from which it connects. */
  readonly address: string;
  /** Aborts when its token ends. The connection is closed then. */
  readonly signal: AbortSignal;
}

interface InvitationsInit {
  readonly log: Logger;
  /** The addresses of the groups. Clients reach those, so the port is not opened there. */
  readonly served: () => readonly string[];
  /** Resolves to whether the machine has joined. Called for one machine at a time. */
  readonly admit: (guest: Guest) => Promise<boolean>;
}

/** Serves the owner of a token that is not for joining. Never rejects. */
type TokenHandler = (channel: JoinChannel<unknown>) => Promise<void>;

export function newToken(): string {
  return randomBytes(16).toString("hex");
}

export class Invitations {
  /** Each with the timer that ends it. */
  private readonly tokens = new Map<string, Cancel>();
  private readonly handlers = new Map<string, TokenHandler>();
  private readonly strangers: string[] = [];
  private readonly sockets = new Set<Socket>();
  private readonly admissions = new Mutex();
  private readonly openings = new Mutex();
  private servers: readonly OpenPort[] = [];
  /** The join that is under way. */
  private current: { readonly token: string; readonly join: AbortController } | undefined;
  private refusals = { times: 0, loggedAtMs: -Infinity };

  constructor(
    private readonly machine: Machine,
    private readonly init: InvitationsInit,
  ) {}

  /** Resolves to whether a token is new. Rejects if the port cannot be opened. */
  open(tokens: readonly string[], forMs: number, port: number, handler?: TokenHandler): Promise<boolean> {
    return this.openings.run(async () => {
      const fresh = tokens.filter((token) => !this.tokens.has(token));
      if (this.tokens.size + fresh.length > JOIN_LIMITS.tokens)
        throw new Error(
          `at most ${JOIN_LIMITS.tokens} tokens can be open; \`systole invite --revoke\` ends all`,
        );
      if (this.servers.length === 0) this.servers = await this.listen(port);
      for (const token of tokens) {
        if (handler !== undefined) this.handlers.set(token, handler);
        this.tokens.get(token)?.();
        this.tokens.set(
          token,
          after(this.machine.clock, forMs, () => this.end(token)),
        );
      }
      if (handler === undefined) this.init.log.info("join.invited", { tokens: tokens.length, forMs, port });
      return fresh.length > 0;
    });
  }

  /** Ends all tokens, and the join that is under way. Returns the number of tokens. */
  revoke(): number {
    const { size } = this.tokens;
    for (const token of this.tokens.keys()) this.end(token);
    return size;
  }

  /** Runs `work` while no machine joins. */
  inTurn(work: () => Promise<void>): Promise<void> {
    return this.admissions.run(work);
  }

  close(): void {
    this.current = undefined;
    this.revoke();
    for (const socket of this.sockets) socket.destroy();
  }

  private end(token: string): void {
    this.tokens.get(token)?.();
    this.tokens.delete(token);
    this.handlers.delete(token);
    if (this.current?.token === token) this.current.join.abort(new Error(ENDED));
    if (this.tokens.size > 0) return;
    for (const server of this.servers) void server.close();
    this.servers = [];
  }

  private async listen(port: number): Promise<readonly OpenPort[]> {
    const servers: OpenPort[] = [];
    const failed = (error: Error): void =>
      this.init.log.warn("join.port-failed", { reason: errorText(error) });
    for (const host of ownAddresses(this.machine.system, this.init.served())) {
      try {
        servers.push(
          await this.machine.sockets.listen({ host, port }, (socket) => void this.serve(socket), { failed }),
        );
      } catch (error) {
        // The address has just gone, or IPv6 still checks that no other host has it.
        if (errnoOf(error) === "EADDRNOTAVAIL") continue;
        for (const opened of servers) void opened.close();
        throw new Error(`TCP port ${port}, on which machines join, cannot be opened: ${errorText(error)}`, {
          cause: error,
        });
      }
    }
    return servers;
  }

  private async serve(socket: Socket): Promise<void> {
    const address = (socket.remoteAddress ?? "").replace(/^::ffff:(?=\d+\.)/, "");
    this.sockets.add(socket);
    socket.on("error", () => undefined).on("close", () => this.sockets.delete(socket));
    const proven = await this.prove(socket, address);
    const handler = this.handlers.get(proven?.token ?? "");
    if (proven !== undefined && handler !== undefined) {
      this.end(proven.token);
      await handler(proven.channel);
    } else if (proven !== undefined) {
      const { channel, token } = proven;
      await this.inTurn(async () => {
        // An operator may take minutes to answer, but a machine that is gone must not hold the join open.
        socket
          .setKeepAlive(true, 5000)
          .setTimeout(JOIN_LIMITS.silenceMs, () =>
            socket.destroy(new Error("the machine has stopped responding")),
          );
        if (!this.tokens.has(token)) return channel.send({ say: "failed", reason: USED });
        const join = new AbortController();
        join.signal.addEventListener("abort", () => {
          channel.send({ say: "failed", reason: ENDED, isPending: true });
          socket.end(() => socket.destroy(new Error(ENDED)));
        });
        this.current = { token, join };
        const hasJoined = await this.init.admit({ channel, address, signal: join.signal });
        this.current = undefined;
        if (hasJoined) this.end(token);
      });
    }
    socket.end(() => socket.destroy());
  }

  private async prove(socket: Socket, address: string): ReturnType<typeof acceptChannel<FromNode>> {
    const { strangers } = this;
    const ofAddress = strangers.filter((one) => one === address).length;
    if (strangers.length >= JOIN_LIMITS.strangers || ofAddress >= JOIN_LIMITS.strangersOfOneAddress)
      return undefined;
    strangers.push(address);
    const cancelLimit = after(this.machine.clock, JOIN_LIMITS.proofMs, () => socket.destroy());
    const proven = await acceptChannel<FromNode>(socket, () => this.tokens.keys()).catch(() => undefined);
    cancelLimit();
    if (proven === undefined) {
      this.logRefusal(address);
      await pause(background(this.machine.clock), JOIN_LIMITS.refusalMs);
      socket.write(REFUSAL);
    }
    strangers.splice(strangers.indexOf(address), 1);
    return proven;
  }

  private logRefusal(from: string): void {
    const times = (this.refusals.times += 1);
    if (this.machine.clock.nowMs() - this.refusals.loggedAtMs < LOG_EVERY_MS) return;
    this.refusals = { times: 0, loggedAtMs: this.machine.clock.nowMs() };
    this.init.log.warn("join.token-refused", { from, times });
  }
}

function ownAddresses(system: System, served: readonly string[]): readonly string[] {
  const omitted = new BlockList();
  for (const address of served) omitted.addAddress(address, familyOf(address));
  const own = Object.entries(system.interfaces()).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ address }) => !omitted.check(address, familyOf(address)))
      .map(({ address, scopeid = 0 }) => (scopeid === 0 ? address : `${address}%${name}`)),
  );
  return [...new Set(own)];
}

const ENDED = "the token has expired or was revoked; `systole invite` on a node makes another";
const USED = "another machine has used the token meanwhile; `systole invite` on a node makes another";
