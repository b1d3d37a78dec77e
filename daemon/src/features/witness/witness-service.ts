// The service `witness`: one node's part in `systole witness add`. It greets a witness, and keeps the files that the settings will name.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import { isBucketUrl } from "@systole/witness/bucket";
import * as v from "valibot";
import { greet, GREETING_MS } from "../../kit/greet-witness.js";
import type { Machine } from "../../kit/machine.js";
import { randomUuid } from "../../kit/random.js";
import { timeLimit } from "../../kit/time.js";
import { readConfigFile } from "../../node/config/config-file.js";
import { settingsOf } from "../../node/config/systole-yaml/reader.js";
import { oncePerDaemon } from "../../node/peers/once-per-daemon.js";
import { SecretBox, SecretInbox } from "../../node/peers/secret-box.js";
import type { Service, DaemonContext } from "../../node/peers/service.js";
import { ownFile, checkOwnFiles } from "../../node/reconfigure/check-own-files.js";
import { SettingsDraft } from "../../node/reconfigure/edit-settings.js";
import { WITNESS_FILES, WitnessEdit, hasWitness, withWitness } from "../../node/reconfigure/quorum-edits.js";
import { bucketClient, type Witness } from "./add-bucket.js";

const Secrets = { boxes: v.record(v.string(), SecretBox), ca: v.optional(v.string()) };

const FILES = ["key", "ca"] as const;
const Files = v.array(v.picklist(FILES));

const Question = v.variant("ask", [
  v.object({ ask: v.literal("begin") }),
  /** Answered with the milliseconds until the witness would grant a lease. A bucket is only read, and the answer is 0. */
  v.object({
    ask: v.literal("greet"),
    url: v.pipe(v.string(), v.regex(/^(https?|s3):\/\//)),
    cluster: v.string(),
    ...Secrets,
  }),
  /** Answered with whether a file was written. */
  v.object({ ask: v.literal("store"), ...Secrets }),
  /** For nodes that share no configuration: puts the witness into systole.yaml, and replaces the daemon. Answered with whether it runs with it already. */
  v.object({ ask: v.literal("use"), edit: WitnessEdit }),
  /** Removes these files, unless systole.yaml names them. */
  v.object({ ask: v.literal("discard"), files: Files }),
]);
export type WitnessQuestion = v.InferOutput<typeof Question>;

export const Begun = v.object({
  address: v.string(),
  /** The name in systole.yaml. */
  cluster: v.optional(v.string()),
  /** The files that the node does not have yet. */
  missing: Files,
  /** Whether systole.yaml names a witness. Absent: the node is too old for a bucket. */
  hasWitness: v.boolean(),
});

const inbox = oncePerDaemon(() => new SecretInbox());

export const witnessService: Service<WitnessQuestion> = {
  input: Question,
  forReaders: () => false,
  async answer(question, context) {
    const { directories, model, signal } = context;
    const pathOf = (file: keyof typeof WITNESS_FILES): string => join(directories.ha, WITNESS_FILES[file]);
    const { text } = ownFile(context.machine.files, context);
    if (question.ask === "begin") {
      const missing = FILES.filter((file) => !context.machine.files.blocking.exists(pathOf(file)));
      const document = new SettingsDraft(settingsOf(text) ?? {});
      return {
        address: inbox(context).address,
        cluster: document.getIn(["cluster"]),
        missing,
        hasWitness: hasWitness(document),
      };
    }
    if (question.ask === "use") return use(question.edit, context);
    if (question.ask === "discard") {
      for (const path of question.files.map(pathOf))
        if (!text.includes(path)) await context.machine.files.remove(path);
      return null;
    }
    const key = inbox(context).open(question.boxes[model().self]);
    if (question.ask === "store")
      return [
        await store(context.machine.files, pathOf("key"), `${key}\n`),
        await store(context.machine.files, pathOf("ca"), question.ca),
      ].includes(true);
    const reach = isBucketUrl(question.url) ? readBucket : greet;
    if (question.ca === undefined) return reach(context.machine, { ...question, key }, signal);
    const ca = join(directories.run, `witness-ca-${randomUuid(context.machine.system)}.pem`);
    await context.machine.files.replace(ca, question.ca, { mode: 0o600, durable: false });
    return reach(context.machine, { ...question, key, ca }, signal).finally(() =>
      context.machine.files.remove(ca),
    );
  },
};

async function use(edit: WitnessEdit, context: DaemonContext): Promise<boolean> {
  const { machine, requests, directories } = context;
  const edited = (text: string): string => withWitness(text, edit, directories.ha);
  const running = requests.shared?.text() ?? "";
  if (edited(running) === running) return true;
  // The new daemon must not bring other changes into effect.
  const { text } = ownFile(machine.files, context);
  if (edited(text) !== text) await checkOwnFiles(context, { mayDiffer: "no" });
  await checkOwnFiles(context, { text: edited(text), mayDiffer: "until-restart" });
  await requests.editFile(edited);
  const { ok, reason } = await requests.restart();
  if (!ok) throw new Error(`its daemon cannot be replaced: ${reason}`);
  return false;
}

async function readBucket(machine: Machine, witness: Witness, signal: AbortSignal): Promise<number> {
  await bucketClient(machine, witness).hasRecord(timeLimit(machine.clock, GREETING_MS, signal));
  return 0;
}

/** Returns whether it has written the file. Never replaces one. */
async function store(files: Files, path: string, text: string | undefined): Promise<boolean> {
  const there = readConfigFile(files, path);
  if (text === undefined || (there.ok && there.text.trim() === text.trim())) return false;
  if (there.ok) throw new Error(`${path} has another content; remove it if no witness uses it`);
  await files.replace(path, text, { mode: 0o600 });
  return true;
}
