// Messages about the cluster state.
import {
  type Message,
  parsedJson,
  type RecordChange,
  type RecordStamp,
  textField,
  textMessage,
} from "../../ports/index.js";
import { CONSENSUS_MESSAGE } from "../consensus/replica.js";
import { asciiJson, ifValid, text, variant } from "../read-json.js";
import {
  type ChangeId,
  type DecodedRecord,
  decodeRecord,
  encodeRecord,
  type KeptRecord,
  readStamp,
} from "./kept-record.js";

/** The answer to a requested change. A change that was made needs none, because the new version of the record contains it. */
export type ChangeAnswer =
  | { readonly kind: "refused"; readonly reason: string }
  /** The change has no effect on the record with this stamp. */
  | { readonly kind: "so-already"; readonly stamp: RecordStamp };

export type RecordMessage =
  | { readonly kind: "record"; readonly record: DecodedRecord }
  | { readonly kind: "ask" | "roll-call" | "present" }
  /** `after`: see `lastAnswer`. Undefined: the sender has no consensus. */
  | {
      readonly kind: "change";
      readonly id: ChangeId;
      readonly change: unknown;
      readonly after: string | undefined;
    }
  | { readonly kind: "verdict"; readonly id: ChangeId; readonly verdict: ChangeAnswer };

const TYPE = "systole_record";

/** A record can have megabytes, and is sent again and again until it has arrived. */
const messages = new WeakMap<KeptRecord, Message>();

export function recordMessage(kept: KeptRecord): Message {
  return messages.getOrInsertComputed(kept, () =>
    textMessage({ t: TYPE, is: "record", record: asciiJson(encodeRecord(kept)) }),
  );
}

export function isAboutRecord(message: Message): boolean {
  return [TYPE, CONSENSUS_MESSAGE].includes(textField(message, "t") ?? "");
}

export const ASK_MESSAGE: Message = textMessage({ t: TYPE, is: "ask" });

export const ROLL_CALL_MESSAGE: Message = textMessage({ t: TYPE, is: "ask", only: "presence" });
export const PRESENT_MESSAGE: Message = textMessage({ t: TYPE, is: "present" });

export function changeMessage(id: ChangeId, change: RecordChange, after?: string): Message {
  return textMessage({
    t: TYPE,
    is: "change",
    ...idFields(id),
    change: changeText(change),
    ...(after && { after }),
  });
}

const changeTexts = new WeakMap<RecordChange, string>();
const changeText = (change: RecordChange): string => changeTexts.getOrInsertComputed(change, asciiJson);

export function verdictMessage(id: ChangeId, verdict: ChangeAnswer): Message {
  return textMessage({ t: TYPE, is: "verdict", ...idFields(id), verdict: asciiJson(verdict) });
}

/** Undefined for other messages, and for those that this version does not know. */
export function readRecordMessage(message: Message): RecordMessage | undefined {
  if (textField(message, "t") !== TYPE) return undefined;
  const kind = textField(message, "is");
  if (kind === "ask") return { kind: textField(message, "only") === undefined ? kind : "roll-call" };
  if (kind === "present") return { kind };
  if (kind === "record") return { kind, record: decodeRecord(jsonIn(message, "record")) };
  const id = readId(message);
  if (id === undefined) return undefined;
  if (kind === "change")
    return { kind, id, change: jsonIn(message, "change"), after: textField(message, "after") };
  const verdict = kind === "verdict" ? ifValid(readChangeAnswer, jsonIn(message, "verdict")) : undefined;
  return verdict === undefined ? undefined : { kind: "verdict", id, verdict };
}

function jsonIn({ fields }: Message, name: string): unknown {
  const field = fields.find((one) => one.name === name);
  return field && parsedField(field);
}

const parsedFields = new WeakMap<object, unknown>();

function parsedField(field: Message["fields"][number]): unknown {
  return field.type === "string"
    ? parsedFields.getOrInsertComputed(field, () => parsedJson(field.value))
    : undefined;
}

function idFields({ life, number }: ChangeId): Readonly<Record<string, string>> {
  return { life, number: String(number) };
}

function readId(message: Message): ChangeId | undefined {
  const life = textField(message, "life");
  const number = Number(textField(message, "number"));
  return life === undefined || !Number.isSafeInteger(number) ? undefined : { life, number };
}

const readChangeAnswer = variant<ChangeAnswer>({
  refused: { reason: text },
  "so-already": { stamp: readStamp },
});
