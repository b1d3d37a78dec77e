// The daemon's task and service. It examines the groups that this node serves when they arrive, when a peer comes, when a quick probe
// fails, and every minute. It remembers where each answers, and tells the peers. A failure becomes a problem only when it has lasted.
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
import { addressesOf, probeAll, probedByPeers, opensAtStart, ProbeQuestion } from "./examine.js";
import { AllKnown, knownPortsOf } from "./known-ports.js";
import { hasUnixSocket, socketsIn } from "./listeners.js";
import { MovingOn } from "./moving-on.js";
import { isLoadedSince, isSilent, openPortsOf, type OpenPorts } from "./open-ports.js";
import { answersOnPorts, standbyAlert } from "./other-nodes.js";
import { QuickProbes, type Watched } from "./quick-probes.js";
import { silencesOf } from "./silences.js";
import { isOfService, listenersOn, type ReachResult, verdictOf, targetsOf } from "./verdict.js";

/** `round` and two probes that time out are the 10 s in which a blocked port is found. `routine`: between examinations of groups that are not in doubt. */
const PAUSES_MS = { settle: 1000, round: 3000, routine: 60_000 } as const;
/** How long a failure must last. A service may take longer to open its first socket. */
export const CONFIRM_MS = { unreachable: 6000, starting: 60_000 } as const;
/** @limit Resources: Groups of a node whose sockets are examined at one time. The others follow in turn. */
export const GROUPS_AT_ONCE = 16;

/** @limit Resources: Ports of a group that are remembered. Further ones are not missed. */
const MAX_KNOWN = 32;
/** For so long after a start the groups are looked at often, until each service has a port. */
const FIRST_PORTS_MS = 20_000;

const Question = v.variant("ask", [
  ...ProbeQuestion.options,
  /** Answered with whether this node has a TCP socket that listens there. */
  v.object({ ask: v.literal("listens"), address: v.string(), port: v.number() }),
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
    const { machine, model } = context;
    if (question.ask === "probe") {
      const targets = question.targets.map((one) => ({ ...one, group: question.group }));
      return probeAll(machine, targets, model());
    }
    if (question.ask === "listens")
      return listenersOn(question.address, await socketsIn(machine.files, "tcp")).some(
        ({ port }) => port === question.port,
      );
    const watch = watchOf(context);
    if (question.ask === "probe-groups")
      return probeAll(machine, question.targets, model(), watch.unfitFor());
    if (question.ask === "note") return watch.note(question) ?? null;
    return watch.verdictOf(question);
  },
};

export const watchOf: (context: DaemonContext) => Watch = oncePerDaemon((context) => new Watch(context));

interface Finding extends Omit<Watched, "group"> {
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
  /** By group: when a quick probe began that has failed. The next examination takes it. */
  private readonly failedMs = new Map<string, number>();
  private readonly movingOn: MovingOn;
  private readonly quickProbes: QuickProbes;
  private told: unknown;
  private startedMs = -Infinity;
  private wake = new AbortController();
  private readonly stopping = new AbortController();
  private readonly endWatching: () => void;

  constructor(private readonly context: DaemonContext) {
    this.movingOn = new MovingOn(context);
    this.quickProbes = new QuickProbes(context);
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

  /** The groups whose clients this node may not reach. The obstacle of a group that has moved on says nothing about that. */
  unfitFor(): readonly string[] {
    const { self, policy } = this.context.handle.status();
    return policy.groups.flatMap(({ key, obstacles = [] }) =>
      obstacles.some(({ node }) => node === self) && !this.movingOn.has(key) ? key : [],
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
    const targets = targetsOf(seen);
    const probed = await probedByPeers(group, targets, this.context, by);
    const verdict = verdictOf({ ...seen, probed });
    const [reachedBy] =
      [...probed].find(([, all]) => all.some(({ results }) => results.includes("open"))) ?? [];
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
    const beganMs = this.failedMs.get(key) ?? atMs;
    const sinceMs = before?.verdict.state === verdict.state ? before.sinceMs : beganMs;
    this.movingOn.judge(key, verdict, atMs - sinceMs);
    const faultSinceMs = before?.fault?.sinceMs ?? beganMs;
    this.failedMs.delete(key);
    this.findings.set(key, {
      targets: reason === undefined ? targets.filter(isOfService) : [],
      reachedBy,
      verdict,
      sinceMs,
      wholeAtMs,
      atMs,
      ...(alert && { fault: { alert, sinceMs: faultSinceMs } }),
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
    const { clock } = this.context.machine;
    const { signal } = this.stopping;
    for (let routineMs = -Infinity; !signal.aborted;) {
      const isRoutine = this.wake.signal.aborted || clock.nowMs() >= routineMs;
      if (isRoutine) {
        await pause(clock, PAUSES_MS.settle, signal);
        if (signal.aborted) return;
        this.wake = new AbortController();
        routineMs = clock.nowMs() + PAUSES_MS.routine;
      }
      await this.round(isRoutine).catch((error: unknown) =>
        this.context.log.error("daemon.service.failed", {
          service: "reachability",
          reason: errorText(error),
        }),
      );
      await pause(clock, this.findings.size > 0 ? PAUSES_MS.round : PAUSES_MS.routine, this.wake.signal);
    }
  }

  /** Examines the groups that are in doubt. `isRoutine`: also the others. */
  private async round(isRoutine: boolean): Promise<void> {
    const served = this.probedGroups();
    const keys = new Set(served.map(({ key }) => key));
    for (const memory of [this.findings, this.accepted, this.failedMs])
      for (const key of memory.keys()) if (!keys.has(key)) memory.delete(key);
    const probedMs = this.context.machine.clock.nowMs();
    const watched = served.flatMap((group) => {
      const finding = this.findings.get(group.key);
      return finding === undefined || this.failedMs.has(group.key) ? [] : { ...finding, group };
    });
    for (const key of await this.quickProbes.failing(watched)) this.failedMs.set(key, probedMs);
    const lastMs = ({ key }: GroupView): number => this.findings.get(key)?.atMs ?? 0;
    // A group may have left during the probes.
    const due = this.probedGroups()
      .filter(({ key }) => isRoutine || this.isInDoubt(key))
      .toSorted((one, other) => lastMs(one) - lastMs(other))
      .slice(0, GROUPS_AT_ONCE);
    await Promise.all(due.map((group) => this.examine(group)));
    for (const key of this.logged.union(keys)) this.logChange(key);
    if (isRoutine || due.length > 0) await this.tellPeers();
  }

  private probedGroups(): readonly GroupView[] {
    const model = this.context.model();
    return this.served().filter(({ key }) => addressesOf(key, model).length > 0);
  }

  private isInDoubt(key: string): boolean {
    const finding = this.findings.get(key);
    if (finding === undefined || finding.fault !== undefined || this.failedMs.has(key)) return true;
    if (this.context.machine.clock.nowMs() - this.startedMs >= FIRST_PORTS_MS) return false;
    const { of = {} } = knownPortsOf(this.context).of(key) ?? {};
    const members = writtenMembers(this.context.model(), key);
    return members.some(({ agent, name }) => agent !== "ipaddr" && !of[name]?.length);
  }
}

function isConfirmed({ verdict, atMs, fault }: Finding): boolean {
  return (
    atMs - (fault?.sinceMs ?? atMs) >= CONFIRM_MS[verdict.state === "starting" ? "starting" : "unreachable"]
  );
}
