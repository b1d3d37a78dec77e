// A quorum of hosts that answer a ping: a node that reaches enough of them may serve. It never denies, because a missing answer means that this node
// is cut off, not that another node serves.
import {
  type Clock,
  type EchoReply,
  type EchoSocket,
  type IpFamily,
  type Network,
  type Quorum,
  type QuorumAnswer,
  type QuorumQuestion,
  type Startable,
  errorText,
  sameBytes,
} from "@systole/sdk";
import * as v from "valibot";

/** Host names are not allowed, because a node that is cut off cannot resolve them. */
const Target = v.pipe(v.string(), v.ip("must be an IPv4 or IPv6 address, not a name"));

export const PingQuorumConfig = v.pipe(
  v.strictObject({
    /** Addresses of hosts outside the cluster, such as routers. Choose hosts that clients need too. */
    targets: v.pipe(
      v.array(Target),
      v.minLength(1, "must have at least one target"),
      v.maxLength(16, "at most 16 targets"),
      v.check((targets) => new Set(targets).size === targets.length, "must not have the same target twice"),
    ),
    /** Number of targets that must answer. */
    need: v.optional(v.pipe(v.number(), v.integer(), v.minValue(1, "must be at least 1")), 1),
    /** Time limit for the answers, in ms. Three echo requests are sent within it. */
    deadlineMs: v.optional(v.pipe(v.number(), v.integer(), v.minValue(10), v.maxValue(10_000)), 300),
  }),
  v.check(
    ({ targets, need }) => need <= targets.length,
    "need must not be greater than the number of targets",
  ),
);
export type PingQuorumConfig = v.InferOutput<typeof PingQuorumConfig>;

/** Number of echo requests to each target within the deadline, because one may be lost. */
const ECHOES = 3;
const TOKEN_BYTES = 16;

export class PingQuorum implements Quorum, Startable {
  readonly #config: PingQuorumConfig;
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #sockets = new Map<IpFamily, EchoSocket>();
  #onReply: ((reply: EchoReply) => void) | undefined;
  #sequence = 0;

  constructor(config: PingQuorumConfig, network: Network, clock: Clock) {
    this.#config = config;
    this.#network = network;
    this.#clock = clock;
  }

  /** Throws `NETWORK_UNSUPPORTED` if this process may not send echo requests. */
  async start(signal: AbortSignal): Promise<void> {
    for (const family of new Set(this.#config.targets.map(familyOf))) {
      const socket = await this.#network.sockets.openEcho(family, signal);
      socket.onReply((reply) => this.#onReply?.(reply));
      this.#sockets.set(family, socket);
    }
  }

  async stop(): Promise<void> {
    const sockets = [...this.#sockets.values()];
    this.#sockets.clear();
    await Promise.all(sockets.map((socket) => socket.close()));
  }

  async ask(_question: QuorumQuestion, signal: AbortSignal): Promise<QuorumAnswer> {
    const { need, deadlineMs } = this.#config;
    try {
      const targets = await this.#remoteTargets();
      const answered = await this.#ping(targets, signal);
      if (answered >= need) return { kind: "granted" };
      const reason = `${answered} of ${targets.length} targets answered within ${deadlineMs} ms; required: ${need}`;
      return { kind: "unreachable", reason };
    } catch (error) {
      return { kind: "unreachable", reason: errorText(error) };
    }
  }

  async check(signal: AbortSignal): Promise<string | undefined> {
    const answer = await this.ask({ self: "", nodes: [], alive: [] }, signal);
    return answer.kind === "unreachable" ? answer.reason : undefined;
  }

  /** Returns the targets without this host's own addresses, which always answer. */
  async #remoteTargets(): Promise<readonly string[]> {
    const own = new Set((await this.#network.addresses.list()).map(({ address }) => address));
    return this.#config.targets.filter((target) => !own.has(target));
  }

  /** Resolves to the number of targets that have answered: when it is sufficient, or at the deadline. */
  #ping(targets: readonly string[], signal: AbortSignal): Promise<number> {
    const { need, deadlineMs } = this.#config;
    const token = crypto.getRandomValues(new Uint8Array(TOKEN_BYTES));
    const answered = new Set<string>();
    return new Promise((resolve) => {
      const startMs = this.#clock.nowMs();
      const end = (): void => {
        for (const cancel of cancels) cancel();
        signal.removeEventListener("abort", end);
        this.#onReply = undefined;
        resolve(answered.size);
      };
      const send = (): void => {
        for (const target of targets) if (!answered.has(target)) this.#send(target, token);
      };
      const cancels = [
        ...Array.from({ length: ECHOES - 1 }, (_, index) =>
          this.#clock.wakeAt(startMs + ((index + 1) * deadlineMs) / ECHOES, send),
        ),
        this.#clock.wakeAt(startMs + deadlineMs, end),
      ];
      if (signal.aborted) return end();
      signal.addEventListener("abort", end);
      this.#onReply = ({ from, data }) => {
        if (!targets.includes(from) || !sameBytes(data, token)) return;
        answered.add(from);
        if (answered.size >= need) end();
      };
      send();
    });
  }

  /** Ignores errors, which have the same effect as a missing answer. */
  #send(target: string, token: Uint8Array): void {
    this.#sequence = (this.#sequence + 1) % 65_536;
    const sent = this.#sockets.get(familyOf(target))?.send(target, this.#sequence, token);
    sent?.catch(() => undefined);
  }
}

function familyOf(address: string): IpFamily {
  return address.includes(":") ? 6 : 4;
}
