// Computes where every group should run. A pure function of the rules and the state of the cluster, so every node gets the same result.
import type { PlacementConstraint, PlacementRules } from "../../ports/index.js";
import { type Index, indexOf, isAmong } from "../lookups.js";
import { because, type Reason } from "../reason.js";
import { actionsOf, type InstanceStep } from "./actions.js";
import { Allocation, isLeftAlone, NO_PROMOTION, slotsFor, type Work } from "./allocation.js";
import { isMust } from "./dependencies.js";
import { type Blocked, hasNeeded, withNeedsMet } from "./needs.js";
import { promotionScoreOf } from "./node-scores.js";
import { type PlacedInstance, type Placement, whyNotOn, whyNowhere, whyThere } from "./outcome.js";
import {
  beyondReach,
  compareNames,
  type InstanceRole,
  type PlacementState,
  type RunningInstance,
  type Situation,
  situationOf,
  withRunning,
} from "./situation.js";
import { PLACEMENT_LIMITS } from "../limits.js";
import type { Allotted, Slot } from "./allotted.js";

/** Expects rules without contradictions (`contradictionsIn`). With others it still returns a result in which no action waits for itself. */
export function place(rules: PlacementRules, state: PlacementState): Placement {
  return placements(situationOf(rules, state))(new Set());
}

/** A placement without its actions. */
export type Places = Omit<Placement, "actions">;

/** As `place`, for a caller that has other duties meanwhile. */
export function* placing(rules: PlacementRules, state: PlacementState): Work<Places> {
  const situation = situationOf(rules, state);
  return yield* placesOf(yield* settledDecision(situation), situation);
}

export function finished<Result>(work: Work<Result>): Result {
  for (;;) {
    const next = work.next();
    if (next.done === true) return next.value;
  }
}

function* placesOf({ all, blocked, againAtMs }: Decision, situation: Situation): Work<Places> {
  const instances: PlacedInstance[] = [];
  for (const allotted of all) {
    instances.push(...instancesOf(allotted, blocked, situation));
    yield 1;
  }
  return { instances, againAtMs: Math.min(situation.againAtMs, againAtMs) };
}

/** Decides once. The result lists the actions if the groups in `handedOver` move without interruption, so that no group restarts because of them. */
export function placements(situation: Situation): (handedOver: ReadonlySet<string>) => Placement {
  const decision = finished(settledDecision(situation));
  const { all, blocked } = decision;
  const { instances, againAtMs } = finished(placesOf(decision, situation));
  const byGroup = indexOf(instances, ({ group }) => [group]);
  const known = [...all, ...orphansIn(situation)];
  return (handedOver) => {
    const steps = known.flatMap((allotted) => stepsOfGroup(allotted, blocked, situation));
    restartDependents(steps, known, handedOver, situation);
    return {
      instances,
      actions: actionsOf(steps, situation, (step) => whyStep(step, byGroup, situation)),
      againAtMs,
    };
  };
}

/** Why a group is not placed on a node, as a sentence. Undefined: it is, or the group does not exist. */
export function whyNotPlaced(
  rules: PlacementRules,
  state: PlacementState,
  group: string,
  node: string,
): string | undefined {
  const situation = situationOf(rules, state);
  const { all, blocked } = finished(settledDecision(situation));
  const allotted = all.find((one) => one.group.name === group);
  if (allotted === undefined) return undefined;
  const there = allotted.slots.find((slot) => slot.node === node);
  if (there !== undefined) return blocked.get(there)?.text ?? whyNotPromoted(allotted, node, situation);
  const [elsewhere] = allotted.slots;
  const other = elsewhere && whyThere(allotted, elsewhere, situation);
  return (whyNotOn(node, allotted, situation) ?? other ?? whyNowhere(allotted, situation)).text;
}

/** A promotable group is placed where it is promoted. */
function whyNotPromoted(
  { group, slots, promotion }: Allotted,
  node: string,
  situation: Situation,
): string | undefined {
  const promoted = slots.filter(({ instance }) => promotion.promoted.has(instance)).map((slot) => slot.node);
  if (group.promotable === undefined || promoted.includes(node)) return undefined;
  const { barred } = promotionScoreOf(group, node, situation);
  if (barred !== undefined) return barred.text;
  const obstacle = situation.colocations
    .filter((one) => one.kind === "together" && isMust(one) && one.names[0] === group.name)
    .flatMap(({ names: [, follower] }) => situation.obstaclesOf(follower))
    .find((one) => one.node === node);
  if (obstacle !== undefined)
    return `that node cannot serve a group that runs with the promoted instance (${obstacle.reason})`;
  const score =
    situation.state.promotion.find((one) => one.group === group.name && one.node === node)?.score ?? -1;
  return score < 0
    ? `its agent does not allow a promotion there, for example because the instance is not up to date`
    : `a group that runs with the promoted instance cannot run there, or was moved to another node`;
}

function instancesOf(allotted: Allotted, blocked: Blocked, situation: Situation): readonly PlacedInstance[] {
  const { group, slots, promotion } = allotted;
  const placed = slots.map((slot): PlacedInstance => {
    const { instance, leftAlone, runs } = slot;
    const common = { group: group.name, instance, leftAlone };
    const reason = blocked.get(slot);
    if (reason !== undefined) return { ...common, node: undefined, role: "started", ...reasonFields(reason) };
    const promoted = leftAlone ? runs?.role === "promoted" : promotion.promoted.has(instance);
    return {
      ...common,
      node: slot.node,
      role: promoted ? "promoted" : "started",
      ...reasonFields(whyThere(allotted, slot, situation)),
      ...(!promoted && promotion.why !== undefined && { whyNotPromoted: promotion.why }),
    };
  });
  return [...placed, ...unplaced(allotted, situation)];
}

function reasonFields({ text, cause, about }: Reason): Pick<PlacedInstance, "why" | "cause" | "about"> {
  return { why: text, cause, about };
}

function unplaced(allotted: Allotted, situation: Situation): readonly PlacedInstance[] {
  const { group, slots } = allotted;
  const taken = new Set(slots.map(({ instance }) => instance));
  const count = allotted.room;
  const free = Array.from({ length: count }, (_, instance) => instance).filter((one) => !taken.has(one));
  return free.slice(0, Math.max(0, count - taken.size)).map((instance) => ({
    group: group.name,
    instance,
    node: undefined,
    role: "started",
    leftAlone: situation.inMaintenance.has(group.name),
    ...reasonFields(whyNowhere(allotted, situation)),
  }));
}

function whyStep(step: InstanceStep, byGroup: Index<PlacedInstance>, situation: Situation): string {
  if (step.restart !== undefined) return step.restart;
  const { name } = step.allotted.group;
  const own = byGroup(name).find((one) => one.instance === step.instance);
  return own?.why ?? whyNowhere(step.allotted, situation).text;
}

/**
 * Groups influence each other's scores, so a placement may lead to another one after it was carried out. `settledDecision` repeats the decision until
 * nothing would move any more, and uses that result, so that no group moves twice or for ever.
 */
interface Decision {
  readonly all: readonly Allotted[];
  readonly blocked: Blocked;
  readonly againAtMs: number;
}

function* settledDecision(situation: Situation): Work<Decision> {
  const first = yield* decide(situation);
  const decisions = [first];
  const seen = [textOf(situation)];
  for (let last = first; decisions.length < PLACEMENT_LIMITS.placementRounds;) {
    const next = withRunning(situation, runningAfter(last, situation));
    const round = seen.indexOf(textOf(next));
    // The decisions repeat in a circle. If the cluster is already in one of those states it stays there; otherwise it goes to the state in which the
    // circle begins.
    if (round >= 0)
      return onto(situation, decisions[round === 0 ? decisions.length - 1 : round - 1] ?? first);
    seen.push(textOf(next));
    last = yield* decide(next);
    decisions.push(last);
  }
  return onto(situation, decisions.at(-1) ?? first);
}

function* decide(situation: Situation): Work<Decision> {
  const allocation = new Allocation(situation);
  const met = withNeedsMet(yield* allocation.allotAll(), situation);
  yield situation.groups.length;
  return { ...met, againAtMs: allocation.againAtMs };
}

/** The instances that run after the decision was carried out as far as is possible now. */
function runningAfter({ all, blocked }: Decision, { state }: Situation): readonly RunningInstance[] {
  const able = all.filter(({ group }) => !isAmong(group.name, state.waiting));
  return able.flatMap(({ group, slots, promotion }) =>
    slots
      .filter((slot) => !blocked.has(slot))
      .map(({ node, instance, runs, leftAlone }): RunningInstance => {
        if (leftAlone && runs !== undefined) return runs;
        return {
          group: group.name,
          instance,
          node,
          role: promotion.promoted.has(instance) ? "promoted" : "started",
        };
      }),
  );
}

/** Describes where groups run. Leaves out the numbers of instances and failures, which do not influence where groups go. */
function textOf(situation: Situation): string {
  const each = situation.groups.flatMap(({ name }) =>
    situation
      .runningOf(name)
      .filter(({ node }) => situation.standingOf(node) !== "unclean")
      .map(({ node, role }) => `${name} ${node} ${role}`),
  );
  return each.toSorted(compareNames).join("\n");
}

/** Applies the decision to the instances that run now. */
function onto(situation: Situation, decision: Decision): Decision {
  const all = decision.all.map((allotted): Allotted => {
    const { group, slots, promotion } = allotted;
    const running = situation.runningOf(group.name);
    const kept = slots.filter(({ leftAlone }) => leftAlone).flatMap(({ runs }) => runs ?? []);
    const open = slots.filter(({ leftAlone }) => !leftAlone).map(({ node }) => node);
    const real = slotsFor(kept, open, running, beyondReach(group.name, situation));
    return { ...allotted, slots: real, promotion: { ...promotion, promoted: promotedIn(real, allotted) } };
  });
  return { ...withNeedsMet(all, situation), againAtMs: decision.againAtMs };
}

/** As many promoted instances per node as decided, preferring those that are promoted already. */
function promotedIn(real: readonly Slot[], { slots, promotion }: Allotted): ReadonlySet<number> {
  const left = slots.filter(({ instance }) => promotion.promoted.has(instance)).map(({ node }) => node);
  const promoted = new Set<number>();
  const isPromoted = ({ runs }: Slot): boolean => runs?.role === "promoted";
  const open = real.filter((slot) => !slot.leftAlone || isPromoted(slot));
  const sorted = open.toSorted((a, b) => Number(isPromoted(b)) - Number(isPromoted(a)));
  for (const { node, instance } of sorted) {
    const place = left.indexOf(node);
    if (place < 0) continue;
    left.splice(place, 1);
    promoted.add(instance);
  }
  return promoted;
}

// Running groups that were removed from the rules. They are stopped on every node, unless they are left alone.

const GONE = because("configuration", [], "it was removed from the configuration");

/** Sorted by name. */
function orphansIn(situation: Situation): readonly Allotted[] {
  const known = new Set(situation.groups.map(({ name }) => name));
  const names = new Set(situation.state.running.map(({ group }) => group).filter((name) => !known.has(name)));
  return [...names].toSorted().map((name) => {
    const running = situation.runningOf(name);
    return {
      // Treated as a clone, so that the instances on several nodes can be told apart.
      group: { name, resources: [], ...(running.length > 1 ? { clone: {} } : {}) },
      slots: slotsFor(
        running.filter((one) => isLeftAlone(one, situation)),
        [],
        running,
      ),
      promotion: NO_PROMOTION,
      scores: new Map(),
      held: GONE,
      room: 0,
    };
  });
}

function stepsOfGroup(allotted: Allotted, blocked: Blocked, situation: Situation): readonly InstanceStep[] {
  const { group, slots, promotion } = allotted;
  const running = situation.runningOf(group.name);
  const wanted = slots.filter((slot) => !blocked.has(slot));
  const roleOf = ({ instance }: Slot): InstanceRole =>
    promotion.promoted.has(instance) ? "promoted" : "started";
  const before = running.map((runs): InstanceStep => {
    const slot = wanted.find((one) => one.runs === runs);
    const leftAlone = slot?.leftAlone === true;
    return {
      allotted,
      instance: runs.instance,
      node: runs.node,
      from: runs.role,
      to: leftAlone ? runs.role : slot === undefined ? undefined : roleOf(slot),
      restart: slot === undefined || leftAlone ? undefined : failedText(runs),
      fenced: situation.standingOf(runs.node) === "unclean",
      leftAlone,
      slot,
    };
  });
  const fresh = wanted
    .filter(({ runs }) => runs === undefined)
    .map((slot): InstanceStep => ({
      allotted,
      instance: slot.instance,
      node: slot.node,
      from: undefined,
      to: roleOf(slot),
      restart: undefined,
      fenced: false,
      leftAlone: false,
      slot,
    }));
  return [...before, ...fresh];
}

function failedText({ condition, node }: RunningInstance): string | undefined {
  return condition === "failed" ? `it failed on ${node}, and is restarted there` : undefined;
}

/** Restarts instances whose dependency is restarted, unless another instance that they can depend on keeps running. */
function restartDependents(
  steps: readonly InstanceStep[],
  all: readonly Allotted[],
  handedOver: ReadonlySet<string>,
  situation: Situation,
): void {
  const byName = new Map(all.map((one) => [one.group.name, one]));
  const bySlot = new Map(
    steps.flatMap((step) => (step.slot === undefined ? [] : [[step.slot, step] as const])),
  );
  const byGroup = indexOf(steps, ({ allotted }) => [allotted.group.name]);
  const musts = situation.starts.filter((one) => isMust(one) && one.forPromotion !== true);
  for (let changed = true; changed;) {
    changed = false;
    for (const one of musts) {
      const { start, after, role } = one;
      for (const step of byGroup(start)) {
        if (!isRestartable(step)) continue;
        if (
          hasNeeded(step.slot, one, byName, situation, (slot, needed) =>
            goesOn(bySlot.get(slot), needed, handedOver),
          )
        )
          continue;
        step.restart = `${after}, which it starts after, is ${role === "promoted" ? "promoted" : "started"} again`;
        changed = true;
      }
    }
  }
}

function isRestartable(step: InstanceStep): step is InstanceStep & { readonly slot: Slot } {
  const stays = step.from !== undefined && step.to !== undefined;
  return stays && !step.leftAlone && step.restart === undefined && step.slot !== undefined;
}

function goesOn(
  step: InstanceStep | undefined,
  role: PlacementConstraint["role"],
  handedOver: ReadonlySet<string>,
): boolean {
  if (step !== undefined && handedOver.has(step.allotted.group.name)) return true;
  if (step === undefined || step.from === undefined || step.to === undefined) return false;
  if (step.restart !== undefined) return false;
  return role !== "promoted" || (step.from === "promoted" && step.to === "promoted");
}
