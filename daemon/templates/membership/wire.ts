// The messages between nodes: heartbeats, and messages of the resource policy with additional header fields.
import { textField, textMessage, type Message } from "@systole/sdk";

export interface Sender {
  readonly from: string;
  /** Grows with each restart of the sender. */
  readonly generation: number;
}

/** The sender has received all messages up to number `through` that the node `to` has sent since its last restart. */
export interface Acknowledgement {
  readonly to: string;
  /** Generation of the node `to`. */
  readonly generation: number;
  readonly through: number;
}

export interface Status extends Sender {
  readonly kind: "status";
  /** `leaving`: the sender stops, and this is its last message. */
  readonly state: "up" | "active" | "leaving";
  readonly acknowledgements: readonly Acknowledgement[];
}

/** The header of a message of the resource policy. */
export interface MessageHeader extends Sender {
  readonly kind: "policy";
  readonly to: string;
  readonly number: number;
  /** The lowest number that the sender may still repeat. Missing messages below it will never arrive. */
  readonly lowest: number;
}

const HEADER_FIELDS: readonly string[] = ["src", "gen", "dest", "no", "low"];

export function statusMessage(status: Status, published: Readonly<Record<string, string>>): Message {
  const acks = status.acknowledgements.map(({ to, generation, through }) => `${to}=${generation}=${through}`);
  const own = { t: "status", st: status.state, src: status.from, gen: String(status.generation) };
  return textMessage({ ...published, ...own, acks: acks.join(" ") });
}

/** Adds the header to a message of the policy. Fields of the message that have the same names are replaced. */
export function policyMessage(header: MessageHeader, message: Message): Message {
  const { from, generation, to, number, lowest } = header;
  const added = { src: from, gen: String(generation), dest: to, no: String(number), low: String(lowest) };
  const fields = message.fields.filter(({ name }) => !HEADER_FIELDS.includes(name));
  return { fields: [...fields, ...textMessage(added).fields] };
}

/** Undefined for an invalid message. Its sender has the key, but may have another version. */
export function readMessage(message: Message): Status | MessageHeader | undefined {
  const from = textField(message, "src");
  const generation = parseCount(textField(message, "gen"));
  if (from === undefined || generation === undefined) return undefined;
  if (textField(message, "t") === "status") {
    const state = (["up", "active", "leaving"] as const).find((one) => one === textField(message, "st"));
    if (state === undefined) return undefined;
    const acknowledgements = readAcknowledgements(textField(message, "acks") ?? "");
    return { kind: "status", from, generation, state, acknowledgements };
  }
  const to = textField(message, "dest");
  const number = parseCount(textField(message, "no"));
  const lowest = parseCount(textField(message, "low"));
  if (to === undefined || number === undefined || lowest === undefined) return undefined;
  return { kind: "policy", from, generation, to, number, lowest };
}

function readAcknowledgements(text: string): readonly Acknowledgement[] {
  return text.split(" ").flatMap((word) => {
    const [to, generationText, throughText] = word.split("=");
    const generation = parseCount(generationText);
    const through = parseCount(throughText);
    if (to === undefined || generation === undefined || through === undefined) return [];
    return [{ to, generation, through }];
  });
}

function parseCount(text: string | undefined): number | undefined {
  if (text === undefined || !/^\d{1,15}$/.test(text)) return undefined;
  return Number(text);
}
