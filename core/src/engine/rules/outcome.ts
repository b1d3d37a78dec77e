// The result of a placement: where each instance should run and why, and the actions that lead there.
import { type GroupCause, MUST_SCORE, type PlannedAction } from "../../ports/index.js";
import { allOf, because, NO_OTHER_NODE, joined, type Reason } from "../reason.js";
import { isUsable } from "./colocation.js";
import { compareScores, NO_SCORE, type NodeScore } from "./node-scores.js";
import { type InstanceRole, isClone, type NodeStanding, type Situation } from "./situation.js";
import type { Allotted, Slot } from "./allotted.js";

export interface PlacedInstance {
  readonly group: string;
  readonly instance: number;
  /** Undefined: the instance should not run. */
  readonly node: string | undefined;
  readonly role: InstanceRole;
  /** Nothing starts, stops or moves the instance. */
  readonly leftAlone: boolean;
  /** A sentence for operators. */
  readonly why: string;
  /** The same for programs. */
  readonly cause: GroupCause;
  /** Names of the nodes and groups that are involved. */
  readonly about: readonly string[];
  /** Set when fewer instances are promoted than configured and this one is not: the reason as a sentence. */
  readonly whyNotPromoted?: string;
}

export type PlacementActionKind = PlannedAction["kind"];

/** The id of an action on a copy names its instance: `start db:0 on alpha`. */
export interface PlacementAction extends Omit<PlannedAction, "handover"> {
  /** Absent for `fence`. */
  readonly instance?: number;
}

export interface Placement {
  /** Sorted by group and instance. */
  readonly instances: readonly PlacedInstance[];
  /** Sorted by id, without circles. Empty when everything is as it should be. */
  readonly actions: readonly PlacementAction[];
  /** When to compute the placement again even if nothing happens until then. Infinity: never. */
  readonly againAtMs: number;
}

/** Words for the state of a node in reasons. */
export const STANDINGS: Readonly<Record<NodeStanding, string>> = {
  online: "is online",
  standby: "is in standby",
  maintenance: "is in maintenance",
  unreachable: "is alive, and cannot be reached",
  unclean: "is offline, and must be fenced",
  lost: "is offline",
};

/** Why the instance is on this node and no other. */
export function whyThere(allotted: Allotted, slot: Slot, situation: Situation): Reason {
  const { held, group } = allotted;
  const { node } = slot;
  if (slot.leftAlone) return held ?? because("node-mode", [node], `it is left as it is on ${node}`);
  const moved = situation.wishes.some(
    (wish) => wish.kind === "move" && wish.group === group.name && wish.node === slot.node,
  );
  if (moved) return because("operator", [node], `an operator moved it to ${node}`);
  if (isClone(group)) return whyOneOf(allotted, slot);
  if (slot.runs !== undefined) return whyItStays(allotted, slot, situation);
  const left = situation.runningOf(group.name)[0];
  const best = whyBest(allotted, slot, situation);
  if (left === undefined) return best;
  const notThere =
    whyNotOn(left.node, allotted, situation) ??
    because("placement", [left.node], `its score on ${left.node} is lower`);
  return joined(`${notThere.text}, and ${best.text}`, notThere, best);
}

function whyOneOf({ group, scores }: Allotted, { node }: Slot): Reason {
  const max = group.clone?.max;
  const text =
    max === undefined
      ? "one of its instances runs on each node that it may run on"
      : `one of its ${max} instances runs on ${node}, which has score ${scoreText(scores.get(node))}`;
  return because("placement", [], text);
}

function scoreText(score: NodeScore = NO_SCORE): string {
  return score.score >= MUST_SCORE ? "a must" : String(score.score);
}

function whyItStays(allotted: Allotted, { node }: Slot, situation: Situation): Reason {
  const rivals = otherChoices(allotted, node, situation);
  if (rivals.length === 0) return because("placement", [], "it runs there, and no other node can run it");
  const own = scoreText(allotted.scores.get(node));
  return because("placement", [], `it stays on ${node} with score ${own} (${rivals.join(", ")})`);
}

function whyBest(allotted: Allotted, { node }: Slot, situation: Situation): Reason {
  const rivals = otherChoices(allotted, node, situation);
  if (rivals.length === 0) return because("placement", [node], `${node} was the only node that could run it`);
  const own = allotted.scores.get(node) ?? NO_SCORE;
  const isEqual = ([name, score]: readonly [string, NodeScore]): boolean =>
    name !== node && isUsable(name, situation) && compareScores(own, score) === 0;
  const text = [...allotted.scores].some(isEqual)
    ? `${node} was chosen from several equally good nodes`
    : `${node} had the highest score, ${scoreText(own)} (${rivals.join(", ")})`;
  return because("placement", [node], text);
}

/** At most three, the best first. */
function otherChoices({ scores }: Allotted, node: string, situation: Situation): readonly string[] {
  const others = [...scores].filter(
    ([name, { score }]) => name !== node && score >= 0 && isUsable(name, situation),
  );
  const sorted = others.toSorted(([, a], [, b]) => compareScores(a, b));
  const shown = sorted.slice(0, 3).map(([name, score]) => `${name} ${scoreText(score)}`);
  return sorted.length > 3 ? [...shown, `${sorted.length - 3} more, none higher`] : shown;
}

export function whyNowhere(allotted: Allotted, situation: Situation): Reason {
  const { held, slots } = allotted;
  if (held !== undefined) return held;
  const { state, rules } = situation;
  if (!state.quorum && rules.noQuorum === "freeze" && slots.length === 0)
    return because(
      "isolation",
      [],
      "there is no quorum, so nothing is started that does not run on this side",
    );
  const supposed = state.nodes.flatMap(({ name, isSupposedLost }) => (isSupposedLost === true ? name : []));
  const reasons = situation.nodes
    .filter(({ name }) => !supposed.includes(name))
    .flatMap(({ name }) => whyNotOn(name, allotted, situation) ?? []);
  const texts = reasons.map(({ text }) => text);
  const text = allOf(slots.length > 0 ? ["no further node can run it", ...texts] : texts) || NO_OTHER_NODE;
  const [first = because("placement", [], ""), ...others] = reasons;
  return joined(text, first, ...others);
}

/** Undefined: the group could run on the node. */
export function whyNotOn(node: string, { scores }: Allotted, situation: Situation): Reason | undefined {
  const standing = situation.standingOf(node);
  if (standing === "standby" && situation.state.nodes.find(({ name }) => name === node)?.isUnready === true)
    return because("node-mode", [node], `${node} is stopping, starting or isolated`);
  const isMode = standing === "standby" || standing === "maintenance";
  if (standing !== "online")
    return because(isMode ? "node-mode" : "node-lost", [node], `${node} ${STANDINGS[standing]}`);
  const found = scores.get(node);
  if (found === undefined) return because("configuration", [node], `${node} is not in the configuration`);
  if (found.barred !== undefined) return found.barred;
  return found.score < 0 ? because("placement", [node], `it avoids ${node} (${found.score})`) : undefined;
}
