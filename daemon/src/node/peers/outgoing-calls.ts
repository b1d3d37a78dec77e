// The calling side of calls between daemons: sends the input and fetches the answer, piece by piece and at a bounded rate.
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { randomUuid } from "../../kit/random.js";
import { type Cancel, after } from "../../kit/time.js";
import { CALL_FAILURES, failure, type CallFailure, type Outcome } from "../control/call-answers.js";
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

/** Pause between two large pieces, across all calls of this node. It limits the rate to 1 MB a second. */
const PIECE_PAUSE_MS = 8;
/** Retransmission with exponential backoff: the interval begins at this value and doubles up to the longest. */
const FIRST_REPEAT_MS = 100;
const LONGEST_REPEAT_MS = 2000;
/** Time limit for the reply to `open`. */
const OPEN_MS = 2000;

const SILENT = failure("silent", "the node has just failed, or cannot be reached");
export const REFUSALS = {
  busy: failure("busy", "too many calls are under way; try again in a moment"),
  insecure: failure(
    "insecure",
    "nodes do not call each other while they accept crc, which can be forged; use sha1 and a key on all nodes",
  ),
  lost: failure("lost", "contact with its daemon was lost before the answer arrived"),
} as const;

const Answer = v.variant("ok", [
  v.object({ ok: v.literal(true), value: v.unknown() }),
  v.object({
    ok: v.literal(false),
    code: v.fallback(v.picklist(CALL_FAILURES), "failed"),
    reason: v.string(),
  }),
]);

type Send = (request: CallRequest, to: string) => void;

export class OutgoingCalls {
  private readonly calls = new Map<string, Outgoing>();
  private nextPieceAtMs = 0;

  constructor(
    private readonly machine: Machine,
    private readonly send: Send,
  ) {}

  /** Ends as `lost` when `signal` aborts. */
  async call(node: string, service: string, input: unknown, signal: AbortSignal): Promise<Outcome> {
    const body = await pack(this.machine, { service, input });
    if (body === undefined) return TOO_LARGE;
    if (signal.aborted) return REFUSALS.lost;
    const call = new Outgoing(this.machine, node, body, this.send, () => this.pauseMs());
    const abort = () => call.end(REFUSALS.lost);
    this.calls.set(call.id, call);
    signal.addEventListener("abort", abort);
    const pieces = await call.run();
    signal.removeEventListener("abort", abort);
    this.calls.delete(call.id);
    if ("ok" in pieces) return pieces;
    const answer =
      (await unpack(this.machine, pieces, Answer)) ?? failure("failed", "its answer arrived damaged");
    // In every release, a daemon itself answers with this code only for a service that it lacks.
    return !answer.ok && answer.code === "unsupported" ? { ...answer, lacksService: true } : answer;
  }

  heard(from: string, reply: CallReply): void {
    const call = this.calls.get(reply.call);
    if (call?.node === from) call.heard(reply);
  }

  nodeDied(node: string): void {
    for (const call of this.calls.values()) if (call.node === node) call.end(REFUSALS.lost);
  }

  /** Reserves the next moment for a large piece, and returns the time until then. */
  private pauseMs(): number {
    const nowMs = this.machine.clock.nowMs();
    const atMs = Math.max(nowMs, this.nextPieceAtMs);
    this.nextPieceAtMs = atMs + PIECE_PAUSE_MS;
    return atMs - nowMs;
  }
}

class Outgoing {
  readonly id: string;
  private readonly pieces: Buffer[] = [];
  private ticket: string | undefined;
  private turn = 0;
  private sentBytes = 0;
  private receivedBytes = 0;
  private cancelNext: Cancel | undefined;
  private cancelLimit: Cancel | undefined;
  private resolve: ((result: readonly Buffer[] | CallFailure) => void) | undefined;

  constructor(
    private readonly machine: Machine,
    readonly node: string,
    private readonly body: Buffer,
    private readonly send: Send,
    private readonly pauseMs: () => number,
  ) {
    this.id = randomUuid(machine.system);
  }

  /** Resolves to the pieces of the answer. */
  run(): Promise<readonly Buffer[] | CallFailure> {
    return new Promise((resolve) => {
      this.resolve = resolve;
      this.cancelLimit = after(this.machine.clock, OPEN_MS, () => this.end(SILENT));
      this.request(FIRST_REPEAT_MS);
    });
  }

  heard(reply: CallReply): void {
    if (this.resolve === undefined) return;
    if (reply.kind === "refused") return this.end(REFUSALS[reply.code]);
    this.cancelLimit?.();
    this.cancelLimit = after(this.machine.clock, CALL_SILENCE_MS, () => this.end(REFUSALS.lost));
    if (reply.kind === "ready" && this.ticket === undefined) this.ticket = reply.ticket;
    else if (reply.kind === "taken" && reply.at === this.sentBytes) this.sentBytes += PIECE_BYTES;
    else if (reply.kind === "piece" && reply.at === this.receivedBytes) {
      const piece = Buffer.from(reply.data, "base64");
      this.sentBytes = this.body.length;
      this.pieces.push(piece);
      this.receivedBytes += piece.length;
      if (this.receivedBytes >= reply.total) return this.end(this.pieces);
    } else return;
    this.request(FIRST_REPEAT_MS);
  }

  end(result: readonly Buffer[] | CallFailure): void {
    const { id: call, ticket, resolve } = this;
    if (resolve === undefined) return;
    this.resolve = undefined;
    this.cancelNext?.();
    this.cancelLimit?.();
    if (ticket !== undefined) this.send({ kind: "close", call, ticket, turn: ++this.turn }, this.node);
    resolve(result);
  }

  /** Sends the request that is due, and repeats it until its reply arrives. */
  private request(repeatMs: number): void {
    const send = (): void => {
      this.cancelNext = after(this.machine.clock, repeatMs, () =>
        this.request(Math.min(2 * repeatMs, LONGEST_REPEAT_MS)),
      );
      this.send(this.dueRequest(), this.node);
    };
    this.cancelNext?.();
    const isLarge = this.receivedBytes > 0 || this.body.length - this.sentBytes > SMALL_PIECE_BYTES;
    if (isLarge && this.ticket !== undefined)
      this.cancelNext = after(this.machine.clock, this.pauseMs(), send);
    else send();
  }

  private dueRequest(): CallRequest {
    const { id: call, ticket, body, sentBytes } = this;
    if (ticket === undefined) return { kind: "open", call };
    const common = { call, ticket, turn: ++this.turn };
    return sentBytes < body.length
      ? { kind: "put", ...common, ...pieceOf(body, sentBytes, PIECE_BYTES) }
      : { kind: "get", ...common, at: this.receivedBytes };
  }
}
