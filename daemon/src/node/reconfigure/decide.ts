// What becomes of a change of the configuration. A pure state machine: the coordinator gives it the state in the record and the reports of the nodes,
// and writes the result back by compare-and-set. Nothing about a change is only in a daemon's memory, so any node can go on with it.
//
//   state        record                     leaves when                                                  for
//   settled      current                    `apply` writes a candidate                                   on probation
//                                           a node needs a new daemon for `current`, and names itself    restarting
//   on probation current, candidate         a node has failed on it, or its deadline has passed there    settled, with `dropped`
//                                           a group that was served has failed, or stays unserved        settled, with `dropped`
//                                           the groups are served, and a node waits for its turn         restarting
//                                           the groups are served, and all living nodes run it           settled, with a new `current`
//   restarting   either, and `restarting`   that node reports the result, or is dead                     the state before
//
// Invariants:
// - A candidate becomes current only when every living node runs all of it.
// - Groups change on all nodes at once, and before any daemon is replaced. So a new daemon finds the groups that it expects, and adopts them.
// - One daemon is replaced at a time. Nodes that serve little come first, because a fault costs least there.
import type { GroupView } from "@systole/core/ports";
import * as v from "valibot";
import { lostAmong, whyUnserved } from "./lost-groups.js";
import { type Candidate, type Revision, type SharedState, goalOf } from "./revision.js";

/** How long a change waits for the end of unrest that its groups have not caused. Such unrest may last, for example while a plugin does not load. */
export const UNREST_MS = 20_000;

/** What a node says about the revision that the record wants it to run. */
export const Report = v.object({
  revision: v.string(),
  /** `waiting`: it has the groups, and needs a new daemon for the rest. `restarted`: that daemon has yet to prove itself. */
  state: v.picklist(["preparing", "waiting", "restarted", "running", "failed"]),
  /** Of `failed`: a sentence that names the node. */
  why: v.optional(v.string()),
  /** The peers that it hears, and that hear it. */
  peers: v.array(v.string()),
});
export type Report = v.InferOutput<typeof Report>;

export interface Facts {
  /** By living node. Undefined: it has not answered yet. */
  readonly reports: ReadonlyMap<string, Report | undefined>;
  /** The members that are not living. */
  readonly absent: readonly string[];
  readonly groups: readonly GroupView[];
  /** How long all living nodes have had the candidate's groups. */
  readonly adoptedMs: number;
  /** The cluster has come to rest since then. */
  readonly isAtRest: boolean;
}

export const wantedIn = ({ current, candidate }: SharedState): Revision => candidate?.revision ?? current;

/** Returns `state` itself if nothing is to be done yet. */
export function decide(state: SharedState, facts: Facts): SharedState {
  const { candidate, restarting } = state;
  const stageOf = (node: string): Report["state"] => {
    const report = facts.reports.get(node);
    return report?.revision === wantedIn(state).id ? report.state : "preparing";
  };
  const why = candidate && whyDropped(candidate, restarting, facts);
  if (candidate !== undefined && why !== undefined) {
    const { id, source, files } = goalOf(candidate);
    return { ...state, candidate: undefined, dropped: { id, source, files, why } };
  }
  const isTurnOver =
    restarting === undefined ||
    !facts.reports.has(restarting) ||
    ["running", "failed"].includes(stageOf(restarting));
  if (!isTurnOver) return state;
  const idle = restarting === undefined ? state : { ...state, restarting: undefined };
  if (candidate === undefined || !isServed(candidate, facts)) return idle;

  const nodes = [...facts.reports.keys()].toSorted();
  if (nodes.some((node) => !["waiting", "running"].includes(stageOf(node)))) return idle;
  const load = (node: string): number => facts.groups.filter(({ owner }) => owner === node).length;
  const [turn] = nodes
    .filter((node) => stageOf(node) === "waiting")
    .toReversed()
    .toSorted((one, other) => load(one) - load(other));
  // The groups have had their time before the first turn.
  const restWithinMs = Math.min(candidate.restWithinMs, UNREST_MS);
  if (turn !== undefined) return { ...state, candidate: { ...candidate, restWithinMs }, restarting: turn };
  const { revision, next } = candidate;
  return { ...idle, current: revision, candidate: next && { ...candidate, revision: next, next: undefined } };
}

function whyDropped(candidate: Candidate, restarting: string | undefined, facts: Facts): string | undefined {
  const { reports, absent, groups, isAtRest } = facts;
  const failed = reports
    .values()
    .find((report) => report?.revision === candidate.revision.id && report.state === "failed");
  if (failed !== undefined) return failed.why ?? "a node has failed on it";
  if (restarting !== undefined && !reports.has(restarting))
    return `the new daemon of ${restarting} has not started, or is unreachable; its log has the reason`;
  if (candidate.needsAll && absent.length > 0)
    return `it needs all nodes, and ${absent.join(", ")} is unreachable`;
  return whyUnserved(candidate, groups, isAtRest);
}

function isServed(candidate: Candidate, { groups, isAtRest, adoptedMs }: Facts): boolean {
  return lostAmong(groups, candidate).length === 0 && (isAtRest || adoptedMs >= candidate.restWithinMs);
}

/**
 * Ends a conflict in the record if one side has only an earlier stage of the other's change, or a candidate. `base`: what both had before they were
 * apart. Undefined: each has a change of its own, so an operator must choose.
 */
export function sideToKeep(
  kept: SharedState,
  other: SharedState,
  base: SharedState | undefined,
): "kept" | "other" | undefined {
  const isBehind = ({ current }: SharedState, ahead: SharedState): boolean =>
    [ahead.current.id, ahead.current.parent, base?.current.id].includes(current.id);
  if (isBehind(other, kept)) return "kept";
  return isBehind(kept, other) ? "other" : undefined;
}
