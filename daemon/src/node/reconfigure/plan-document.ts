// Builds the plan: which groups another configuration would start, stop, move and restart, in order.
import { type ClusterModel, firstOnes } from "@systole/core";
import type { GroupView, PlannedAction } from "@systole/core/ports";
import { groupBy } from "../../kit/group-by.js";
import type { PlanDocument, PlanStep } from "../control/answer-schema.js";
import type { ClusterHandle } from "../control/cluster-handle.js";
import { replicationOf } from "../status/replication.js";
import type { SettingChange } from "./change-log.js";
import { obstaclesInCluster, type Change, type Examined } from "./configuration-change.js";
import type { GroupChange } from "./group-changes.js";
import { maskedChange } from "./masked-change.js";

/** `isForAll`: `apply` can bring the file to all nodes, so a change that needs new daemons is no obstacle. */
export function planOf(
  examined: Examined,
  running: ClusterModel,
  handle: ClusterHandle,
  isForAll: boolean,
): PlanDocument {
  const { settingsPath, problems, change } = examined;
  const common = {
    schemaVersion: 1,
    file: settingsPath,
    problems: problems.map((problem) => ({ ...problem })),
  } as const;
  if (change === undefined) return { ...common, needsRestart: [], steps: [], quiet: [] };
  const steps = stepsOf(change, running, handle);
  return {
    ...common,
    policy: change.next.model.providers.policy,
    needsRestart: [
      ...(isForAll ? change.refusals : change.needsRestart),
      ...change.blockers,
      ...obstaclesInCluster(examined, running, handle),
    ].map((problem) => ({
      ...problem,
    })),
    steps,
    differences: differencesOf(examined, change, steps, isForAll),
    quiet: [
      ...change.groups
        .filter(({ stops, starts }) => stops.length + starts.length === 0)
        .map(({ group, why }) => ({ group, why })),
      ...(change.rules === undefined ? [] : [{ why: change.rules }]),
    ],
  };
}

export const REPLACES = "rolling restart of the daemons; the groups keep running";

/** The `overrides` of another node may need a new daemon there. */
export const isOfStart = (
  { path: [key = "", file = ""] }: SettingChange,
  startKeys: readonly string[],
): boolean => key === "overrides" || startKeys.includes(key === "file" ? file : key);

/** Each setting that differs, with what the steps that it may cause mean for clients. */
function differencesOf(
  { settings = [] }: Examined,
  { next, groups, needsRestart, startKeys }: Change,
  steps: readonly PlanStep[],
  isForAll: boolean,
): NonNullable<PlanDocument["differences"]> {
  const costs = new Map(groups.map(({ group, why }) => [group, `nothing restarts (${why})`]));
  const byGroup = groupBy(steps, ({ group = "" }) => group);
  for (const [group, some] of byGroup) costs.set(group, `${group} ${costOf(some)}`);
  const changed = new Set(
    groups.flatMap(({ group, stops, starts }) => (stops.length + starts.length > 0 ? group : [])),
  );
  const moved = [...byGroup.keys()].filter((group) => !changed.has(group));
  const members = groupBy(
    next.model.groups.flatMap(({ key, resources }) => resources.map(({ name }) => ({ key, name }))),
    ({ name }) => name,
  );
  const concerned = ([key = "", name = ""]: readonly string[]): readonly string[] => {
    if (key === "groups") return [name];
    if (key === "resources") return members.get(name)?.map((one) => one.key) ?? [];
    return ["nodes", "constraints", "defaults"].includes(key) ? moved : [];
  };
  return settings.map((one) => {
    if (isForAll && isOfStart(one, startKeys)) return { ...maskedChange(one), cost: REPLACES };
    if (one.path[0] === "file") return { ...one, cost: "it is copied; nothing restarts" };
    const isAddress = one.path[0] === "nodes" && one.path[2]?.startsWith("address") === true;
    const otherwise = isAddress
      ? `${one.path[1]} reaches its peers only there, and only a replicated database restarts`
      : needsRestart.length > 0
        ? "no resource restarts"
        : "nothing restarts";
    return {
      ...maskedChange(one),
      cost: firstOnes(concerned(one.path).flatMap((group) => costs.get(group) ?? [])).join("; ") || otherwise,
    };
  });
}

function costOf(steps: readonly PlanStep[]): string {
  if (steps.some(({ handover }) => handover)) return "moves, and keeps its connections";
  const ends = steps.some(({ kind, stops = [] }) => kind === "stop" || kind === "demote" || stops.length > 0);
  if (!ends) return "starts, or gains resources";
  if (steps.every(({ kind, starts = [] }) => kind === "restart" && starts.length === 0))
    return "loses resources, and the others keep running";
  return steps.every(({ kind }) => kind === "stop") ? "stops" : "is interrupted";
}

function stepsOf(change: Change, running: ClusterModel, handle: ClusterHandle): PlanStep[] {
  const status = handle.status();
  const { groups, record } = status.policy;
  const placed = placedSteps(change, running, handle);
  const restarts = change.groups
    .filter(({ kind, stops, starts }) => kind === "changed" && stops.length + starts.length > 0)
    .flatMap((one) => restartsOf(one, groups))
    .map((step) =>
      replicationOf(step.group ?? "", status)?.primary === step.node
        ? {
            ...step,
            why: `${step.why}; all instances restart at once, and nothing can be written until they are back`,
          }
        : step,
    )
    // A group that moves starts on the other node with its new resources.
    .filter(({ group, node }) => placed?.some((step) => step.group === group && step.node === node) !== true);
  return [...(placed ?? homeSteps(change, groups, record?.modes)), ...restarts];
}

/** Undefined: the groups are not placed by rules. */
function placedSteps(
  { next }: Change,
  running: ClusterModel,
  handle: ClusterHandle,
): readonly PlanStep[] | undefined {
  const { placement } = next.model;
  const planned = placement && handle.preview(placement);
  if (planned === undefined) return undefined;
  // Actions that are due anyway are not caused by the change.
  const anyway = new Set((running.placement && handle.preview(running.placement))?.map(({ id }) => id));
  // The rules do not tell the engine that this change turns a handover off.
  const isTurnedOff = (group: string | undefined): boolean =>
    next.model.groups.some(
      ({ key, resources }) => key === group && resources.some(({ canHandOver }) => canHandOver === false),
    );
  return inOrder(planned)
    .filter(({ id }) => !anyway.has(id))
    .map(({ handover, ...action }) =>
      stepOf(handover && !isTurnedOff(action.group) ? { ...action, handover } : action),
    );
}

export function stepOf({ kind, group, node, handover, why }: PlannedAction): PlanStep {
  return { kind, ...(group !== undefined && { group }), node, ...(handover && { handover }), why };
}

/** Sorted so that each action comes after those it waits for. */
export function inOrder(actions: readonly PlannedAction[]): readonly PlannedAction[] {
  const waiting = new Map(actions.map((action) => [action.id, action]));
  const ordered: PlannedAction[] = [];
  while (waiting.size > 0) {
    const free = [...waiting.values()].filter(({ after }) => !after.some((id) => waiting.has(id)));
    for (const action of free.length > 0 ? free : [...waiting.values()]) {
      ordered.push(action);
      waiting.delete(action.id);
    }
  }
  return ordered;
}

/** Without placement rules a new group starts on its home node or the next one that is online, and a removed one stops where it runs. */
function homeSteps(
  { next, groups: changes }: Change,
  running: readonly GroupView[],
  modes: object = {},
): readonly PlanStep[] {
  return changes.flatMap(({ group, kind, why }): readonly PlanStep[] => {
    const home = next.model.groups.find(({ key }) => key === group)?.home;
    const node = [home, ...next.model.nodes].find((name = "") => !Object.hasOwn(modes, name));
    if (kind === "added" && node !== undefined) return [{ kind: "start", group, node, why }];
    const owner = running.find(({ key }) => key === group)?.owner;
    return kind === "removed" && owner !== undefined ? [{ kind: "stop", group, node: owner, why }] : [];
  });
}

function restartsOf(
  { group, before, stops, starts, why }: GroupChange,
  running: readonly GroupView[],
): readonly PlanStep[] {
  const name = before ?? group;
  return running
    .filter(({ key, copyOf }) => (copyOf ?? key) === name)
    .flatMap(({ owner }) =>
      owner === undefined
        ? []
        : [{ kind: "restart", group, node: owner, stops: [...stops], starts: [...starts], why } as const],
    );
}
