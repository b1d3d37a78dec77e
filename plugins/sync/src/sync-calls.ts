// The questions that the service `sync` answers, and the forms of its answers.
import { advised } from "@systole/core/command-lines";
import * as v from "valibot";
import { Count, Digest, FileList, fileRefusal, type NodeAnswer } from "@systole/daemon/internal/host";
import { Kept, Version } from "./version-store.js";

/** How long a node waits for a peer to fetch and test a version. The peer goes on afterwards. */
export const COPY_MS = 600_000;

/** @limit Files: Files of a node whose lines `diff` shows. The others are only named. */
export const MAX_SHOWN_FILES = 20;

const group = v.string();
const Path = v.pipe(v.string(), v.startsWith("/"));

/** The most that one call fetches. */
export const PIECE_BYTES = 262_144;
export const MAX_PIECES = 32;

const Piece = v.object({ digest: Digest, offset: Count, bytes: Count });
export type Piece = v.InferOutput<typeof Piece>;
const Pieces = v.pipe(
  v.array(Piece),
  v.maxLength(MAX_PIECES),
  v.check((all) => all.reduce((sum, { bytes }) => sum + bytes, 0) <= PIECE_BYTES),
);

export const Question = v.variant("ask", [
  v.object({ ask: v.literal("groups") }),
  /** The files of a group, or those at `paths`. The answer has none if their fingerprint is `unless`. */
  v.object({
    ask: v.literal("list"),
    group: v.optional(group),
    paths: v.array(Path),
    unless: v.optional(Digest),
    /** Without the files that only the agents name. */
    isSyncedOnly: v.optional(v.boolean()),
  }),
  v.object({ ask: v.literal("show"), group, paths: v.pipe(v.array(Path), v.maxLength(MAX_SHOWN_FILES)) }),
  /** Answered when the copies that are due have ended: a sentence for each of these groups whose files the peers lack. */
  v.object({ ask: v.literal("await"), groups: v.array(group) }),
  v.object({ ask: v.literal("state"), group }),
  v.object({ ask: v.literal("fetch"), group, pieces: Pieces }),
  /** The called node fetches this version from the caller. */
  v.object({
    ask: v.literal("take"),
    group,
    version: Version,
    cause: v.picklist(["auto", "request", "choice"]),
  }),
  /** The called node copies its files to all others, after it has put the kept version `restore` in place. */
  v.object({
    ask: v.literal("send"),
    group,
    cause: v.picklist(["request", "choice"]),
    restore: v.optional(Count),
    /** Only to this node. */
    to: v.optional(v.string()),
  }),
]);
export type Question = v.InferOutput<typeof Question>;

/** Why files are copied. `choice`: an operator has chosen the node whose files win. */
export type Cause = Extract<Question, { ask: "take" }>["cause"];

/** `source`: the node that serves the group. `nodes`: those that need its files; none if neither `sync` nor its agents name any. */
export const Groups = v.array(
  v.object({ group, source: v.optional(v.string()), isSynced: v.boolean(), nodes: v.array(v.string()) }),
);
export type Groups = v.InferOutput<typeof Groups>;

export const Listing = v.object({
  files: v.optional(FileList),
  /** Why the node's last copy has failed. */
  problem: v.optional(v.string()),
  /** With `isSyncedOnly`: an automatic copy of these files is due or under way. */
  isCopying: v.optional(v.boolean()),
});
export const FileContents = v.array(
  v.union([v.object({ text: v.string() }), v.object({ withheld: v.string() })]),
);
export type FileContents = v.InferOutput<typeof FileContents>;
export const State = v.object({
  version: v.optional(Version),
  kept: v.array(Kept),
  needsReload: v.boolean(),
});

/** What a copy did on each node. */
export const Results = v.array(
  v.object({ node: v.string(), ok: v.boolean(), reason: v.string(), changed: v.optional(v.boolean()) }),
);
export type Results = v.InferOutput<typeof Results>;

/** Throws `SYNC_REFUSED` for a failure. */
export function valueOf<Value>(answer: NodeAnswer<Value>): Value {
  if (answer.ok) return answer.value;
  throw fileRefusal(namedReason(answer));
}

/** The reasons of this plugin are written to follow the name of their node, as those of a failed call are. */
export function namedReason({ node, reason }: { readonly node: string; readonly reason: string }): string {
  return `${node}: ${reason}`;
}

export function choiceAdvice(group: string): string {
  return `compare with ${advised`systole diff ${group}`}, then choose the node whose files to use with ${advised`systole sync ${group} --from NODE`}`;
}
