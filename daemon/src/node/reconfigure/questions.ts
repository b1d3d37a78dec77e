// The service `revisions`: what commands and peers ask a node about the configuration.
import * as v from "valibot";
import { type CallFailure, type NodeAnswer, checked } from "../control/call-answers.js";
import { SecretBox } from "../peers/secret-box.js";
import type { CallOptions, DaemonContext } from "../peers/service.js";
import { CopyQuestion } from "./plugin-copies.js";
import { Revision, SharedState } from "./revision.js";

export const SERVICE = "revisions";

/** A change that is in the record, with what its result must say. `what`: the names of the start settings that it changes. */
export const Ticket = v.object({
  id: v.string(),
  summary: v.string(),
  what: v.string(),
  /** The groups that it adds or changes. */
  groups: v.array(v.string()),
  /** With `--no-undo`: the groups whose loss the operator is told. */
  baseline: v.optional(
    v.object({
      served: v.pipe(v.array(v.string()), v.readonly()),
      failures: v.record(v.string(), v.number()),
    }),
  ),
  awaitsRest: v.boolean(),
  /** False: only the form of the text has changed. */
  changed: v.boolean(),
});
export type Ticket = v.InferOutput<typeof Ticket>;

export const CheckQuestion = v.object({
  ask: v.literal("check"),
  revision: Revision,
  /** A node whose key comes with the revision. */
  joining: v.optional(v.string()),
  force: v.boolean(),
  /** This node asks the network about new addresses. Only one may, because each would take the question of another for an owner. */
  probes: v.boolean(),
});
export type CheckQuestion = v.InferOutput<typeof CheckQuestion>;

export const Question = v.variant("ask", [
  /** Could this node run with it? Answered with `Checked`. */
  CheckQuestion,
  /** Answered with a `Report`, when the node has done what it can do now. Null: it shares no configuration. */
  v.object({ ask: v.literal("report") }),
  /** Answered with `InUse`. */
  v.object({ ask: v.literal("in-use") }),
  /** Answered with `Own`. */
  v.object({ ask: v.literal("own") }),
  /** Answered with the `LoggedChange`s. */
  v.object({ ask: v.literal("history") }),
  /** Answered with `Progress`, when the change is over or after a moment. */
  v.object({ ask: v.literal("progress"), ticket: Ticket }),
  /** Answered with `Secrets`, of the contents that this node has. */
  v.object({ ask: v.literal("secrets"), files: Revision.entries.files, address: v.string() }),
  CopyQuestion,
]);
export type Question = v.InferOutput<typeof Question>;

/** `remarks`: what the operator should know if the revision is applied. */
export const Checked = v.object({ problems: v.array(v.string()), remarks: v.array(v.string()) });
export type Checked = v.InferOutput<typeof Checked>;

/** What a command needs in order to make a new text. */
export const InUse = v.object({
  haDir: v.string(),
  /** The current text, and its revision. Empty: the nodes share no configuration yet. */
  text: v.string(),
  revision: v.string(),
  /** The files of this node that have edits which were not applied. */
  edited: v.array(v.string()),
  /** Another change is not over yet. */
  isChanging: v.boolean(),
  dropped: SharedState.entries.dropped,
});
export type InUse = v.InferOutput<typeof InUse>;

/** The text by which a node runs, and the digests of its own secret files. */
export const Own = v.pick(Revision, ["text", "files"]);
export type Own = v.InferOutput<typeof Own>;

export const Progress = v.object({
  /** A line for each step that is done. */
  lines: v.array(v.string()),
  answer: v.optional(
    v.object({
      ok: v.boolean(),
      reason: v.string(),
      changed: v.boolean(),
      mayStillHappen: v.optional(v.boolean()),
    }),
  ),
});
export type Progress = v.InferOutput<typeof Progress>;

export const Secrets = v.record(v.string(), SecretBox);

/** Never rejects. */
export async function ask<Value>(
  { call }: Pick<DaemonContext, "call">,
  node: string,
  question: Question,
  schema: v.GenericSchema<unknown, Value>,
  options?: CallOptions,
): Promise<NodeAnswer<Value>> {
  return checked(await call(node, SERVICE, question, options), schema);
}

/** A node of 1.2 lacks the service. */
export async function runsFormerRelease(
  context: Pick<DaemonContext, "call">,
  node: string,
): Promise<boolean> {
  const answer = await ask(context, node, { ask: "own" }, Own);
  return !answer.ok && answer.lacksService === true;
}

/** No second protocol is kept for a node of 1.2. */
export function whyUnanswered({
  node,
  reason,
  lacksService,
}: CallFailure & { readonly node: string }): string {
  return lacksService === true ? `${node} still runs Systole 1.2; update it first` : `${node}: ${reason}`;
}
