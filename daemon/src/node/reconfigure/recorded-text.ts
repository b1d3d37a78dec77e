// The configuration as the cluster record has it: the text of a systole.yaml, and a last line with digests. That line says that the whole text binds
// all nodes. Without it only the keys of `agreedKeys` do. It is a comment, so the text stays valid YAML.
import { createHash } from "node:crypto";
import { parsedJson, type PolicyView } from "@systole/core/ports";
import * as v from "valibot";

const MARK = "\n#systole-digests ";

const Digests = v.object({
  /** Of the text above the line. */
  text: v.string(),
  /** Of the start settings, so that a node need not parse the text to see that they have stayed. Packed plugins have their digests among them. */
  settings: v.string(),
  /** Of the secret files, by their paths as the text has them. */
  files: v.record(v.string(), v.string()),
});
export type Digests = Omit<v.InferOutput<typeof Digests>, "text">;

export interface RecordedText {
  readonly text: string;
  readonly digests?: Digests | undefined;
}

export const digestOf = (text: string): string => createHash("sha256").update(text).digest("hex");

export function encodeRecorded({ text, digests }: RecordedText): string {
  return digests === undefined
    ? text
    : `${text}${MARK}${JSON.stringify({ ...digests, text: digestOf(text) })}\n`;
}

export function decodeRecorded(encoded: string): RecordedText {
  const at = encoded.lastIndexOf(MARK);
  if (at === -1) return { text: encoded };
  const [text, digests] = [encoded.slice(0, at), parsedJson(encoded.slice(at + MARK.length))];
  return v.is(Digests, digests) && digests.text === digestOf(text) ? { text, digests } : { text: encoded };
}

/** Empty if the nodes have agreed on nothing. */
export function recordedIn({ policy }: { readonly policy: PolicyView }): RecordedText {
  return decodeRecorded(policy.record?.configuration ?? "");
}
