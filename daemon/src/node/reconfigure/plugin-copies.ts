// Brings the plugins that a configuration names from one machine to another that lacks them: packed ones by their digest, and folders as they are. The
// pieces are encrypted also where frames are not, because a folder may hold secrets.
import { dirname, join, resolve } from "node:path";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { runSystole } from "../../kit/run-systole.js";
import { DIGEST, originOf } from "../config/plugin-entry.js";
import { boxFor, SecretBox, SecretInbox } from "../peers/secret-box.js";
import { settingsOf } from "./edit-systole-yaml.js";
import { isBuiltIn } from "../plugins/load-plugins.js";
import { isPath, locatePlugin, packedPlace } from "../plugins/locate-plugin.js";

const PIECE_BYTES = 192 * 1024;
const WORK_MS = 120_000;
/** @limit Commands: Archives of plugins that a node keeps besides those in use, for `config rollback`. The oldest is deleted. */
const MAX_KEPT = 10;

const Digest = v.pipe(v.string(), v.regex(DIGEST));
/** Of `plugins` in systole.yaml. */
export const Entry = v.object({ use: v.string(), digest: v.optional(Digest), with: v.optional(v.unknown()) });
export type Entry = v.InferOutput<typeof Entry>;

export const CopyQuestion = v.variant("ask", [
  /** Answered with `Archive`. */
  v.object({ ask: v.literal("archive"), entry: Entry }),
  /** Answered with a `SecretBox` for that address. */
  v.object({ ask: v.literal("piece"), digest: Digest, offset: v.number(), address: v.string() }),
]);
export type CopyQuestion = v.InferOutput<typeof CopyQuestion>;
const Archive = v.object({ digest: Digest, bytes: v.number() });

export function entriesIn(text: string): readonly Entry[] {
  return v.parse(v.fallback(v.array(Entry), []), settingsOf(text)?.["plugins"]);
}

/** Those that are not part of Systole, without their settings. */
export function outsideEntriesIn(machine: Machine, text: string): readonly Entry[] {
  return entriesIn(text).flatMap(({ use, digest }) =>
    digest === undefined && isBuiltIn(machine, use.replace(/^@systole\//, "")) ? [] : { use, digest },
  );
}

export function missingAmong(
  machine: Machine,
  entries: readonly Entry[],
  haDirectory: string,
): readonly Entry[] {
  return entries.filter((entry) => !locatePlugin(machine, originOf(entry, haDirectory)).ok);
}

export async function answerCopy(
  machine: Machine,
  question: CopyQuestion,
  haDirectory: string,
): Promise<unknown> {
  if (question.ask === "archive") {
    const found = locatePlugin(machine, originOf(question.entry, haDirectory));
    if (!found.ok) throw new Error(found.reason);
    const digest =
      question.entry.digest ?? (await inSubprocess(machine, { folder: found.directory, haDirectory }));
    return { digest, bytes: (await machine.files.info(`${packedPlace(haDirectory, digest)}.tgz`)).size };
  }
  const file = await machine.files.open(`${packedPlace(haDirectory, question.digest)}.tgz`, "read");
  try {
    return boxFor(question.address, (await file.read(PIECE_BYTES, question.offset)).toString("base64"));
  } finally {
    await file.close();
  }
}

/** Returns the paths that it has made. */
export async function fetchPlugin(
  machine: Machine,
  entry: Entry,
  haDirectory: string,
  ask: (question: CopyQuestion) => Promise<unknown>,
): Promise<readonly string[]> {
  const { use } = entry;
  try {
    const offered = v.parse(Archive, await ask({ ask: "archive", entry }));
    const [{ digest = offered.digest }, inbox, pieces] = [entry, new SecretInbox(), [] as Buffer[]];
    for (let offset = 0; offset < offered.bytes; offset += PIECE_BYTES) {
      const box = v.parse(SecretBox, await ask({ ask: "piece", digest, offset, address: inbox.address }));
      pieces.push(Buffer.from(inbox.open(box), "base64"));
    }
    const place = packedPlace(haDirectory, digest);
    const folder = isPath(use) ? resolve(haDirectory, use) : join(haDirectory, "node_modules", use);
    const [archive, target] = [`${place}.tgz`, entry.digest === undefined ? folder : place];
    await machine.files.makeDirectory(dirname(archive));
    await machine.files.replace(archive, Buffer.concat(pieces), { mode: 0o600 });
    await inSubprocess(machine, { archive, digest, target });
    return [archive, target];
  } catch (cause) {
    throw new Error(`the plugin ${use} was not copied: ${errorText(cause)}`, { cause });
  }
}

/** Deletes the oldest archives that `entries` do not name. */
export async function pruneArchives(
  files: Files,
  entries: readonly Entry[],
  haDirectory: string,
): Promise<void> {
  const directory = packedPlace(haDirectory, "");
  const used = entries.map(({ digest = "" }) => `${packedPlace(haDirectory, digest)}.tgz`);
  const paths = (files.blocking.exists(directory) ? await files.list(directory) : []).map((name) =>
    join(directory, name),
  );
  const unused = paths.filter((path) => path.endsWith(".tgz") && !used.includes(path));
  const dated = await Promise.all(
    unused.map(async (path) => ({ path, atMs: (await files.info(path)).mtimeMs })),
  );
  for (const { path } of dated.toSorted((one, other) => other.atMs - one.atMs).slice(MAX_KEPT))
    for (const one of [path.replace(/\.tgz$/, ""), path]) await files.remove(one, "tree");
}

/** Returns the digest of the archive. */
export async function inSubprocess(machine: Machine, input: object): Promise<string> {
  const { document, stderr } = await runSystole(machine, ["plugin-archive"], { input, timeoutMs: WORK_MS });
  const { digest, failure = stderr.trim() } = (document ?? {}) as { digest?: string; failure?: string };
  if (digest === undefined) throw new Error(failure || "it has not ended in time");
  return digest;
}
