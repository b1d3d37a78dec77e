// The configuration as the cluster state has it: the text of the current systole.yaml, and a last line with all the rest. That line is a comment, so
// the whole is valid YAML. decide.ts says how the state changes.
import { hash } from "node:crypto";
import type { Answer } from "@systole/core";
import { type ClusterRecord, type MemberChange, type PolicyView, parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { randomUuid } from "../../kit/random.js";
import type { Author } from "../control/author.js";
import type { ClusterHandle } from "../control/cluster-handle.js";

const MARK = "\n#systole-revision ";
/** The last line of 1.2, whose digests are of no use now. */
const FORMER_MARK = "\n#systole-digests ";

const Names = v.pipe(v.array(v.string()), v.readonly());

/** The command that has made a revision. `id` names it in `systole config history`. Without `user` the daemon has made it. */
const Origin = v.object({ id: v.string(), node: v.string(), user: v.optional(v.string()) });
export type Origin = v.InferOutput<typeof Origin>;

export const Revision = v.object({
  id: v.string(),
  /** The revision that it replaces. */
  parent: v.optional(v.string()),
  /** A systole.yaml. Packed plugins have their digests in it. */
  text: v.string(),
  /** The digests of the secret files, by their paths below the directory of the configuration. */
  files: v.record(v.string(), v.string()),
  by: v.optional(Origin),
  /** The fingerprint of the file that the operator has applied. */
  source: v.optional(v.string()),
  /** Its secret files replace those that nodes have edited. */
  overwrites: v.optional(v.boolean()),
  /** It binds only nodes and groups, as in 1.2: each node has start settings and secret files of its own. */
  isPartial: v.optional(v.boolean()),
});
export type Revision = v.InferOutput<typeof Revision>;

const Candidate = v.object({
  revision: Revision,
  /** The second half of a change that takes two steps. It is the candidate when `revision` has become current. */
  next: v.optional(Revision),
  /** The deadline. Clocks differ, so each node counts this time from when it has seen the candidate. */
  withinMs: v.number(),
  /** How long the change waits for the cluster to come to rest, if it has cost no group its service. */
  restWithinMs: v.number(),
  /** The groups that must stay served. */
  served: Names,
  /** The failures before the change, by group and node. The node that ran a group has an entry also without any. */
  failures: v.record(v.string(), v.number()),
  /** No member may miss it. */
  needsAll: v.boolean(),
  /** A new daemon need not prove that it is as fit as the last one. */
  force: v.boolean(),
});
export type Candidate = v.InferOutput<typeof Candidate>;

export const SharedState = v.object({
  current: Revision,
  candidate: v.optional(Candidate),
  /** The one node that may replace its daemon. */
  restarting: v.optional(v.string()),
  /** The last candidate that was dropped. `id`: that of the last step of its change. */
  dropped: v.optional(v.object({ ...v.pick(Revision, ["id", "source", "files"]).entries, why: v.string() })),
});
export type SharedState = v.InferOutput<typeof SharedState>;

export const digestOf = (text: string): string => hash("sha256", text);

/** Gives `content` its id and its origin. Without an `author` the daemon of `node` has made it. */
export function newRevision(
  { system }: Pick<Machine, "system">,
  content: Omit<Revision, "id" | "by">,
  node: string,
  author?: Author,
): Revision {
  const id = randomUuid(system);
  return { ...content, id, by: { ...(author ?? { id: id.slice(0, 8) }), node } };
}

/** The revision with which a change ends. */
export const goalOf = ({ revision, next }: Candidate): Revision => next ?? revision;

/** Equal states give equal texts, so that two sides of a partition that decide alike have no conflict. */
export function encodeState<State extends SharedState>(
  state: State,
  schema: v.GenericSchema<unknown, SharedState> = SharedState,
): string {
  const rest = v.parse(schema, { ...state, current: { ...state.current, text: "" } });
  return `${state.current.text}${MARK}${JSON.stringify(rest)}\n`;
}

/** A text without the last line is a partial revision. `schema` may have further optional fields. */
export function decodeState<State extends SharedState = SharedState>(
  encoded: string,
  schema: v.GenericSchema<unknown, State> = SharedState as never,
): State {
  const at = encoded.lastIndexOf(MARK);
  const rest = v.safeParse(schema, at === -1 ? undefined : parsedJson(encoded.slice(at + MARK.length)));
  if (rest.success)
    return { ...rest.output, current: { ...rest.output.current, text: encoded.slice(0, at) } };
  const [text = ""] = encoded.split(FORMER_MARK);
  return v.parse(schema, { current: { id: digestOf(text), text, files: {}, isPartial: true } });
}

export interface Recorded {
  readonly encoded: string;
  readonly state: SharedState;
}

const decoded = new WeakMap<ClusterRecord, Recorded>();

/** Undefined: the nodes share no configuration. */
export function recordedIn({ policy }: { readonly policy: PolicyView }): Recorded | undefined {
  const record = policy.record ?? policy.suspended?.record;
  const encoded = record?.configuration;
  return encoded === undefined
    ? undefined
    : record && decoded.getOrInsertComputed(record, () => ({ encoded, state: decodeState(encoded) }));
}

/** Whether a change is on probation, or a daemon is being replaced for one. */
export function isChanging(status: { readonly policy: PolicyView }): boolean {
  const { candidate, restarting } = recordedIn(status)?.state ?? {};
  return (candidate ?? restarting) !== undefined;
}

/** Compare-and-set: refused unless the record still has `base`. */
export function writeState(
  handle: Pick<ClusterHandle, "request">,
  state: SharedState,
  base: Recorded | undefined,
  signal: AbortSignal,
  members: MemberChange = {},
): Promise<Answer> {
  const change = {
    kind: "configuration",
    text: encodeState(state),
    base: base?.encoded ?? "",
    members,
  } as const;
  return handle.request({ kind: "record", change, recordOnly: true }, signal);
}

export const applyingText = (node: string): string =>
  `${node} is applying another configuration; check its result, and try again`;
