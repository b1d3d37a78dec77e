// Reads and writes the directory of key files: `node.key` with this node's secret key, `NAME.pub` for each node, and `revoked`. A line of a key file
// has the word `x25519` and the key in base64; anything after that is a comment. Files that other users could read or replace are refused.

import { join, dirname } from "node:path";
import { advised, SystoleError, errorText, errnoOf } from "@systole/core/ports";
import { type FileInfo, type Files, LOCAL_FILES } from "@systole/core/files";
import { MAX_NODE_KEYS, MAX_PEERS, PublicKey, type RevokedKey, SecretKey } from "./node-keys.js";

/** The most revoked keys that are remembered. */
export const MAX_REVOKED = 200;
/** The largest size of a key file. */
export const MAX_KEY_FILE_BYTES = 64 * 1024;

const SECRET_FILE = "node.key";
const REVOKED_FILE = "revoked";
const PUBLIC_SUFFIX = ".pub";
/** Permissions that a secret file must not have: any for group and others. */
const SHARED = 0o077;
/** Permissions that a public file must not have: writing for group and others. */
const WRITABLE_BY_OTHERS = 0o022;

/** All keys in the directory. */
export interface NodeKeys {
  readonly own: readonly SecretKey[];
  /** Public keys by node name, without revoked ones. Contains this node too if its public key file exists. */
  readonly nodes: ReadonlyMap<string, readonly PublicKey[]>;
  readonly revoked: readonly RevokedKey[];
}

export class KeyDirectory {
  /** `credential` is a file with the secret key that is used instead of `node.key`, for example one that systemd has decrypted. */
  constructor(
    readonly path: string,
    readonly credential?: string,
    private readonly files: Files = LOCAL_FILES,
  ) {}

  get secretPath(): string {
    return this.credential ?? join(this.path, SECRET_FILE);
  }

  /** Throws `KEYS_INVALID` or `KEYS_PERMISSIONS`. */
  read(): NodeKeys {
    return { own: this.readSecret(), ...this.readPublic() };
  }

  /** As `read`, for a running daemon, which must not wait for the disk. */
  async load(): Promise<NodeKeys> {
    const own = this.#secretIn(await loadOptional(this.files, this.secretPath, SHARED));
    this.#judgeDirectory(await this.files.linkInfo(this.path).catch(() => undefined));
    const texts = new Map<string, string | undefined>();
    for (const name of (await this.files.list(this.path)).filter(isPublicFile))
      texts.set(name, await loadOptional(this.files, join(this.path, name), WRITABLE_BY_OTHERS));
    return { own, ...this.#publicIn(texts) };
  }

  /** As `read`, but without the secret key. */
  readPublic(): Pick<NodeKeys, "nodes" | "revoked"> {
    this.#judgeDirectory(entryAt(this.files, this.path));
    const names = this.files.blocking.list(this.path).filter(isPublicFile);
    return this.#publicIn(
      new Map(
        names.map((name) => [name, readOptional(this.files, join(this.path, name), WRITABLE_BY_OTHERS)]),
      ),
    );
  }

  /** `texts`: by the name of the file. */
  #publicIn(texts: ReadonlyMap<string, string | undefined>): Pick<NodeKeys, "nodes" | "revoked"> {
    const revokedText = texts.get(REVOKED_FILE);
    const revoked = revokedText === undefined ? [] : parseRevoked(revokedText, join(this.path, REVOKED_FILE));
    const isRevoked = ({ id }: PublicKey) => revoked.some(({ key }) => key.id === id);
    const nodes = new Map<string, readonly PublicKey[]>();
    for (const [file, text = ""] of texts) {
      if (file === REVOKED_FILE) continue;
      const name = file.slice(0, -PUBLIC_SUFFIX.length);
      const keys = parsePublicKeys(text, this.#publicPath(name));
      const usable = keys.filter((key) => !isRevoked(key));
      if (usable.length > 0) nodes.set(name, usable);
    }
    if (nodes.size <= MAX_PEERS) return { nodes, revoked };
    throw new SystoleError(
      "KEYS_INVALID",
      `${this.path} has keys of more than ${MAX_PEERS} nodes; delete the files of nodes that have left the cluster`,
    );
  }

  readSecret(): readonly SecretKey[] {
    return this.#secretIn(readOptional(this.files, this.secretPath, SHARED));
  }

  #secretIn(text: string | undefined): readonly SecretKey[] {
    if (text !== undefined) return parseSecretKeys(text, this.secretPath);
    const message = `this node has no secret key at ${this.secretPath}; create one with \`systole keys new\``;
    throw new SystoleError("KEYS_INVALID", message);
  }

  hasSecret(): boolean {
    return entryAt(this.files, this.secretPath) !== undefined;
  }

  /** Creates the directory (mode 0700) if it is missing. Throws `KEYS_INVALID` if the file cannot be written. */
  async writeSecret(node: string, keys: readonly SecretKey[]): Promise<void> {
    await this.#write(SECRET_FILE, formatSecretKeys(node, keys), 0o600);
  }

  async writePublic(node: string, keys: readonly PublicKey[]): Promise<void> {
    if (!isNodeName(node)) throw new SystoleError("KEYS_INVALID", `"${node}" is not a valid node name`);
    await this.#write(`${node}${PUBLIC_SUFFIX}`, formatPublicKeys(node, keys), 0o644);
  }

  /** Revokes all keys of the node, and returns them. */
  async revoke(node: string): Promise<readonly PublicKey[]> {
    const { nodes, revoked } = this.readPublic();
    const keys = nodes.get(node) ?? [];
    await this.#write(
      REVOKED_FILE,
      formatRevoked([...revoked, ...keys.map((key) => ({ node, key }))]),
      0o644,
    );
    await this.files.remove(this.#publicPath(node));
    return keys;
  }

  #publicPath(node: string): string {
    return join(this.path, `${node}${PUBLIC_SUFFIX}`);
  }

  #judgeDirectory(found: FileInfo | undefined): void {
    if (found === undefined)
      throw new SystoleError(
        "KEYS_INVALID",
        `the key directory ${this.path} does not exist; create it with \`systole keys new\``,
      );
    if (!found.isDirectory()) throw unsafe(this.path, "is not a directory", "replace it with a directory");
    judge(this.path, found, WRITABLE_BY_OTHERS);
  }

  /** Replaces the file atomically: after a power failure either the old or the new content is there. */
  async #write(name: string, text: string, mode: number): Promise<void> {
    const path = join(this.path, name);
    try {
      // The directories above are not private.
      await this.files.makeDirectory(dirname(this.path));
      await this.files.makeDirectory(this.path, 0o700);
      await this.files.replace(path, text, { mode });
    } catch (cause) {
      throw new SystoleError("KEYS_INVALID", `${path} cannot be written: ${errorText(cause)}`, { cause });
    }
  }
}

function isPublicFile(name: string): boolean {
  return (
    name === REVOKED_FILE ||
    (name.endsWith(PUBLIC_SUFFIX) && isNodeName(name.slice(0, -PUBLIC_SUFFIX.length)))
  );
}

function entryAt(files: Files, path: string): FileInfo | undefined {
  try {
    return files.blocking.linkInfo(path);
  } catch (cause) {
    if (["ENOENT", "ENOTDIR"].includes(errnoOf(cause) ?? "")) return undefined;
    throw cause;
  }
}

/** Returns undefined if the file does not exist. `forbidden` are the permission bits that the file must not have. */
function readOptional(files: Files, path: string, forbidden: number): string | undefined {
  let file;
  try {
    file = files.blocking.open(path, "inspect", { followsLink: false });
  } catch (cause) {
    return missing(path, cause);
  }
  try {
    judgeFile(path, file.info(), forbidden);
    return file.readAll().toString();
  } finally {
    file.close();
  }
}

/** As `readOptional`, without blocking. */
async function loadOptional(files: Files, path: string, forbidden: number): Promise<string | undefined> {
  const file = await files
    .open(path, "inspect", { followsLink: false })
    .catch((cause: unknown) => missing(path, cause));
  if (file === undefined) return undefined;
  try {
    judgeFile(path, await file.info(), forbidden);
    return (await file.readAll()).toString();
  } finally {
    await file.close();
  }
}

/** Throws unless the file could not be opened because it does not exist. */
function missing(path: string, cause: unknown): undefined {
  const code = errnoOf(cause);
  if (code === "ENOENT") return undefined;
  if (code === "ELOOP") throw unsafe(path, "is a symbolic link", "replace it with the file itself");
  throw new SystoleError("KEYS_INVALID", `the key file ${path} cannot be read: ${String(code)}`, { cause });
}

function judgeFile(path: string, found: FileInfo, forbidden: number): void {
  if (!found.isFile()) throw unsafe(path, "is not a regular file", "delete it");
  judge(path, found, forbidden);
  if (found.size > MAX_KEY_FILE_BYTES)
    throw new SystoleError("KEYS_INVALID", `${path} is larger than ${MAX_KEY_FILE_BYTES} bytes`);
}

function judge(
  path: string,
  found: { readonly uid: number; readonly mode: number },
  forbidden: number,
): void {
  const own = process.geteuid?.();
  if (found.uid !== own && found.uid !== 0)
    throw unsafe(path, `belongs to user ${found.uid}`, `run ${advised`chown ${own} ${path}`}`);
  if ((found.mode & forbidden) === 0) return;
  const octal = (found.mode & 0o777).toString(8).padStart(4, "0");
  const risk = forbidden === SHARED ? "can be read by other users" : "can be changed by other users";
  const advice = forbidden === SHARED ? advised`chmod 600 ${path}` : advised`chmod go-w ${path}`;
  throw unsafe(path, `${risk} (mode ${octal})`, `run ${advice}`);
}

function unsafe(path: string, what: string, advice: string): SystoleError {
  return new SystoleError("KEYS_PERMISSIONS", `${path} ${what}; ${advice}`);
}

const KIND = "x25519";
/** The same names as in ha.cf. A name cannot contain a path, so that no file outside the directory is used. */
const NODE_NAME = /^[a-z0-9]([a-z0-9._-]{0,253}[a-z0-9])?$/;

export function isNodeName(text: string): boolean {
  return NODE_NAME.test(text);
}

export function formatPublicKeys(node: string, keys: readonly PublicKey[]): string {
  const head = `# Public keys of ${node}, the newest last. Copy this file to the other nodes; it contains no secret.\n`;
  return head + keys.map((key) => `${KIND} ${base64(key.bytes)} ${key.id}\n`).join("");
}

export function formatSecretKeys(node: string, keys: readonly SecretKey[]): string {
  const head = `# SECRET key of ${node}, the newest last. It stays on ${node}: copy ${node}.pub instead.\n`;
  return head + keys.map((key) => `${KIND} ${base64(key.expose())} ${key.public.id}\n`).join("");
}

export function formatRevoked(revoked: readonly RevokedKey[]): string {
  const head = "# Revoked keys. They are refused even if another file here contains them.\n";
  return head + revoked.map(({ node, key }) => `${KIND} ${base64(key.bytes)} ${node}\n`).join("");
}

/** Throws `KEYS_INVALID` with the file and line, and without quoting the file. */
export function parsePublicKeys(text: string, path: string): readonly PublicKey[] {
  return bounded(
    lines(text).map((line) => keyOf(line, path, (bytes) => new PublicKey(bytes))),
    path,
  );
}

/** Throws like `parsePublicKeys`. */
export function parseSecretKeys(text: string, path: string): readonly SecretKey[] {
  return bounded(
    lines(text).map((line) => keyOf(line, path, (bytes) => new SecretKey(bytes))),
    path,
  );
}

/** Throws like `parsePublicKeys`. */
export function parseRevoked(text: string, path: string): readonly RevokedKey[] {
  const revoked = lines(text).map((line) => {
    const [, , node = ""] = line.words;
    if (!isNodeName(node)) throw wrong(path, line, "names no node; write `x25519 KEY NODE`");
    return { node, key: keyOf(line, path, (bytes) => new PublicKey(bytes)) };
  });
  if (revoked.length <= MAX_REVOKED) return revoked;
  throw invalid(`${path} has more than ${MAX_REVOKED} revoked keys; remove the oldest lines`);
}

interface Line {
  readonly number: number;
  readonly words: readonly string[];
}

function lines(text: string): readonly Line[] {
  return text
    .split("\n")
    .map((line, index) => ({ number: index + 1, words: line.trim().split(/\s+/) }))
    .filter(({ words: [first = ""] }) => first !== "" && !first.startsWith("#"));
}

function keyOf<Key>(line: Line, path: string, make: (bytes: Uint8Array) => Key): Key {
  const [kind, text = ""] = line.words;
  if (kind !== KIND) throw wrong(path, line, `does not begin with the word ${KIND}`);
  const bytes = Buffer.from(text, "base64");
  if (base64(bytes) !== text) throw wrong(path, line, "has no key in base64");
  try {
    return make(bytes);
  } catch (cause) {
    throw wrong(path, line, "has no usable key of 32 bytes", cause);
  }
}

function bounded<Key>(keys: readonly Key[], path: string): readonly Key[] {
  if (keys.length >= 1 && keys.length <= MAX_NODE_KEYS) return keys;
  const found = keys.length === 0 ? "contains no key" : `contains more than ${MAX_NODE_KEYS} keys`;
  throw invalid(`${path} ${found}; create it with \`systole keys new\`, or copy it again from its node`);
}

function wrong(path: string, { number }: Line, what: string, cause?: unknown): SystoleError {
  return invalid(`${path}:${number}: the line ${what}; copy the file again`, cause);
}

function invalid(message: string, cause?: unknown): SystoleError {
  return new SystoleError("KEYS_INVALID", message, { cause });
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
