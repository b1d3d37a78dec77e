// The note of a copy in the store of its node. The agent keeps a second one beside the data, which counts when the store is restored from a backup.
import { checksum } from "../../engine/record/record-keeper.js";
import type { Note } from "../../engine/replication/facts.js";
import { type PublishedSettings, readNote, readSettings } from "../../engine/replication/read.js";
import { compareSyncSets, NO_BALLOT } from "../../engine/replication/sync-set.js";
import {
  type Clock,
  type ReplicatingAgent,
  type ResourceSpec,
  type Store,
  waitFor,
} from "../../ports/index.js";

/** The pause between two trial writes, and the time after which one hangs. */
const TRIAL_MS = 10_000;
const READ_MS = 5000;

interface Kept {
  readonly note: Note;
  /** See `SharedSettings.had`. */
  readonly settings: PublishedSettings | undefined;
}

/** A note is seldom saved, so trial writes show beforehand whether it could be. */
export class NoteDisk {
  /** The last note that is only in memory. */
  remembered: Note | undefined;
  private hasFailed = false;
  private trial = { atMs: -Infinity, hasEnded: true };
  private beside: { readonly kept: Kept | undefined; readonly isWriting: boolean } | undefined;

  constructor(
    private readonly target: () => { readonly spec: ResourceSpec; readonly agent: ReplicatingAgent },
    private readonly init: { readonly store: Store; readonly clock: Clock },
  ) {}

  private get resource(): string {
    return this.target().spec.name;
  }

  async read(): Promise<Kept> {
    const [{ store, clock }, { agent, spec }] = [this.init, this.target()];
    const stored = await savedNote(store, this.resource);
    const reading = agent.readNote?.(spec).catch(() => undefined);
    const [note, settings] =
      (reading && (await waitFor(reading, { clock, limitMs: READ_MS })))?.split("\n") ?? [];
    const saved = (store.isOutdated?.(nameOf(this.resource)) === true ? readNote(note) : undefined) ?? stored;
    if (saved !== stored) await this.save(saved).catch(() => undefined);
    const { remembered = saved } = this;
    return {
      note: compareSyncSets(remembered.syncSet, saved.syncSet) > 0 ? remembered : saved,
      settings: readSettings(settings),
    };
  }

  /** Nothing waits for it, because the disk of the data may hang. The next call repeats a write that has failed. */
  keepBesideData(kept: Kept): void {
    const [{ agent, spec }, { kept: before, isWriting = false } = {}] = [this.target(), this.beside];
    if (isWriting || (before?.note === kept.note && before.settings === kept.settings)) return;
    this.beside = { kept, isWriting: true };
    void agent
      .keepNote?.(spec, `${JSON.stringify(kept.note)}\n${JSON.stringify(kept.settings ?? null)}`)
      .then(
        () => (this.beside = { kept, isWriting: false }),
        () => (this.beside = undefined),
      );
  }

  save(note: Note): Promise<void> {
    return this.noted(saveNote(this.init.store, this.resource, note));
  }

  /** Begins a trial write when one is due. */
  isFailing(): boolean {
    const { store, clock } = this.init;
    if (clock.nowMs() - this.trial.atMs < TRIAL_MS) return this.hasFailed;
    if (!this.trial.hasEnded) return true;
    this.trial = { atMs: clock.nowMs(), hasEnded: false };
    const end = (): void => void (this.trial = { atMs: clock.nowMs(), hasEnded: true });
    this.noted(store.write(`trial-${checksum(this.resource)}`, Uint8Array.of(0))).then(end, end);
    return this.hasFailed;
  }

  private noted(write: Promise<void>): Promise<void> {
    write.then(
      () => (this.hasFailed = false),
      () => (this.hasFailed = true),
    );
    return write;
  }
}

/** Without a note the data counts as foreign, which is safe. So one that is damaged or may be old is dropped. */
async function savedNote(store: Store, resource: string): Promise<Note> {
  const bytes = await store.read(nameOf(resource));
  const note = readNote(bytes && new TextDecoder().decode(bytes));
  return note === undefined || store.isOutdated?.(nameOf(resource)) === true ? { ballot: NO_BALLOT } : note;
}

function saveNote(store: Store, resource: string, note: Note): Promise<void> {
  return store.write(nameOf(resource), new TextEncoder().encode(JSON.stringify(note)));
}

export async function noteRemoval(store: Store, resource: string, hasLatestData: boolean): Promise<void> {
  const note = await savedNote(store, resource);
  const lineage = hasLatestData ? note.lineage : undefined;
  const forgotten = { follows: undefined, replacing: undefined, forks: undefined };
  await saveNote(store, resource, { ...note, ...forgotten, lineage, wasRemoved: true });
}

/** For a node whose daemon has not started yet: an operator agrees that its data is replaced with the primary's. */
export function permitCopy(store: Store, resource: string): Promise<void> {
  return saveNote(store, resource, { ballot: NO_BALLOT, replacing: "copy", expendable: "all" });
}

/** The longest name that a store takes. */
const LONGEST_NAME = 100;

function nameOf(resource: string): string {
  const name = `replica-${resource.replaceAll(/[^a-z0-9]/g, (one) => `-${one.charCodeAt(0).toString(16)}-`)}`;
  return name.length <= LONGEST_NAME ? name : `${name.slice(0, LONGEST_NAME - 10)}-${checksum(resource)}`;
}
