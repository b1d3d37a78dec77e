// Stores small values on disk so that after a power failure at any moment either the last value or the previous one can be read.
import { createHash } from "node:crypto";

import { dirname, join } from "node:path";
import { SystoleError, type Store, errorText, errnoOf, Mutex } from "../ports/index.js";
import { type Files, flushDirectory, type OpenFile, writeAnew } from "./files.js";
import { LOCAL_FILES } from "./node-files.js";

/** The format of a file with its version. A file of a later version is never overwritten. */
const FORMAT = "systole-store-";
const VERSION = 1;
const NAME = /^[a-z0-9-]+$/;
const MAX_NAME_LENGTH = 100;
/** The cluster state holds a configuration file of up to 10 MiB. */
const MAX_VALUE_BYTES = 32 * 1024 * 1024;
const MAX_HEADER_BYTES = 128;
const COPIED_AFTER_MS = 2000;
const RETRYABLE: ReadonlySet<string> = new Set([
  "EAGAIN",
  "EBUSY",
  "EDQUOT",
  "EINTR",
  "EMFILE",
  "ENFILE",
  "ENOMEM",
  "ENOSPC",
]);

type Content =
  | { readonly kind: "value"; readonly bytes: Uint8Array; readonly isCopy?: boolean }
  | { readonly kind: "absent" }
  | { readonly kind: "damaged" }
  /** Written by a later version of Systole. */
  | { readonly kind: "later" };

/**
 * The port `Store` in a directory, which is created with mode 0700 at the first write. Each value is a file `<name>` whose header contains its length
 * and SHA-256, with the previous value in `<name>.prev`. If `<name>` is damaged, the previous value is read instead: `onDamage` is called with the
 * path, and the next write renames the file to `<name>.damaged`. A value that cannot be read and has no previous one, or was written by a later
 * version of Systole, causes `STORE_FAILED` and is not changed. Operations on the same name are executed one after the other. Only one process may
 * use the directory.
 */
export class FileStore implements Store {
  readonly #directory: string;
  readonly #files: Files;
  readonly #onDamage: (path: string) => void;
  readonly #mutex = new Mutex();
  readonly #outdated = new Set<string>();

  constructor(
    directory: string,
    onDamage: (path: string) => void = () => undefined,
    files: Files = LOCAL_FILES,
  ) {
    this.#files = files;
    this.#directory = directory;
    this.#onDamage = onDamage;
  }

  read(name: string): Promise<Uint8Array | undefined> {
    return this.#inTurn(name, async (path) => {
      const current = await load(this.#files, path);
      if (current.kind === "value" && current.isCopy === true) this.#outdated.add(name);
      if (current.kind === "value") return current.bytes;
      if (current.kind === "later") throw writtenLater(path);
      const previous = await load(this.#files, `${path}.prev`);
      if (previous.kind === "later") throw writtenLater(`${path}.prev`);
      if (current.kind === "absent" && previous.kind === "absent") return undefined;
      if (previous.kind !== "value") throw damaged(path);
      if (current.kind === "absent") return previous.bytes;
      this.#outdated.add(name);
      this.#onDamage(path);
      return previous.bytes;
    });
  }

  isOutdated(name: string): boolean {
    return this.#outdated.has(name);
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    // Copied now, because the caller may change its buffer while this write waits.
    const envelope = seal(bytes);
    return this.#inTurn(name, async (path) => {
      if (bytes.length > MAX_VALUE_BYTES) throw new RangeError(`the value exceeds ${MAX_VALUE_BYTES} bytes`);
      const made = await this.#files.makeDirectory(this.#directory, 0o700);
      if (made !== undefined) await flushDirectory(this.#files, dirname(made));
      const current = await load(this.#files, path);
      if (current.kind === "later") throw writtenLater(path);
      await writeAnew(this.#files, `${path}.tmp`, envelope, { mode: 0o600 });
      // A damaged value must not replace the intact previous one.
      if (current.kind === "value") await this.#files.rename(path, `${path}.prev`);
      if (current.kind === "damaged") await this.#files.rename(path, `${path}.damaged`);
      await this.#files.rename(`${path}.tmp`, path);
      await flushDirectory(this.#files, this.#directory);
    });
  }

  /**
   * Converts a value and its previous one in place, each atomically. `convert` returns undefined for a value that stays. Damaged values stay too, and a
   * value from a backup still counts as one.
   */
  convert(name: string, convert: (bytes: Uint8Array) => Uint8Array | undefined): Promise<void> {
    return this.#inTurn(name, async (path) => {
      for (const target of [`${path}.prev`, path]) {
        const content = await load(this.#files, target);
        if (content.kind !== "value") continue;
        const bytes = convert(content.bytes);
        if (bytes === undefined) continue;
        const times = content.isCopy === true && { modifiedMs: (await this.#files.info(target)).mtimeMs };
        await this.#files.replace(target, seal(bytes), { mode: 0o600, ...times });
      }
    });
  }

  remove(name: string): Promise<void> {
    return this.#inTurn(name, async (path) => {
      // The previous value is removed first. Otherwise it would be restored after a crash in between.
      for (const victim of [`${path}.tmp`, `${path}.prev`, path]) await this.#files.remove(victim);
      if (await this.#files.exists(this.#directory)) await flushDirectory(this.#files, this.#directory);
    });
  }

  async #inTurn<T>(name: string, work: (path: string) => Promise<T>): Promise<T> {
    if (!NAME.test(name) || name.length > MAX_NAME_LENGTH) {
      throw new SystoleError(
        "STORE_FAILED",
        `"${name}" cannot name a stored value: use up to ${MAX_NAME_LENGTH} of a-z, 0-9 and -`,
        { details: { name } },
      );
    }
    const path = join(this.#directory, name);
    return this.#mutex.run(() => work(path), name).catch((cause) => Promise.reject(failure(path, cause)));
  }
}

function seal(bytes: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(`${FORMAT}${VERSION} ${bytes.length} ${digest(bytes)}\n`), bytes]);
}

function unseal(file: Buffer): Content {
  const headerEnd = file.subarray(0, MAX_HEADER_BYTES).indexOf("\n");
  const [magic, length, sum] = file.toString("latin1", 0, Math.max(0, headerEnd)).split(" ");
  const bytes = new Uint8Array(file.subarray(headerEnd + 1));
  if (magic?.startsWith(FORMAT) === true && Number(magic.slice(FORMAT.length)) > VERSION)
    return { kind: "later" };
  const intact = magic === `${FORMAT}${VERSION}` && length === String(bytes.length) && sum === digest(bytes);
  return intact ? { kind: "value", bytes } : { kind: "damaged" };
}

function digest(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

async function load(files: Files, path: string): Promise<Content> {
  let file: OpenFile;
  try {
    file = await files.open(path, "read");
  } catch (cause) {
    if (errnoOf(cause) === "ENOENT") return { kind: "absent" };
    throw cause;
  }
  try {
    const { size, birthtimeMs, mtimeMs } = await file.info();
    // A file from a backup was created after its last change.
    const isCopy = birthtimeMs > mtimeMs + COPIED_AFTER_MS;
    if (size <= MAX_VALUE_BYTES + MAX_HEADER_BYTES)
      return { ...unseal(await file.readAll()), ...(isCopy && { isCopy }) };
    // A later version may store longer values, so the header is checked first.
    const { kind } = unseal(await file.read(MAX_HEADER_BYTES, 0));
    return kind === "later" ? { kind } : { kind: "damaged" };
  } finally {
    await file.close();
  }
}

function writtenLater(path: string): SystoleError {
  const words =
    `${path} was written by a later version of Systole, and is left as it is: install that version again. ` +
    `To go on without it, move the directory ${dirname(path)} away: this node then begins as a new one`;
  return new SystoleError("STORE_FAILED", words, { details: { path } });
}

function damaged(path: string): SystoleError {
  const words =
    `${path} is damaged, and there is no good ${path}.prev: check the disk, and restore the file if you have a copy. ` +
    `To go on without it, move ${path} and ${path}.prev away; docs/reference/errors.md says under STORE_FAILED what that means`;
  return new SystoleError("STORE_FAILED", words, { details: { path } });
}

function failure(path: string, cause: unknown): SystoleError {
  if (cause instanceof SystoleError) return cause;
  const errno = errnoOf(cause) ?? "";
  return new SystoleError("STORE_FAILED", `cannot keep state in ${path}: ${errorText(cause)}`, {
    cause,
    retryable: RETRYABLE.has(errno),
    details: { path, errno },
  });
}
