// The service `trusted-keys`: lists and changes the public keys of a node's key directory, so that one command can do that on all nodes.
import { join } from "node:path";
import type { KeyDirectory } from "@systole/sdk/internal/key-directory";
import type { Files } from "@systole/core/files";
import * as v from "valibot";
import type { Service } from "../../node/peers/service.js";
import { recordWeakKey } from "../../node/peers/weak-key.js";
import { keyChanges, keyDirectoryOf, keyIn, keyText } from "../../node/reconfigure/member-keys.js";

const Key = v.pipe(v.string(), v.base64());
const NodeKeys = v.object({ node: v.string(), keys: v.array(Key) });

/** Public keys in base64. `nodes` includes the answering node, if it has a key. */
export const TrustedKeys = v.object({ nodes: v.array(NodeKeys), revoked: v.array(NodeKeys) });
export type TrustedKeys = v.InferOutput<typeof TrustedKeys>;

const Question = v.variant("ask", [
  v.object({ ask: v.literal("list") }),
  /** These become the keys of the node. Without keys, those that it has are forgotten, and may be trusted again. */
  v.object({ ask: v.literal("trust"), ...NodeKeys.entries }),
  v.object({ ask: v.literal("revoke"), node: v.string() }),
]);
export type TrustQuestion = v.InferOutput<typeof Question>;

/** `list` is answered with `TrustedKeys`; a change with whether it has changed a file. */
export const trustedKeysService: Service<TrustQuestion> = {
  input: Question,
  forReaders: () => false,
  answer: async (question, context) => {
    const directory = keyDirectoryOf(context.machine.files, context);
    if (question.ask === "list") return trustedIn(directory);
    if (question.node === context.model().self)
      throw new Error("a node changes its own key only by a rotation");
    if (question.ask === "trust") await recordWeakKey(context.machine.files, context);
    const changed = await keyChanges(context.machine).run(() =>
      change(context.machine.files, question, directory),
    );
    const mode = context.handle.status().keys?.mode ?? "off";
    const answer = await context.handle.changeKeys({ kind: "reload", mode });
    if (!answer.ok) throw new Error(answer.reason);
    if (changed)
      context.log.info("key.changed", { node: question.node, change: question.ask, by: context.from });
    return changed;
  },
};

export function trustedIn(directory: KeyDirectory): TrustedKeys {
  const { nodes, revoked } = directory.readPublic();
  return {
    nodes: [...nodes].map(([node, keys]) => ({ node, keys: keys.map(keyText) })),
    revoked: revoked.map(({ node, key }) => ({ node, keys: [keyText(key)] })),
  };
}

async function change(
  files: Files,
  question: Exclude<TrustQuestion, { ask: "list" }>,
  directory: KeyDirectory,
): Promise<boolean> {
  const { node } = question;
  const keys = question.ask === "trust" ? question.keys : [];
  const known = directory.readPublic().nodes.get(node) ?? [];
  if (known.map(keyText).join() === keys.join()) return false;
  if (question.ask === "revoke") await directory.revoke(node);
  else if (keys.length === 0) await files.remove(join(directory.path, `${node}.pub`));
  else await directory.writePublic(node, keys.map(keyIn));
  return true;
}
