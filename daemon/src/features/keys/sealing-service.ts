// The service `sealing`: one node's part in `systole keys seal` and `systole keys rotate --all`.
import type { KeyDirectory } from "@systole/sdk/internal/key-directory";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import { Mutex, type SealMode } from "@systole/core/ports";
import * as v from "valibot";
import { pause } from "../../kit/time.js";
import { oncePerDaemon } from "../../node/peers/once-per-daemon.js";
import type { Service, ServiceContext } from "../../node/peers/service.js";
import { checkOwnFiles } from "../../node/reconfigure/check-own-files.js";
import { setIn, withSettings } from "../../node/reconfigure/edit-settings.js";
import { keyDirectoryOf, keyText } from "../../node/reconfigure/member-keys.js";
import { trustedIn } from "./trusted-keys.js";

/** Nodes in neighbouring modes understand each other. */
export const MODES = ["off", "receive-only", "permissive", "enforce"] as const;

const Question = v.variant("ask", [
  v.object({ ask: v.picklist(["state", "check", "make-key", "rotate"]) }),
  /** The mode becomes at least this one, in the daemon and in systole.yaml. */
  v.object({ ask: v.literal("raise"), mode: v.picklist(MODES) }),
]);
export type SealingQuestion = v.InferOutput<typeof Question>;

/** The answer to every question, after the change. */
export const Sealing = v.object({
  changed: v.boolean(),
  mode: v.picklist(MODES),
  /** Public keys in base64. */
  keys: v.array(v.string()),
  revoked: v.array(v.string()),
  isCredential: v.boolean(),
  isRotating: v.boolean(),
});
export type Sealing = v.InferOutput<typeof Sealing>;

const RETRY_MS = 200;
/** Two commands at once must not make two keys. */
const changes = oncePerDaemon(() => new Mutex());

export const sealingService: Service<SealingQuestion> = {
  input: Question,
  forReaders: () => false,
  async answer(question, context): Promise<Sealing> {
    const directory = keyDirectoryOf(context.machine.files, context);
    const changed = await changes(context).run(() => perform(question, directory, context));
    if (changed) context.log.info("key.changed", { change: question.ask, by: context.from });
    const { mode = "off", own } = context.handle.status().keys ?? {};
    return {
      changed,
      mode,
      keys: directory.hasSecret() ? directory.readSecret().map((key) => keyText(key.public)) : [],
      revoked: context.machine.files.blocking.exists(directory.path)
        ? trustedIn(directory).revoked.flatMap(({ keys }) => keys)
        : [],
      isCredential: directory.credential !== undefined,
      isRotating: own !== undefined && own.step !== "steady",
    };
  },
};

export function withMode(text: string, mode: SealMode): string {
  return withSettings(text, (document) => setIn(document, ["security", "mode"], mode));
}

async function perform(
  question: SealingQuestion,
  directory: KeyDirectory,
  context: ServiceContext,
): Promise<boolean> {
  const { handle, model } = context;
  switch (question.ask) {
    case "state":
      return false;
    case "check":
      await checkOwnFiles(context, { mayDiffer: "yes" });
      return false;
    case "make-key":
      if (directory.hasSecret()) return false;
      await directory.writeSecret(model().self, [SecretKey.generate()]);
      return true;
    case "rotate": {
      if (handle.status().keys?.own.step !== "steady") return false;
      const { ok, reason } = await handle.changeKeys({ kind: "rotate" });
      if (!ok) throw new Error(reason);
      return true;
    }
    case "raise":
      return raise(question.mode, context);
  }
}

/** The sealer refuses a mode until it has heard that its peers are ready, which takes up to a keepalive. */
async function raise(
  least: SealMode,
  { machine, handle, requests, model, signal }: ServiceContext,
): Promise<boolean> {
  const before = handle.status().keys?.mode ?? "off";
  const mode = MODES.indexOf(before) > MODES.indexOf(least) ? before : least;
  const untilMs = machine.clock.nowMs() + model().timings.deadMs;
  for (let isDone = mode === before; !isDone;) {
    const { ok, reason } = await handle.changeKeys({ kind: "reload", mode });
    isDone = ok;
    if (!ok && machine.clock.nowMs() > untilMs) throw new Error(reason);
    if (!ok) await pause(machine.clock, RETRY_MS, signal).then(() => signal.throwIfAborted());
  }
  const isWritten = await requests.editFile((text) => withMode(text, mode), { isInEffect: true });
  return isWritten || mode !== before;
}
