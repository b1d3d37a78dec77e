// The record and the voter on this node's disk. The host writes in the background, and returns a receipt for each state that has become durable.
import { isRecord, type RecordStamp } from "../../ports/index.js";
import { encodeVoter, voterOf } from "../consensus/read-voter.js";
import { type Report, reportOf, type Voter } from "../consensus/rules.js";
import { RECORD_LIMITS } from "../limits.js";
import { ifValid } from "../read-json.js";
import { type Agreed, agreedOf } from "./agreed-value.js";
import { encodeRecord, type KeptRecord, NOTHING_KEPT, readKept, stampOf } from "./kept-record.js";

export interface Content {
  readonly kept: KeptRecord;
  readonly voter: Voter<Agreed> | undefined;
  readonly stray: KeptRecord | undefined;
}

export interface Receipt {
  readonly number: number;
  readonly stamp: RecordStamp;
  readonly report: Report | undefined;
}

export class RecordDisk {
  /** The state that the host must save. It is another object only when it has changed. */
  state: unknown;
  private content: Content = { kept: NOTHING_KEPT, voter: undefined, stray: undefined };
  saved: Receipt = receiptOf(this.content, 0);
  /** Of `state`, while that is not saved. */
  awaited: Receipt | undefined;
  private failsAtMs = Infinity;

  /** `state` is the saved one, and `kept` the record in it. */
  restore(kept: KeptRecord): Content {
    const { voter, stray } = isRecord(this.state) ? this.state : {};
    this.content = { kept, voter: ifValid(voterOf(agreedOf(kept)), voter), stray: ifValid(readKept, stray) };
    this.saved = receiptOf(this.content, 0);
    return this.content;
  }

  save(content: Content, nowMs: number): void {
    const { kept, voter, stray } = content;
    if (kept === this.content.kept && voter === this.content.voter && stray === this.content.stray) return;
    this.content = content;
    const encoded =
      voter && encodeVoter(voter, (value) => (value.kept === kept ? { ...value, kept: undefined } : value));
    this.state = { ...encodeRecord(kept), voter: encoded, stray };
    this.awaited = receiptOf(content, (this.awaited ?? this.saved).number + 1);
    this.failsAtMs = Math.min(this.failsAtMs, nowMs + RECORD_LIMITS.diskMs);
  }

  confirm(receipt: Receipt, nowMs: number): void {
    if (receipt.number <= this.saved.number) return;
    this.saved = receipt;
    if (receipt.number === this.awaited?.number) this.awaited = undefined;
    this.failsAtMs = this.awaited === undefined ? Infinity : nowMs + RECORD_LIMITS.diskMs;
  }

  isFailing(nowMs: number): boolean {
    return nowMs >= this.failsAtMs;
  }

  deadline(nowMs: number): number {
    return this.isFailing(nowMs) ? Infinity : this.failsAtMs;
  }
}

function receiptOf({ kept, voter }: Content, number: number): Receipt {
  return { number, stamp: stampOf(kept.record), report: voter && reportOf(voter) };
}
