// Keeps track of who has heard whom, in a way that no delay of a message can falsify. A note names the last status that its sender has heard of this
// node, and this node knows when it sent that status. So all times are on this node's clock.
import type { Message } from "../../ports/index.js";
import { numberField } from "../membership/outbox.js";
import { decodeNote, type Note, type Receipt } from "./note.js";

/** The last status of a peer. */
export interface Heard {
  readonly generation: number;
  readonly sequence: number;
  readonly atMs: number;
  readonly note: Note | undefined;
  /** The peer has heard this node at this time or later, and has written its note after that. */
  readonly confirmedAtMs: number;
  /** See `Receipt`. */
  readonly fencedAfter: number;
  /** `note.waitMs`, until it is forgotten. */
  readonly waitMs: number;
}

export class Receipts {
  /** Of this node's last status. */
  generation = 0;
  sequence = 0;
  /** When this node has sent its recent statuses, by their numbers. */
  private readonly sentAtMs = new Map<number, number>();
  private readonly heard = new Map<string, Heard>();
  private startedAtMs: number | undefined;

  /**
   * `keptMs`: an older confirmation is of no use. `assumedWaitMs`: the wait for a node whose timeout is not known. `lastWaits`: what each node has
   * reported last, which outlives the daemon, because that node may be configured with a longer timeout than this one would assume.
   */
  constructor(
    private readonly keptMs: number,
    private readonly assumedWaitMs: number,
    public lastWaits: Readonly<Record<string, number>>,
  ) {}

  sent(status: Message, nowMs: number): void {
    this.startedAtMs ??= nowMs;
    const { generation, sequence } = numbersOf(status);
    // A status that is sent again keeps its first time.
    if (sequence <= this.sequence) return;
    this.generation = generation;
    this.sequence = sequence;
    this.sentAtMs.set(sequence, nowMs);
    for (const [number, atMs] of this.sentAtMs) {
      if (atMs >= nowMs - this.keptMs) break;
      this.sentAtMs.delete(number);
    }
  }

  /** Returns what the peer says of this daemon. Undefined: nothing. */
  hear(from: string, self: string, status: Message, nowMs: number): Receipt | undefined {
    const [note, numbers, before] = [decodeNote(status), numbersOf(status), this.heard.get(from)];
    const named = note?.peers.get(self);
    const receipt = named?.generation === this.generation ? named : undefined;
    // A peer that writes no notes never counts on this node's watchdog.
    const confirmedAtMs = note === undefined ? nowMs : this.sentAtMs.get(receipt?.sequence ?? 0);
    this.heard.set(from, {
      ...numbers,
      atMs: nowMs,
      note,
      confirmedAtMs: confirmedAtMs ?? Number.NEGATIVE_INFINITY,
      fencedAfter: before?.generation === numbers.generation ? before.fencedAfter : 0,
      waitMs: note?.waitMs ?? 0,
    });
    if (note !== undefined && note.waitMs > 0 && note.waitMs !== this.lastWaits[from])
      this.lastWaits = { ...this.lastWaits, [from]: note.waitMs };
    return receipt;
  }

  /** How long the node must have been silent. */
  waitMsOf(node: string): number {
    return this.heard.get(node)?.waitMs || Math.max(this.assumedWaitMs, Number(this.lastWaits[node]) || 0);
  }

  of(node: string): Heard | undefined {
    return this.heard.get(node);
  }

  /** All these nodes have heard this one at the returned time, or later. */
  confirmedBy(nodes: readonly string[], nowMs: number): number {
    const times = nodes.map((node) => this.heard.get(node)?.confirmedAtMs ?? Number.NEGATIVE_INFINITY);
    return Math.min(nowMs, ...times);
  }

  /** Since when this node has not heard the node. */
  silentSinceMs(node: string, nowMs: number): number {
    return this.heard.get(node)?.atMs ?? this.startedAtMs ?? nowMs;
  }

  receiptFor(node: string, verdict: Receipt["verdict"], nowMs: number): Receipt {
    const { generation = 0, sequence = 0, fencedAfter = 0 } = this.heard.get(node) ?? {};
    const silentMs = Math.floor(nowMs - this.silentSinceMs(node, nowMs));
    return { generation, sequence, silentMs, waitMs: this.waitMsOf(node), fencedAfter, verdict };
  }

  noteFenced(node: string): void {
    const heard = this.heard.get(node);
    if (heard !== undefined) this.heard.set(node, { ...heard, fencedAfter: heard.sequence });
  }

  /** The peers may have been started again meanwhile, with other timeouts. */
  forgetWaits(): void {
    for (const [node, heard] of this.heard) this.heard.set(node, { ...heard, waitMs: 0 });
  }

  /** This node's clock may have stood still, so its times look more recent than they are. */
  forgetConfirmations(): void {
    this.sentAtMs.clear();
    for (const [node, heard] of this.heard)
      this.heard.set(node, { ...heard, confirmedAtMs: Number.NEGATIVE_INFINITY });
  }
}

function numbersOf(status: Message): Pick<Heard, "generation" | "sequence"> {
  return { generation: numberField(status, "hg", 16) ?? 0, sequence: numberField(status, "seq", 16) ?? 0 };
}
