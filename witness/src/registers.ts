// The register of a cluster: one text in which its nodes keep this witness's vote and the encrypted cluster state. The witness does not read the
// text. It is stored as a version, then a newline and the text if there is one.
//
// Versions are random, also that of a register without a text. So no version from before a loss of the store matches afterwards, and a write that
// is repeated or replayed changes nothing.
import { isRecord, parsedJson } from "@systole/sdk";
import type { TextStore } from "./leases.js";

// An item of DynamoDB has at most 400 KB.
/** @limit Cluster state: Size of the cluster state on a witness or in etcd. The write fails, and names the size. */
export const MAX_REGISTER_BYTES = 300_000;
/** Maximum size of a call to a witness, and of its answer. */
export const MAX_CALL_BYTES = MAX_REGISTER_BYTES + 1024;

const VERSION = /^[0-9a-f-]{36}$/;

export interface RegisterContent {
  readonly text: string | undefined;
  readonly version: string;
}

/** Replaces the text if the register has `version`. The writer chooses the `next` version, by which a repetition is recognised. */
interface RegisterWrite {
  readonly op: "write";
  readonly text: string;
  readonly version: string;
  readonly next: string;
}

export type RegisterQuestion = { readonly op: "read" } | RegisterWrite;

/** Throws RangeError if no register can hold the text. */
export function registerWrite(text: string, version: string): RegisterWrite {
  const problem = problemOf(text);
  if (problem !== undefined) throw new RangeError(problem);
  return { op: "write", text, version, next: crypto.randomUUID() };
}

/** Returns the question, or a sentence that says what is wrong with it. Undefined: it is not about the register. */
export function parseRegisterQuestion(body: string): RegisterQuestion | string | undefined {
  const fields = parsedJson(body);
  const { op, text, version, next } = isRecord(fields) ? fields : {};
  if (op === "read") return { op };
  if (op !== "write") return undefined;
  if (typeof text !== "string" || typeof version !== "string")
    return "a write must have a text and a version";
  if (typeof next !== "string" || !VERSION.test(next) || next === version) return "next must be a new UUID";
  return problemOf(text) ?? { op, text, version, next };
}

function problemOf(text: string): string | undefined {
  if (/\P{ASCII}/u.test(text)) return "the text of a register must be ASCII";
  const bytes = JSON.stringify(text).length - '""'.length;
  if (bytes <= MAX_REGISTER_BYTES) return undefined;
  return `the cluster state needs ${bytes} bytes, but a witness keeps at most ${MAX_REGISTER_BYTES}; shorten the configuration, or delete attributes and values`;
}

/** Creates the register if the cluster has none. */
export async function readRegister(
  store: TextStore,
  cluster: string,
  signal: AbortSignal,
): Promise<RegisterContent> {
  let stored = await store.read(cluster, signal);
  if (stored === undefined) {
    await store.write(cluster, crypto.randomUUID(), undefined, signal);
    stored = await store.read(cluster, signal);
  }
  if (stored === undefined) throw new Error(`the store has not kept the new register of ${cluster}`);
  return contentOf(cluster, stored.text);
}

export async function writeRegister(
  store: TextStore,
  cluster: string,
  { text, version, next }: RegisterWrite,
  signal: AbortSignal,
): Promise<boolean> {
  let stored = await store.read(cluster, signal);
  if (stored !== undefined && contentOf(cluster, stored.text).version === version) {
    if (await store.write(cluster, `${next}\n${text}`, stored.version, signal)) return true;
    // Another attempt of the same write may have been first.
    stored = await store.read(cluster, signal);
  }
  return stored !== undefined && contentOf(cluster, stored.text).version === next;
}

function contentOf(cluster: string, stored: string): RegisterContent {
  const [version = ""] = stored.split("\n", 1);
  if (!VERSION.test(version))
    throw new Error(`the register of ${cluster} is damaged; delete it from the store`);
  return { version, text: stored === version ? undefined : stored.slice(version.length + 1) };
}

/** Keeps the registers in the store of the leases, under names that no cluster can have. */
export function registersIn(store: TextStore): TextStore {
  return {
    read: (cluster, signal) => store.read(`${cluster}/register`, signal),
    write: (cluster, text, over, signal) => store.write(`${cluster}/register`, text, over, signal),
  };
}
