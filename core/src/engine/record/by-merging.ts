// The record of a cluster without consensus. The coordinator of each side writes it and sends it to all; a node that hears of a version that it does
// not contain fetches and merges it.
//
// Every write survives a merge, so a coordinator that is about to lose its quorum, or to be fenced, should make none. It calls the roll first.
import { eventEffect } from "../../events/index.js";
import { OWN_VALUES } from "../../ports/cluster-record.js";
import type { PolicyOutput, RecordStamp } from "../../ports/index.js";
import { Fetches } from "../consensus/fetches.js";
import { RECORD_LIMITS } from "../limits.js";
import { ifValid } from "../read-json.js";
import { readChange } from "./read-record.js";
import { type Asked, type Decision, Draft, type Judge } from "./draft.js";
import {
  type ChangeId,
  type DecodedRecord,
  descendsFrom,
  isLater,
  isSame,
  type KeptRecord,
  stampOf,
} from "./kept-record.js";
import { merged } from "./merge.js";
import type { OwnChanges } from "./own-changes.js";
import type { OwnCopy } from "./own-copy.js";
import {
  ASK_MESSAGE,
  changeMessage,
  PRESENT_MESSAGE,
  ROLL_CALL_MESSAGE,
  type RecordMessage,
  recordMessage,
  type ChangeAnswer,
  verdictMessage,
} from "./record-messages.js";
import type { RecordStatus } from "./record-status.js";
import { entryOf } from "./settings.js";
import type { RecordContext } from "./record-context.js";

/** The parts that both ways to agree work on. */
export interface RecordParts {
  readonly around: RecordContext;
  readonly copy: OwnCopy;
  readonly own: OwnChanges;
  readonly judge: Judge;
  readonly emit: (output: PolicyOutput) => void;
}

export const WRITTEN_LATER = "a later version of Systole has written it, so this node must be updated";

export class ByMerging {
  /** By node: a record that only a later release can read. */
  readonly unreadable = new Map<string, RecordStamp>();
  private readonly fetches = new Fetches();
  /** The peers that have answered since changes began to wait, and when the others are called again. */
  private roll: { readonly present: Set<string>; againAtMs: number } | undefined;
  /** By peer: the last version that it has sent, which is not requested again. */
  private readonly received = new Map<string, RecordStamp>();
  private readonly requests = new Map<string, Asked>();
  private readonly verdicts = new Map<string, { readonly id: ChangeId; readonly verdict: ChangeAnswer }>();
  /** Nodes that were sent the record since this node became the coordinator. */
  private readonly shown = new Set<string>();

  constructor(private readonly init: RecordParts) {}

  /** Those of the peers whose record has, or may have, changes that this node lacks. */
  ahead(nodes: Iterable<string>): readonly string[] {
    const { around, copy } = this.init;
    return [...nodes].filter((node) => {
      const [stamp, received] = [around.peers.get(node)?.stamp, this.received.get(node)];
      if (stamp === undefined || (received !== undefined && isSame(received, stamp))) return false;
      return !descendsFrom(copy.kept.line, stamp);
    });
  }

  listen(from: string, word: RecordMessage, nowMs: number): void {
    if (word.kind === "roll-call")
      this.init.emit({ kind: "message.send", message: PRESENT_MESSAGE, to: from });
    if (word.kind === "present" || word.kind === "record") this.roll?.present.add(from);
    if (word.kind === "record") this.receive(from, word.record, nowMs);
    if (word.kind === "change" && word.after === undefined) this.requests.set(from, { from, ...word });
    if (word.kind !== "verdict" || word.id.life !== this.init.around.life) return;
    const { id, verdict } = word;
    if (verdict.kind === "refused") this.conclude(id.number, { changed: false, refused: verdict.reason });
    else if (descendsFrom(this.init.copy.kept.line, verdict.stamp))
      this.conclude(id.number, { changed: false });
  }

  /** Merges a record into this node's. */
  take(theirs: KeptRecord, nowMs: number): void {
    const { around, copy, own } = this.init;
    const mine = copy.kept;
    const next = merged(mine, theirs, { by: around.self, life: around.life });
    if (next !== mine) copy.replace(next, nowMs);
    if (next.record !== mine.record && next.record !== theirs.record) this.send();
    if (next.record !== mine.record) this.shown.clear();
    this.unreadable.delete(around.self);
    const stamp = copy.stamp();
    for (const one of own.open)
      if (one.recorded !== undefined && !descendsFrom(next.line, one.recorded.stamp))
        one.recorded = { ...one.recorded, stamp };
    const applied = entryOf(theirs.applied, around.self);
    if (applied?.life === around.life) this.conclude(applied.number, { changed: true });
  }

  /** `writer`: undefined while no node may change the record. `filesAgree`: all configured nodes have the same list of nodes. */
  step(writer: string | undefined, filesAgree: boolean, nowMs: number): void {
    const { around, own, emit } = this.init;
    const source = this.fetches.next(this.ahead(around.peers.keys()), nowMs);
    if (source !== undefined) emit({ kind: "message.send", message: ASK_MESSAGE, to: source });
    if (writer === around.self) {
      if (this.ahead(around.situation.reached).length > 0) this.roll = undefined;
      else if (this.callRoll(nowMs)) this.write(filesAgree, nowMs);
      return;
    }
    this.roll = undefined;
    this.requests.clear();
    this.shown.clear();
    const next = writer === undefined ? undefined : own.toSend(writer, nowMs);
    if (writer === undefined || next === undefined) return;
    emit({
      kind: "message.send",
      message: changeMessage({ life: around.life, number: next.number }, next.change),
      to: writer,
    });
  }

  /** Every node that this one reaches has the version on its disk, unless that disk fails, and one disk does not. */
  isDurable({ version }: RecordStamp, status: RecordStatus): boolean {
    const { around, copy } = this.init;
    const has = (stamp: RecordStamp): boolean =>
      stamp.version >= version && descendsFrom(copy.kept.line, stamp);
    const nodes = [{ stamp: copy.stamp(), status }, ...around.reached()];
    return (
      nodes.every((node) => has(node.status.isFailing ? node.stamp : node.status.saved)) &&
      nodes.some((node) => has(node.status.saved))
    );
  }

  send(to?: string): void {
    const { copy, emit } = this.init;
    const message = recordMessage(copy.kept);
    emit({ kind: "message.send", message, ...(to !== undefined && { to }) });
  }

  deadline(): number {
    return Math.min(this.fetches.dueMs, this.roll?.againAtMs ?? Infinity);
  }

  /** Returns whether the waiting changes may be made. */
  private callRoll(nowMs: number): boolean {
    const { around, own, emit } = this.init;
    const roll = (this.roll ??= { present: new Set(), againAtMs: nowMs });
    const hasWork = [own.next(), ...this.requests.values()].some((one) => this.isDue(one));
    if (!hasWork || around.situation.reached.every((node) => roll.present.has(node))) this.roll = undefined;
    else if (nowMs >= roll.againAtMs) {
      roll.againAtMs = nowMs + RECORD_LIMITS.retryMs;
      emit({ kind: "message.send", message: ROLL_CALL_MESSAGE });
    }
    return this.roll === undefined;
  }

  /** Agents note in attributes and bans which copy of the data is good. Only the winner of a race to fence may do that. */
  private isDue(asked: Pick<Asked, "change"> | undefined): boolean {
    if (asked === undefined || !this.init.around.situation.awaitsFence) return asked !== undefined;
    const change = ifValid(readChange, asked.change);
    return change?.kind === "wish"
      ? change.wish.role === undefined
      : change?.kind.endsWith("attribute") !== true;
  }

  private receive(from: string, sent: DecodedRecord, nowMs: number): void {
    const { around, emit } = this.init;
    const stamp =
      sent.kind === "kept"
        ? sent.kept.record
        : sent.kind === "later"
          ? sent.stamp
          : around.peers.get(from)?.stamp;
    if (stamp === undefined) return;
    const before = this.received.get(from);
    this.received.set(from, stampOf(stamp));
    if (sent.kind === "later") this.unreadable.set(from, stamp);
    else this.unreadable.delete(from);
    if (sent.kind === "kept") return this.take(sent.kept, nowMs);
    if (before !== undefined && isSame(before, stamp)) return;
    const fields = { from, why: sent.kind === "later" ? WRITTEN_LATER : sent.why };
    emit(eventEffect("record.refused", fields));
  }

  private conclude(number: number, { changed, refused }: Decision): void {
    const { own, copy } = this.init;
    const change = own.find(number);
    if (change === undefined || change.recorded !== undefined) return;
    if (refused === undefined) change.recorded = { stamp: copy.stamp(), changed };
    // An earlier coordinator may have made it.
    else if (change.writers.length > 1) own.giveUp(number, refused);
    else own.refuse(number, refused);
  }

  private write(filesAgree: boolean, nowMs: number): void {
    const { around, copy, own, emit } = this.init;
    const before = copy.kept;
    const blocker = this.blocker();
    const draft = new Draft(
      before,
      around,
      blocker === undefined ? this.judge : () => ({ refused: blocker }),
    );
    if (blocker === undefined) draft.endWishes(copy);
    if (blocker === undefined && filesAgree && before.record.members !== undefined) draft.followFiles();
    for (const asked of this.requests.values()) if (this.isDue(asked)) this.answer(asked, draft);
    this.requests.clear();
    for (let next = own.next(); next !== undefined && this.isDue(next); next = own.next()) {
      own.toSend(around.self, nowMs);
      const { number, change } = next;
      const decision = draft.decide({ from: around.self, id: { life: around.life, number }, change });
      if (draft.kept !== copy.kept) copy.replace(draft.kept, nowMs);
      this.conclude(number, decision);
    }
    if (draft.kept === before) return this.show();
    copy.replace(draft.kept, nowMs);
    for (const event of draft.events) emit({ kind: "event", event });
    this.send();
  }

  private readonly judge: Judge = (change, record) => {
    if (change.kind === "value" && !change.key.startsWith(OWN_VALUES))
      return { refused: "the cluster has no consensus; `systole record` shows why" };
    return this.init.judge(change, record);
  };

  /** Another node repeats its request until it has an answer. */
  private answer(asked: Asked, draft: Draft): void {
    const { from: to, id } = asked;
    const [made, judged] = [entryOf(draft.kept.applied, to), this.verdicts.get(to)];
    const last = judged?.id.life === id.life ? judged : undefined;
    if (last !== undefined && id.number < last.id.number) return;
    if (made?.life === id.life && id.number <= made.number) return this.send(to);
    let verdict = last?.id.number === id.number ? last.verdict : undefined;
    if (verdict === undefined || verdict.kind === "so-already") {
      const { changed = false, refused } = verdict === undefined ? draft.decide(asked) : {};
      if (changed) return;
      verdict =
        refused === undefined
          ? { kind: "so-already", stamp: stampOf(draft.kept.record) }
          : { kind: "refused", reason: refused };
    }
    this.verdicts.set(to, { id, verdict });
    this.init.emit({ kind: "message.send", message: verdictMessage(id, verdict), to });
  }

  /** A node that has lost its disk may have written another record with the same stamp, so each peer is sent the record once. */
  private show(): void {
    const { around, copy } = this.init;
    for (const node of this.shown) if (!around.peers.has(node)) this.shown.delete(node);
    for (const [to, { stamp }] of around.peers) {
      if (stamp.version === 0 || this.shown.has(to) || !isSame(stamp, copy.stamp())) continue;
      this.shown.add(to);
      this.send(to);
    }
  }

  private blocker(): string | undefined {
    const { around, copy } = this.init;
    const [node] = [...this.unreadable].find(([, stamp]) => isLater(stamp, copy.stamp())) ?? [];
    return node && `${around.self} coordinates and cannot read the record of ${node}: ${WRITTEN_LATER}`;
  }
}
