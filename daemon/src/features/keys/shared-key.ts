// Replaces the key with which all nodes sign their frames: the procedure, and the service `shared-key` that does each step on a node.
// At every moment each node accepts the keys with which the others sign. A run that finds a change half done begins a new one, with an id that no
// node uses, and retires all earlier keys at its end.
import { randomBytes } from "node:crypto";
import { dirname, join, resolve } from "node:path";
import type { Files } from "@systole/core/files";
import { Mutex } from "@systole/core/ports";
import * as v from "valibot";
import { randomUuid } from "../../kit/random.js";
import { pause } from "../../kit/time.js";
import { readConfigFile } from "../../node/config/config-file.js";
import { readAuthKeys } from "../../node/config/signing-keys.js";
import { askEveryNode, type Procedure, StepFailure } from "../../node/peers/every-node.js";
import { oncePerDaemon } from "../../node/peers/once-per-daemon.js";
import { boxesFor, SecretBox, SecretInbox } from "../../node/peers/secret-box.js";
import type { Service, ServiceContext } from "../../node/peers/service.js";
import { recordWeakKey } from "../../node/peers/weak-key.js";
import { checkOwnFiles, checkWritable, ownFile } from "../../node/reconfigure/check-own-files.js";
import {
  authkeysAfter,
  fileFor,
  filesIn,
  keysIn,
  PLAIN_ID,
  STEPS,
  systoleYamlAfter,
  TEMPORARY,
} from "./shared-key-files.js";

const MAX_ID = 15;
/** Time for frames with the old key to arrive. */
const IN_FLIGHT_MS = 500;

const Question = v.variant("ask", [
  /** Ends any earlier rotation on this node, so that the steps of two runs never mix. */
  v.object({ ask: v.literal("begin"), rotation: v.string() }),
  v.object({
    ask: v.picklist(STEPS),
    rotation: v.string(),
    id: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(MAX_ID)),
    boxes: v.record(v.string(), SecretBox),
  }),
]);
type Question = v.InferOutput<typeof Question>;

const Begun = v.object({ address: v.string(), ids: v.array(v.number()), hasAuthkeys: v.boolean() });

const PROGRESS = {
  accept: "the nodes accept the new key as number",
  sign: "the nodes sign with key",
  retire: "the nodes remove all keys but",
} as const;

/** The new key is only in the memory of the worker, and in boxes that only the daemons can open. */
export const rotateSharedKey: Procedure = async ({ machine, runDir, timeoutMs, announce }) => {
  const ask = <Value>(question: Question, schema: v.GenericSchema<unknown, Value>) =>
    askEveryNode(machine, runDir, "shared-key", question, schema, { timeoutMs });
  const rotation = randomUuid(machine.system);
  const nodes = await ask({ ask: "begin", rotation }, Begun);
  const used = new Set([PLAIN_ID, ...[...nodes.values()].flatMap(({ ids }) => ids)]);
  const free = Array.from({ length: MAX_ID }, (_, index) => index + 1).find((id) => !used.has(id));
  if (free === undefined)
    throw new StepFailure("all ids of keys are taken; remove a key that no node signs with");
  // With a second round the new key gets the id and the file of the old one, so that copies of systole.yaml stay valid.
  const ids = [...nodes.values()].every(({ hasAuthkeys }) => hasAuthkeys) ? [free] : [free, PLAIN_ID];
  const boxes = boxesFor(nodes, randomBytes(32).toString("hex"));
  for (const id of ids)
    for (const step of STEPS) {
      await announce(`${PROGRESS[step]} ${id}`);
      if (step === "retire") await pause(machine.clock, IN_FLIGHT_MS);
      await ask({ ask: step, rotation, id, boxes }, v.null());
    }
  const names = [...nodes.keys()].toSorted().join(", ");
  return { reason: `done: ${names} share a new key, and accept no other`, changed: true };
};

interface Rotation {
  readonly name: string;
  readonly inbox: SecretInbox;
  /** The text of systole.yaml at the beginning. Undefined: the keys are in authkeys. */
  readonly original: string | undefined;
}

const rotations = oncePerDaemon((): { current?: Rotation } => ({}));
const changes = oncePerDaemon(() => new Mutex());

export const sharedKeyService: Service<Question> = {
  input: Question,
  forReaders: () => false,
  answer: (question, context) =>
    changes(context).run(async () =>
      question.ask === "begin" ? beginHere(question.rotation, context) : takeStep(question, context),
    ),
};

async function beginHere(name: string, context: ServiceContext): Promise<v.InferOutput<typeof Begun>> {
  const { directories, handle, model } = context;
  if (handle.status().keys !== undefined)
    throw new Error("it has begun to encrypt its traffic; finish that with `systole keys seal`");
  if (model().providers.authenticator !== "classic") throw new Error("a plugin signs its packets");
  await checkOwnFiles(context, { mayDiffer: "no" });
  const hasAuthkeys = readConfigFile(context.machine.files, join(directories.ha, "ha.cf")).ok;
  const original = hasAuthkeys ? undefined : ownFile(context.machine.files, context).text;
  const ids =
    original === undefined
      ? readAuthKeys(context.machine.files, join(directories.ha, "authkeys"), "daemon").keys.map(
          ({ index }) => index,
        )
      : await replaceableIds(context.machine.files, original, directories.ha);
  const current = { name, inbox: new SecretInbox(), original };
  rotations(context).current = current;
  return { address: current.inbox.address, ids, hasAuthkeys };
}

async function replaceableIds(files: Files, text: string, haDirectory: string): Promise<number[]> {
  const keys = keysIn(text);
  if (filesIn(text).length < keys.length)
    throw new Error(
      "its key is not in a file, so Systole cannot replace it; write the key to a file, and refer to that under `authentication` as `key: { file: cluster.key }`, or change the key by hand (docs/guides/keys.md)",
    );
  await checkWritable(files, dirname(resolve(haDirectory, fileFor(text, PLAIN_ID))));
  return keys.map(({ id }) => id);
}

async function takeStep(
  { ask: step, rotation, id, boxes }: Exclude<Question, { ask: "begin" }>,
  context: ServiceContext,
): Promise<void> {
  const { directories, requests, model, log, from } = context;
  const { current } = rotations(context);
  if (current?.name !== rotation) throw new Error("its daemon has restarted, or another rotation has begun");
  const { inbox, original } = current;
  const secret = v.parse(v.pipe(v.string(), v.hexadecimal("no key")), inbox.open(boxes[model().self]));
  const at = (file: string): string => resolve(directories.ha, file);
  if (original === undefined) {
    const file = readConfigFile(context.machine.files, at("authkeys"));
    if (!file.ok) throw new Error(`${at("authkeys")} cannot be read: ${file.reason}`);
    await recordWeakKey(context.machine.files, context);
    await context.machine.files.replace(at("authkeys"), authkeysAfter(file.text, step, id, secret), {
      mode: 0o600,
    });
  } else {
    const { text } = ownFile(context.machine.files, context);
    const file = fileFor(text, id);
    if (step === "accept") await context.machine.files.replace(at(file), `${secret}\n`, { mode: 0o600 });
    await requests.editFile((one) => systoleYamlAfter(one, step, id, original), { isInEffect: true });
    const retired = step === "retire" ? filesIn(text).filter((one) => one !== file) : [];
    for (const one of retired) if (TEMPORARY.test(one)) await context.machine.files.remove(at(one));
  }
  const { ok, reason } = await requests.reloadKeys();
  if (!ok) throw new Error(reason);
  log.info("key.changed", { change: step, id, by: from });
}
