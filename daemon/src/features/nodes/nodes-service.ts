// The service `nodes`, and its work in the daemon: invitations, and the end of a join that the last daemon has left unfinished.
import { isIP, isIPv6 } from "node:net";
import type { ClusterModel } from "@systole/core";
import { errorText } from "@systole/core/ports";
import * as v from "valibot";
import { runSystole } from "../../kit/run-systole.js";
import { every, pause } from "../../kit/time.js";
import { DEFAULT_UDP_PORT } from "../../node/config/cluster-settings.js";
import { SUBPROCESS_TIMEOUT_MS } from "../../node/peers/node-subprocess.js";
import { oncePerDaemon } from "../../node/peers/once-per-daemon.js";
import type { DaemonContext, Service, ServiceContext } from "../../node/peers/service.js";
import { addressesIn } from "../../node/reconfigure/edit-systole-yaml.js";
import { isChanging, recordedIn } from "../../node/reconfigure/revision.js";
import { Admission, type Members, pendingJoin } from "./admission.js";
import { type Guest, Invitations, newToken } from "./invitations.js";
import type { Invitation } from "./join-messages.js";
import { firstMedium } from "./offer.js";
import { failoverSentence, hasQuorum, quorumSentence } from "../../node/config/quorum-sentence.js";
import { TOKEN_MS } from "./tokens.js";

/** What `systole node delete --json` prints if it has certainly changed nothing. */
const Refusal = v.object({ ok: v.literal(false), mayStillHappen: v.optional(v.never()) });

const TICKET = { forMs: 30_000, pulseMs: 1000 } as const;
const WITHDRAWAL = { attempts: 30, pauseMs: 5000 } as const;

const Question = v.variant("ask", [
  /** Without tokens, the node makes one. Answered with `Invited`. */
  v.object({ ask: v.literal("invite"), tokens: v.array(v.string()), forMs: v.number() }),
  /** Refused as `invite` would be. Answered with whether the cluster has a quorum. */
  v.object({ ask: v.literal("may-invite") }),
  /** Answered with a boolean. */
  v.object({ ask: v.literal("has-joined"), node: v.string() }),
  /** Answered with the number of tokens that have ended. */
  v.object({ ask: v.literal("revoke") }),
  /** Answered with `Members`. */
  v.object({ ask: v.literal("members") }),
  /** Revokes the keys of a member in the cluster state. Answered with an `Answer`. */
  v.object({ ask: v.literal("vacate"), node: v.string() }),
  /** Deletes the calling node, within `timeout` seconds. Answered with an `Answer`. */
  v.object({ ask: v.literal("leave"), timeout: v.number() }),
  /** Answered with a `LeaveTicket`. A connection with it counts as `leave`, and outlasts the caller's daemon. */
  v.object({ ask: v.literal("leave-ticket"), timeout: v.number() }),
  /** Answered with a sentence. */
  v.object({ ask: v.literal("quorum") }),
]);
export type NodesQuestion = v.InferOutput<typeof Question>;
export type Invited = Invitation & { readonly changed: boolean };
export type LeaveTicket = { readonly host: string; readonly port: number; readonly token: string };

export const nodesService: Service<NodesQuestion> = {
  input: Question,
  forReaders: () => false,
  answer: async (question, context) => {
    if (question.ask === "invite") return receptionOf(context).invite(question.tokens, question.forMs);
    if (question.ask === "may-invite")
      return receptionOf(context)
        .admission.systoleYaml()
        .then(() => hasQuorum(context.model()));
    if (question.ask === "has-joined") return receptionOf(context).admission.hasJoined(question.node);
    if (question.ask === "revoke") return receptionOf(context).invitations.revoke();
    if (question.ask === "quorum") return promiseOf(context);
    if (question.ask === "leave") return deleteCaller(question.timeout, context);
    if (question.ask === "leave-ticket")
      return receptionOf(context).ticket(() => deleteCaller(question.timeout, context));
    if (question.ask === "vacate") {
      const change = { kind: "members", members: { keys: { [question.node]: [] } } } as const;
      return context.handle.request({ kind: "record", change, recordOnly: true }, context.signal);
    }
    await context.requests.shared?.followed();
    const active = context.handle
      .status()
      .nodes.flatMap(({ name, state }) => (state === "active" ? name : []));
    const joining = (await pendingJoin(context))?.node;
    return { configured: [...context.model().nodes], active, joining, followsRecord: true } satisfies Members;
  },
};

function promiseOf({ model, handle }: ServiceContext): string {
  const members = model().groups.flatMap(({ resources }) => resources);
  return members.some(({ agent }) => handle.agent?.(agent)?.supports.replication === true)
    ? failoverSentence(model(), handle.status().policy.agreement?.by === "consensus")
    : quorumSentence(model());
}

/** It ignores the signal of the call, because the caller's daemon ends halfway. `leave` has refused a loss of commits already, unless it was forced. */
async function deleteCaller(
  timeout: number,
  { machine, from, directories, handle }: ServiceContext,
): Promise<unknown> {
  const before = recordedIn(handle.status())?.encoded;
  const options = ["--json", "--accept-loss", "--timeout", String(timeout), "--run-dir", directories.run];
  const { document, stderr } = await runSystole(machine, ["node", "delete", ...options, "--", from], {
    timeoutMs: timeout * 1000 + SUBPROCESS_TIMEOUT_MS,
  });
  if (!v.is(Refusal, document)) return document ?? { ok: false, reason: stderr.trim() };
  const isCollision = isChanging(handle.status()) || recordedIn(handle.status())?.encoded !== before;
  return { ...document, ...(isCollision && { isCollision }) };
}

export const receptionOf: (context: DaemonContext) => Reception = oncePerDaemon(
  (context) => new Reception(context),
);

class Reception {
  readonly invitations: Invitations;
  readonly admission: Admission;
  private readonly stopping = new AbortController();

  constructor(private readonly context: DaemonContext) {
    this.admission = new Admission(
      context,
      (text) => this.open(text, [], TOKEN_MS.usual),
      this.stopping.signal,
    );
    const admit = async (guest: Guest): Promise<boolean> => {
      const hasJoined = await this.admission.admit(guest);
      if (!hasJoined) void this.withdrawUnfinished();
      return hasJoined;
    };
    const served = (): readonly string[] => servedAddresses(context.model());
    this.invitations = new Invitations(context.machine, { log: context.log, served, admit });
    void context.handle.done.finally(() => {
      this.stopping.abort();
      this.invitations.close();
    });
  }

  async invite(given: readonly string[], forMs: number): Promise<Invited> {
    return this.open(await this.admission.systoleYaml(), given, forMs);
  }

  async ticket(work: () => Promise<unknown>): Promise<LeaveTicket> {
    const { machine, requests, isSealed } = this.context;
    if (!isSealed()) throw new Error("only encrypted traffic keeps a token secret");
    const ticket = { ...this.endpoint(requests.shared?.text() ?? ""), token: newToken() };
    await this.invitations.open([ticket.token], TICKET.forMs, ticket.port, async (channel) => {
      const endPulse = every(machine.clock, TICKET.pulseMs, () => channel.send("working"));
      channel.send(await work().catch((error: unknown) => ({ ok: false, reason: errorText(error) })));
      endPulse();
    });
    return ticket;
  }

  private endpoint(systoleYaml: string): Omit<LeaveTicket, "token"> {
    const { interface: device = "", port } = firstMedium(systoleYaml);
    const { self } = this.context.model();
    const host =
      addressesIn(systoleYaml).get(self)?.[0] ??
      this.context.machine.system.interfaces()[device]?.[0]?.address ??
      self;
    return { host, port };
  }

  private async open(systoleYaml: string, given: readonly string[], forMs: number): Promise<Invited> {
    const { host, port } = this.endpoint(systoleYaml);
    const [token = newToken(), ...others] = given;
    const changed = await this.invitations.open([token, ...others], forMs, port);
    const address = port === DEFAULT_UDP_PORT ? host : `${isIPv6(host) ? `[${host}]` : host}:${port}`;
    return { address, token, forMs, changed };
  }

  /** It takes several attempts while a peer is unreachable, as after a start. */
  async withdrawUnfinished(): Promise<void> {
    const { signal } = this.stopping;
    let reason: string | undefined = "";
    for (let attempt = 0; reason !== undefined && attempt < WITHDRAWAL.attempts; attempt += 1) {
      await pause(this.context.machine.clock, WITHDRAWAL.pauseMs, signal);
      if (signal.aborted) return;
      reason = await this.invitations
        .inTurn(() => this.admission.withdrawPending())
        .then(() => undefined, errorText);
    }
    if (reason !== undefined) this.context.log.error("join.failed", { reason });
  }
}

function servedAddresses({ groups, resources }: ClusterModel): readonly string[] {
  const members = groups.flatMap((group) => group.resources);
  const names = new Set(members.flatMap(({ name, agent }) => (agent === "ipaddr" ? name : [])));
  const texts = resources.map(({ name, args: [first = ""], parameters }) =>
    names.has(name) ? first : (parameters["ip"] ?? ""),
  );
  return texts.map((text) => text.replace(/\/.*/, "")).filter((address) => isIP(address) !== 0);
}
