// The note that each status message carries in a cluster that fences by watchdog: what its sender promises, and when it has heard each peer.
import { isRecord, type Message, parsedJson, textField, withoutSecrets } from "../../ports/index.js";
import { asciiJson, isCount } from "../read-json.js";

export const NOTE_FIELD = "watchdog";
const LONGEST_REASON = 200;

export interface Note {
  readonly byQuorum: boolean;
  readonly byMailbox: boolean;
  /** The sender runs nothing once it was silent for this long. 0: it cannot tell, so the longest wait applies. */
  readonly waitMs: number;
  /** The timeout of its device. 0: it is not armed. */
  readonly timeoutMs: number;
  /** As in `WatchdogView`. */
  readonly reason: string | undefined;
  readonly peers: ReadonlyMap<string, Receipt>;
}

/** What the sender of a note knows of one peer. */
export interface Receipt {
  /** Of the last status of that peer. 0: none was heard. */
  readonly generation: number;
  readonly sequence: number;
  /** Time since then, or since the sender started. */
  readonly silentMs: number;
  /** As that status had it. */
  readonly waitMs: number;
  /** The sender has counted the peer as fenced when this was its last status. 0: not in this generation. */
  readonly fencedAfter: number;
  /** `off`: the peer is fenced or has left. `reset`: an operator wants it to reset itself. */
  readonly verdict: "" | "off" | "reset";
}

export function encodeNote({ peers, reason, ...note }: Note): string {
  const receipts = [...peers].map(([name, one]) => {
    return [name, one.generation, one.sequence, one.silentMs, one.waitMs, one.fencedAfter, one.verdict];
  });
  return asciiJson({ ...note, reason: reason?.slice(0, LONGEST_REASON), peers: receipts });
}

/** Undefined: the sender does not fence by watchdog. */
export function decodeNote(status: Message): Note | undefined {
  const value = parsedJson(textField(status, NOTE_FIELD) ?? "");
  if (!isRecord(value) || !Array.isArray(value["peers"])) return undefined;
  const { byQuorum, byMailbox, waitMs, timeoutMs, reason } = value;
  return {
    byQuorum: byQuorum === true,
    byMailbox: byMailbox === true,
    waitMs: countIn(waitMs),
    timeoutMs: countIn(timeoutMs),
    reason: typeof reason === "string" ? withoutSecrets(reason) : undefined,
    peers: new Map(value["peers"].filter(Array.isArray).map(receiptIn)),
  };
}

function receiptIn(entry: readonly unknown[]): readonly [string, Receipt] {
  const [name, generation, sequence, silentMs, waitMs, fencedAfter, verdict] = entry;
  return [
    String(name),
    {
      generation: countIn(generation),
      sequence: countIn(sequence),
      silentMs: countIn(silentMs),
      waitMs: countIn(waitMs),
      fencedAfter: countIn(fencedAfter),
      verdict: verdict === "off" || verdict === "reset" ? verdict : "",
    },
  ];
}

/** In every field, 0 is the value that proves nothing. */
function countIn(value: unknown): number {
  return isCount(value) ? value : 0;
}
