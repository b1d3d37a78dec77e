// Decides at every moment whether this node may run groups although it does not reach all peers. The rules are in table.ts; this file provides their input,
// and delays decisions when a node has just woken up or a network has just healed. Hearing is mutual: otherwise two nodes that have lost each other could
// both count the vote of a third one.
import { eventEffect } from "../../events/index.js";
import type {
  IsolationPolicy,
  IsolationView,
  NamedQuorumAnswer,
  NodeView,
  PolicyOutput,
  SelfJudgement,
  VotingRule,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { Lease } from "../watchdog/lease.js";
import { type Promises, votesOf } from "./promises.js";
import { QuorumPoll } from "./quorum-poll.js";
import {
  type Row,
  rowFor,
  type Sight,
  sightOf,
  type Situation,
  type Take,
  type QuorumVote,
  verdictOfPings,
} from "./table.js";

/** What this node may do now. */
export interface Standing {
  readonly rule: string;
  readonly serves: boolean;
  readonly take: Take;
  readonly why: string;
  /** Nodes that fell silent without saying goodbye. */
  readonly missing: readonly string[];
}

export interface RecordFacts {
  /** The members in the cluster state, whose votes count in place of those of the configured nodes. Undefined: it has none. */
  members(): readonly string[] | undefined;
  /** This node could start nothing with a witness's lease, and so leaves it to the other side. */
  abstains(): boolean;
  /** Whether the record counts on that node. Some peer has then heard it. */
  isVoter(node: string): boolean;
}

export interface IsolationInit {
  readonly self: string;
  readonly nodes: readonly string[];
  readonly record?: RecordFacts;
  readonly isolation: IsolationPolicy;
  readonly keepaliveMs: number;
  /** Undefined: isolation is not judged, and nothing is restricted. */
  readonly deadMs?: number | undefined;
  readonly quorum: boolean;
  /** Absent: the quorum counts no votes. */
  readonly voting?: VotingRule | undefined;
  /** Absent: no fence ends in the watchdog. */
  readonly lease?: Lease | undefined;
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

const UNJUDGED: Standing = { rule: "in-company", serves: true, take: "yes", why: "", missing: [] };

export class IsolationWatch {
  private readonly patience: Patience;
  /**
   * If only the frames to an idle node are lost, its peer learns of the cut from the report that this node sends after `silentAfterMs`. The idle node
   * leaves half of the time until deadtime to the peer's question, and has the other half for its own.
   */
  private readonly patienceInRace: Patience;
  private readonly poll: QuorumPoll | undefined;
  private standing: Standing = UNJUDGED;
  /** What the last event reported. */
  private told: Pick<Standing, "rule" | "serves" | "why"> = UNJUDGED;
  private cutOff = false;
  private freshSinceMs = Number.NEGATIVE_INFINITY;
  /** Until these times silence proves nothing, because this node was suspended or its network link has just come back. */
  private awayUntilMs = Number.NEGATIVE_INFINITY;
  private reconnectingUntilMs = Number.NEGATIVE_INFINITY;
  private grantedSinceMs: number | undefined;
  /** Since when this node has heard some peers but not all. */
  private inPartSinceMs: number | undefined;
  private changesAtMs = Number.POSITIVE_INFINITY;
  /** See `Seen`. */
  pinged: boolean | undefined;
  /** The node that was added last, until it is active or a voter. It does not count as missing and has no vote, so adding a node cannot cost the quorum. */
  private newcomer: string | undefined;
  /** The quorum was denied without the leaving nodes. They will give way, so their votes count from now on, and their groups need not wait. */
  private needsLeaving = false;

  constructor(private readonly init: IsolationInit) {
    const { self, nextId, emit, deadMs = 0 } = init;
    const nodes = (): readonly string[] => this.voting();
    this.patience = patienceOf(init.keepaliveMs, deadMs, init.quorum);
    this.patienceInRace = { ...this.patience, idleAskAfterMs: (this.patience.silentAfterMs + deadMs) / 2 };
    const answerWithinMs = this.patience.silentAfterMs - this.patience.askAfterMs;
    const isCutOff = (): boolean => this.cutOff;
    const poll = { self, nodes, isCutOff, deadMs, answerWithinMs, nextId, emit };
    this.poll = init.quorum ? new QuorumPoll(poll) : undefined;
  }

  /** Returns whether everything that was heard so far is out of date. */
  judged(self: SelfJudgement, nowMs: number): boolean {
    const { deadMs, keepaliveMs } = this.init;
    if (deadMs === undefined) return false;
    const wasCutOff = this.cutOff;
    this.cutOff = self.cutOff;
    const gone = self.awayMs >= deadMs;
    // By then every peer that is still silent has been found dead, and is fenced before any of its groups start here.
    if (gone) this.awayUntilMs = nowMs + deadMs + keepaliveMs;
    // Messages that arrived during the suspension are still in the sockets. They are old, and must not count as signs of life.
    const lateInDoubt = self.awayMs > keepaliveMs && nowMs < this.awayUntilMs;
    if (gone || lateInDoubt) this.freshSinceMs = nowMs + keepaliveMs;
    if (wasCutOff && !self.cutOff) {
      this.reconnectingUntilMs = nowMs + deadMs;
      this.freshSinceMs = Math.max(this.freshSinceMs, nowMs);
    }
    const anew = gone || wasCutOff !== self.cutOff;
    if (anew) {
      this.poll?.forget();
      this.grantedSinceMs = undefined;
    }
    return anew;
  }

  /**
   * Called before `init.nodes` changes. Nodes learn of the new configuration, and hear a new node, at different times. If two sides differ by one
   * vote in their count, they cannot both have a majority. So one new node at a time may be without a vote; if several are added, all of them have
   * votes at once.
   */
  configured(nodes: readonly string[]): void {
    // A new node that is cut off could get a witness, and wait for the watchdogs of nodes that do not ask for it.
    if (this.init.lease?.needsQuorum === true) return;
    const added = nodes.filter((name) => !this.init.nodes.includes(name));
    if (added.length > 0) this.newcomer = added.length === 1 ? added[0] : undefined;
  }

  reported(id: number, answers: readonly NamedQuorumAnswer[]): void {
    this.poll?.report(id, answers);
  }

  members(): readonly string[] {
    return this.init.record?.members() ?? this.init.nodes;
  }

  /** The members that count for the quorum. */
  voting(): readonly string[] {
    return this.members().filter((name) => name !== this.newcomer);
  }

  /** The last decision. */
  current(): Standing {
    return this.standing;
  }

  /** A node that is isolated or has no quorum must not fence. */
  mayFence(): boolean {
    return this.standing.take !== "no";
  }

  /** This side has a quorum that no other side can have. */
  hasSoleQuorum(nowMs: number): boolean {
    const { poll, init } = this;
    if (poll?.verdict(nowMs) !== "granted") return false;
    const isSplit = init.voting?.splitsInTwo === true && this.members().length === 2;
    return poll.grantsToOne() || (init.voting !== undefined && !isSplit);
  }

  /** The node that holds the lease of a witness. Undefined: none is known to. */
  leaseHolder(): string | undefined {
    if (this.poll?.grantsToOne() === true) return this.init.self;
    return this.poll
      ?.said()
      .flatMap(({ answer }) => (answer.kind === "denied" ? (answer.holder ?? []) : []))[0];
  }

  /** Whether this node can get the quorum once the leaving nodes are gone. One of them may still hold the lease of a witness. Undefined: not known yet. */
  quorumAnswers(nowMs: number): boolean | undefined {
    if (this.poll === undefined) return this.pinged !== false;
    if (this.needsLeaving) return false;
    const verdict = this.poll.verdict(nowMs);
    if (verdict === "denied") return this.leaseHolder() !== undefined;
    return verdict === "asked" ? undefined : verdict === "granted";
  }

  /** `silently`: report no event, because the result only decides about fencing. */
  step(nodes: readonly NodeView[], watched: Watched, nowMs: number, silently = false): Standing {
    if (this.init.deadMs === undefined) return this.standing;
    const ears = { freshSinceMs: this.freshSinceMs, cutOff: this.cutOff };
    if (
      nodes.some(
        ({ name, state }) =>
          name === this.newcomer && (state === "active" || this.init.record?.isVoter(name)),
      )
    )
      this.newcomer = undefined;
    const counted = nodes.filter(({ name }) => name !== this.newcomer);
    const patience = this.racesForLease() ? this.patienceInRace : this.patience;
    const isDenied = this.poll?.verdict(nowMs) === "denied" && this.leaseHolder() === undefined;
    this.needsLeaving = watched.leaving.size > 0 && (this.needsLeaving || isDenied);
    const peers = this.needsLeaving ? { ...watched, leaving: UNWATCHED.leaving } : watched;
    const seen = observe(this.init.lease?.counted(counted) ?? counted, ears, patience, peers, nowMs);
    const abstains = watched.idle && this.init.record?.abstains() === true;
    const votes = votesOf([this.init.self, ...seen.certain], watched.promises).slice(1);
    this.poll?.tick(seen.doubtful && !abstains, votes, watched.idle, nowMs);
    const quorum = this.verdict(seen, nowMs);
    this.grantedSinceMs = quorum === "granted" ? (this.grantedSinceMs ?? nowMs) : undefined;
    const situation: Situation = {
      self: watched.hasGivenWay ? "gave-way" : nowMs < this.awayUntilMs ? "returned" : "present",
      sight: seen.sight,
      quorum,
      carrier: this.cutOff || nowMs < this.reconnectingUntilMs ? "lost" : "up",
      isolation: this.init.isolation,
    };
    const isLapsed = this.renewLease(nodes, watched, quorum === "granted" ? seen.certain : undefined, nowMs);
    const usual = rowFor(situation);
    const wouldServe = usual.serve === "unchanged" ? this.standing.serves : usual.serve === "yes";
    const row = isLapsed && wouldServe ? rowFor({ ...situation, self: "lapsed" }) : usual;
    this.inPartSinceMs = row.id === "in-part" ? (this.inPartSinceMs ?? nowMs) : undefined;
    this.changesAtMs = seen.changesAtMs;
    this.pinged = seen.pinged;
    this.settle(row, seen, nowMs, silently);
    return this.standing;
  }

  /** Whether the quorum may go to whichever of two nodes asks first. */
  private racesForLease(): boolean {
    const { quorum, voting } = this.init;
    const mayBeLease = voting === undefined || (voting.witnesses ?? []).length > 0;
    return quorum && mayBeLease && this.members().length === 2;
  }

  /** Returns whether the lease has lapsed. `side`: the peers for which the quorum is granted. */
  private renewLease(
    nodes: readonly NodeView[],
    { gaveWay }: Watched,
    side: readonly string[] | undefined,
    nowMs: number,
  ): boolean {
    const {
      poll,
      init: { lease },
    } = this;
    const grant = side && poll && { side, untilMs: poll.grantEndsAtMs(), isLease: poll.grantsToOne() };
    lease?.renew(nodes, gaveWay, grant, nowMs);
    return lease?.hasLapsed(nowMs) === true;
  }

  deadline(nowMs: number): number {
    if (this.init.deadMs === undefined) return Number.POSITIVE_INFINITY;
    const moments = [this.changesAtMs, this.awayUntilMs, this.reconnectingUntilMs, this.settledAtMs()];
    const next = Math.min(Number.POSITIVE_INFINITY, ...moments.filter((atMs) => atMs > nowMs));
    return Math.min(next, this.poll?.deadline(nowMs) ?? Number.POSITIVE_INFINITY);
  }

  view(): IsolationView {
    const { rule, serves, why } = this.standing;
    return { policy: this.init.isolation, rule, serves, why, quorum: this.poll?.said() ?? [] };
  }

  private verdict(seen: Seen, nowMs: number): QuorumVote {
    if (this.poll !== undefined) {
      const verdict = this.poll.verdict(nowMs);
      // While nodes are heard for which the quorum was not asked, a denial does not count. Otherwise a single lost frame could stop groups when a
      // node is down.
      return seen.hopeful && verdict === "denied" ? "asked" : verdict;
    }
    return verdictOfPings(seen.pinged, seen.sight);
  }

  private settle(row: Row, seen: Seen, nowMs: number, silently: boolean): void {
    const before = this.standing;
    const { missing } = seen;
    // When a network heals, this node may reach the quorum, or one of several peers, before it hears the node that runs the groups. It waits for
    // that, unless the quorum is granted to one node at a time.
    const mayBeFirst = row.id.startsWith("granted") || (row.id === "in-part" && missing.length > 0);
    const mayServeTwo = mayBeFirst && this.poll?.grantsToOne() !== true;
    const tooEarly = !before.serves && mayServeTwo && nowMs < this.settledAtMs();
    const serves = tooEarly ? false : row.serve === "unchanged" ? before.serves : row.serve === "yes";
    const why = tooEarly ? `${row.why}, after it has waited one deadtime for its peers` : row.why;
    this.standing = { rule: row.id, serves, take: tooEarly ? "no" : row.take, why, missing };
    // The quorum answers in a moment, and that result is reported.
    if (silently || row.id === "in-part-asked") return;
    const { told } = this;
    if (told.rule === row.id && told.serves === serves) return;
    this.told = this.standing;
    // Hearing all peers is reported only as a return to that state.
    if (row.id === "in-company" && told.rule === UNJUDGED.rule && told.why === UNJUDGED.why) return;
    const level = serves && row.take === "yes" ? "info" : "warn";
    const { isolation } = this.init;
    const fields = { rule: row.id, policy: isolation, serves, take: this.standing.take, missing, why };
    this.init.emit(eventEffect("isolation.judged", fields, level));
  }

  /**
   * When every living peer has been heard: by then a silent peer is dead, and other machines on the network have learned this node's hardware
   * address.
   */
  private settledAtMs(): number {
    const waitMs = returnAfterMs(this.init.keepaliveMs, this.init.deadMs ?? 0);
    return (this.inPartSinceMs ?? this.grantedSinceMs ?? Number.NEGATIVE_INFINITY) + waitMs;
  }
}

/** How long a node that stopped its groups hears the network again before it may serve without its peers. */
function returnAfterMs(keepaliveMs: number, deadMs: number): number {
  return Math.max(deadMs, LIMITS.neighbourMs + keepaliveMs) + keepaliveMs;
}

// Determines which nodes this node hears. Strict: only recent messages count, only those received while this node's own network could be trusted, and
// only from nodes that hear this node as well.

/** How long a node must be silent before that has consequences. `askAfterMs` ≤ `silentAfterMs` < deadtime. */
interface Patience {
  /** After this time the quorum is asked, early enough to have its answer in time. */
  readonly askAfterMs: number;
  /**
   * The same for a node that owns no groups. It asks later, so that the node that runs the groups asks first if only one can be granted the quorum.
   */
  readonly idleAskAfterMs: number;
  /**
   * After this time a node no longer counts as heard. This is shortly before its peers consider it dead, so that it stops its groups before they take
   * them over.
   */
  readonly silentAfterMs: number;
  /**
   * A ping node that has answered so long after the last message of a peer shows that the peers fell silent, and not this node's network. From then on
   * it may be silent for `provenSilentAfterMs`: still shorter than the time that a peer waits when it has its network back and this node loses it.
   */
  readonly provenAfterMs: number;
  readonly provenSilentAfterMs: number;
}

interface Hearing {
  /** Messages from before this time do not count. */
  readonly freshSinceMs: number;
  /** This node has no network link. */
  readonly cutOff: boolean;
}

/** What ownership knows about this node and its peers. */
interface Watched {
  /** This node owns no groups. */
  readonly idle: boolean;
  /** Peers that report that they do not reach this node. */
  readonly deaf: ReadonlySet<string>;
  /** Peers that are heard but are leaving. The quorum is asked in advance whether it is granted without them. */
  readonly leaving: ReadonlySet<string>;
  /** Peers that have left and promised to start nothing before they hear this node. They do not count. */
  readonly gaveWay: ReadonlyMap<string, unknown>;
  /** Those of them that have left their vote behind. */
  readonly promises: Promises;
  /** This node has made such a promise itself, and has not heard a ready peer since. */
  readonly hasGivenWay: boolean;
}

/** Used with heartbeat's protocol, which does not report any of this. */
export const UNWATCHED: Watched = {
  idle: false,
  deaf: new Set(),
  leaving: new Set(),
  gaveWay: new Map(),
  promises: [],
  hasGivenWay: false,
};

interface Seen {
  readonly sight: Sight;
  /** Nodes that were heard recently, hear this node, and are not leaving: the quorum is asked on behalf of them and this node. */
  readonly certain: readonly string[];
  /** Nodes that fell silent without saying goodbye. */
  readonly missing: readonly string[];
  /** A node is not in `certain`, so the quorum must be asked. */
  readonly doubtful: boolean;
  /** A node is heard but is not in `certain`. */
  readonly hopeful: boolean;
  /** Whether a ping node has answered recently. Undefined: there is none. */
  readonly pinged: boolean | undefined;
  /** When the result changes if no message arrives until then. */
  readonly changesAtMs: number;
}

/** Time that this node has to stop its groups before the peers start them. */
export const TIME_TO_STOP_MS = 500;

/**
 * A node counts as silent two keepalives before deadtime, or `TIME_TO_STOP_MS` if that is longer, but not before half of the time between one
 * keepalive and deadtime. With a quorum it is always that half: a node that its peers no longer hear learns so at this point, and has the same time
 * again to notice that it reaches no peer.
 */
export function patienceOf(keepaliveMs: number, deadMs: number, quorum: boolean): Patience {
  const halfWayMs = (deadMs - keepaliveMs) / 2;
  const earlierMs = quorum ? halfWayMs : Math.min(Math.max(2 * keepaliveMs, TIME_TO_STOP_MS), halfWayMs);
  const silentAfterMs = deadMs - earlierMs;
  const askAfterMs = Math.min(silentAfterMs, Math.max(deadMs / 4, 1.5 * keepaliveMs));
  const provenSilentAfterMs = Math.max(silentAfterMs, returnAfterMs(keepaliveMs, deadMs) - TIME_TO_STOP_MS);
  const provenAfterMs = 2 * keepaliveMs;
  return { silentAfterMs, askAfterMs, idleAskAfterMs: silentAfterMs, provenAfterMs, provenSilentAfterMs };
}

/** `nodes` is the view of membership, with this node first. */
function observe(
  nodes: readonly NodeView[],
  ears: Hearing,
  patience: Patience,
  { idle, deaf, leaving, gaveWay }: Watched,
  nowMs: number,
): Seen {
  const askAfterMs = idle ? patience.idleAskAfterMs : patience.askAfterMs;
  const certain: string[] = [];
  const missing: string[] = [];
  let [others, heard] = [0, 0];
  let lastPeerAtMs = Number.NEGATIVE_INFINITY;
  let pinged: boolean | undefined;
  let changesAtMs = Number.POSITIVE_INFINITY;
  for (const node of nodes) {
    const { name, kind, state, reason, heardAtMs = 0 } = node;
    // This node has not heard the peer since it started, and has not given it up yet. Until then it starts nothing.
    if (node === nodes[0] || (kind !== "ping" && state === "init")) continue;
    if (heardAtMs + askAfterMs > nowMs) changesAtMs = Math.min(changesAtMs, heardAtMs + askAfterMs);
    const isProven = kind === "ping" && heardAtMs >= lastPeerAtMs + patience.provenAfterMs;
    const silentAtMs = heardAtMs + (isProven ? patience.provenSilentAfterMs : patience.silentAfterMs);
    if (silentAtMs > nowMs) changesAtMs = Math.min(changesAtMs, silentAtMs);
    const ageMs = heardAgeMs(node, ears, nowMs);
    const isSilent = ageMs >= silentAtMs - heardAtMs;
    if (kind === "ping") {
      pinged = pinged === true || !isSilent;
      continue;
    }
    if (state === "dead" && gaveWay.has(name)) continue;
    others += 1;
    lastPeerAtMs = Math.max(lastPeerAtMs, heardAtMs);
    if (isSilent && (state !== "dead" || reason !== "stopped")) missing.push(name);
    // A node that does not reach this one cannot agree on anything with it.
    if (deaf.has(name)) continue;
    if (!isSilent) heard += 1;
    if (ageMs < askAfterMs && !leaving.has(name)) certain.push(name);
  }
  return {
    sight: sightOf(others, heard, gaveWay.size > 0),
    certain,
    missing,
    doubtful: certain.length < others,
    hopeful: certain.length < heard,
    pinged,
    changesAtMs,
  };
}

/** Time since the last message; Infinity when it does not count. */
function heardAgeMs({ state, heardAtMs }: NodeView, ears: Hearing, nowMs: number): number {
  const lives = state === "up" || state === "active" || state === "ping";
  if (!lives || heardAtMs === undefined || ears.cutOff || heardAtMs < ears.freshSinceMs) return Infinity;
  return nowMs - heardAtMs;
}
