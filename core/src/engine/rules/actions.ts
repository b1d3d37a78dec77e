// Converts the steps of all instances into actions. Each action lists those that must be completed before it; the others may run at the same time.
import { type Index, indexOf } from "../lookups.js";
import { siteValue } from "./colocation.js";
import type { StartAfter } from "./dependencies.js";
import { isOnEachNode } from "./needs.js";
import type { PlacementAction, PlacementActionKind } from "./outcome.js";
import { compareNames, isClone, mayFence, type Situation, type InstanceRole } from "./situation.js";
import { isStrictlyApart } from "./colocation-rules.js";
import type { Allotted, Slot } from "./allotted.js";

/**
 * What happens to one instance: nothing, a stop, a start, or both. An instance is restarted in place if it failed, or if something that it starts
 * after is stopped.
 */
export interface InstanceStep {
  readonly allotted: Allotted;
  readonly instance: number;
  readonly node: string;
  /** Its present role. Undefined: it does not run. */
  readonly from: InstanceRole | undefined;
  /** Its future role. Undefined: it should not run here. */
  readonly to: InstanceRole | undefined;
  /** Why it is restarted although it stays on its node. Undefined: it is not. */
  restart: string | undefined;
  /** It can only be stopped by fencing its node. */
  readonly fenced: boolean;
  readonly leftAlone: boolean;
  readonly slot: Slot | undefined;
}

interface Draft {
  readonly id: string;
  readonly kind: PlacementActionKind;
  readonly node: string;
  readonly step: InstanceStep | undefined;
  readonly after: Set<string>;
  readonly why: string;
}

export type StepReason = (step: InstanceStep, kind: PlacementActionKind) => string;

export function actionsOf(
  steps: readonly InstanceStep[],
  situation: Situation,
  reason: StepReason,
): readonly PlacementAction[] {
  const drafts = [
    ...fences(situation),
    ...steps.flatMap((step) =>
      kindsOf(step).map((kind): Draft => ({
        id: `${kind} ${nameOf(step)} on ${step.node}`,
        kind,
        node: step.node,
        step,
        after: new Set(),
        why: reason(step, kind),
      })),
    ),
  ];
  const byGroup = indexOf(drafts, ({ step }) => (step === undefined ? [] : [step.allotted.group.name]));
  for (const name of new Set(steps.map(({ allotted }) => allotted.group.name))) orderWithin(byGroup(name));
  orderAfterFences(byGroup, drafts, steps);
  for (const one of situation.starts) orderStarts(byGroup, one, isOnEachNode(one, situation));
  orderApart(byGroup, situation);
  return drafts.map(actionOf).toSorted((a, b) => compareNames(a.id, b.id));
}

type ByGroup = Index<Draft>;

function nameOf({ allotted, instance }: InstanceStep): string {
  const { group } = allotted;
  return isClone(group) ? `${group.name}:${instance}` : group.name;
}

function actionOf({ id, kind, node, step, after, why }: Draft): PlacementAction {
  const what = step === undefined ? {} : { group: step.allotted.group.name, instance: step.instance };
  return { id, kind, node, ...what, after: [...after].toSorted(compareNames), why };
}

function fences(situation: Situation): readonly Draft[] {
  if (!mayFence(situation)) return [];
  return situation.state.nodes
    .filter(({ standing }) => standing === "unclean")
    .map(({ name }) => ({
      id: `fence ${name}`,
      kind: "fence",
      node: name,
      step: undefined,
      after: new Set<string>(),
      why: `${name} is offline, and may still run its groups`,
    }));
}

function kindsOf({ from, to, restart, fenced, leftAlone }: InstanceStep): readonly PlacementActionKind[] {
  if (leftAlone || fenced) return [];
  const down: PlacementActionKind[] = from === "promoted" ? ["demote", "stop"] : ["stop"];
  const up: PlacementActionKind[] = to === "promoted" ? ["start", "promote"] : ["start"];
  if (from === undefined) return to === undefined ? [] : up;
  if (to === undefined) return down;
  if (restart !== undefined) return [...down, ...up];
  if (from === to) return [];
  return to === "promoted" ? ["promote"] : ["demote"];
}

/** An instance stops before it starts anywhere else, and an instance is demoted before another one is promoted. */
function orderWithin(drafts: readonly Draft[]): void {
  const downs = drafts.filter(({ kind }) => kind === "stop" || kind === "demote");
  for (const one of drafts) {
    if (one.kind === "promote")
      addWhere(one, drafts, ({ kind, step }) => kind === "start" && step === one.step);
    for (const down of downs) {
      const same = one.step?.instance === down.step?.instance || one.node === down.node;
      const follows =
        (one.kind === "stop" && down.kind === "demote" && one.step === down.step) ||
        (one.kind === "start" && down.kind === "stop" && (same || isSingle(one.step))) ||
        (one.kind === "promote" && down.kind === "demote");
      if (follows) one.after.add(down.id);
    }
  }
}

function addWhere(one: Draft, others: readonly Draft[], goesBefore: (other: Draft) => boolean): void {
  for (const other of others) if (goesBefore(other)) one.after.add(other.id);
}

function isSingle(step: InstanceStep | undefined): boolean {
  return !isClone(step?.allotted.group);
}

/** A group that may still run on a node starts elsewhere only after that node was fenced. */
function orderAfterFences(byGroup: ByGroup, drafts: readonly Draft[], steps: readonly InstanceStep[]): void {
  const ids = new Set(drafts.filter(({ kind }) => kind === "fence").map(({ id }) => id));
  for (const gone of steps) {
    const id = `fence ${gone.node}`;
    if (!gone.fenced || !ids.has(id)) continue;
    for (const { kind, step, after } of byGroup(gone.allotted.group.name)) {
      const taken = isSingle(step) || gone.instance === step?.instance;
      if (kind === "start" ? taken : kind === "promote" && gone.from === "promoted") after.add(id);
    }
  }
}

function orderStarts(
  byGroup: ByGroup,
  { start, after, role, forPromotion }: StartAfter,
  here: boolean,
): void {
  const up = role === "promoted" ? "promote" : "start";
  const down = role === "promoted" ? "demote" : "stop";
  const later = byGroup(start);
  const earlier = byGroup(after);
  for (const one of later) {
    if (one.kind === (forPromotion ? "promote" : "start"))
      addWhere(one, earlier, ({ kind, node }) => kind === up && (!here || node === one.node));
    if (one.kind !== (forPromotion ? "demote" : "stop")) continue;
    for (const other of earlier)
      if (other.kind === down && (!here || other.node === one.node)) other.after.add(one.id);
  }
}

/** Groups that must be kept apart are never on the same node or site, not even while one of them moves. */
function orderApart(byGroup: ByGroup, situation: Situation): void {
  for (const one of situation.colocations) {
    if (!isStrictlyApart(one)) continue;
    const both = one.names.map((name) => byGroup(name));
    for (const [comes, goes] of [both, both.toReversed()]) {
      for (const start of comes ?? []) {
        const value = siteValue(start.node, one.by, situation);
        if (start.kind !== "start" || value === undefined) continue;
        addWhere(
          start,
          goes ?? [],
          ({ kind, node }) => kind === "stop" && siteValue(node, one.by, situation) === value,
        );
      }
    }
  }
}
