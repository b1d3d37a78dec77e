// Schema of a replicated resource in what `systole status --json` prints.
import * as v from "valibot";
import { Count, described, optional } from "../../kit/schemas.js";

const Copy = v.object({
  node: v.string(),
  state: described(
    v.picklist([
      "unknown",
      "stopped",
      "waiting",
      "blocked",
      "failed",
      "copying",
      "rewinding",
      "recovering",
      "sealed",
      "following",
      "promoting",
      "primary",
      "stopping",
    ]),
    "`unknown`: its node is unreachable; `blocked`: it needs an operator; `failed`: it is tried again; `sealed`: it waits for a new primary",
  ),
  why: optional(v.string(), "a sentence; absent: the state says all"),
  progress: optional(v.number(), "of a copy, rewind or recovery, 0 to 1"),
  position: optional(Count, "up to where it has written or applied the log"),
  timeline: optional(Count, "the branch of the log on which it is"),
  settingsNumber: optional(Count, "the number of the primary's settings that it has"),
  lagBytes: optional(Count, "of a standby that streams: the log that it has not applied yet"),
  latestWriteMs: optional(
    v.number(),
    "while there is no primary: when its last write was made, in milliseconds since 1970",
  ),
  isSynchronous: described(v.boolean(), "true: commits wait for it, or for another such copy"),
  isCurrent: described(
    v.boolean(),
    "true: its data is a copy of the latest primary's, although it may be behind",
  ),
  mayLead: described(v.boolean(), "true: it could be promoted now without a loss"),
  obstacle: optional(v.string(), "why another copy would be a better primary"),
  restartFor: optional(v.string(), "what takes effect only when its server is restarted"),
  trouble: optional(v.string(), "a fault that another primary would not mend, such as a stuck archiver"),
  lacks: optional(
    v.string(),
    "of a standby: what the primary has and it has not, such as a library or a setting",
  ),
  subscribers: optional(
    v.array(v.string()) as v.GenericSchema<readonly string[]>,
    "the replication slots of others that it could serve as the primary",
  ),
  unreplicated: optional(v.string(), "of the primary: the data that no standby gets"),
  notFollowingMs: optional(
    Count,
    "how long it has not followed although it should, as far as this daemon has seen; absent: it follows, is the primary, is stopped, or is in maintenance",
  ),
});
export type Copy = v.InferOutput<typeof Copy>;

export const Replication = v.object({
  resource: v.string(),
  group: described(v.string(), "the group of the resource"),
  boundGroups: described(
    v.array(v.string()),
    "the groups that run where the primary is, such as its address",
  ),
  term: described(Count, "grows with each promotion; 0: there was none"),
  primary: optional(v.string(), "the node whose copy accepts writes; absent: none"),
  outage: optional(v.string(), "why the primary acknowledges no write, as a sentence"),
  hasAutomaticFailover: described(
    v.boolean(),
    "false: for lack of a third vote or of fencing, a standby takes over only in a switchover",
  ),
  isFailoverSafe: described(
    v.boolean(),
    "true: if the primary's machine failed now, a standby would take over by itself and lose nothing",
  ),
  why: optional(v.string(), "why a failover is not safe, or why there is no primary, as a sentence"),
  mayLose: optional(
    v.string(),
    "what `systole promote` may lose now; absent: there is a primary, or none has been",
  ),
  copies: described(v.array(Copy), "one for each node, by name"),
});
export type Replication = v.InferOutput<typeof Replication>;
