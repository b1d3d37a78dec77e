// The leader's proposals: the requested changes, other voters, or a new era.
//
//   situation                                                    proposal                        needs
//   a quorum supports this node                                  changes; other voters, or none  a quorum
//   there are no voters yet, or their majority has lost its disks  a new era                     all members and witnesses
//   an operator deletes the majority by force                    a new era without those nodes   all other members
import { newEvent } from "../../events/index.js";
import type { EngineEvent, VotingRule } from "../../ports/index.js";
import type { Replica } from "../consensus/replica.js";
import {
  compare,
  found,
  isEmpty,
  isQuorum,
  isSettled,
  mayChangeVoters,
  mayPropose,
  type Position,
  positionOf,
  propose,
  type Voter,
  type Voters,
} from "../consensus/rules.js";
import { RECORD_LIMITS } from "../limits.js";
import { type Agreed, lastAnswer } from "./agreed-value.js";
import type { RecordParts } from "./by-merging.js";
import { type Asked, Draft } from "./draft.js";
import { hasNews } from "./history.js";
import type { KeptRecord } from "./kept-record.js";
import { merged } from "./merge.js";
import { sameData } from "./settings.js";
import { chooseVoters, nameOfVoter } from "./voters.js";

export interface LeaderInit extends RecordParts {
  readonly replica: Replica<Agreed>;
  /** As this node is configured. */
  readonly rule: VotingRule | undefined;
  readonly secret: string;
}

export class Leader {
  /** The latest of each node. See `lastAnswer`. */
  readonly requests = new Map<string, Asked & { readonly after: string }>();
  /** By node: a record with changes that were made without consensus. */
  readonly strays = new Map<string, KeptRecord>();
  dueMs = Infinity;
  private sinceMs = Infinity;
  private missingSinceMs = new Map<string, number>();
  private gone: readonly string[] = [];
  private proposed: { readonly at: Position; readonly events: readonly EngineEvent[] } | undefined;

  constructor(private readonly init: LeaderInit) {}

  /** Requests are repeated to the next leader. */
  resign(): void {
    this.requests.clear();
    this.strays.clear();
    this.missingSinceMs.clear();
    this.sinceMs = this.dueMs = Infinity;
  }

  /** Reports the changes of this node's proposal, if that is the committed one. */
  committed(position: Position): void {
    if (this.proposed === undefined || compare(this.proposed.at, position) !== 0) return;
    for (const event of this.proposed.events) this.init.emit({ kind: "event", event });
    this.proposed = undefined;
  }

  /** Called while a quorum supports this node. `filesAgree`: all configured nodes have the same nodes and voting rule. */
  lead(filesAgree: boolean, nowMs: number): void {
    const { replica, own, copy } = this.init;
    this.watchMembers(nowMs);
    // A failover changes the coordinator, and should not share the processor with an election.
    const isNeeded =
      own.open.length + this.requests.size > 0 || !isSettled(replica.prospect()) || replica.leads();
    if (!isNeeded && !copy.isOverdue() && nowMs < this.sinceMs + RECORD_LIMITS.electionAfterMs) return;
    replica.campaign(nowMs);
    const [candidate, last] = [replica.candidate(), replica.voter.accepted];
    if (last === undefined || !mayPropose(candidate)) return;
    const draft = this.draftFrom(last.value.kept);
    // A new leader commits once before it decides.
    if (!replica.leads())
      return this.publish(
        propose(candidate, (value) => ({ ...value, kept: draft.kept })),
        draft,
      );
    draft.endWishes(copy);
    if (filesAgree) draft.followFiles();
    const answers = this.answer(last.value, draft, nowMs);
    const value = {
      ...last.value,
      kept: withoutFormerTexts(draft.kept),
      answers,
      rule: filesAgree ? this.init.rule : last.value.rule,
    };
    const voters = this.votersOf(value, last.voters);
    const isSame =
      value.kept === last.value.kept &&
      answers === last.value.answers &&
      sameData(value.rule, last.value.rule);
    if (!isSame || (!sameData(voters, last.voters) && mayChangeVoters(candidate, voters)))
      this.publish(
        propose(candidate, () => value, voters),
        draft,
      );
  }

  /** Called while all members are heard, and do not make a quorum; or with `isForced`, while this node's next change deletes those that are not. */
  found(isForced: boolean, nowMs: number): void {
    const { replica, copy, around, rule, secret } = this.init;
    const { accepted } = replica.prospect();
    if ([...around.statuses().values()].some(({ report }) => compare(report?.accepted, accepted) > 0)) return;
    replica.campaign(nowMs);
    const candidate = replica.candidate();
    const { voter, reports } = candidate;
    const last = { kept: copy.kept, secret, answers: {}, ...accepted?.value, rule };
    if (voter.accepted !== accepted || isQuorum(voter, reports) || found(candidate, last, {}) === voter)
      return;
    const hadVoters = !isEmpty(accepted?.voters);
    const draft = this.draftFrom(hadVoters ? last.kept : copy.kept);
    if (!isForced && !hadVoters) draft.followFiles();
    const forced = isForced ? this.init.own.next() : undefined;
    const answers = isForced ? this.answer(last, draft, nowMs) : last.answers;
    const { refused } = answers[around.self] ?? {};
    if (forced !== undefined && refused !== undefined) return this.init.own.refuse(forced.number, refused);
    const lost = Object.keys(accepted?.voters ?? {}).filter((id) => !reports.some((one) => one.id === id));
    const advice = "changes that only these voters had are lost; check the settings with `systole record`";
    if (hadVoters)
      draft.events.push(newEvent("record.recovered", { without: lost.map(nameOfVoter), advice }));
    const value = { ...last, kept: draft.kept, answers };
    this.publish(found(candidate, value, this.votersOf(value, {})), draft);
  }

  private publish(voter: Voter<Agreed>, { events }: Draft): void {
    if (this.init.replica.publish(voter)) this.proposed = { at: positionOf(voter.accepted), events };
  }

  private draftFrom(last: KeptRecord): Draft {
    const { around, judge } = this.init;
    let kept = last;
    for (const stray of this.strays.values()) {
      // Only its marked changes count against what was committed.
      const history = { ...stray.history, since: 0 };
      if (hasNews(history, kept.history))
        kept = merged(kept, { ...stray, history }, { by: around.self, life: around.life });
    }
    this.strays.clear();
    return new Draft(kept, around, judge);
  }

  private answer(last: Agreed, draft: Draft, nowMs: number): Agreed["answers"] {
    const { around, own } = this.init;
    const { self, life } = around;
    const asked: Asked[] = [...this.requests.values()].filter(
      ({ from, after }) => after === lastAnswer(last, from),
    );
    this.requests.clear();
    const next = own.toSend(self, nowMs) ?? own.next();
    if (next !== undefined)
      asked.push({ from: self, id: { life, number: next.number }, change: next.change });
    if (asked.length === 0) return last.answers;
    const members = around.members(last.kept.record);
    return Object.fromEntries([
      ...Object.entries(last.answers).filter(([node]) => members.includes(node) || around.peers.has(node)),
      ...asked.map((one) => [one.from, { ...one.id, ...draft.decide(one) }] as const),
    ]);
  }

  private votersOf({ kept, rule }: Agreed, present: Voters): Voters {
    const { around, replica } = this.init;
    const heard = replica.reports().map(({ id }) => id);
    return chooseVoters(rule, { members: around.members(kept.record), gone: this.gone, heard, present });
  }

  private watchMembers(nowMs: number): void {
    const { around, copy, replica } = this.init;
    const { goneAfterMs, electionAfterMs } = RECORD_LIMITS;
    this.sinceMs = Math.min(this.sinceMs, nowMs);
    const missing = around.lacking(around.members(copy.current));
    this.missingSinceMs = new Map(missing.map((name) => [name, this.missingSinceMs.get(name) ?? nowMs]));
    const voters = Object.keys(replica.voter.accepted?.voters ?? {}).map(nameOfVoter);
    this.gone = missing.filter(
      (name) => !voters.includes(name) || nowMs >= (this.missingSinceMs.get(name) ?? 0) + goneAfterMs,
    );
    const moments = [
      this.sinceMs + electionAfterMs,
      ...[...this.missingSinceMs.values()].map((atMs) => atMs + goneAfterMs),
    ];
    this.dueMs = Math.min(...moments.filter((atMs) => atMs > nowMs));
  }
}

/** With consensus no two configurations must be merged, and a witness has little room. */
function withoutFormerTexts(kept: KeptRecord): KeptRecord {
  return kept.history.texts.length === 0 ? kept : { ...kept, history: { ...kept.history, texts: [] } };
}
