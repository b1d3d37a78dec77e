// Probes the addresses of each peer, to tell a lost machine from a daemon that is only not heard. A round asks all addresses of one peer side by side.
//
//   the peer is    its addresses are probed             an answer means                         silence means
//   heard          when they change, and every minute   their silence will count                it will not
//   late           round after round                    wait for deadtime                       after three rounds, an early takeover
//   missing, dead  every keepalive or less often        take nothing, if the peer itself gave it  the usual rules decide
//
// The last row holds only where no quorum or fence keeps the peer from serving.
//
// Invariant: a peer counts as silent only if no address has answered since it became late, and the last round began after this node's own network had
// been confirmed (own-network.ts).
import { eventEffect } from "../../events/index.js";
import type { NodeView, OperationResult, PolicyInit, PolicyOutput } from "../../ports/index.js";
import type { FencingCases } from "../fencing/fencing.js";
import type { IsolationWatch, Standing } from "../isolation/isolation.js";
import { LIMITS } from "../limits.js";
import { isLive, peersIn } from "../nodes.js";
import { because, type Reason } from "../reason.js";
import type { NodeReport } from "./claim-report.js";
import type { Director } from "./director.js";
import type { EarlyRules } from "./early-takeover.js";
import type { GroupClaim } from "./group-claim.js";
import { isPair, OwnNetwork } from "./own-network.js";
import type { PeerReports, Suspect } from "./world.js";

interface SuspicionInit {
  readonly policy: PolicyInit;
  readonly groups: readonly GroupClaim[];
  readonly early: EarlyRules;
  readonly reports: PeerReports;
  readonly director: Director;
  readonly isolation: IsolationWatch;
  readonly fencing: FencingCases;
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

/** A peer that has addresses. */
interface Watch {
  addresses: readonly string[];
  /** One of its groups may be taken over early. */
  mayGoEarly: boolean;
  /** The addresses that have answered while the peer was heard, and whose connections this node could forward. */
  known: readonly string[];
  round: Round | undefined;
  askAtMs: number;
  /** Undefined: the peer is heard on time. */
  absence: Absence | undefined;
}

interface Round {
  /** Addresses by the ids of the questions that have not ended. */
  readonly open: Map<number, string>;
  readonly results: [address: string, result: OperationResult][];
  /** The absence in which the round began, and whether this node's network had been confirmed by then. */
  readonly absence: Absence | undefined;
  readonly isConfirmed: boolean;
}

/** What the probes have found since a peer was last heard on time. */
interface Absence {
  /** When its heartbeat was due. */
  readonly dueMs: number;
  /** Unanswered rounds. Undefined: an address has answered, or could not be asked. */
  silentRounds: number | undefined;
  isSilent: boolean;
  isDead: boolean;
  /** Of the last round: whether a host has answered, and how the peer has shown that it lives. Undefined: no round has ended. */
  last: { readonly isAnswered: boolean; readonly proof: string | undefined } | undefined;
  /** A peer that has answered after it was declared dead must then be silent for another deadtime. */
  proven: { readonly untilMs: number; readonly proof: string } | undefined;
}

export class Suspicion {
  readonly network: OwnNetwork;
  private readonly watches = new Map<string, Watch>();
  /** Peers that run 1.2, as far as their last reports show. They neither yield nor report who is late. */
  private readonly older = new Set<string>();
  /** This node could confirm that an owner is silent. */
  private canConfirm = false;
  /** As of the last full step. */
  private verdicts: ReadonlyMap<string, Suspect> | undefined;
  private lateAtMs = Number.POSITIVE_INFINITY;

  constructor(private readonly init: SuspicionInit) {
    this.network = new OwnNetwork(init);
  }

  hear(from: string, { late }: NodeReport, nodes: readonly NodeView[]): void {
    const isNormal = nodes.some(({ name, kind }) => name === from && kind === "normal");
    if (late === undefined && isNormal) this.older.add(from);
    else this.older.delete(from);
  }

  /** Whether two nodes may answer for the group's addresses for a moment. */
  mayOverlap({ spec, isRetired }: GroupClaim): boolean {
    return this.older.size === 0 && !isRetired && this.init.early.allowOverlap(spec);
  }

  /** Whether this node could take the group over early, if its owner fell silent and this node were next. */
  couldTake(group: GroupClaim, nowMs: number): boolean {
    const { owner = "" } = group.claim;
    const watch = this.watches.get(owner);
    if (watch?.mayGoEarly !== true || !this.canConfirm || !this.mayOverlap(group)) return false;
    if (nowMs < group.earlyAgainAtMs || this.init.director.isMaintained(group)) return false;
    if ((group.obstacle ?? group.failedAtMs ?? group.down) !== undefined) return false;
    return this.runsOn(owner, group) && addressesOf(group).every((name) => watch.known.includes(name));
  }

  /** The group runs here, and the only peer may have taken it over early without being able to say so. */
  mayBeTakenUnheard(group: GroupClaim, nodes: readonly NodeView[]): boolean {
    const isOwn = group.takenFrom === undefined && group.runningHere();
    return isPair(nodes) && isOwn && this.mayOverlap(group);
  }

  /** Called in each full step, before the groups are decided. */
  step(nodes: readonly NodeView[], standing: Standing, nowMs: number): void {
    this.network.step(nodes, nowMs);
    // An arbiter confirms no claim while it hears the owner.
    this.canConfirm = this.network.canConfirm(nodes) && !nodes.some(({ kind }) => kind === "arbiter");
    this.followClaims(nodes);
    const verdicts = new Map<string, Suspect>();
    for (const peer of peersIn(nodes)) {
      const watch = this.watches.get(peer.name);
      if (watch === undefined) continue;
      const isMissing = standing.missing.includes(peer.name);
      this.followPeer(peer, watch, isMissing, nowMs);
      const mayServe = isMissing && this.mayGoOnServing(peer.name, nowMs);
      this.probe(peer, watch, nodes, mayServe, nowMs);
      if (watch.absence !== undefined)
        verdicts.set(peer.name, this.verdictOn(peer.name, watch.absence, mayServe, standing, nowMs));
    }
    this.verdicts = verdicts.size === 0 ? undefined : verdicts;
    this.watchLateness(nodes);
  }

  suspects(): ReadonlyMap<string, Suspect> | undefined {
    return this.verdicts;
  }

  /** For this node's report. */
  late(): readonly string[] {
    return [...this.watches].flatMap(([name, { mayGoEarly, absence }]) =>
      mayGoEarly && absence ? name : [],
    );
  }

  /** Returns when the next owner will be late. All that a node at rest has to do here. */
  watchLateness(nodes: readonly NodeView[]): number {
    this.lateAtMs = Number.POSITIVE_INFINITY;
    for (const peer of nodes) {
      const watch = this.watches.get(peer.name);
      if (watch?.mayGoEarly === true && watch.absence === undefined)
        this.lateAtMs = Math.min(this.lateAtMs, this.dueMs(peer) + LIMITS.lateMs);
    }
    return this.lateAtMs;
  }

  /** It moves with each heartbeat, so unlike `deadline` it does not end a rest. */
  nextLateAtMs(nowMs: number): number {
    return this.lateAtMs > nowMs ? this.lateAtMs : Number.POSITIVE_INFINITY;
  }

  isCalm(): boolean {
    return this.verdicts === undefined;
  }

  deadline(nowMs: number): number {
    const moments = [...this.watches.values()].flatMap(({ askAtMs, absence }) => [
      askAtMs,
      absence?.proven?.untilMs ?? Infinity,
    ]);
    if (this.watches.size > 0) for (const group of this.init.groups) moments.push(group.earlyAgainAtMs);
    return moments.reduce((next, atMs) => (atMs > nowMs && atMs < next ? atMs : next), Infinity);
  }

  /** Returns whether the operation was a probe. */
  probed(id: number, result: OperationResult, nowMs: number): boolean {
    for (const [name, watch] of this.watches) {
      const { round } = watch;
      const address = round?.open.get(id);
      if (round === undefined || address === undefined) continue;
      round.open.delete(id);
      round.results.push([address, result]);
      if (round.open.size > 0) return true;
      watch.round = undefined;
      if (round.absence !== watch.absence) return true;
      if (watch.absence === undefined) this.learn(watch, round, nowMs);
      else this.judge(name, watch, watch.absence, round, nowMs);
      return true;
    }
    return false;
  }

  /** Watches each peer that has addresses, or from which this node has taken some. */
  private followClaims(nodes: readonly NodeView[]): void {
    const { policy, groups } = this.init;
    const probed = policy.fencing
      ? []
      : groups.filter(({ spec }) => spec.resources.some((one) => one.canProbe));
    const byPeer = Map.groupBy(probed, ({ claim, takenFrom }) =>
      claim.owner === policy.self ? takenFrom : claim.owner,
    );
    for (const name of this.older) if (!nodes.some((node) => node.name === name)) this.older.delete(name);
    for (const name of this.watches.keys())
      if (!byPeer.has(name) || !nodes.some((node) => node.name === name)) this.watches.delete(name);
    for (const peer of peersIn(nodes)) {
      const { name } = peer;
      const ofPeer = byPeer.get(name);
      if (ofPeer === undefined) continue;
      // An address that its owner is still starting would not answer, and would then not be asked for a while.
      const served = ofPeer.filter(
        (group) => !isLive(peer) || group.takenFrom === name || this.runsOn(name, group),
      );
      const all = served.flatMap(addressesOf);
      const addresses = all.slice(0, LIMITS.probedAddresses);
      const watch = this.watches.get(name) ?? newWatch();
      this.watches.set(name, watch);
      if (addresses.join() !== watch.addresses.join()) {
        watch.known = watch.known.filter((address) => addresses.includes(address));
        watch.addresses = addresses;
        if (watch.absence === undefined) watch.askAtMs = 0;
      }
      const isPossible = isLive(peer) && all.length === addresses.length;
      watch.mayGoEarly = isPossible && served.some((group) => this.mayOverlap(group));
    }
  }

  /** Begins and ends the absence of a peer. */
  private followPeer(peer: NodeView, watch: Watch, isMissing: boolean, nowMs: number): void {
    const dueMs = this.dueMs(peer);
    const isLate = watch.mayGoEarly && nowMs >= dueMs + LIMITS.lateMs;
    const { absence } = watch;
    // A peer that was found silent stays silent until it is heard, even if this node stands still meanwhile.
    const goesOn = absence?.isSilent === true && (peer.heardAtMs ?? 0) < absence.dueMs;
    if (!isLate && !isMissing && !goesOn && peer.state !== "dead") {
      if (absence !== undefined) watch.askAtMs = nowMs + this.pauseWhileHeardMs(watch);
      watch.absence = undefined;
      return;
    }
    if (absence === undefined) watch.askAtMs = nowMs;
    watch.absence ??= newAbsence(dueMs);
    watch.absence.isDead = peer.state === "dead";
    if (watch.absence.dueMs < dueMs && !watch.absence.isSilent) watch.absence.silentRounds = undefined;
  }

  /** Begins a round if one is due. `mayServe`: only the probes would keep this node from taking the peer's groups. */
  private probe(
    peer: NodeView,
    watch: Watch,
    nodes: readonly NodeView[],
    mayServe: boolean,
    nowMs: number,
  ): void {
    const { absence, addresses } = watch;
    const isOpen = watch.mayGoEarly && this.canConfirm && isUndecided(watch);
    const isConfirmed =
      isOpen &&
      absence !== undefined &&
      this.network.confirms(peer.name, absence.dueMs, nodes, (absence.silentRounds ?? 0) > 0, nowMs);
    const isWanted = absence === undefined ? watch.mayGoEarly : isOpen || mayServe;
    if (!isWanted || watch.round !== undefined || nowMs < watch.askAtMs || addresses.length === 0) return;
    const { policy, early, nextId, emit } = this.init;
    const open = new Map(addresses.map((address) => [nextId(), address]));
    watch.round = { open, results: [], absence, isConfirmed };
    const how = {
      timeoutMs: policy.operationTimeoutMs.elsewhere,
      probeMs: early.roundMs,
      needsProof: mayServe,
    };
    for (const [id, resource] of open) emit({ kind: "agent.run", id, resource, action: "elsewhere", ...how });
  }

  /** A round has ended while the peer is heard. */
  private learn(watch: Watch, { results }: Round, nowMs: number): void {
    const asked = results.map(([address]) => address);
    watch.known = results.flatMap(([address, result]) => (result.ok && result.canForward ? address : []));
    if (watch.addresses.every((address) => asked.includes(address)))
      watch.askAtMs = nowMs + this.pauseWhileHeardMs(watch);
  }

  /** A round has ended while the peer is unreachable. */
  private judge(name: string, watch: Watch, absence: Absence, round: Round, nowMs: number): void {
    const { keepaliveMs, deadMs = 0 } = this.init.policy;
    const results = round.results.map(([, result]) => result);
    const answers = results.flatMap((result) => (result.ok && result.state === "running" ? result : []));
    const proof = answers.find(({ isProven }) => isProven === true)?.reason;
    absence.last = { isAnswered: answers.length > 0, proof };
    if (proof !== undefined && absence.isDead) {
      if (absence.proven === undefined)
        this.init.emit(eventEffect("node.answering", { node: name, why: proof }));
      absence.proven = { untilMs: nowMs + deadMs, proof };
    }
    const isUnanswered = results.every((result) => result.ok && result.state === "stopped");
    absence.silentRounds =
      isUnanswered && absence.silentRounds !== undefined ? absence.silentRounds + 1 : undefined;
    if (!absence.isSilent && round.isConfirmed && (absence.silentRounds ?? 0) >= LIMITS.silentRounds) {
      absence.isSilent = true;
      const silentMs = Math.round(nowMs - absence.dueMs + keepaliveMs);
      this.init.emit(eventEffect("node.unanswering", { node: name, silentMs }));
    }
    const pauseMs = absence.isDead ? Math.max(keepaliveMs, deadMs / 4) : keepaliveMs;
    watch.askAtMs = nowMs + (watch.mayGoEarly && this.canConfirm && isUndecided(watch) ? 0 : pauseMs);
  }

  private verdictOn(
    name: string,
    absence: Absence,
    mayServe: boolean,
    standing: Standing,
    nowMs: number,
  ): Suspect {
    const { silentRounds = 0, isSilent, isDead, last, proven } = absence;
    // Without its own network this node hears no answer, and the peer may be waiting for its quorum too.
    if (proven !== undefined && standing.take === "no")
      absence.proven = { ...proven, untilMs: nowMs + (this.init.policy.deadMs ?? 0) };
    const isHeldBack = isDead && mayServe;
    return {
      isQuiet: silentRounds > 0,
      isSilent,
      mayServe: isHeldBack ? whyHeldBack(name, absence, nowMs) : undefined,
      answers: isHeldBack && last?.isAnswered === true,
    };
  }

  /** No quorum and no fence would keep that node from serving. */
  private mayGoOnServing(name: string, nowMs: number): boolean {
    return !this.init.isolation.hasSoleQuorum(nowMs) && !this.init.fencing.isFenced(name);
  }

  private runsOn(node: string, { spec }: GroupClaim): boolean {
    return this.init.reports.byName().get(node)?.groups.get(spec.key)?.state === "started";
  }

  private dueMs({ heardAtMs = -Infinity }: NodeView): number {
    return Math.max(heardAtMs, this.network.worksSinceMs) + this.init.policy.keepaliveMs;
  }

  private pauseWhileHeardMs({ addresses, known }: Watch): number {
    return known.length < addresses.length ? LIMITS.probeRetryMs : LIMITS.probeEveryMs;
  }
}

function newWatch(): Watch {
  return { addresses: [], mayGoEarly: false, known: [], round: undefined, askAtMs: 0, absence: undefined };
}

function newAbsence(dueMs: number): Absence {
  return { dueMs, silentRounds: 0, isSilent: false, isDead: false, last: undefined, proven: undefined };
}

/** The peer is late, and may yet turn out to be silent. */
function isUndecided({ absence, known }: Watch): boolean {
  return absence?.silentRounds !== undefined && !absence.isSilent && known.length > 0;
}

function whyHeldBack(name: string, { last, proven }: Absence, nowMs: number): Reason | undefined {
  if (last === undefined)
    return because("elsewhere", [name], `this node asks whether ${name} still serves it`);
  const proof = last.proof ?? (proven !== undefined && nowMs < proven.untilMs ? proven.proof : undefined);
  if (proof === undefined) return undefined;
  const text = `${name} is unreachable, but ${proof}; check that the firewalls of both nodes let heartbeats pass`;
  return because("elsewhere", [name], text);
}

function addressesOf({ spec }: GroupClaim): readonly string[] {
  return spec.resources.flatMap(({ name, canProbe }) => (canProbe === true ? name : []));
}
