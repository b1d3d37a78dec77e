// Distributes the messages of the resource policy, here called notes, and the fields that nodes publish. Rumours only have the number of a node's
// last note and the version of its fields. A node that has less fetches the rest from the sender of the rumour, so that large messages spread like
// rumours.
import { type Field, type Message, textField, textMessage } from "@systole/sdk";
import { LIMITS } from "./swim-limits.js";
import type { Member, Members } from "./members.js";
import type { Outbox, Content } from "./frames.js";
import { readCount, readName, type Rumour, writeName } from "./rumours.js";
import type { Health } from "./health.js";

/** The number of a note that is sent once to one node and not kept. As in heartbeat, its type begins with `NS_`. */
const UNNUMBERED = 0;

/** Sends, stores and delivers notes and published fields. */
export class SharedData {
  private readonly store = new NoteStore();

  constructor(
    private readonly members: Members,
    private readonly outbox: Outbox,
    private readonly fetches: Fetches,
  ) {}

  /** Replaces the fields that this node publishes. */
  publish(fields: Readonly<Record<string, string>>): void {
    const { own } = this.members;
    const body = textMessage({ ...fields });
    const [content] = publishedContents([{ ...entryOf(own), version: own.version + 1, body }]);
    if (content !== undefined && !this.outbox.fits(content))
      return this.outbox.event("message.too-large", { type: "status", advice: "publish less" });
    own.version += 1;
    own.published = body;
    this.members.markChanged(own);
  }

  /** Sends a note to all nodes, or to `only`. */
  send(message: Message, only: string | undefined): void {
    const { own } = this.members;
    const note = { message, ...(only !== undefined && { only }) };
    const content = noteContent(own, own.notes + 1, note);
    if (!this.outbox.fits(content))
      return this.outbox.event("message.too-large", { to: only, advice: "send less at once" });
    if (only !== undefined && textField(message, "t")?.startsWith("NS_") === true)
      return this.outbox.sendExactly(only, noteContent(own, UNNUMBERED, note), "");
    own.notes += 1;
    this.store.keep(own, own.notes, note);
    this.members.markChanged(own);
    if (only !== undefined && this.members.find(only)?.isLive() === true) this.outbox.send(only, content);
  }

  heard(from: string, content: Content, nowMs: number): void {
    if (content.kind === "fetch") return this.answer(from, readEntries(content.of ?? ""));
    if (content.kind === "published") return this.takePublished(content, nowMs);
    const member = this.members.find(content.of ?? "");
    if (member === undefined || content.life !== member.generation || !member.isLive()) return;
    if (content.kind === "note") this.takeNote(member, content, nowMs);
    if (content.kind === "gone" && from === member.name) this.skipLost(member, content.number ?? 0, nowMs);
  }

  /** Delivers the node's published fields to the policy again. Called for each sign of life, as the policy expects heartbeats. */
  deliverPublished(member: Member): void {
    if (member.published === undefined || !member.isLive()) return;
    const { name, state } = member;
    const own = textMessage({ t: "status", st: state, src: name });
    const message = { fields: [...own.fields, ...member.published.fields] };
    this.outbox.emit({ kind: "status.heard", from: name, message });
  }

  private answer(to: string, wanted: readonly Entry[]): void {
    const { own } = this.members;
    const found = wanted.slice(0, LIMITS.fetchedAtOnce).flatMap(({ name, life, version, notes }) => {
      const member = name === own.name ? own : this.members.find(name);
      if (member === undefined || member.generation !== life) return [];
      this.answerNotes(to, member, notes);
      const body = member.version > version ? member.published : undefined;
      return body === undefined ? [] : [{ ...entryOf(member), body }];
    });
    for (const content of publishedContents(found)) this.outbox.sendExactly(to, content, "");
  }

  private answerNotes(to: string, member: Member, number: number): void {
    if (member.notes <= number) return;
    const first = this.store.first(member);
    const isGone = number + 1 < first;
    if (isGone && member !== this.members.own) return;
    if (isGone)
      this.outbox.sendExactly(
        to,
        { kind: "gone", of: member.name, life: member.generation, number: first - 1 },
        "",
      );
    for (const [no, note] of this.store.after(member, isGone ? first - 1 : number))
      this.outbox.sendExactly(to, noteContent(member, no, note), "");
  }

  private takePublished({ of = "", body }: Content, nowMs: number): void {
    if (body === undefined) return;
    for (const { name, life, version, body: theirs } of unpackParcel({ entries: readEntries(of), body })) {
      const member = this.members.find(name);
      if (member === undefined || member.generation !== life || !member.isLive()) continue;
      if (version <= member.version) continue;
      member.version = version;
      member.published = theirs;
      this.dataArrived(member, nowMs);
      this.deliverPublished(member);
    }
  }

  /** Accepts notes in order, each once. A note that arrives too early is fetched again later. */
  private takeNote(member: Member, { number = 0, only, body }: Content, nowMs: number): void {
    if (body === undefined) return;
    if (number !== UNNUMBERED) {
      if (number !== member.notes + 1) return;
      member.notes = number;
      this.store.keep(member, number, { message: body, ...(only !== undefined && { only }) });
      this.dataArrived(member, nowMs);
    }
    if (only !== undefined && only !== this.members.own.name) return;
    // Adds the sender's name, as other membership protocols do.
    const isSigned = body.fields.some(({ name }) => name === "src");
    const source = isSigned ? [] : textMessage({ src: member.name }).fields;
    const message = { fields: [...body.fields, ...source] };
    this.outbox.emit({ kind: "message.delivered", from: member.name, message });
  }

  private skipLost(member: Member, number: number, nowMs: number): void {
    if (number <= member.notes) return;
    this.outbox.event("messages.lost", { node: member.name, lost: number - member.notes });
    member.notes = number;
    this.dataArrived(member, nowMs);
  }

  private dataArrived(member: Member, nowMs: number): void {
    this.members.markChanged(member);
    this.fetches.dataArrived(member, nowMs);
  }
}

function entryOf({ name, generation: life, version, notes }: Member): Entry {
  return { name, life, version, notes };
}

function publishedContents(of: readonly (Entry & { readonly body: Message })[]): readonly Content[] {
  return packParcels(of).map(({ entries, body }) => ({ kind: "published", of: writeEntries(entries), body }));
}

function noteContent({ name, generation }: Member, number: number, { message, only }: Note): Content {
  const receiver = only === undefined ? {} : { only };
  return { kind: "note", of: name, life: generation, number, body: message, ...receiver };
}

/** Data of one node that this node lacks. */
interface Fetch {
  readonly member: Member;
  /** The node that has the data. */
  readonly sender: string;
  version: number;
  notes: number;
  attempts: number;
  /** When the next request is due. */
  againAtMs: number;
}

/** Fetches data that rumours have announced and this node lacks. One request asks for data of several nodes. It is repeated while nothing arrives. */
export class Fetches {
  private readonly waiting = new Map<Member, Fetch>();

  constructor(
    private readonly outbox: Outbox,
    private readonly health: Health,
  ) {}

  /** Plans a fetch if `sender` has newer data of the member than this node. */
  compare(member: Member, { generation, version, notes }: Rumour, sender: string, nowMs: number): void {
    if (generation !== member.generation) return;
    if (version <= member.version && notes <= member.notes) return;
    const known = this.waiting.get(member);
    if (known !== undefined) {
      known.version = Math.max(known.version, version);
      known.notes = Math.max(known.notes, notes);
      return;
    }
    // Data beyond the limit is found again by the next comparison of states.
    if (this.waiting.size >= LIMITS.fetches) return;
    this.waiting.set(member, { member, sender, version, notes, attempts: 0, againAtMs: nowMs });
  }

  /** Data of the member has arrived. */
  dataArrived(member: Member, nowMs: number): void {
    const fetch = this.waiting.get(member);
    if (fetch === undefined) return;
    if (member.version >= fetch.version && member.notes >= fetch.notes)
      return void this.waiting.delete(member);
    fetch.attempts = 0;
    fetch.againAtMs = nowMs + this.health.waitMs;
  }

  advance(nowMs: number): void {
    if (nowMs < this.deadline()) return;
    const due = new Map<string, Member[]>();
    for (const fetch of this.waiting.values()) {
      if (nowMs < fetch.againAtMs) continue;
      const { member, sender, attempts } = fetch;
      if (!member.isLive() || attempts >= LIMITS.fetchAttempts) {
        this.waiting.delete(member);
        continue;
      }
      fetch.attempts += 1;
      fetch.againAtMs = nowMs + this.health.waitMs;
      // Every second request goes to the node itself, which has all data that still exists.
      const to = attempts % 2 === 0 ? sender : member.name;
      due.set(to, [...(due.get(to) ?? []), member]);
    }
    for (const [to, members] of due) this.request(to, members);
  }

  deadline(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const { againAtMs } of this.waiting.values()) next = Math.min(next, againAtMs);
    return next;
  }

  private request(to: string, members: readonly Member[]): void {
    for (let first = 0; first < members.length; first += LIMITS.fetchedAtOnce) {
      const entries = members
        .slice(first, first + LIMITS.fetchedAtOnce)
        .map(({ name, generation: life, version, notes }) => ({ name, life, version, notes }));
      this.outbox.send(to, { kind: "fetch", of: writeEntries(entries) });
    }
  }
}

interface Note {
  readonly message: Message;
  /** The only receiver. Absent: all nodes. */
  readonly only?: string;
}

interface Kept {
  readonly member: Member;
  readonly number: number;
  readonly bytes: number;
}

/** Stores recent notes of all nodes, for nodes that have missed one. */
class NoteStore {
  private readonly notes = new Map<Member, Map<number, Note>>();
  /** In the order of arrival. */
  private readonly order: Kept[] = [];
  private bytes = 0;

  /** Notes of one member must be stored in the order of their numbers. */
  keep(member: Member, number: number, note: Note): void {
    let notes = this.notes.get(member);
    if (notes === undefined) this.notes.set(member, (notes = new Map()));
    // The member has restarted, and numbers its notes from the beginning.
    if (notes.size > 0 && !notes.has(number - 1)) notes.clear();
    notes.set(number, note);
    if (notes.size > LIMITS.notesOfOne) notes.delete(number - LIMITS.notesOfOne);
    const bytes = bytesOf(note.message);
    this.order.push({ member, number, bytes });
    this.bytes += bytes;
    while (this.bytes > LIMITS.relayedBytes || this.order.length > LIMITS.notesInAll) this.forgetOldest();
  }

  /** Returns the number of the oldest stored note. All later ones are stored too. */
  first(member: Member): number {
    return this.notes.get(member)?.keys().next().value ?? member.notes + 1;
  }

  /** Returns the notes that follow `number`, at most as many as one answer may have. */
  after(member: Member, number: number): readonly (readonly [number, Note])[] {
    const found: (readonly [number, Note])[] = [];
    const notes = this.notes.get(member);
    for (let next = number + 1; found.length < LIMITS.notesAtOnce; next += 1) {
      const note = notes?.get(next);
      if (note === undefined) break;
      found.push([next, note]);
    }
    return found;
  }

  private forgetOldest(): void {
    const oldest = this.order.shift();
    if (oldest === undefined) return;
    this.bytes -= oldest.bytes;
    const notes = this.notes.get(oldest.member);
    if (notes?.keys().next().value === oldest.number) notes.delete(oldest.number);
  }
}

function bytesOf({ fields }: Message): number {
  return fields.reduce((sum, { name, value }) => {
    const isSized = typeof value === "string" || value instanceof Uint8Array;
    return sum + name.length + (isSized ? value.length : NESTED_BYTES);
  }, 0);
}

/** Assumed size of a nested field. Such fields are rare. */
const NESTED_BYTES = 4096;

/** A node's restart counter, and the numbers of its latest data. In a request: the latest data that the requester has. */
interface Entry {
  readonly name: string;
  readonly life: number;
  readonly version: number;
  readonly notes: number;
}

/** Published fields of several nodes in one message. */
interface Parcel {
  readonly entries: readonly Entry[];
  readonly body: Message;
}

/** Usual limit for the characters of a parcel. It is exceeded only if a single node publishes more. */
const USUAL_CHARACTERS = 1200;

function writeEntries(entries: readonly Entry[]): string {
  return entries
    .map(({ name, life, version, notes }) =>
      [writeName(name), ...[life, version, notes].map((count) => count.toString(36))].join(":"),
    )
    .join(";");
}

/** Ignores malformed entries. */
function readEntries(text: string): readonly Entry[] {
  return text.split(";").flatMap((entry) => {
    const [written, ...counts] = entry.split(":");
    const name = readName(written);
    const [life, version, notes] = counts.map(readCount);
    if (name === undefined || life === undefined || version === undefined || notes === undefined) return [];
    return [{ name, life, version, notes }];
  });
}

/** Packs the data of several nodes into few frames, because most of it is short. Each field name is prefixed with the position of its node. */
function packParcels(published: readonly (Entry & { readonly body: Message })[]): readonly Parcel[] {
  const parcels: { entries: Entry[]; fields: Field[]; characters: number }[] = [];
  for (const { body, ...entry } of published) {
    const characters = body.fields.reduce((sum, { name, value }) => sum + name.length + lengthOf(value), 0);
    let parcel = parcels.at(-1);
    if (parcel === undefined || parcel.characters + characters > USUAL_CHARACTERS) {
      parcel = { entries: [], fields: [], characters: 0 };
      parcels.push(parcel);
    }
    const position = parcel.entries.length;
    parcel.entries.push(entry);
    for (const field of body.fields) parcel.fields.push({ ...field, name: `${position}.${field.name}` });
    parcel.characters += characters;
  }
  return parcels.map(({ entries, fields }) => ({ entries, body: { fields } }));
}

function unpackParcel({ entries, body }: Parcel): readonly (Entry & { readonly body: Message })[] {
  const fields = entries.map((): Field[] => []);
  for (const field of body.fields) {
    const [position = ""] = field.name.split(".", 1);
    fields[Number(position)]?.push({ ...field, name: field.name.slice(position.length + 1) });
  }
  return entries.map((entry, position) => ({ ...entry, body: { fields: fields[position] ?? [] } }));
}

function lengthOf(value: Field["value"]): number {
  return typeof value === "string" || value instanceof Uint8Array ? value.length : USUAL_CHARACTERS;
}
