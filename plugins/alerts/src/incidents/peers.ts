// What this node knows of the others: each sends its findings and its ledger when they change, and gets the same in return.
import type { PeerAnswer } from "@systole/sdk/daemon";
import * as v from "valibot";
import { GroupChange } from "./group-changes.js";
import { Finding, Ledger } from "./ledger.js";

/** After this many failed calls in a row a node does not take part. It is then called seldom. */
const ATTEMPTS = 3;
const RETRY_MS = 60_000;

export const Note = v.object({ ledger: Ledger, findings: v.array(Finding), changes: v.array(GroupChange) });
export type Note = v.InferOutput<typeof Note>;

interface Peer {
  /** A new daemon, or a node that was away, begins afresh. */
  readonly generation: number;
  note?: Note | undefined;
  /** Identifies the last note that it has received. */
  sent?: string;
  isCalling: boolean;
  failures: number;
  calledMs: number;
}

export class Peers {
  private readonly peers = new Map<string, Peer>();

  constructor(
    private readonly call: (node: string, note: Note) => Promise<PeerAnswer>,
    private readonly received: (note: Note) => void,
  ) {}

  /** By node: the last notes of those that take part. */
  get notes(): ReadonlyMap<string, Note> {
    return new Map([...this.peers].flatMap(([name, { note }]) => (note === undefined ? [] : [[name, note]])));
  }

  /** Whether every living peer has sent a note, or does not take part. */
  get areKnown(): boolean {
    return [...this.peers.values()].every(({ note, failures }) => note !== undefined || failures >= ATTEMPTS);
  }

  get size(): number {
    return this.peers.size;
  }

  use(living: readonly { readonly name: string; readonly generation: number }[]): void {
    for (const [name, { generation }] of this.peers)
      if (!living.some((one) => one.name === name && one.generation === generation)) this.peers.delete(name);
    for (const { name, generation } of living)
      if (!this.peers.has(name))
        this.peers.set(name, { generation, isCalling: false, failures: 0, calledMs: 0 });
  }

  forget(node: string): void {
    this.peers.delete(node);
  }

  take(node: string, note: Note): void {
    const peer = this.peers.get(node);
    if (peer !== undefined) Object.assign(peer, { note, failures: 0 });
    this.received(note);
  }

  /** Sends the note to the peers that lack it. Returns at once. Only its writer spreads a new ledger, or every node would call every other. */
  share(note: Note, isWriter: boolean, nowMs: number): void {
    const text = JSON.stringify({ ...note, ledger: isWriter && note.ledger.versions });
    for (const [name, peer] of this.peers) {
      const isResting = peer.failures >= ATTEMPTS && nowMs - peer.calledMs < RETRY_MS;
      if (peer.sent === text || peer.isCalling || isResting) continue;
      Object.assign(peer, { isCalling: true, calledMs: nowMs });
      void this.call(name, note).then((answer) => this.answered(peer, text, answer));
    }
  }

  private answered(peer: Peer, sent: string, answer: PeerAnswer): void {
    peer.isCalling = false;
    const note = v.safeParse(Note, answer.ok && answer.value);
    if (note.success) {
      peer.sent = sent;
      this.take(answer.node, note.output);
    } else {
      peer.failures += 1;
      if (peer.failures >= ATTEMPTS) peer.note = undefined;
    }
  }
}
