// The cluster state on one node: what the cluster must not forget. Read this file first. The nodes agree on it in one of two ways, and change between
// them by themselves: by-consensus.ts where there is a majority, by-merging.ts elsewhere. docs/explanation/quorum.md states what each guarantees.
import { eventEffect } from "../../events/index.js";
import {
  type AgreementView,
  type ClusterRecord,
  type Message,
  type PolicyInit,
  type PolicyOutput,
  type RecordChange,
  type RecordStamp,
  textField,
} from "../../ports/index.js";
import { CONSENSUS_MESSAGE } from "../consensus/replica.js";
import { newVoter } from "../consensus/rules.js";
import type { WitnessAnswer } from "../consensus/witnesses.js";
import { RECORD_LIMITS } from "../limits.js";
import { attempt, ifValid } from "../read-json.js";
import { allOf } from "../reason.js";
import { ByConsensus } from "./by-consensus.js";
import { ByMerging, WRITTEN_LATER } from "./by-merging.js";
import { membersIn } from "./change-record.js";
import type { Judge } from "./draft.js";
import { decodeRecord, isLater } from "./kept-record.js";
import { type Outcome, OwnChanges, type Recorded } from "./own-changes.js";
import { OwnCopy } from "./own-copy.js";
import { readChange } from "./read-record.js";
import { type Receipt, RecordDisk } from "./record-disk.js";
import { readRecordMessage } from "./record-messages.js";
import type { PeerRecord, RecordStatus } from "./record-status.js";
import { byName, entryOf, sameData } from "./settings.js";
import { type Situation, RecordContext } from "./record-context.js";
import { nameOfVoter, readVotingRule, type Roll, voterId } from "./voters.js";

export interface RecordKeeperInit extends Pick<
  PolicyInit,
  "self" | "voting" | "entropy" | "confirmsSaves" | "mayBeOutdated"
> {
  /** The value of `persisted()` before the restart, or anything else. */
  readonly restored: unknown;
  /** Time limit for answering a change. */
  readonly timeoutMs: number;
  readonly emit: (output: PolicyOutput) => void;
  readonly judge: Judge;
}

/** So many characters of the entropy name a life. The others are the secret. */
const LIFE_CHARACTERS = 10;

export class RecordKeeper {
  private readonly copy = new OwnCopy();
  private readonly disk = new RecordDisk();
  private readonly around: RecordContext;
  private readonly own: OwnChanges;
  private readonly merging: ByMerging;
  private readonly consensus: ByConsensus;
  private readonly ruleText: string;
  /** See `RecordStatus`. */
  private configured = "";
  private conflicts: readonly string[] = [];
  /** From when on the lack of a leader is a problem for the operator. */
  private stalledAtMs = Infinity;
  private nowMs = 0;
  private dueMs = 0;

  constructor(private readonly init: RecordKeeperInit) {
    const { self, timeoutMs, emit, judge, restored, entropy = "", voting } = init;
    this.around = new RecordContext(self);
    this.own = new OwnChanges({ timeoutMs });
    const parts = { around: this.around, copy: this.copy, own: this.own, judge, emit };
    const sorted = voting && {
      ...voting,
      weights: byName(Object.entries(voting.weights ?? {})),
      witnesses: voting.witnesses?.toSorted(),
    };
    const rule = ifValid(readVotingRule, sorted);
    this.ruleText = JSON.stringify(rule ?? null);
    const merging = (this.merging = new ByMerging(parts));
    const consensus = (this.consensus = new ByConsensus({
      ...parts,
      merging,
      rule,
      secret: entropy.slice(LIFE_CHARACTERS),
    }));
    const known = decodeRecord(restored);
    if (known.kind !== "broken") this.disk.state = restored;
    // It stays on the disk for the release that can read it, until a peer sends one that this release can read.
    if (known.kind === "later") merging.unreadable.set(self, known.stamp);
    if (known.kind !== "kept") return;
    this.copy.restore(known.kept);
    const { voter = newVoter(""), stray } = this.disk.restore(known.kept);
    // A copy of another node's disk, or an earlier state of this one, may have forgotten a vote.
    const isOwn = nameOfVoter(voter.id) === self && init.mayBeOutdated !== true;
    consensus.replica.voter = isOwn ? voter : { ...voter, id: "" };
    [consensus.taken, consensus.stray] = [voter.committed, stray];
  }

  /** The record without expired moves and bans. */
  record(): ClusterRecord {
    return this.copy.current;
  }

  /** The record as every node with this version has it: an expired move or ban stays until the writer has removed it. */
  written(): ClusterRecord {
    return this.copy.kept.record;
  }

  /** One of these peers has changes that this node lacks, or this node was deleted. */
  isBehind(nodes: readonly string[]): boolean {
    const { consensus, merging } = this;
    if (this.isDeleted(this.init.self) || consensus.isOutdated(nodes)) return true;
    return !consensus.isInForce() && merging.ahead(nodes).length > 0;
  }

  /** This node has been apart, and does not know yet what was committed meanwhile. */
  mustCatchUp(): boolean {
    return this.consensus.mustCatchUp();
  }

  /** As `ByConsensus.hasForgetfulWitnesses`. */
  hasForgetfulWitnesses(): boolean {
    return this.consensus.hasForgetfulWitnesses();
  }

  /** A witness answers, and that is not enough to catch up. */
  cannotCatchUp(): boolean {
    const { consensus, around, nowMs, stalledAtMs } = this;
    return (
      nowMs >= stalledAtMs &&
      !around.situation.isApart &&
      consensus.mustCatchUp() &&
      consensus.replica.witnesses.reports().length > 0
    );
  }

  /** Published in every status message, like `status`. */
  stamp(): RecordStamp {
    return this.copy.stamp();
  }

  status(): RecordStatus {
    const { disk, configured } = this;
    const { isCurrent, supports, isSupported, taken: committed, replica } = this.consensus;
    const [saved, isFailing] = [disk.saved.stamp, disk.isFailing(this.nowMs)];
    if (!this.votes()) return { saved, isFailing, configured };
    return {
      saved,
      isFailing,
      configured,
      isCurrent,
      supports,
      isSupported,
      committed,
      report: replica.saved,
    };
  }

  /** Called for every status message of a peer, and with undefined when it has died. */
  heard(from: string, peer: PeerRecord | undefined): void {
    const { peers } = this.around;
    if (this.isDeleted(from) || sameData(peers.get(from), peer)) return;
    if (peer === undefined) peers.delete(from);
    else peers.set(from, peer);
    this.dueMs = 0;
  }

  /** Called for every message. Others than those of the record are ignored. */
  delivered(from: string, message: Message, nowMs: number): void {
    const { consensus, merging } = this;
    const isConsensus = textField(message, "t") === CONSENSUS_MESSAGE;
    const word = readRecordMessage(message);
    if (from === this.init.self || (word === undefined && !isConsensus)) return;
    this.begin(nowMs);
    this.dueMs = 0;
    if (word?.kind === "ask") return merging.send(from);
    // A deleted node may only learn that it is.
    if (this.isDeleted(from) && textField(message, "fetch") === undefined) return;
    if (word === undefined) consensus.replica.delivered(from, message);
    else if (consensus.isInForce()) consensus.listen(from, word);
    else merging.listen(from, word, nowMs);
  }

  witnessAnswered(id: number, answer: unknown, nowMs: number): void {
    this.consensus.replica.witnessAnswered(id, answer as WitnessAnswer, nowMs);
    this.dueMs = 0;
  }

  /** The state that came with this `receipt()` is on the disk. */
  saved(receipt: unknown, nowMs: number): void {
    this.disk.confirm(receipt as Receipt, nowMs);
    this.dueMs = 0;
  }

  observe(situation: Situation): void {
    if (sameData(situation, this.around.situation)) return;
    this.around.situation = situation;
    this.configured = checksum(`${situation.nodes.toSorted().join()} ${this.ruleText}`);
    this.dueMs = 0;
  }

  /** Requests a change. Returns a ticket for `outcome`. */
  change(change: RecordChange, nowMs: number): number {
    const { own } = this;
    this.dueMs = 0;
    if (membersIn(change)?.force === true && this.writer() === undefined)
      for (const { number } of own.open) own.giveUp(number, this.whyNot());
    const ticket = own.add(change, nowMs);
    const read = attempt(() => readChange(change));
    if ("why" in read) own.refuse(ticket, read.why);
    return ticket;
  }

  /** Undefined: not finished. Each outcome is returned once. */
  outcome(ticket: number): Outcome | undefined {
    return this.own.take(ticket);
  }

  /** Ends the wait for a change, whose `outcome` then tells whether it can still take effect. */
  giveUp(ticket: number, why: string): void {
    this.own.giveUp(ticket, why);
    this.dueMs = 0;
  }

  /** The peer has that version, or a later one. */
  isAt(node: string, stamp: RecordStamp): boolean {
    return this.around.reached([node]).some((peer) => !isLater(stamp, peer.stamp));
  }

  /** Called once in each step of the policy, after the inputs. */
  step(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    const { around, copy, own, disk, consensus, merging } = this;
    const { replica } = consensus;
    this.begin(nowMs);
    this.nowMs = nowMs;
    copy.tick(nowMs);
    replica.saved = disk.saved.report?.id === replica.voter.id ? disk.saved.report : undefined;
    consensus.hear(disk.isFailing(nowMs), nowMs);
    for (const name of around.peers.keys()) if (this.isDeleted(name)) around.peers.delete(name);
    if (!consensus.isInForce())
      merging.step(consensus.hasBegun() ? undefined : this.writer(), this.filesAgree(), nowMs);
    consensus.act(this.filesAgree(), nowMs);
    const lacksDisk = disk.isFailing(nowMs) && around.reached().every(({ status }) => status.isFailing);
    const lacksWriter = around.situation.isActive && (this.writer() === undefined || lacksDisk);
    const next = own.next();
    own.conclude(
      (recorded) => this.isDurable(recorded),
      lacksWriter,
      () => this.whyNot(),
      nowMs,
    );
    this.stalledAtMs =
      lacksWriter || consensus.mustCatchUp()
        ? Math.min(this.stalledAtMs, nowMs + RECORD_LIMITS.noWriterMs)
        : Infinity;
    this.reportConflicts();
    this.dueMs = own.next() === next ? this.nextStepAtMs() : 0;
    this.save(nowMs);
  }

  deadline(): number {
    return this.dueMs;
  }

  /** The value to be saved. It is another object only when it has changed. */
  persisted(): unknown {
    return this.disk.state;
  }

  /** Undefined: nothing waits for the disk. */
  receipt(): unknown {
    return this.disk.awaited;
  }

  view(): AgreementView {
    const { consensus } = this;
    const why = consensus.isInForce()
      ? undefined
      : (consensus.whyNotBegun(this.filesAgree()) ?? "consensus is about to begin");
    const [leader, problem] = [this.writer(), this.problem()];
    return {
      ...consensus.view(),
      ...(consensus.taken && { era: consensus.taken.era }),
      ...(why && { why }),
      ...(leader && { leader }),
      ...(problem && { problem }),
    };
  }

  roll(): Roll {
    return this.consensus.roll(this.disk.isFailing(this.nowMs));
  }

  private begin(nowMs: number): void {
    const {
      around,
      init,
      consensus: { replica },
    } = this;
    if (around.life !== "") return;
    around.life = init.entropy?.slice(0, LIFE_CHARACTERS) ?? String(nowMs);
    if (replica.voter.id === "") replica.voter = { ...replica.voter, id: voterId(init.self, around.life) };
    this.copy.learn(nowMs);
    const known = decodeRecord(init.restored);
    if (init.restored === undefined || known.kind === "kept") return;
    const why = known.kind === "broken" ? known.why : WRITTEN_LATER;
    const advice =
      "this node takes the record of its peers; if there is none, set standby and maintenance again";
    init.emit(eventEffect("record.unusable", { why, advice }));
  }

  private nextStepAtMs(): number {
    const { copy, own, consensus, merging, stalledAtMs, nowMs } = this;
    const fetchAtMs = consensus.isInForce() ? Infinity : merging.deadline();
    return Math.min(
      copy.deadline(),
      own.deadline(nowMs),
      consensus.deadline(),
      fetchAtMs,
      stalledAtMs > nowMs ? stalledAtMs : Infinity,
    );
  }

  private save(nowMs: number): void {
    const { disk, copy, consensus, merging, init } = this;
    if (merging.unreadable.has(init.self) && consensus.taken === undefined) return;
    disk.save(
      { kept: copy.kept, voter: this.votes() ? consensus.replica.voter : undefined, stray: consensus.stray },
      nowMs,
    );
    if (init.confirmsSaves !== true && disk.awaited !== undefined) this.saved(disk.awaited, nowMs);
    this.dueMs = Math.min(this.dueMs, disk.deadline(nowMs));
  }

  private votes(): boolean {
    return this.init.voting !== undefined || this.consensus.replica.voter.term > 0;
  }

  private isDeleted(node: string): boolean {
    return entryOf(this.copy.current.deleted, node) !== undefined;
  }

  /** The node that takes this node's changes. */
  private writer(): string | undefined {
    const { consensus, around } = this;
    if (consensus.hasBegun()) return consensus.writer();
    const coordinator = consensus.mustCatchUp() ? undefined : around.situation.coordinator;
    return coordinator ?? (consensus.isForcing() ? around.self : undefined);
  }

  private isDurable({ stamp, position }: Recorded): boolean {
    const { consensus, merging, around, copy } = this;
    if (consensus.isInForce()) return consensus.stray === undefined && consensus.isDurable(position);
    // A node without a quorum cannot tell what the serving side does meanwhile.
    const isHeeded = this.writer() !== undefined || around.lacking(around.members(copy.current)).length === 0;
    return isHeeded && merging.isDurable(stamp, this.status());
  }

  /** All configured nodes run with the same nodes and voting rule, which are those of the configuration in the record. */
  private filesAgree(): boolean {
    const { around, copy, configured } = this;
    const others = around.lacking(
      around.configured(copy.current),
      ({ status }) => status.configured === configured,
    );
    return around.situation.follows === copy.current.version && others.length === 0;
  }

  private reportConflicts(): void {
    const { conflicts = {}, version } = this.copy.current;
    for (const [setting, { kept, other }] of Object.entries(conflicts)) {
      if (this.conflicts.includes(setting)) continue;
      const [lost = [], instead = []] = [other, kept].map(({ by }) => [`${setting} as ${by} has set it`]);
      const fields = {
        version,
        by: kept.by,
        from: kept.by,
        lost,
        instead,
        advice: "`systole record` shows both, and how to choose",
      };
      this.init.emit(eventEffect("record.replaced", fields));
    }
    this.conflicts = Object.keys(conflicts);
  }

  private whyNot(): string {
    const { consensus, disk, nowMs, init } = this;
    const writer = this.writer();
    const troubles = [
      ...(disk.isFailing(nowMs) ? [`${init.self} cannot write to its state directory`] : []),
      ...(this.around.situation.awaitsFence ? ["a node waits to be fenced"] : []),
      ...Object.values(this.roll().troubles).flatMap((trouble) => trouble ?? []),
      ...consensus.replica.witnesses.all.flatMap(({ name, failure }) =>
        failure ? `${name} fails (${failure.failure})` : [],
      ),
    ];
    const lack = consensus.hasBegun()
      ? "this node does not reach a majority of the voters"
      : "the cluster state cannot be changed now";
    const what =
      writer === undefined
        ? lack
        : `${writer} writes the cluster state, and the change was not confirmed in time`;
    return troubles.length === 0 ? what : `${what}, because ${allOf(troubles)}`;
  }

  private problem(): string | undefined {
    const { consensus, around, nowMs } = this;
    // A node without a quorum says so already.
    if (around.situation.isApart) return undefined;
    if (nowMs >= this.stalledAtMs && consensus.mustCatchUp())
      return `${this.whyNot()}, so this node may have missed changes and starts no ${consensus.hasForgetfulWitnesses() ? "exclusive " : ""}group`;
    if (nowMs >= this.stalledAtMs && consensus.hasBegun())
      return `${this.whyNot()}, so no setting can be changed`;
    const witness = consensus.replica.witnesses.all.find(
      ({ name, failure }) => failure !== undefined && consensus.view().voters.includes(name),
    );
    if (witness === undefined || consensus.supports !== around.self) return undefined;
    return `${witness.name} does not take the cluster state (${witness.failure?.failure})`;
  }
}

/** FNV-1a. */
export function checksum(text: string): string {
  let hash = 0x811c9dc5;
  for (let index = 0; index < text.length; index += 1)
    hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  return (hash >>> 0).toString(36);
}
