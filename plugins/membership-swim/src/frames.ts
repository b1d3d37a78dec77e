// The frames of the protocol, and how they are sent. A frame has an envelope, one content such as a probe or an answer, and rumours about nodes.
import {
  type EventFunction,
  eventMaker,
  type Field,
  MEMBERSHIP_EVENTS,
  type MembershipInit,
  type MembershipOutput,
  type Message,
  textField,
} from "@systole/sdk";
import { readCount, type Rumour, writeRumour } from "./rumours.js";
import type { Member, Members } from "./members.js";
import type { Gossip } from "./gossip.js";

/**
 * `ping` is answered by `ack`. `ask` requests a probe of another node, and is answered by `reached` or `not-reached`. `tell` has only rumours.
 * `compare` has checksums over the states of all nodes, and is answered by `beliefs` with the states that differ. `fetch` requests data of some nodes
 * that is newer than the given numbers. It is answered by `published` (fields that a node publishes), `note` (a message of the resource policy), and
 * `gone` for messages that are no longer stored.
 */
export const CONTENT_KINDS = [
  "ping",
  "ack",
  "ask",
  "reached",
  "not-reached",
  "tell",
  "compare",
  "beliefs",
  "fetch",
  "published",
  "note",
  "gone",
] as const;
export type ContentKind = (typeof CONTENT_KINDS)[number];

export interface Content {
  readonly kind: ContentKind;
  /** The number of a request and of its answer, or of a message of the policy. */
  readonly number?: number;
  /** The node that the content is about, and its restart counter in `life`. For `fetch` and `published`: entries of several nodes. */
  readonly of?: string;
  readonly life?: number;
  /** The only receiver of a message of the policy. Absent: all nodes. */
  readonly only?: string;
  /** Checksums in base 36, separated by dots. */
  readonly sums?: string;
  readonly body?: Message;
}

/** Sender and receiver of a frame. `generation` is the sender's restart counter. */
export interface Envelope {
  readonly from: string;
  readonly generation: number;
  readonly sequence: number;
  readonly to: string;
}

export interface ReceivedFrame extends Envelope {
  readonly content: Content;
  readonly rumours: string;
}

/** Prefix for the field names of a relayed message, which keeps them apart from the fields of the envelope. */
const INSIDE = "b.";
/** Contents that are sent as messages of type `status`, which the rest of the daemon takes for heartbeats. */
const STATUS_KINDS: ReadonlySet<ContentKind> = new Set(["ping", "ack"]);

export function writeFrame(envelope: Envelope, content: Content, rumours: string): Message {
  const fields: Field[] = [];
  const text = (name: string, value: string | undefined): void => {
    if (value !== undefined) fields.push({ name, type: "string", value });
  };
  const count = (name: string, value: number | undefined): void => text(name, value?.toString(36));
  text("t", STATUS_KINDS.has(content.kind) ? "status" : "swim");
  text("swim", content.kind);
  text("src", envelope.from);
  text("dest", envelope.to);
  count("life", envelope.generation);
  count("frame", envelope.sequence);
  count("no", content.number);
  text("of", content.of);
  count("of-life", content.life);
  text("only", content.only);
  text("sums", content.sums);
  if (rumours !== "") text("rumours", rumours);
  for (const field of content.body?.fields ?? []) fields.push({ ...field, name: `${INSIDE}${field.name}` });
  return { fields };
}

/** Returns undefined if the message is not a valid frame of this protocol. */
export function readFrame(message: Message): ReceivedFrame | undefined {
  const kind = CONTENT_KINDS.find((one) => one === textField(message, "swim"));
  const from = textField(message, "src");
  const to = textField(message, "dest");
  const count = (name: string) => readCount(textField(message, name));
  const generation = count("life");
  const sequence = count("frame");
  if (kind === undefined || from === undefined || to === undefined) return undefined;
  if (generation === undefined || sequence === undefined) return undefined;
  const inside = message.fields.filter(({ name }) => name.startsWith(INSIDE));
  const body = inside.map((field) => ({ ...field, name: field.name.slice(INSIDE.length) }));
  const content = {
    kind,
    ...optional("number", count("no")),
    ...optional("of", textField(message, "of")),
    ...optional("life", count("of-life")),
    ...optional("only", textField(message, "only")),
    ...optional("sums", textField(message, "sums")),
    body: { fields: body },
  };
  return { from, to, generation, sequence, content, rumours: textField(message, "rumours") ?? "" };
}

function optional<Name extends string, Value>(
  name: Name,
  value: Value | undefined,
): { readonly [Key in Name]?: Value } {
  return value === undefined ? {} : ({ [name]: value } as { readonly [Key in Name]?: Value });
}

interface OutboxInit {
  readonly init: MembershipInit;
  readonly gossip: Gossip;
  readonly members: () => Members;
}

/** Collects all outputs of the state machine: frames, each for one node, and outputs for the rest of the engine. */
export class Outbox {
  private sequence = 0;
  private outputs: MembershipOutput[] = [];

  constructor(private readonly parts: OutboxInit) {}

  /** Sends a frame with the latest rumours. Rumours about this node, and accusations of the receiver, come first. */
  send(to: string, content: Content): void {
    const { gossip, members } = this.parts;
    const { own } = members();
    const receiver = members().find(to);
    const accusation = this.accusationOf(receiver);
    const first = accusation === undefined ? [own.rumourText()] : [own.rumourText(), writeRumour(accusation)];
    const isIncluded = (member: Member) =>
      member === own || (accusation !== undefined && member === receiver);
    this.sendExactly(to, content, gossip.next(first, isIncluded));
  }

  /** Sends a frame with the given rumours only. */
  sendExactly(to: string, content: Content, rumours: string): void {
    this.emit({ kind: "message.send", message: this.frame(to, content, rumours), to });
  }

  /** Whether every medium can carry the content, also within its frame. */
  fits(content: Content): boolean {
    const { self, fits = () => true } = this.parts.init;
    return (content.body === undefined || fits(content.body)) && fits(this.frame(self, content, ""));
  }

  emit(output: MembershipOutput): void {
    this.outputs.push(output);
  }

  readonly event: EventFunction<typeof MEMBERSHIP_EVENTS, void> = (...args) =>
    this.emit({ kind: "event", event: eventMaker(MEMBERSHIP_EVENTS)(...args) });

  drain(): readonly MembershipOutput[] {
    const { outputs } = this;
    this.outputs = [];
    return outputs;
  }

  /** Returns the accusation of the receiver, which only the receiver can contradict. */
  private accusationOf(member: Member | undefined): Rumour | undefined {
    if (member === undefined || member.generation === 0) return undefined;
    const { suspicion, reportedDead, state } = member;
    if (suspicion === undefined && !reportedDead && state !== "dead") return undefined;
    const rumour = member.rumour();
    return reportedDead ? { ...rumour, accusers: [this.parts.init.self] } : rumour;
  }

  private frame(to: string, content: Content, rumours: string): Message {
    const { self, generation } = this.parts.init;
    this.sequence += 1;
    return writeFrame({ from: self, generation, sequence: this.sequence, to }, content, rumours);
  }
}
