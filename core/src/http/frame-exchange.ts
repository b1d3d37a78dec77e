// Exchanges frames with a node in a function by signed calls: a call brings frames, and the answer returns those that wait for the caller. The
// function numbers its frames and the caller says which ones it has, so a repeated or replayed call loses none.
import { parsedJson } from "../ports/index.js";
import { MAX_BODY_BYTES } from "./call-format.js";

/** The purpose in the signature, so that the call is valid for nothing else. */
export const FRAMES_PURPOSE = "frames";
/** Maximum size of a frame, so that it fits into a call as base64. */
export const MAX_EXCHANGED_FRAME_BYTES = 32_768;
/** Maximum number of frames in a call or an answer. */
export const MAX_FRAMES = 64;
/** Maximum length of a node's name. */
const MAX_NODE_CHARACTERS = 255;
/** Space for frames. The rest is for the other fields. */
const ROOM_CHARACTERS = MAX_BODY_BYTES - 2048;

/** From a node to the function. */
export interface FramesCall {
  /** Name of the calling node. */
  readonly from: string;
  /** The numbering to which `had` belongs, from the last answer. Absent: there was none. */
  readonly life?: string;
  /** The highest number that the caller has received. */
  readonly had: number;
  readonly frames: readonly Uint8Array[];
}

export interface FramesAnswer {
  /** Identifies the numbering of the frames, which starts again when the function has lost its state. */
  readonly life: string;
  /** Number of the last frame in `frames`, or the caller's `had` if there is none. */
  readonly upTo: number;
  /** The latest frames in the order in which they were sent. Those that did not fit are lost, as on any medium. */
  readonly frames: readonly Uint8Array[];
}

export function framesCall(call: FramesCall): string {
  return JSON.stringify({ ...call, version: 1, frames: call.frames.map((frame) => frame.toBase64()) });
}

/** Undefined when the call is invalid. Its sender is authentic, but may have another version. */
export function readFramesCall(body: string): FramesCall | undefined {
  const { version, from, life, had, frames } = objectIn(body);
  if (version !== 1 || typeof from !== "string" || from === "" || from.length > MAX_NODE_CHARACTERS)
    return undefined;
  if (!isNumber(had) || (life !== undefined && typeof life !== "string")) return undefined;
  const bytes = framesIn(frames);
  return bytes && { from, had, frames: bytes, ...(life !== undefined && { life }) };
}

export function framesAnswer(answer: FramesAnswer): string {
  return JSON.stringify({ ...answer, version: 1, frames: answer.frames.map((frame) => frame.toBase64()) });
}

/** Undefined when the answer is invalid. */
export function readFramesAnswer(body: string): FramesAnswer | undefined {
  const { version, life, upTo, frames } = objectIn(body);
  if (version !== 1 || typeof life !== "string" || !isNumber(upTo)) return undefined;
  const bytes = framesIn(frames);
  return bytes && { life, upTo, frames: bytes };
}

/** As many of the first frames as fit into one body. */
export function fitting(frames: readonly Uint8Array[]): readonly Uint8Array[] {
  let characters = 0;
  const end = frames.findIndex(({ length }, index) => {
    characters += 4 * Math.ceil(length / 3) + 3;
    return characters > ROOM_CHARACTERS || index === MAX_FRAMES;
  });
  return end === -1 ? frames : frames.slice(0, end);
}

function objectIn(body: string): Readonly<Record<string, unknown>> {
  return (parsedJson(body) ?? {}) as Readonly<Record<string, unknown>>;
}

function isNumber(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function framesIn(value: unknown): readonly Uint8Array[] | undefined {
  if (!Array.isArray(value) || value.length > MAX_FRAMES) return undefined;
  const frames: Uint8Array[] = [];
  for (const text of value as readonly unknown[]) {
    const bytes = typeof text === "string" ? bytesOf(text) : undefined;
    if (bytes === undefined || bytes.length > MAX_EXCHANGED_FRAME_BYTES) return undefined;
    frames.push(bytes);
  }
  return frames;
}

function bytesOf(text: string): Uint8Array | undefined {
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    return undefined;
  }
}
