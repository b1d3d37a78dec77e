// A content-addressed store for the versions of a group's files, in the state directory, with a record of which version is in place.
import { createHash } from "node:crypto";
import { join } from "node:path";
import { flushDirectory } from "@systole/core/files";
import type { Store } from "@systole/core/ports";
import * as v from "valibot";
import {
  Count,
  Digest,
  digestOf,
  FileList,
  fileRefusal,
  fingerprintOf,
  ifMissing,
  inDirectory,
  type Machine,
  piecesOf,
  type Scope,
  storeIn,
  templateAt,
} from "@systole/daemon/internal/host";

/** @limit Files: Versions that are kept. The oldest is deleted, unless it has edits that a copy has replaced. */
export const MAX_KEPT = 10;
const RECORD = "versions";
/** The `origin` of files that a copy has replaced. */
export const FOUND_HERE = "found here before they were replaced";

/** The files of a node at one time. */
const Snapshot = v.object({
  scope: v.object({
    paths: v.array(v.string()),
    exclude: v.array(v.string()),
    own: v.optional(
      v.object({ name: v.string(), addresses: v.array(v.string()), files: v.array(v.string()) }),
    ),
  }),
  files: FileList,
});

/** Files that a node has tested and offered to the others. */
export const Version = v.object({
  /** A version vector: how many versions each store has made up to this one. Clocks play no part. */
  counts: v.record(v.string(), Count),
  fingerprint: Digest,
  /** Digests of the snapshot, and of its scope. */
  snapshot: Digest,
  scope: Digest,
});
export type Version = v.InferOutput<typeof Version>;

/** Files that are or were on this node. `origin` is for people. */
export const Kept = v.object({
  number: Count,
  atMs: Count,
  origin: v.string(),
  fingerprint: Digest,
  snapshot: Digest,
});
export type Kept = v.InferOutput<typeof Kept>;

/** Changes that are in force no more, until an operator has seen to them. The kept version `number` has them. */
const SetAside = v.object({ number: Count, snapshot: Digest, paths: v.array(v.string()) });

const StoreRecord = v.object({
  /** Random, so that a node that was installed anew does not continue the counts of its predecessor. */
  id: v.string(),
  version: v.optional(Version),
  /** The fingerprint of the files on disk right after `version` was made or put in place. */
  placed: v.optional(Digest),
  /** Set while files are being replaced, as an undo log: the snapshot to roll back to. */
  undo: v.optional(Digest),
  kept: v.array(Kept),
  /** This node has made `version`. */
  isOwn: v.optional(v.boolean()),
  /** By resource: where the files told it to listen when this node last found them equal to `version`. */
  listens: v.optional(v.record(v.string(), v.array(v.string()))),
  replacedEdits: v.optional(v.array(SetAside)),
  /** Snapshots of what the first copy of a path has replaced, for `systole leave`. */
  found: v.optional(v.array(Digest)),
});
export type StoreRecord = v.InferOutput<typeof StoreRecord>;

/** Compares version vectors: whether `one` is `other` or descends from it. */
export function includes(one: Version | undefined, other: Version | undefined): boolean {
  return Object.entries(other?.counts ?? {}).every(([id, count]) => (one?.counts[id] ?? 0) >= count);
}

export function scopeDigest({ paths, exclude }: Scope): string {
  return digestOf(JSON.stringify([paths, exclude]));
}

/** The name of the directory of a group's store. */
export function storeName(group: string): string {
  return `${group.replaceAll(/[^\w-]/g, "_").slice(0, 64)}-${digestOf(group).slice(0, 8)}`;
}

/** Not safe for concurrent changes; the caller serialises them. */
export class VersionStore {
  private constructor(
    private readonly machine: Machine,
    readonly contents: string,
    private readonly records: Store,
    public record: StoreRecord,
  ) {}

  static async open(machine: Machine, directory: string): Promise<VersionStore> {
    const contents = join(directory, "contents");
    await machine.files.makeDirectory(contents, 0o700);
    const records = storeIn(machine.files, directory);
    const bytes = await records.read(RECORD);
    const record = bytes && v.parse(StoreRecord, JSON.parse(Buffer.from(bytes).toString()));
    return new VersionStore(
      machine,
      contents,
      records,
      record ?? { id: machine.system.randomBytes(8).toString("hex"), kept: [] },
    );
  }

  async update(change: Partial<StoreRecord>): Promise<void> {
    const record = { ...this.record, ...change };
    // The contents must survive a power failure before the record that names them does.
    await flushDirectory(this.machine.files, this.contents);
    await this.records.write(RECORD, Buffer.from(JSON.stringify(record)));
    this.record = record;
  }

  /** The counts of a new version that replaces this node's and the `others`. */
  nextCounts(others: readonly (Version | undefined)[]): Version["counts"] {
    const { id, version } = this.record;
    const counts = new Map<string, number>();
    for (const [key, count] of [version, ...others].flatMap((one) => Object.entries(one?.counts ?? {})))
      counts.set(key, Math.max(count, counts.get(key) ?? 0));
    return Object.fromEntries(counts.set(id, (counts.get(id) ?? 0) + 1));
  }

  /** One file for each content that is not stored yet. */
  async missing(files: FileList): Promise<FileList> {
    const stored = new Set(await this.machine.files.list(this.contents));
    const wanted = files.filter(({ kind, content }) => kind === "file" && !stored.has(content));
    return [...new Map(wanted.map((entry) => [entry.content, entry])).values()];
  }

  /** Stores a content if it has the digest, and throws otherwise. `name` is for the message. */
  async add(name: string, digest: string, pieces: AsyncIterable<Buffer> | Iterable<Buffer>): Promise<void> {
    const temporary = join(this.contents, "new");
    await this.machine.files.remove(temporary);
    const hash = createHash("sha256");
    const file = await this.machine.files.open(temporary, "create", { mode: 0o600 });
    try {
      for await (const piece of pieces) {
        hash.update(piece);
        await file.write(piece);
      }
      await file.flush();
    } finally {
      await file.close();
    }
    if (hash.digest("hex") !== digest) throw fileRefusal(`${name} changed while it was copied; try again`);
    await this.machine.files.rename(temporary, join(this.contents, digest));
  }

  /** Fewer bytes than `length` mean that the content ends there. */
  async read(digest: string, offset: number, length: number): Promise<Buffer> {
    const file = await this.machine.files.open(join(this.contents, digest), "read");
    return file.read(length, offset).finally(() => file.close());
  }

  async snapshot(digest: string): Promise<v.InferOutput<typeof Snapshot>> {
    return v.parse(Snapshot, JSON.parse(await this.machine.files.text(join(this.contents, digest))));
  }

  /** The snapshot of this node's version. */
  async current(): Promise<v.InferOutput<typeof Snapshot> | undefined> {
    const { version } = this.record;
    return version && this.snapshot(version.snapshot);
  }

  /** Saves the files that are on disk, and returns the digest of their snapshot. It lasts until `prune` unless the record names it. */
  async save(scope: Scope, files: FileList): Promise<string> {
    for (const { path, content } of await this.missing(files))
      await inDirectory(this.machine, path, scope, async (pinned) => {
        const template = await templateAt(this.machine.files, path, pinned, scope);
        await this.add(path, content, template ? [template] : piecesOf(this.machine.files, pinned));
      });
    const text = Buffer.from(
      JSON.stringify({ scope: { paths: scope.paths, exclude: scope.exclude, own: scope.own }, files }),
    );
    const digest = digestOf(text);
    await this.add("the list of files", digest, [text]);
    return digest;
  }

  /** The kept versions with one more, unless it equals the last. */
  keptWith(snapshot: string, files: FileList, origin: string): Kept[] {
    const { kept, replacedEdits = [] } = this.record;
    const [last, fingerprint] = [kept.at(-1), fingerprintOf(files)];
    if (last?.fingerprint === fingerprint) return kept;
    const number = (last?.number ?? 0) + 1;
    return [...kept, { number, atMs: this.machine.clock.wallMs(), origin, fingerprint, snapshot }].filter(
      (one, at, all) =>
        at >= all.length - MAX_KEPT || replacedEdits.some((aside) => aside.number === one.number),
    );
  }

  /** Removes the contents that neither the record nor the snapshot `spared` needs. */
  async prune(spared?: string): Promise<void> {
    const { kept, version, undo, found = [] } = this.record;
    const needed = new Set<string>();
    for (const digest of new Set([
      ...kept.map(({ snapshot }) => snapshot),
      version?.snapshot,
      undo,
      spared,
      ...found,
    ])) {
      if (digest === undefined) continue;
      needed.add(digest);
      for (const { content } of (await this.snapshot(digest).catch(ifMissing))?.files ?? [])
        needed.add(content);
    }
    for (const name of await this.machine.files.list(this.contents))
      if (!needed.has(name)) await this.machine.files.remove(join(this.contents, name));
  }
}
