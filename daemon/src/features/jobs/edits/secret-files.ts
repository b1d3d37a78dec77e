// Copies the secret files that a configuration names from one node to another, encrypted also where frames are not.
//
// Files may differ on purpose, as client certificates do. So each node remembers the digests of the contents that were applied, and replaces a file only if
// it has an earlier content of the sender, or if an operator says so.
import { dirname, relative, resolve } from "node:path";
import type { Files } from "@systole/core/files";
import { Mutex } from "@systole/core/ports";
import * as v from "valibot";
import { oncePerProcess } from "../../../kit/once-per-process.js";
import { orUndefined } from "../../../kit/or-undefined.js";
import { storeIn } from "../../../kit/stored.js";
import { timeLimit, pause } from "../../../kit/time.js";
import { checked } from "../../../node/control/call-answers.js";
import { boxFor, SecretBox, SecretInbox } from "../../../node/peers/secret-box.js";
import type { DaemonContext } from "../../../node/peers/service.js";
import { keyDirectoryOf } from "../../../node/reconfigure/member-keys.js";
import { type Digests, recordedIn, digestOf } from "../../../node/reconfigure/recorded-text.js";
import { secretFilesIn } from "../../../node/reconfigure/start-settings.js";
import { readStored, writeStored } from "../job.js";
import { STORED } from "../stored-names.js";
import { livingPeers } from "../../../node/peers/living-peers.js";
import { readMatched, changeMatched } from "./matched.js";

interface FetchQuestion {
  readonly from: string;
  readonly paths: readonly string[];
  readonly overwrite: boolean;
  readonly onlyMissing?: boolean | undefined;
}

const Files = v.array(v.tuple([v.string(), SecretBox]));
const Texts = v.array(v.string());
/** `kept`: the files that are there with another content. */
export const Fetched = v.object({ written: Texts, kept: Texts });
/** By path: the digests, the latest last. */
const Applied = v.record(v.string(), Texts);
const Sent = v.object({ content: v.string(), digests: Texts });
const MAX_DIGESTS = 20;

const changes = oncePerProcess(() => new Mutex());

/** How long a node that has just started waits for a peer to ask, and the pause between two attempts. */
const PEER = { withinMs: 10_000, everyMs: 500 } as const;

/** Only files in the directory of the configuration travel, and never a node's own key. */
function placeOf(path: string, context: DaemonContext): string | undefined {
  const place = resolve(context.directories.ha, path);
  const isBelow = (directory: string): boolean => !relative(directory, place).startsWith("..");
  const keys = orUndefined(() => keyDirectoryOf(context.machine.files, context).path);
  return isBelow(context.directories.ha) && !(keys !== undefined && isBelow(keys)) ? place : undefined;
}

const isMissing = (path: string, context: DaemonContext): boolean =>
  !context.machine.files.blocking.exists(placeOf(path, context) ?? "/");

const contentOf = (files: Files, place: string | undefined): Promise<string | undefined> =>
  files
    .read(place ?? "")
    .then((bytes) => bytes.toString("base64"))
    .catch(() => undefined);

/** `work` may change the digests, which are then saved. */
function withApplied<Value>(
  { machine, directories }: DaemonContext,
  work: (applied: v.InferOutput<typeof Applied>) => Promise<Value>,
): Promise<Value> {
  return changes(machine).run(async () => {
    const store = storeIn(machine.files, directories.state);
    const applied = (await readStored(store, STORED.appliedFiles, Applied).catch(() => undefined)) ?? {};
    const before = JSON.stringify(applied);
    const value = await work(applied);
    if (JSON.stringify(applied) !== before) await writeStored(store, STORED.appliedFiles, applied);
    return value;
  });
}

/** The present contents count as applied; with `onlyFirst` only where none has so far. Returns the paths of those that replace another. */
export function rememberFiles(
  paths: readonly string[],
  context: DaemonContext,
  onlyFirst = false,
): Promise<string[]> {
  return withApplied(context, async (applied) => {
    const changed: string[] = [];
    for (const path of paths) {
      const place = placeOf(path, context) ?? "";
      const [content, digests = []] = [await contentOf(context.machine.files, place), applied[place]];
      if (content === undefined || digests.at(-1) === digestOf(content) || (onlyFirst && digests.length > 0))
        continue;
      if (digests.length > 0) changed.push(path);
      applied[place] = [...digests, digestOf(content)].slice(-MAX_DIGESTS);
    }
    return changed;
  });
}

/** Whether the file has another content than when it was last applied. */
export async function isEdited(path: string, context: DaemonContext): Promise<boolean> {
  const place = placeOf(path, context) ?? "";
  const content = await contentOf(context.machine.files, place);
  const applied = await withApplied(context, async (all) => all[place] ?? []);
  // A command that was refused has remembered a content which the record lacks.
  const recorded = recordedIn(context.handle.status()).digests?.files[path];
  const last = applied.find((digest) => digest === recorded) ?? applied.at(-1);
  return content !== undefined && last !== undefined && last !== digestOf(content);
}

export async function editedAmong(
  paths: readonly string[],
  context: DaemonContext,
): Promise<readonly string[]> {
  const edited = await Promise.all(paths.map((path) => isEdited(path, context)));
  return paths.filter((_, at) => edited[at]);
}

/** The content that it replaces stays as `PATH.former`, in case the change is undone. */
async function replaceSecret(files: Files, place: string, content: string): Promise<void> {
  const former = await contentOf(files, place);
  await files.makeDirectory(dirname(place), 0o700);
  if (former !== undefined)
    await files.replace(`${place}.former`, Buffer.from(former, "base64"), { mode: 0o600 });
  await files.replace(place, Buffer.from(content, "base64"), { mode: 0o600 });
}

/** An edit that was not applied stays here. */
export function filesFor(
  { paths, address }: { readonly paths: readonly string[]; readonly address: string },
  context: DaemonContext,
): Promise<v.InferOutput<typeof Files>> {
  return withApplied(context, async (applied) => {
    const files: v.InferOutput<typeof Files> = [];
    for (const path of paths) {
      const place = placeOf(path, context) ?? "";
      const [content, digests = []] = [await contentOf(context.machine.files, place), applied[place]];
      if (content !== undefined && (digests.at(-1) ?? digestOf(content)) === digestOf(content))
        files.push([path, boxFor(address, JSON.stringify({ content, digests }))]);
    }
    return files;
  });
}

/** With `wanted`, a content with another digest is ignored. Each path that has arrived is deleted from it. */
export async function fetchFiles(
  { from, paths, overwrite, onlyMissing = false }: FetchQuestion,
  context: DaemonContext,
  wanted?: Map<string, string>,
): Promise<v.InferOutput<typeof Fetched>> {
  const inbox = new SecretInbox();
  const question = { ask: "files", paths, address: inbox.address };
  const answer = checked(await context.call(from, "settings", question), Files);
  if (!answer.ok) throw new Error(`${from} does not send the files: ${answer.reason}`);
  return withApplied(context, async (applied) => {
    const [written, kept]: [string[], string[]] = [[], []];
    for (const [path, box] of answer.value) {
      const [place, { content, digests }] = [
        placeOf(path, context),
        v.parse(Sent, JSON.parse(inbox.open(box))),
      ];
      const own = await contentOf(context.machine.files, place);
      if (place === undefined || (wanted && wanted.get(path) !== digestOf(content))) continue;
      wanted?.delete(path);
      if (own !== undefined && own !== content && !overwrite && !digests.includes(digestOf(own))) {
        kept.push(place);
        continue;
      }
      if (onlyMissing && own !== undefined) continue;
      applied[place] = digests.length > 0 ? digests : [digestOf(content)];
      if (own === content) continue;
      await replaceSecret(context.machine.files, place, content);
      written.push(place);
    }
    return { written, kept };
  });
}

/** For a node that was away: gets the files that `text` names, and that it lacks, from the first peer that answers. */
export async function fetchMissing(text: string, context: DaemonContext): Promise<void> {
  const paths = secretFilesIn(text).filter((path) => isMissing(path, context));
  const limit = timeLimit(context.machine.clock, PEER.withinMs);
  while (paths.length > 0 && context.model().nodes.length > 1 && !limit.aborted) {
    for (const from of livingPeers(context.handle.status()))
      if (await fetchFiles({ from, paths, overwrite: false }, context).catch(() => undefined)) return;
    await pause(context.machine.clock, PEER.everyMs, limit);
  }
}

/** The digests for the record. A content that this node has of its own is left out, unless it is among `changed`. */
export function digestsToRecord(
  paths: readonly string[],
  changed: readonly string[],
  context: DaemonContext,
): Promise<Digests["files"]> {
  const { files = {} } = recordedIn(context.handle.status()).digests ?? {};
  return withApplied(context, async (applied) =>
    Object.fromEntries(
      paths.flatMap((path) => {
        const [digests = [], recorded] = [applied[placeOf(path, context) ?? ""], files[path]];
        const isShared = recorded === undefined || digests.includes(recorded) || changed.includes(path);
        return digests.slice(-1).flatMap((digest) => (isShared ? [[path, digest]] : []));
      }),
    ),
  );
}

/** Gets the contents that the record has got since this node last matched it, and the files that it has lost. Returns whether some peer had each. */
export async function fetchRecorded(context: DaemonContext): Promise<boolean> {
  const { files = {} } = recordedIn(context.handle.status()).digests ?? {};
  const [matched, wanted] = [await readMatched(context), new Map<string, string>()];
  for (const [path, digest] of Object.entries(files)) {
    if (matched?.files[path] === digest && !isMissing(path, context)) continue;
    const place = placeOf(path, context);
    const [own = "", former = ""] = [
      await contentOf(context.machine.files, place),
      await contentOf(context.machine.files, place && `${place}.former`),
    ];
    if (place !== undefined && digestOf(former) === digest && digestOf(own) === matched?.files[path])
      await replaceSecret(context.machine.files, place, former);
    if (digestOf((await contentOf(context.machine.files, place)) ?? "") === digest)
      await rememberFiles([path], context);
    else if (place !== undefined) wanted.set(path, digest);
  }
  let hasFailed = false;
  for (const from of livingPeers(context.handle.status()))
    if (wanted.size > 0)
      await fetchFiles({ from, paths: [...wanted.keys()], overwrite: false }, context, wanted).catch(
        () => (hasFailed = true),
      );
  if (wanted.size > 0 || hasFailed) return false;
  await changeMatched(context, (before) => before && { ...before, files });
  return true;
}

export const rememberFirst = (text: string, context: DaemonContext): Promise<unknown> =>
  rememberFiles(secretFilesIn(text), context, true);
