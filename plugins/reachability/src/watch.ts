// The daemon's task and service. It examines the groups that this node serves when they arrive, when a peer comes, and every minute. It remembers
// where each answers, and tells the peers. A failure becomes a problem only when it has lasted.
import { isSameData } from "@systole/core";
import { logEvent, newEvent, typed } from "@systole/core/events";
import { errorText, type GroupView } from "@systole/core/ports";
import * as v from "valibot";
import {
  isInCloud,
  livingPeers,
  newAlert,
  oncePerDaemon,
  pause,
  writtenMembers,
} from "@systole/daemon/internal/host";
import type { Alert, DaemonContext, DaemonTask, Service } from "@systole/daemon/internal";
import { addressesOf, probeAll, probedByPeers, opensAtStart } from "./examine.js";
import { AllKnown, knownPortsOf } from "./known-ports.js";
import { hasUnixSocket } from "./listeners.js";
import { MovingOn } from "./moving-on.js";
import { isLoadedSince, isSilent, openPortsOf, type OpenPorts } from "./open-ports.js";
import { answersOnPorts, standbyAlert } from "./other-nodes.js";
import { silencesOf } from "./silences.js";
import { MAX_PROBED, Target, type ReachResult, verdictOf, targetsOf } from "./verdict.js";

const PAUSES_MS = { settle: 1000, doubt: 4000, usual: 60_000 } as const;
/** How long a failure must last. A service may take longer to open its first socket. */
export const CONFIRM_MS = { unreachable: 6000, starting: 60_000 } as const;
/** @limit Resources: Groups of a node that are probed at one time. The others follow in turn. */
export const GROUPS_AT_ONCE = 16;

/** @limit Resources: Ports of a group that are remembered. Further ones are not missed. */
const MAX_KNOWN = 32;
/** For so long after a start the groups are looked at often, until each service has a port. */
const FIRST_PORTS_MS = 20_000;

const Question = v.variant("ask", [
  /** Answered with a `Probed` for each target. */
  v.object({
    ask: v.literal("probe"),
    group: v.string(),
    targets: v.pipe(v.array(Target), v.maxLength(MAX_PROBED)),
  }),
  /** The caller's `known` ports. Or the groups, as keys of `ports`, that an operator cleans up. */
  v.object({
    ask: v.literal("note"),
    ports: v.record(v.string(), v.array(v.string())),
    known: v.optional(AllKnown),
  }),
  /** Answered with a new `ReachResult`. `by`: the peer to ask. After `withinMs` the last verdict must do. */
  v.object({
    ask: v.literal("verdict"),
    group: v.string(),
    by: v.optional(v.string()),
    withinMs: v.optional(v.number()),
  }),
]);
type ReachabilityQuestion = v.InferOutput<typeof Question>;
export type VerdictQuestion = Extract<ReachabilityQuestion, { ask: "verdict" }>;

const UNKNOWN: ReachResult = { state: "unknown", ports: [] };

export const reachabilityService: Service<ReachabilityQuestion> = {
  input: Question,
  forReaders: () => false,
  async answer(question, context) {
    if (question.ask === "probe")
      return probeAll(context.machine, question.group, question.targets, context.model());
    const watch = watchOf(context);
    if (question.ask === "note") return watch.note(question) ?? null;
    return watch.verdictOf(question);
  },
};

export const watchOf: (context: DaemonContext) => Watch = oncePerDaemon((context) => new Watch(context));

interface Finding {
  /** When no known port was missing, by the wall clock. */
  readonly wholeAtMs: number;
  readonly verdict: ReachResult;
  /** Since when the verdicts have had this state. */
  readonly sinceMs: number;
  readonly atMs: number;
  /** What is wrong, and since when. */
  readonly fault?: { readonly alert: Alert; readonly sinceMs: number };
}

class Watch implements DaemonTask {
  /** By group. */
  private readonly findings = new Map<string, Finding>();
  /** The groups whose ports are taken as the next look finds them. */
  private readonly accepted = new Set<string>();
  /** The groups that the event log has as unreachable. */
  private readonly logged = new Set<string>();
  private readonly movingOn: MovingOn;
  private told: unknown;
  private startedMs = -Infinity;
  private wake = new AbortController();
  private readonly stopping = new AbortController();
  private readonly endWatching: () => void;

  constructor(private readonly context: DaemonContext) {
    this.movingOn = new MovingOn(context);
    context.handle.problemSources.add(({ self, policy }) =>
      [...this.findings].flatMap(([group, finding]) =>
        finding.fault &&
        isConfirmed(finding) &&
        policy.groups.some((one) => one.key === group && one.owner === self)
          ? finding.fault.alert
          : [],
      ),
    );
    context.handle.portProbes.add((resource, withinMs) => answersOnPorts(context, resource, withinMs));
    this.endWatching = context.events.listen((entry) => {
      const { name } = typed(entry);
      if (name === "node.changed") this.told = undefined;
      if (name === "resource.started") this.startedMs = context.machine.clock.nowMs();
      if (["node.changed", "group.seen", "resource.started"].includes(name)) this.wake.abort();
    });
    silencesOf(context).onChange = () => this.wake.abort();
    void this.run();
  }

  reconfigured(): void {
    knownPortsOf(this.context).forgetRemoved();
    this.movingOn.forget();
    this.wake.abort();
  }

  stop(): void {
    this.stopping.abort();
    this.endWatching();
    silencesOf(this.context).stop();
    this.wake.abort();
  }

  note({ ports, known }: Extract<ReachabilityQuestion, { ask: "note" }>): undefined {
    if (known !== undefined) return void knownPortsOf(this.context).merge(known);
    for (const group of Object.keys(ports)) this.accepted.add(group);
    this.movingOn.forget(Object.keys(ports));
    this.wake.abort();
  }

  async verdictOf({ group: key, by, withinMs }: VerdictQuestion): Promise<ReachResult> {
    const group = this.served().find((one) => one.key === key);
    const examined = group && this.examine(group, by).finally(() => this.tellPeers());
    const limit =
      withinMs === undefined ? [] : [pause(this.context.machine.clock, withinMs, this.stopping.signal)];
    return (
      (await Promise.race([examined, ...limit])) ?? (group && this.findings.get(key)?.verdict) ?? UNKNOWN
    );
  }

  private served(): readonly GroupView[] {
    const { self, policy } = this.context.handle.status();
    return policy.groups.filter(
      ({ owner, state, copyOf }) => owner === self && state === "started" && !copyOf,
    );
  }

  private async examine(group: GroupView, by?: string): Promise<ReachResult> {
    const { key } = group;
    const [model, memory] = [this.context.model(), knownPortsOf(this.context)];
    const addresses = addressesOf(key, model);
    const open = await openPortsOf(group, addresses, memory.of(key)?.ports ?? [], this.context);
    const wholeAtMs = await this.learn(key, open);
    const former = memory.of(key);
    const seen = {
      node: model.self,
      addresses,
      isInCloud: isInCloud(model),
      listeners: open.listeners,
      opensAtStart: opensAtStart(key, model),
      former,
    };
    const verdict = verdictOf({
      ...seen,
      probed: await probedByPeers(group, targetsOf(seen), this.context, by),
    });
    const missing = open.missing.filter((port) => former?.ports.includes(port));
    const words = { group: key, node: seen.node };
    const { reason, advice = "" } = verdict;
    const alert =
      reason !== undefined
        ? newAlert("group-unreachable", [key], { ...words, reason, advice })
        : former && missing.length > 0
          ? newAlert("group-listens-otherwise", [key], {
              ...words,
              ports: missing.join(", "),
              former: former.node === seen.node ? "this node before" : former.node,
            })
          : await standbyAlert(group, this.context);
    const [before, atMs] = [this.findings.get(key), this.context.machine.clock.nowMs()];
    const sinceMs = before?.verdict.state === verdict.state ? before.sinceMs : atMs;
    this.movingOn.judge(key, verdict, atMs - sinceMs);
    this.findings.set(key, {
      verdict,
      sinceMs,
      wholeAtMs,
      atMs,
      ...(alert && { fault: { alert, sinceMs: before?.fault?.sinceMs ?? atMs } }),
    });
    return verdict;
  }

  /** Makes the open ports the known ones. A missing one stays known only as the sign of a fault. Returns `Finding.wholeAtMs`. */
  private async learn(group: string, open: OpenPorts): Promise<number> {
    const memory = knownPortsOf(this.context);
    const { ports = [], own = ports, of = {}, atMs = 0 } = memory.of(group) ?? {};
    const { verdict, wholeAtMs = atMs } = this.findings.get(group) ?? {};
    // A service closes its own sockets on purpose. A container or a rule of the firewall goes on purpose only with a restart.
    let lost = open.missing.filter((port) => !own.includes(port));
    const silent: string[] = [];
    for (const [name, share] of open.missing.length > 0 ? open.services : []) {
      if (lost.length > 0 && (await isLoadedSince(share.service, wholeAtMs, this.context))) lost = [];
      // One that listens only on this machine works behind another service of its group.
      if (share.sockets.length > 0 || !isSilent(share, of[name] ?? [], open.missing)) continue;
      if (!(await hasUnixSocket(this.context.machine.files, share.service))) silent.push(...(of[name] ?? []));
    }
    // `systole cleanup` also follows a mere failure, and must not make silence the measure.
    const isAccepted = this.accepted.delete(group) && Boolean(open.listeners?.length);
    const missed = isAccepted ? [] : open.ports.length === 0 ? open.missing : [...lost, ...silent];
    const staying = ports.filter((port) => !open.missing.includes(port) || missed.includes(port));
    // A resolver opens UDP ports for single questions, so those must last for two looks.
    const lasting = open.ports.filter((port) => !/^\d{4,}\/udp/.test(port) || verdict?.ports.includes(port));
    memory.set(group, [...new Set([...staying, ...lasting])].slice(0, MAX_KNOWN).toSorted(), open);
    return missed.length > 0 ? wholeAtMs : this.context.machine.clock.wallMs();
  }

  /** The history takes the beginning and the end of the outage from these events. */
  private logChange(group: string): void {
    const [{ log, machine }, finding] = [this.context, this.findings.get(group)];
    if (finding?.verdict.reason === undefined) {
      if (this.logged.delete(group)) logEvent(log, newEvent("group.unreachable-ended", { group }));
    } else if (isConfirmed(finding) && !this.logged.has(group)) {
      this.logged.add(group);
      const forMs = Math.round(machine.clock.nowMs() - finding.sinceMs);
      logEvent(log, newEvent("group.unreachable", { group, forMs, reason: finding.verdict.reason }));
    }
  }

  private async tellPeers(): Promise<void> {
    const known = knownPortsOf(this.context).all();
    if (Object.keys(known).length === 0 || isSameData(known, this.told)) return;
    this.told = known;
    const peers = livingPeers(this.context.handle.status());
    const question = { ask: "note", ports: {}, known };
    const answers = await Promise.all(peers.map((name) => this.context.call(name, "reachability", question)));
    if (!answers.every(({ ok }) => ok)) this.told = undefined;
  }

  private async run(): Promise<void> {
    const { signal } = this.stopping;
    for (;;) {
      await pause(this.context.machine.clock, PAUSES_MS.settle, signal);
      if (signal.aborted) return;
      this.wake = new AbortController();
      const hasDoubt = await this.round().catch((error: unknown) =>
        this.context.log.error("daemon.service.failed", {
          service: "reachability",
          reason: errorText(error),
        }),
      );
      if (!signal.aborted)
        await pause(
          this.context.machine.clock,
          hasDoubt ? PAUSES_MS.doubt : PAUSES_MS.usual,
          this.wake.signal,
        );
    }
  }

  /** Resolves to whether a group needs another look soon. */
  private async round(): Promise<boolean> {
    const model = this.context.model();
    const served = this.served().filter(({ key }) => addressesOf(key, model).length > 0);
    const keys = new Set(served.map(({ key }) => key));
    for (const key of this.findings.keys()) if (!keys.has(key)) this.findings.delete(key);
    for (const key of this.accepted) if (!keys.has(key)) this.accepted.delete(key);
    const lastMs = ({ key }: GroupView): number => this.findings.get(key)?.atMs ?? 0;
    const due = served.toSorted((one, other) => lastMs(one) - lastMs(other)).slice(0, GROUPS_AT_ONCE);
    await Promise.all(due.map((group) => this.examine(group)));
    for (const key of this.logged.union(keys)) this.logChange(key);
    await this.tellPeers();
    const isFresh = this.context.machine.clock.nowMs() - this.startedMs < FIRST_PORTS_MS;
    const awaitsPorts = (key: string): boolean => {
      const { of = {} } = knownPortsOf(this.context).of(key) ?? {};
      return writtenMembers(model, key).some(({ agent, name }) => agent !== "ipaddr" && !of[name]?.length);
    };
    return served.some(
      ({ key }) => !this.findings.has(key) || this.findings.get(key)?.fault || (isFresh && awaitsPorts(key)),
    );
  }
}

function isConfirmed({ verdict, atMs, fault }: Finding): boolean {
  return (
    atMs - (fault?.sinceMs ?? atMs) >= CONFIRM_MS[verdict.state === "starting" ? "starting" : "unreachable"]
  );
}
