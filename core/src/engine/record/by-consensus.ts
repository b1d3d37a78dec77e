// The record of a cluster with a majority. It is the value of consensus/, and only a committed one is acted on.
//
// Invariants:
// - A change is done when a majority of the voters has on disk that it is committed, and every peer that this node reaches knows so. A node that
//   stays with the serving side therefore has every such change, and a failover waits for no disk.
// - A node that was apart is not current until it has compared its record with such a majority, with all members, or with a current peer.
import { eventEffect } from "../../events/index.js";
import type { AgreementView, VotingRule } from "../../ports/index.js";
import { Fetches } from "../consensus/fetches.js";
import { Replica } from "../consensus/replica.js";
import {
  compare,
  isEmpty,
  isMajority,
  isQuorum,
  isSettled,
  type Position,
  type Proposal,
} from "../consensus/rules.js";
import type { WitnessCall, WitnessState } from "../consensus/witnesses.js";
import { type Agreed, agreedOf, lastAnswer } from "./agreed-value.js";
import type { ByMerging, RecordParts } from "./by-merging.js";
import { membersIn } from "./change-record.js";
import { hasNews } from "./history.js";
import { isSame, type KeptRecord } from "./kept-record.js";
import { Leader } from "./leader.js";
import { changeMessage, type RecordMessage, recordMessage } from "./record-messages.js";
import { entryOf, sameData } from "./settings.js";
import { nameOfVoter, quorumFor, type Roll, whyNoVoters } from "./voters.js";

interface ByConsensusInit extends RecordParts {
  readonly merging: ByMerging;
  readonly rule: VotingRule | undefined;
  readonly secret: string;
}

export class ByConsensus {
  readonly replica: Replica<Agreed>;
  /** The commit that this node's record follows. */
  taken: Proposal<Agreed> | undefined;
  /** This node's record from before consensus, while that has changes that are not committed. */
  stray: KeptRecord | undefined;
  // See `RecordStatus`.
  isCurrent = false;
  supports: string | undefined;
  isSupported = false;
  private readonly leader: Leader;
  private readonly strayOffers = new Fetches();
  private wasApart = true;

  constructor(private readonly init: ByConsensusInit) {
    this.replica = new Replica({ witnesses: init.rule?.witnesses ?? [], read: agreedOf(), emit: init.emit });
    this.leader = new Leader({ ...init, replica: this.replica });
  }

  isInForce(): boolean {
    return !isEmpty(this.taken?.voters);
  }

  /** Consensus is in force, or may be already without this node's knowledge. No change is made without it then. */
  hasBegun(): boolean {
    return (
      this.isInForce() ||
      !isSettled(this.replica.voter) ||
      this.isOutdated([...this.init.around.peers.keys()])
    );
  }

  /** One of these peers has committed a later record. */
  isOutdated(nodes: readonly string[]): boolean {
    const { around, copy } = this.init;
    return around
      .reached(nodes)
      .some(({ stamp, status }) => compare(status.committed, this.taken) > 0 && !isSame(stamp, copy.stamp()));
  }

  /** Changes may have been committed that no peer can tell of. */
  mustCatchUp(): boolean {
    return !this.isCurrent && (this.hasBegun() || this.replica.witnesses.all.length > 0);
  }

  /** The witnesses answer, but have lost their stores, so only the missing nodes could tell what was committed. */
  hasForgetfulWitnesses(): boolean {
    const { all } = this.replica.witnesses;
    const voters = this.taken?.voters ?? {};
    return all.length > 0 && this.isInForce() && all.every(({ report }) => report && !(report.id in voters));
  }

  /** The leader, if a quorum supports it. */
  writer(): string | undefined {
    const { self, peers } = this.init.around;
    const { isSupported = false } =
      (this.supports === self ? this : peers.get(this.supports ?? "")?.status) ?? {};
    return isSupported ? this.supports : undefined;
  }

  listen(from: string, word: RecordMessage): void {
    if (word.kind === "record" && word.record.kind === "kept") this.leader.strays.set(from, word.record.kept);
    if (word.kind === "change" && word.after !== undefined)
      this.leader.requests.set(from, { ...word, from, after: word.after });
  }

  /** Follows what the peers and the witnesses have. `isFailing`: this node's disk. */
  hear(isFailing: boolean, nowMs: number): void {
    const {
      replica,
      init: { around },
    } = this;
    const { isApart } = around.situation;
    const statuses = around.statuses();
    const supports = this.choice(isFailing);
    const isChosen = supports === around.self;
    if ((this.wasApart && !isApart) || (isChosen && this.supports !== supports)) replica.witnesses.forget();
    [this.wasApart, this.supports] = [isApart, supports];
    replica.hear(statuses, isChosen || this.isForcing(), nowMs);
    const { committed } = replica.voter;
    if (committed !== undefined && committed !== this.taken) this.take(committed, nowMs);
    this.isCurrent = !isApart && ((this.isCurrent && this.isInForce()) || this.hasCaughtUp());
    const supporters = replica.reports().filter(({ id }) => {
      const status = statuses.get(nameOfVoter(id));
      return status === undefined || (status.supports === around.self && !status.isFailing);
    });
    this.isSupported = isChosen && isQuorum(replica.prospect(), supporters);
  }

  /** Leads, or sends this node's changes to the leader. */
  act(filesAgree: boolean, nowMs: number): void {
    const {
      replica,
      leader,
      init: { around, own, copy, merging },
    } = this;
    const isChosen = this.supports === around.self;
    const isForcing = this.hasBegun() && this.writer() === undefined && this.isForcing();
    const isMerged = this.isInForce() || merging.ahead(around.situation.reached).length === 0;
    if (!this.isSupported || !isMerged) leader.resign();
    const stray = this.isInForce() ? this.stray : copy.kept;
    if (stray !== undefined) leader.strays.set(around.self, stray);
    if (this.isSupported && isMerged) leader.lead(filesAgree, nowMs);
    else if (isForcing || (isChosen && isMerged && this.mayFound(filesAgree))) leader.found(isForcing, nowMs);
    this.askLeader(nowMs);
    const isCatchingUp = !this.isCurrent && !around.situation.isApart;
    const isWaiting =
      this.hasBegun() &&
      (own.open.length > 0 || !isSettled(replica.voter) || (isChosen && !this.isSupported));
    const secret = replica.voter.accepted?.value.secret;
    const callTo = (witness: WitnessState): WitnessCall<Agreed> => ({ ...replica.callTo(witness), secret });
    replica.witnesses.step(
      isChosen || isCatchingUp || isWaiting ? callTo : undefined,
      isCatchingUp || isWaiting,
      nowMs,
    );
  }

  isDurable(position: Position | undefined = this.taken): boolean {
    const holders = this.replica.reports().filter(({ committed }) => compare(committed, position) >= 0);
    const isKnown = this.init.around
      .reached()
      .every(({ status }) => compare(status.committed, position) >= 0);
    return isKnown && isMajority(this.taken?.voters ?? {}, holders);
  }

  /** This node's next change deletes by force exactly the members that are unreachable. */
  isForcing(): boolean {
    const { own, around, copy } = this.init;
    const next = own.next();
    const { force = false, delete: gone = [] } = (next && membersIn(next.change)) ?? {};
    if (!force || gone.some((name) => around.peers.has(name))) return false;
    return around.lacking(around.members(copy.current)).every((name) => gone.includes(name));
  }

  deadline(): number {
    return Math.min(this.replica.deadline(), this.leader.dueMs, this.strayOffers.dueMs);
  }

  view(): Pick<AgreementView, "by" | "voters" | "needsThisNode"> {
    const voters = Object.keys(this.taken?.voters ?? {}).map(nameOfVoter);
    return {
      by: this.isInForce() ? "consensus" : "merge",
      voters,
      ...(this.isNeeded(voters) && { needsThisNode: true }),
    };
  }

  private isNeeded(voters: readonly string[]): boolean {
    const { around, copy, rule } = this.init;
    if (rule === undefined) return false;
    const counts = (name: string): boolean =>
      rule.shrinks !== true || voters.includes(name) || around.peers.has(name);
    const members = around.members(copy.current).filter(counts);
    const peers = members.filter((name) => around.peers.has(name));
    return (
      quorumFor([around.self, ...peers], members, rule) !== "denied" &&
      quorumFor(peers, members, rule) === "denied"
    );
  }

  /** Why consensus cannot begin, as a sentence. Undefined: it can. */
  whyNotBegun(filesAgree: boolean): string | undefined {
    const { around, copy, rule } = this.init;
    return (
      whyNoVoters(rule, around.members(copy.current).length) ??
      this.whoIsMissing() ??
      (filesAgree ? undefined : "the nodes differ in their `nodes` or their quorum; give all the same")
    );
  }

  /** `isFailing`: this node's disk. */
  roll(isFailing: boolean): Roll {
    const {
      replica,
      init: { around },
    } = this;
    const { voters = {} } = replica.voter.accepted ?? {};
    const troubleOf = (id: string): string | undefined => {
      const name = nameOfVoter(id);
      const witness = replica.witnesses.lastSeen(name);
      const node =
        name === around.self ? { isFailing, report: replica.saved } : around.peers.get(name)?.status;
      if (witness?.failure !== undefined) return `${name} fails (${witness.failure.failure})`;
      if (node?.isFailing === true) return `${name} cannot write to its state directory`;
      const { report } = witness ?? node ?? {};
      if (report === undefined) return `${name} is unreachable`;
      if (witness === undefined && name !== around.self && !around.situation.reached.includes(name))
        return `${name} is cut off from ${around.self}`;
      return report.id === id ? undefined : `${name} has lost its state`;
    };
    const silent = replica.witnesses.all.flatMap(({ name }) => {
      const { failure } = replica.witnesses.lastSeen(name) ?? {};
      return failure === undefined || failure.isUnsupported === true ? [] : name;
    });
    return {
      voters,
      troubles: Object.fromEntries(Object.keys(voters).map((id) => [id, troubleOf(id)])),
      silent,
    };
  }

  /** The coordinator, unless its disk keeps it from leading. */
  private choice(isFailing: boolean): string | undefined {
    const { self, peers, situation } = this.init.around;
    const { coordinator, nodes, reached } = situation;
    if (coordinator === undefined) return undefined;
    const others = nodes.filter((name) => name === self || reached.includes(name));
    return [coordinator, ...others].find((name) =>
      name === self ? !isFailing : peers.get(name)?.status.isFailing === false,
    );
  }

  private mayFound(filesAgree: boolean): boolean {
    const { replica } = this;
    if (isQuorum(replica.prospect(), replica.reports())) return false;
    if (isEmpty(replica.prospect().accepted?.voters) && !this.isInForce())
      return this.whyNotBegun(filesAgree) === undefined;
    return this.whoIsMissing() === undefined && filesAgree;
  }

  private whoIsMissing(): string | undefined {
    const { around, copy } = this.init;
    const { record } = this.isInForce()
      ? (this.replica.prospect().accepted?.value.kept ?? copy.kept)
      : copy.kept;
    const nodes = around.lacking(around.members(record), ({ status }) => status.report !== undefined);
    const [node = this.replica.saved ? undefined : around.self] = nodes;
    if (node !== undefined) return `consensus begins when all nodes take part, and ${node} does not`;
    const witness = this.replica.witnesses.all.find(({ report }) => report === undefined);
    return (
      witness &&
      `consensus begins when ${witness.name} keeps the cluster state (${witness.failure?.failure ?? "it has not answered yet"})`
    );
  }

  private hasCaughtUp(): boolean {
    const {
      replica,
      taken,
      init: { around, copy, rule },
    } = this;
    if (this.isOutdated([...around.peers.keys()])) return false;
    const witnesses = replica.witnesses.all;
    const areTried = witnesses.every(
      ({ report, failure }) =>
        report !== undefined || (failure !== undefined && (this.isInForce() || rule?.witnessRole !== "only")),
    );
    if (areTried && around.lacking(around.members(copy.current)).length === 0) return true;
    const level = replica.reports().filter(({ committed }) => compare(committed, taken) <= 0);
    if (this.isInForce())
      return (
        isMajority(taken?.voters ?? {}, level) ||
        around
          .reached()
          .some(({ status }) => status.isCurrent === true && compare(status.committed, taken) === 0)
      );
    const unused = witnesses.filter(({ report, failure }) =>
      report === undefined ? failure?.isUnsupported : level.includes(report),
    );
    return witnesses.length === 0 || 2 * unused.length > witnesses.length;
  }

  private take(committed: Proposal<Agreed>, nowMs: number): void {
    const { around, copy, own, merging, emit } = this.init;
    const { kept, answers } = committed.value;
    const [wasInForce, before] = [this.isInForce(), this.view()];
    const stray = wasInForce ? this.stray : copy.kept;
    // Having been current without consensus counts only for the nodes that begin it.
    this.isCurrent &&= wasInForce || (committed.version === 1 && isSame(kept.record, copy.stamp()));
    this.taken = committed;
    // Consensus has ended, perhaps long ago. The present record comes from the peers.
    if (!wasInForce && !this.isInForce() && committed.leader !== this.replica.voter.id) return;
    this.stray =
      stray !== undefined && this.isInForce() && hasNews(stray.history, kept.history) ? stray : undefined;
    if (kept !== copy.kept) copy.replace(kept, nowMs);
    if (stray !== undefined && !this.isInForce()) merging.take(stray, nowMs);
    this.leader.committed(committed);
    if (!sameData(before, this.view())) emit(eventEffect("record.voters", { ...this.view() }));
    const made = entryOf(kept.applied, around.self);
    for (const answer of [
      entryOf(answers, around.self),
      made && { ...made, changed: true, refused: undefined },
    ]) {
      const change = answer?.life === around.life ? own.find(answer.number) : undefined;
      if (answer === undefined || change === undefined) continue;
      if (answer.refused !== undefined) own.refuse(change.number, answer.refused);
      else change.recorded ??= { stamp: copy.stamp(), changed: answer.changed, position: committed };
    }
  }

  private askLeader(nowMs: number): void {
    const {
      taken,
      stray,
      init: { around, own, emit },
    } = this;
    const to = this.supports === around.self || !this.isInForce() ? undefined : this.writer();
    const offered = this.strayOffers.next(to === undefined || stray === undefined ? [] : [stray], nowMs);
    if (to === undefined || taken === undefined) return;
    if (offered !== undefined) emit({ kind: "message.send", message: recordMessage(offered), to });
    const next = own.toSend(to, nowMs);
    if (next === undefined) return;
    const message = changeMessage(
      { life: around.life, number: next.number },
      next.change,
      lastAnswer(taken.value, around.self),
    );
    emit({ kind: "message.send", message, to });
  }
}
