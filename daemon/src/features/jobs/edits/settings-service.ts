// The service `settings`: what a node runs with, which changes `systole apply` has made in it, and the secret files that a configuration names.
import { mkdir, readFile } from "node:fs/promises";
import { dirname, relative, resolve } from "node:path";
import { replaceFile } from "@systole/core/files";
import { FileStore } from "@systole/core/node";
import * as v from "valibot";
import { orUndefined } from "../../../kit/or-undefined.js";
import { checked } from "../../../node/control/call-answers.js";
import { boxFor, SecretBox, SecretInbox } from "../../../node/peers/secret-box.js";
import type { DaemonContext, Service } from "../../../node/peers/service.js";
import { keyDirectoryOf } from "../../../node/reconfigure/member-keys.js";
import { readStored, writeStored } from "../job.js";
import { hasOpenJob, STORED } from "../stored-names.js";
import { runningText } from "./edit-service.js";
import { SettingChange } from "./start-settings.js";

/** @limit Configuration: Changes of timings, media and plugins that a node that is away can catch up with. `systole status` names differences. */
const MAX_NOTES = 50;

/** `id`: that of the job. */
const Note = v.object({ id: v.string(), changes: v.array(SettingChange) });
const Notes = v.array(Note);
export type Note = v.InferOutput<typeof Note>;

const Paths = v.array(v.string());
const Question = v.variant("ask", [
  /** Answered with the text by which the daemon runs, and its directory. */
  v.object({ ask: v.literal("text") }),
  v.object({ ask: v.literal("compare") }),
  /** The change is in force in the cluster. */
  v.object({ ask: v.literal("note"), ...Note.entries }),
  /** Gets those of the files from that node that this one lacks. Answered with their paths. */
  v.object({ ask: v.literal("fetch"), from: v.string(), paths: Paths, overwrite: v.boolean() }),
  v.object({ ask: v.literal("files"), paths: Paths, address: v.string() }),
]);
export type SettingsQuestion = v.InferOutput<typeof Question>;

export const Running = v.object({ text: v.string(), haDir: v.string() });
export const Comparable = v.object({
  notes: Notes,
  settings: v.record(v.string(), v.unknown()),
  isBusy: v.boolean(),
});
/** The keys of systole.yaml in which nodes must not differ. */
export const SAME_EVERYWHERE: readonly string[] = ["preset", "timings", "quorum", "isolation"];
const Files = v.array(v.tuple([v.string(), SecretBox]));

export const settingsService: Service<SettingsQuestion> = {
  input: Question,
  forReaders: () => false,
  async answer(question, context) {
    // Whoever may apply a configuration can run programs here anyway.
    if (context.requests.acceptsApply?.() !== true)
      throw new Error("it accepts no configuration from other nodes");
    switch (question.ask) {
      case "text":
        return { text: runningText(context), haDir: context.directories.ha };
      case "compare":
        return comparableOf(context);
      case "note":
        return keepNotes([{ id: question.id, changes: question.changes }], context).then(() => null);
      case "fetch":
        return fetchFiles(question, context);
      case "files":
        return filesFor(question, context);
    }
  },
};

/** The values are those of the model, because files can say the same in different ways. */
export async function comparableOf(context: DaemonContext): Promise<v.InferOutput<typeof Comparable>> {
  const { timings, providers, isolation } = context.model();
  const settings = { timings, quorum: providers.quorums ?? [], isolation: isolation ?? null };
  return { notes: await notesOf(context), settings, isBusy: hasOpenJob(context.directories.state) };
}

/** The oldest first. */
async function notesOf({ directories }: DaemonContext): Promise<Note[]> {
  return (await readStored(new FileStore(directories.state), STORED.appliedSettings, Notes)) ?? [];
}

export async function keepNotes(added: readonly Note[], context: DaemonContext): Promise<void> {
  const others = (await notesOf(context)).filter(({ id }) => !added.some((one) => one.id === id));
  await writeStored(
    new FileStore(context.directories.state),
    STORED.appliedSettings,
    [...others, ...added].slice(-MAX_NOTES),
  );
}

/** Only files in the directory of the configuration travel, and never a node's own key. */
function placeOf(path: string, context: DaemonContext): string | undefined {
  const place = resolve(context.directories.ha, path);
  const isBelow = (directory: string): boolean => !relative(directory, place).startsWith("..");
  const keys = orUndefined(() => keyDirectoryOf(context).path);
  return isBelow(context.directories.ha) && !(keys !== undefined && isBelow(keys)) ? place : undefined;
}

const contentOf = (place: string | undefined): Promise<string | undefined> =>
  readFile(place ?? "", "base64").catch(() => undefined);

async function filesFor(
  { paths, address }: { paths: string[]; address: string },
  context: DaemonContext,
): Promise<unknown> {
  const files: unknown[] = [];
  for (const path of paths) {
    const content = await contentOf(placeOf(path, context));
    if (content !== undefined) files.push([path, boxFor(address, content)]);
  }
  return files;
}

/** A file that is there may differ on purpose, such as a client certificate, so it is replaced only with `overwrite`. */
export async function fetchFiles(
  { from, paths, overwrite }: { from: string; paths: readonly string[]; overwrite: boolean },
  context: DaemonContext,
): Promise<readonly string[]> {
  const inbox = new SecretInbox();
  const answer = checked(
    await context.call(from, "settings", { ask: "files", paths, address: inbox.address }),
    Files,
  );
  if (!answer.ok) throw new Error(`${from} does not send the files: ${answer.reason}`);
  const written: string[] = [];
  for (const [path, box] of answer.value) {
    const [place, content] = [placeOf(path, context), inbox.open(box)];
    const own = await contentOf(place);
    if (place === undefined || own === content || (own !== undefined && !overwrite)) continue;
    await mkdir(dirname(place), { recursive: true, mode: 0o700 });
    await replaceFile(place, Buffer.from(content, "base64"), { mode: 0o600 });
    written.push(path);
  }
  return written;
}
