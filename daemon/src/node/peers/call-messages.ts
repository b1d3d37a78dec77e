// The messages of a call between two daemons. The protocol is stop-and-wait: the caller has one request outstanding, and retransmits it until the
// reply arrives. The called node acts on each `turn` at most once.
//
//   open → ready     the called node draws a ticket that all further requests must have, so a recorded call cannot be replayed
//   put  → taken     one piece of the input; the last piece starts the service
//   get  → piece     one piece of the answer, or `working` until there is one
//   close
import { textField, textMessage, type Message, parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { CALL_MESSAGE, MAX_BODY_BYTES } from "./service.js";
import { failure } from "../control/call-answers.js";

export const PIECE_BYTES = 8190;
/** A piece that fits into one Ethernet frame. It is sent without a pause. */
export const SMALL_PIECE_BYTES = 600;
/** Either side gives a call up when it has not heard the other side for this time. */
export const CALL_SILENCE_MS = 15_000;
/** A body with the name of its service. */
const MAX_PACKED_BYTES = MAX_BODY_BYTES + 1024;

const Id = v.pipe(v.string(), v.regex(/^[\w-]{1,40}$/));
const Offset = v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(MAX_PACKED_BYTES));
const piece = {
  at: Offset,
  total: Offset,
  data: v.pipe(v.string(), v.minLength(4), v.maxLength((PIECE_BYTES / 3) * 4), v.base64()),
};
/** `turn` grows with each request, so that its copies from several media get one reply. */
const request = { call: Id, ticket: Id, turn: v.pipe(v.number(), v.safeInteger()) };

const CallMessage = v.variant("kind", [
  v.object({ kind: v.literal("open"), call: Id }),
  v.object({ kind: v.literal("put"), ...request, ...piece }),
  v.object({ kind: v.literal("get"), ...request, at: Offset }),
  v.object({ kind: v.literal("close"), ...request }),
  v.object({ kind: v.literal("ready"), call: Id, ticket: Id }),
  v.object({ kind: v.literal("taken"), call: Id, at: Offset }),
  v.object({ kind: v.literal("working"), call: Id }),
  v.object({ kind: v.literal("piece"), call: Id, ...piece }),
  v.object({ kind: v.literal("refused"), call: Id, code: v.picklist(["busy", "insecure", "lost"]) }),
]);
export type CallMessage = v.InferOutput<typeof CallMessage>;
export type CallRequest = Extract<CallMessage, { kind: "open" | "put" | "get" | "close" }>;
export type CallReply = Exclude<CallMessage, CallRequest>;

export function isRequest(message: CallMessage): message is CallRequest {
  return ["open", "put", "get", "close"].includes(message.kind);
}

export function writeCallMessage(message: CallMessage): Message {
  // Without `to_id`, every client of heartbeat's API would receive the message. No client has an empty name.
  return textMessage({ t: CALL_MESSAGE, to_id: "", call: JSON.stringify(message) });
}

/** Undefined: the message is invalid. Never throws. */
export function readCallMessage(message: Message): CallMessage | undefined {
  const parsed = v.safeParse(CallMessage, parsedJson(textField(message, "call") ?? ""));
  return parsed.success ? parsed.output : undefined;
}

export function pieceOf(
  body: Buffer,
  at: number,
  bytes: number,
): { at: number; total: number; data: string } {
  return { at, total: body.length, data: body.toString("base64", at, at + bytes) };
}

/** Compresses outside the daemon's thread. Undefined: the value is too large. */
export async function pack(machine: Machine, value: object): Promise<Buffer | undefined> {
  const bytes = Buffer.from(JSON.stringify(value));
  return bytes.length > MAX_PACKED_BYTES ? undefined : machine.process.zlib("deflate", bytes);
}

/** Undefined: the pieces are damaged, too large, or do not fit the schema. */
export async function unpack<Value>(
  machine: Machine,
  pieces: readonly Buffer[],
  schema: v.GenericSchema<unknown, Value>,
): Promise<Value | undefined> {
  try {
    const bytes = await machine.process.zlib("inflate", Buffer.concat(pieces), MAX_PACKED_BYTES);
    return v.parse(schema, JSON.parse(bytes.toString()));
  } catch {
    return undefined;
  }
}

export const TOO_LARGE = failure(
  "too-large",
  `a call carries at most ${MAX_BODY_BYTES / 1024 / 1024} MiB each way`,
);
