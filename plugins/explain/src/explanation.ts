// Finds the state of a group or node and the events that led to it. Takes journals and returns data, without other input or output. Each journal is
// read twice, and is never in memory as a whole.
import { type FieldsOf, typed } from "@systole/core/events";
import { withoutSecrets } from "@systole/core/ports";
import {
  clockText,
  dayText,
  GroupNames,
  inTime,
  type JournalEntry,
  type JournalNames,
  namesOf,
  wallMsOf,
} from "@systole/daemon/internal/host";
import { entrySentence } from "@systole/sdk/daemon";
import { Timelines, type Timeline, type Subject } from "./timelines.js";

/** The entries of one node in their order. They can be read more than once. */
export interface ReadJournal extends Iterable<JournalEntry> {
  /** The entries that `NAMING` matches, and maybe others; this saves a second parsing of a long journal. Absent: all entries. */
  naming?(): Iterable<JournalEntry>;
}

export interface Question {
  /** A group, one of its resources, or a node. */
  readonly name: string;
  /** The time that the question is about. Absent: now. */
  readonly atMs?: number | undefined;
  /** Return every timeline that ended since then. Absent: only the last one. */
  readonly sinceMs?: number | undefined;
}

export interface Explanation {
  readonly subject: Subject;
  /** The state as a sentence. Undefined: the journals do not show it. */
  readonly stands: string | undefined;
  readonly timelines: readonly Timeline[];
  /** The number of earlier timelines that are left out. */
  readonly timelinesLeftOut: number;
  /** Nodes whose journals were read. `notAsked`: the other nodes. */
  readonly seenBy: readonly string[];
  readonly notAsked: readonly string[];
  /** By node: the run directory of its latest daemon. */
  readonly runDirectories: ReadonlyMap<string, string>;
}

/** Returns undefined when no journal contains the name. */
export function explain(journals: readonly ReadJournal[], question: Question): Explanation | undefined {
  const { name, atMs = Number.POSITIVE_INFINITY, sinceMs } = question;
  const isAsked = (entry: JournalEntry): boolean => wallMsOf(entry) <= atMs;
  const names = namesOf(inTime(journals.map(namingOf)), isAsked);
  const subject = subjectOf(name, names);
  if (subject === undefined) return undefined;
  const timelines = new Timelines(subject, sinceMs);
  const standing = new Standing(subject);
  const groups = new GroupNames();
  if (names.first !== undefined) groups.learn(names.first);
  const seenBy = new Set<string>();
  for (const entry of inTime(journals)) {
    seenBy.add(entry.node);
    if (!isAsked(entry)) continue;
    groups.learn(entry);
    const named = groups.named(entry, names.copied);
    standing.add(named);
    timelines.add(named);
  }
  const { timelines: found, leftOut } = timelines.found();
  return {
    subject,
    stands: standing.sentence(),
    timelines: found,
    timelinesLeftOut: leftOut,
    seenBy: [...seenBy],
    notAsked: [...names.configuredNodes].filter((node) => !seenBy.has(node)),
    runDirectories: names.runDirectories,
  };
}

function namingOf(journal: ReadJournal): Iterable<JournalEntry> {
  return journal.naming?.() ?? journal;
}

/** Every name that can be explained. */
export function knownNames(journals: readonly ReadJournal[]): readonly string[] {
  const { groups, nodes } = namesOf(inTime(journals.map(namingOf)));
  return [...groups.keys, ...nodes];
}

function subjectOf(name: string, { groups, copies, nodes }: JournalNames): Subject | undefined {
  if (groups.isCurrent(name) || copies.has(name)) return { kind: "group", key: name };
  if (nodes.has(name)) return { kind: "node", name };
  const key = groups.meantBy(name);
  return key === undefined ? undefined : { kind: "group", key };
}

/** The latest known state of a group or a node. */
class Standing {
  private last: JournalEntry | undefined;
  /** The latest death of the node or its daemon. */
  private death: JournalEntry | undefined;
  /** By node: what it said last while it had the group. The owner knows best why. */
  private readonly ofOwners = new Map<unknown, Partial<FieldsOf<"group.seen">>>();
  /** By name of a copy. */
  private readonly copies = new Map<string, Partial<FieldsOf<"group.seen">>>();

  constructor(private readonly subject: Subject) {}

  add(entry: JournalEntry): void {
    const { name, fields } = typed(entry);
    const { subject } = this;
    if (subject.kind === "node") {
      if (entry.node === subject.name && (name === "daemon.died" || name === "daemon.crashed"))
        this.death = entry;
      if (name !== "node.changed" || fields.node !== subject.name) return;
      this.last = entry;
      if (fields.to === "dead") this.death = entry;
    } else if (name === "group.seen") {
      if (fields.group === subject.key) this.last = entry;
      if (this.last === entry && fields.owner === entry.node) this.ofOwners.set(entry.node, fields);
      if (fields.copyOf === subject.key) this.copies.set(fields.group ?? "", fields);
    }
  }

  /** A sentence; undefined: it was never seen. */
  sentence(): string | undefined {
    const { last, death, subject } = this;
    if (subject.kind === "node") {
      if (last === undefined || death === undefined || death === last) return last && entrySentence(last);
      const diedMs = wallMsOf(death);
      return `${entrySentence(last)}; before that, ${dayText(diedMs)} ${clockText(diedMs)}: ${entrySentence(death)}`;
    }
    if (last === undefined) return this.sentenceOfCopies(subject.key);
    const { owner, state } = last.fields;
    const own = this.ofOwners.get(owner);
    const why = own?.state === state ? own?.why : last.fields["why"];
    const place = typeof owner === "string" ? `${String(state)} on ${owner}` : "on no node";
    return `${subject.key} is ${place}: ${withoutSecrets(String(why))}`;
  }

  private sentenceOfCopies(key: string): string | undefined {
    if (this.copies.size === 0) return undefined;
    const places = [...this.copies.values()].flatMap(({ owner, state, role }) =>
      typeof owner === "string" ? [{ owner, state: String(role ?? state) }] : [],
    );
    const states = [...new Set(places.map(({ state }) => state))].map((state) => {
      const nodes = places.filter((one) => one.state === state).map(({ owner }) => owner);
      return `${state} on ${[...new Set(nodes)].toSorted().join(", ")}`;
    });
    const without = [...this.copies].filter(([, { owner }]) => typeof owner !== "string");
    const missing = without.map(([copy]) => copy.slice(key.length + 1)).toSorted();
    const disabled = without.find(([, { disabledBy }]) => disabledBy !== undefined);
    if (disabled !== undefined && places.length === 0)
      return `${key} is on no node: ${String(disabled[1].why)}`;
    const banned = [...this.copies].flatMap(([copy, { promotionBanned }]) =>
      promotionBanned === true ? [copy.slice(key.length + 1)] : [],
    );
    return [
      `${key} is ${states.join(", ") || "on no node"}`,
      ...(missing.length === 0 ? [] : [`not on ${missing.join(", ")}`]),
      ...(banned.length === 0
        ? []
        : [`an operator has banned its promotion on ${banned.toSorted().join(", ")}`]),
    ].join("; ");
  }
}
