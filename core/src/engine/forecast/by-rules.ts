// Runs the placement by rules on a supposed state, and reads from the result which groups would be served.
import type { PlacementRules } from "../../ports/index.js";
import { indexOf } from "../lookups.js";
import { cannotServe, NO_OTHER_NODE } from "../reason.js";
import { isMust } from "../rules/dependencies.js";
import { type PlacedInstance, STANDINGS } from "../rules/outcome.js";
import { placing } from "../rules/place.js";
import { type PlacementState, type Situation, situationOf } from "../rules/situation.js";
import { failedOn, type Outlook, type Placer, type Supposed, unserved } from "./outlook.js";

export function placerByRules(rules: PlacementRules, present: PlacementState): Placer {
  return {
    known: { ...present, nowMs: 0 },
    *place(supposed) {
      const state = supposedState(present, supposed);
      return outlooksOf((yield* placing(rules, state)).instances, situationOf(rules, state));
    },
  };
}

export function withoutNodes(lost: readonly string[], state: PlacementState): PlacementState {
  return {
    ...state,
    nodes: state.nodes.map((node) => (lost.includes(node.name) ? { ...node, standing: "lost" } : node)),
    running: state.running.filter(({ node }) => !lost.includes(node)),
  };
}

function supposedState(state: PlacementState, { gone, record, elections }: Supposed): PlacementState {
  const scoresOn = (node: string) =>
    elections.map(({ group, resource, nodes }) => ({
      group,
      resource,
      node,
      score: nodes.includes(node) ? 1 : -1,
    }));
  const nodes = state.nodes.map((node) => {
    const scores = scoresOn(node.name).map(
      ({ resource, score }) => [`replica.${resource}`, String(score)] as const,
    );
    const standing =
      node.standing === "online" || node.standing === "maintenance" ? record.modes[node.name] : undefined;
    return {
      ...node,
      standing: standing ?? node.standing,
      attributes: { ...node.attributes, ...Object.fromEntries(scores) },
    };
  });
  const promotion = [
    ...state.promotion.filter(({ group }) => !elections.some((one) => one.group === group)),
    ...nodes.flatMap(({ name }) => scoresOn(name)),
  ].filter(({ node }) => !gone.includes(node));
  const marked = nodes.map((node) => (gone.includes(node.name) ? { ...node, isSupposedLost: true } : node));
  return withoutNodes(gone, { ...state, nodes: marked, promotion, wishes: record.wishes });
}

/** By the name of each group. */
export function outlooksOf(
  instances: readonly PlacedInstance[],
  situation: Situation,
): ReadonlyMap<string, Outlook> {
  const instancesOf = indexOf(instances, ({ group }) => [group]);
  return new Map(
    situation.groups.map(({ name }) => {
      const needs = [...situation.needsOf(name), ...situation.promotionNeedsOf(name)]
        .filter(isMust)
        .map(({ after }) => after);
      return [name, { ...outlookOf(name, instancesOf(name), situation), needs }];
    }),
  );
}

function outlookOf(group: string, instances: readonly PlacedInstance[], situation: Situation): Outlook {
  const [{ promotable, resources = [] } = {}] = situation.rulesOf(group);
  const placed = instances.flatMap(({ node = [], role }) =>
    promotable === undefined || role === "promoted" ? node : [],
  );
  const obstacles = situation.obstaclesOf(group);
  const hasFailed = (node: string): boolean =>
    situation.failures.some(
      (one) => one.node === node && one.start === true && resources.some(({ name }) => name === one.resource),
    );
  // Placement takes such nodes as a last resort.
  const nodes = placed.filter((node) => !hasFailed(node) && !obstacles.some((one) => one.node === node));
  if (nodes.length > 0) return { nodes };
  const [next] = placed;
  const obstacle = obstacles.find(({ node }) =>
    next === undefined ? situation.standingOf(node) === "online" : node === next,
  );
  if (obstacle !== undefined) return unserved("obstacle", cannotServe(obstacle.node, obstacle.reason).text);
  if (next !== undefined) return failedOn(next);
  const isRated = (node: string): boolean =>
    situation.state.promotion.some((one) => one.group === group && one.node === node);
  const fresh = instances.find(
    ({ node }) => node && !isRated(node) && !situation.runningOf(group).some((one) => one.node === node),
  );
  if (fresh !== undefined)
    return unserved(
      "uncertain",
      `${fresh.node} has no instance yet, whose agent could say that it may be promoted`,
    );
  const unheard = situation.state.nodes.find(({ standing }) => standing === "unreachable");
  if (unheard !== undefined) return unserved("obstacle", `${unheard.name} ${STANDINGS.unreachable}`);
  const held = instances.find(({ node = "" }) => situation.standingOf(node) === "maintenance");
  if (held !== undefined) return unserved("placement", `${held.node} ${STANDINGS.maintenance}`);
  const [first] = instances;
  return unserved("placement", first?.whyNotPromoted ?? first?.why ?? NO_OTHER_NODE);
}
