// The called side of calls between daemons: collects the input, runs the service once, and keeps the answer until it is fetched.
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { randomUuid } from "../../kit/random.js";
import { type Cancel, after, background } from "../../kit/time.js";
import { failure, type Outcome } from "../control/call-answers.js";
import {
  CALL_SILENCE_MS,
  type CallReply,
  type CallRequest,
  pack,
  PIECE_BYTES,
  pieceOf,
  SMALL_PIECE_BYTES,
  TOO_LARGE,
  unpack,
} from "./call-messages.js";

export const MAX_INCOMING_CALLS = 128;
/** Inputs and answers that all calls together may hold before further calls are refused. */
const MAX_HELD_BYTES = 32 * 1024 * 1024;

const Question = v.object({ service: v.pipe(v.string(), v.maxLength(100)), input: v.optional(v.unknown()) });

/** Never rejects. */
type RunService = (service: string, input: unknown, from: string, signal: AbortSignal) => Promise<Outcome>;

interface Incoming {
  readonly id: string;
  readonly from: string;
  readonly ticket: string;
  readonly ended: AbortController;
  cancelLimit: Cancel;
  readonly pieces: Buffer[];
  receivedBytes: number;
  turn: number;
  hasStarted: boolean;
  answer?: Buffer | undefined;
}

export class IncomingCalls {
  private readonly calls = new Map<string, Incoming>();

  constructor(
    private readonly machine: Machine,
    private readonly send: (reply: CallReply, to: string) => void,
    private readonly run: RunService,
  ) {}

  heard(from: string, request: CallRequest): void {
    if (request.kind === "open") return this.open(from, request.call);
    const call = this.calls.get(request.call);
    if (call?.from !== from || call.ticket !== request.ticket) {
      if (request.kind !== "close") this.send({ kind: "refused", call: request.call, code: "lost" }, from);
      return;
    }
    if (request.turn <= call.turn) return;
    call.turn = request.turn;
    call.cancelLimit();
    call.cancelLimit = after(background(this.machine.clock), CALL_SILENCE_MS, () => this.end(call));
    if (request.kind === "close") this.end(call);
    else if (request.kind === "put") this.take(call, request);
    else this.give(call, request.at);
  }

  close(): void {
    for (const call of this.calls.values()) this.end(call);
  }

  private open(from: string, id: string): void {
    const call = this.calls.get(id) ?? (this.makeRoom() ? this.begin(from, id) : undefined);
    if (call === undefined) this.send({ kind: "refused", call: id, code: "busy" }, from);
    else this.send({ kind: "ready", call: id, ticket: call.ticket }, from);
  }

  /** At the limit, evicts a call that was opened but not used, because its `open` may be a replay. */
  private makeRoom(): boolean {
    const calls = [...this.calls.values()];
    const heldBytes = calls.reduce((sum, call) => sum + (call.answer?.length ?? call.receivedBytes), 0);
    if (heldBytes > MAX_HELD_BYTES) return false;
    if (calls.length < MAX_INCOMING_CALLS) return true;
    const unused = calls.find(({ turn }) => turn === 0);
    if (unused !== undefined) this.end(unused);
    return unused !== undefined;
  }

  private begin(from: string, id: string): Incoming {
    const call: Incoming = {
      id,
      from,
      ticket: randomUuid(this.machine.system),
      ended: new AbortController(),
      cancelLimit: after(background(this.machine.clock), CALL_SILENCE_MS, () => this.end(call)),
      pieces: [],
      receivedBytes: 0,
      turn: 0,
      hasStarted: false,
    };
    this.calls.set(id, call);
    return call;
  }

  private take(call: Incoming, { at, total, data }: Extract<CallRequest, { kind: "put" }>): void {
    if (at > call.receivedBytes) return;
    this.send({ kind: "taken", call: call.id, at }, call.from);
    if (at < call.receivedBytes || call.hasStarted) return;
    const piece = Buffer.from(data, "base64");
    call.pieces.push(piece);
    call.receivedBytes += piece.length;
    call.hasStarted = call.receivedBytes >= total;
    if (call.hasStarted) this.answer(call).catch(() => this.end(call));
  }

  private async answer(call: Incoming): Promise<void> {
    const question = await unpack(this.machine, call.pieces.splice(0), Question);
    const outcome =
      question === undefined
        ? failure("bad-input", "the call arrived damaged")
        : await this.run(question.service, question.input, call.from, call.ended.signal);
    call.answer = (await pack(this.machine, outcome)) ?? (await pack(this.machine, TOO_LARGE));
    if (!call.ended.signal.aborted) this.give(call, 0);
  }

  /** The first piece is small, because the caller cannot pace it: all nodes may send theirs at once. */
  private give({ id, from, answer }: Incoming, at: number): void {
    if (answer === undefined) return this.send({ kind: "working", call: id }, from);
    this.send(
      { kind: "piece", call: id, ...pieceOf(answer, at, at === 0 ? SMALL_PIECE_BYTES : PIECE_BYTES) },
      from,
    );
  }

  private end(call: Incoming): void {
    call.cancelLimit();
    this.calls.delete(call.id);
    call.ended.abort();
  }
}
