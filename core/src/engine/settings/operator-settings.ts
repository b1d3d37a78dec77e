// The change of the cluster state that an operator's request stands for, and whether it can be made.
import {
  advised,
  type ClusterRecord,
  type GroupView,
  type OperatorRequest,
  type PlacementGroup,
  type PlacementRules,
  type RecordChange,
} from "../../ports/index.js";
import { outlooksOf } from "../forecast/by-rules.js";
import { refusalOf } from "../forecast/outlook.js";
import { cannotServe, firstOnes } from "../reason.js";
import { isLeftAlone } from "../rules/allocation.js";
import { finished, placing, whyNotPlaced } from "../rules/place.js";
import { groupNames, type PlacementState, type Situation, situationOf } from "../rules/situation.js";

/** The group, or its copies. `name` may be that of a resource. */
export function viewsOf(name: string, groups: readonly GroupView[]): readonly GroupView[] {
  return groups.filter(
    ({ key, copyOf, resources }) =>
      key === name || copyOf === name || resources.some((resource) => resource.name === name),
  );
}

// Converts requests that exist for groups with a home node into changes of the record. With placement by rules, a group that was only moved would
// return at once.

/** The node that would get a group if it had to leave the one where it runs. */
export type Successor = (group: string, from: string) => string | Refusal;

/** Undefined: the request does not concern the record. */
export function recordedBy(
  request: OperatorRequest,
  self: string,
  groups: () => readonly GroupView[],
  successorOf: Successor,
): RecordChange | Refusal | undefined {
  switch (request.kind) {
    case "record":
      return request.change;
    case "standby":
      if (request.set === "all") return { kind: "mode", node: self, mode: "standby" };
      return {
        refused: `groups have no home node here; \`systole move GROUP NODE\` moves one, \`systole node standby\` all`,
      };
    case "takeover":
      if (request.set === "foreign")
        return { refused: `groups have no home node here; ${advised`systole move GROUP ${self}`} takes one` };
      return { kind: "mode", node: self, mode: "online" };
    case "move":
      return moved(request, groups(), successorOf);
    case "cleanup":
    case "restart":
    case "fence":
    case "fence-confirm":
    case "stop":
      return undefined;
  }
}

/** Without a target, a group goes to its successor, and a primary to its only standby. */
function moved(
  { group, to, forMs }: Extract<OperatorRequest, { readonly kind: "move" }>,
  groups: readonly GroupView[],
  successorOf: Successor,
): RecordChange | Refusal {
  const meant = viewsOf(group, groups);
  // A resource of several groups stands for the last, as in `groupNames`.
  const { key = group, copyOf: name = key, owner } = meant.at(-1) ?? {};
  const moveTo = (node: string): RecordChange => ({
    kind: "wish",
    wish: { kind: "move", group: name, node, ...(forMs !== undefined && { forMs }) },
  });
  if (to !== undefined) return moveTo(to);
  if (meant.length === 0) return unknownGroup(group, new Set(groups.map((one) => one.copyOf ?? one.key)));
  if (meant.some(({ copyOf }) => copyOf !== undefined)) {
    const spare = meant.filter(({ promotable, role, state }) => promotable && !role && state === "started");
    const [only] = spare;
    if (only !== undefined && spare.length === 1) return moveTo(only.home);
    const advice = meant[0]?.promotable
      ? `${advised`systole move ${group} NODE`} promotes the replica on one`
      : `${advised`systole ban ${group} NODE`} keeps it from one`;
    return { refused: `${group} runs on many nodes; ${advice}` };
  }
  if (owner === undefined)
    return { refused: `${group} runs nowhere, so it cannot be moved away; name a node` };
  const next = successorOf(name, owner);
  return typeof next === "string" ? moveTo(next) : next;
}

interface Refusal {
  readonly refused: string;
}

/** Checks whether a requested change is possible, and replaces names of resources by the names of their groups. */
export function judgeChange(
  change: RecordChange,
  rules: PlacementRules,
  record: ClusterRecord,
): RecordChange | Refusal {
  switch (change.kind) {
    case "mode":
    case "attribute": {
      // An operator may remove the mode or an attribute of a node that was deleted.
      const removes = change.kind === "mode" ? change.mode === "online" : change.value === undefined;
      const isRecorded = Object.hasOwn(
        change.kind === "mode" ? record.modes : record.attributes,
        change.node,
      );
      return removes && isRecorded ? change : (nodeProblem(change.node, rules) ?? change);
    }
    case "clear":
    case "disable":
    case "maintenance": {
      if (change.group === undefined) return change;
      // A group that was disabled may have left the configuration since.
      if (change.kind === "disable" && record.disabled?.includes(change.group) === true) return change;
      const group = groupNamed(change.group, rules);
      return "refused" in group ? group : { ...change, group: group.name };
    }
    case "revoke": {
      const group = groupNamed(change.wish.group, rules);
      return "refused" in group ? group : { ...change, wish: { ...change.wish, group: group.name } };
    }
    case "wish": {
      const group = groupNamed(change.wish.group, rules);
      if ("refused" in group) return group;
      const { node, kind, role } = change.wish;
      if (role !== undefined && group.promotable === undefined)
        return {
          refused: `${group.name} is not promotable; ${advised`systole ban ${group.name} ${node}`} keeps it off the node`,
        };
      const problem =
        nodeProblem(node, rules) ?? (kind === "move" ? moveProblem(group, node, record) : undefined);
      return problem ?? { kind: "wish", wish: { ...change.wish, group: group.name } };
    }
    case "cluster-attribute":
    case "failures":
    case "members":
    case "choose":
    case "value":
    case "barrier":
    case "configuration":
      return change;
  }
}

function groupNamed(name: string, { groups }: PlacementRules): PlacementGroup | Refusal {
  const key = groupNames(groups).get(name);
  const group = groups.find((one) => one.name === key);
  return group ?? unknownGroup(name, new Set(groups.map((one) => one.name)));
}

function unknownGroup(name: string, groups: ReadonlySet<string>): Refusal {
  const known = firstOnes([...groups]).join(", ") || "none";
  return { refused: `there is no group or resource ${name}; the groups are ${known}` };
}

function nodeProblem(name: string, { nodes }: PlacementRules): Refusal | undefined {
  if (nodes.some((node) => node.name === name)) return undefined;
  return { refused: `there is no node ${name}; the nodes are ${nodes.map((node) => node.name).join(", ")}` };
}

/** Refuses a move that could never be carried out. */
function moveProblem(
  { name, never, clone, promotable }: PlacementGroup,
  node: string,
  { modes }: ClusterRecord,
): Refusal | undefined {
  if (never?.includes(node) === true)
    return { refused: `${name} is never to run on ${node}: its configuration says so` };
  if (clone !== undefined && promotable === undefined)
    return {
      refused: `${name} runs on many nodes, and is not moved; ${advised`systole ban ${name} NODE`} keeps it from one`,
    };
  const mode = modes[node];
  return mode === undefined
    ? undefined
    : { refused: `${node} is in ${mode}; ${advised`systole node online ${node}`} ends that` };
}

// Checks whether a change can take effect now. If maintenance or the lack of a suitable node prevents it, it is refused before it is recorded;
// otherwise it would take effect later, although the operator was told that it cannot.

/** The state of the cluster as if the change had been made. */
interface Changed {
  readonly rules: PlacementRules;
  readonly state: PlacementState;
  readonly record: ClusterRecord;
}

/** Why the change cannot take effect, as a sentence. Undefined: it can. */
export function obstacleTo(change: RecordChange, changed: Changed): string | undefined {
  if (change.kind === "mode" && change.mode === "standby")
    return refusalToVacate(changed, { node: change.node });
  if (change.kind === "disable" && change.on) return whyItStays(changed, { group: change.group });
  if (change.kind !== "wish") return undefined;
  const { kind, group, node } = change.wish;
  if (kind === "ban") return refusalToVacate(changed, { group, node });
  const { rules, state, record } = changed;
  const standing = state.nodes.find(({ name }) => name === node)?.standing;
  // A node that is joining will be able to take the group soon.
  if (standing === "standby" && record.modes[node] === undefined) return undefined;
  // Placement takes such a node as a last resort, but the group would gain nothing there.
  const obstacle = state.obstacles?.find((one) => one.group === group && one.node === node);
  const isThere = state.running.some((one) => one.group === group && one.node === node);
  const unfit = obstacle && !isThere ? cannotServe(node, obstacle.reason).text : undefined;
  const why = whyNotPlaced(rules, state, group, node) ?? unfit;
  if (why === undefined) return undefined;
  return (
    whyItStays(changed, { group }) ??
    `${group} cannot ${isPromotable(group, rules) ? "be promoted" : "run"} on ${node}: ${why}`
  );
}

/** `changed`: the state in which the group is banned from its node. */
export function successorIn(changed: Changed, group: string, from: string): string | Refusal {
  const refused = refusalToVacate(changed, { group, node: from });
  if (refused !== undefined) return { refused };
  const { instances } = finished(placing(changed.rules, changed.state));
  return instances.find((one) => one.group === group)?.node ?? noSuccessor(group, from);
}

export function noSuccessor(group: string, from: string): Refusal {
  return {
    refused: `${group} stays on ${from}, because no other node can run it; \`systole status\` shows the nodes and the bans`,
  };
}

/**
 * Whether the rules would move a group away from `node` at once, or when the delay of its failback is over. A former primary is not rated until it
 * has caught up, so a copy without a rating counts with the one in `earlier`.
 */
export function wouldLeave(
  { rules, state }: Omit<Changed, "record">,
  { group, node }: { readonly group: string; readonly node: string },
  earlier: PlacementState["promotion"],
): boolean {
  const nodes = state.nodes.map((one) => ({ ...one, onlineSinceMs: -Infinity }));
  const rated = state.promotion.filter(({ score }) => score >= 0);
  const unrated = earlier.filter(
    (one) => !rated.some((now) => now.group === one.group && now.node === one.node),
  );
  return (
    whyNotPlaced(rules, { ...state, nodes, promotion: [...rated, ...unrated] }, group, node) !== undefined
  );
}

function isPromotable(group: string, { groups }: PlacementRules): boolean {
  return groups.some(({ name, promotable }) => name === group && promotable !== undefined);
}

/** Asks the forecast about the groups that a standby or a ban takes from a node. */
function refusalToVacate(
  changed: Changed,
  of: { readonly group?: string; readonly node: string },
): string | undefined {
  const { rules, state } = changed;
  const situation = situationOf(rules, state);
  if (!hasBlockers(situation)) return undefined;
  const { instances } = finished(placing(rules, state));
  const stays = whyItStays(changed, of, instances);
  if (stays !== undefined) return stays;
  for (const [group, outlook] of outlooksOf(instances, situation)) {
    const isHere = ({ node }: { readonly node: string }): boolean => node === of.node;
    const isServed = situation.runningOf(group).some(isHere) && !situation.obstaclesOf(group).some(isHere);
    const isMeant = group === (of.group ?? group) && situation.rulesOf(group)[0]?.clone === undefined;
    const refusal = isServed && isMeant ? refusalOf(group, outlook) : undefined;
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

/** Without any, the groups need not be placed in order to judge a change, which takes long with many. */
function hasBlockers(situation: Situation): boolean {
  const { obstacles = [], nodes, running } = situation.state;
  if (obstacles.length > 0 || nodes.some(({ standing }) => standing === "unreachable")) return true;
  return running.some((one) => isLeftAlone(one, situation));
}

/** Why the first matching group that is in maintenance cannot move. */
function whyItStays(
  { rules, state, record }: Changed,
  of: { readonly group?: string; readonly node?: string },
  instances = hasBlockers(situationOf(rules, state)) ? finished(placing(rules, state)).instances : [],
): string | undefined {
  for (const { group, node, leftAlone, why } of instances) {
    const isMeant = group === (of.group ?? group) && node === (of.node ?? node);
    if (leftAlone && isMeant && node !== undefined)
      return `${group} stays on ${node}: ${maintenanceOf(group, node, record) ?? why}`;
  }
  return undefined;
}

/** Which maintenance applies to the group, and how to end it. */
export function maintenanceOf(
  group: string,
  node: string,
  { maintenance, modes }: ClusterRecord,
): string | undefined {
  if (maintenance === "cluster")
    return "the whole cluster is in maintenance; `systole maintenance off` ends that";
  if (maintenance.includes(group))
    return `it is in maintenance; ${advised`systole maintenance off ${group}`} ends that`;
  if (modes[node] === "maintenance")
    return `${node} is in maintenance; ${advised`systole node online ${node}`} ends that`;
  return undefined;
}
