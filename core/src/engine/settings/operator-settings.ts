// Requests of operators that change the cluster record. Each is answered once, within a bounded time: when the cluster has reached the state that
// follows from the change, or with the reason why not.
import type {
  ClusterRecord,
  GroupView,
  OperatorRequest,
  PlacementGroup,
  PlacementRules,
  PolicyOutput,
  PolicyView,
  RecordChange,
  RecordStamp,
} from "../../ports/index.js";
import { outlooksOf } from "../forecast/by-rules.js";
import { refusalOf } from "../forecast/outlook.js";
import { type Answer, PendingRequests } from "../operator-requests.js";
import { cannotServe, everyNodeBut, firstOnes } from "../reason.js";
import type { RecordKeeper } from "../record/record-keeper.js";
import { isLeftAlone } from "../rules/allocation.js";
import { finished, placing, whyNotPlaced } from "../rules/place.js";
import { groupNames, type PlacementState, type Situation, situationOf } from "../rules/situation.js";

/** A cluster also counts as stable while a group waits for news of another node. So a request has failed only if that lasts. */
const FAILED_AFTER_MS = 2000;

interface Wanted {
  readonly change: RecordChange;
  readonly ticket: number;
  /** The version of the record that contains the change. Undefined: not recorded yet. */
  stamp: RecordStamp | undefined;
  changed: boolean;
  /** Set while the cluster is stable, and not in the wanted state. */
  failsAtMs?: number | undefined;
}

export interface Reached {
  /** The version of the record according to which all groups are claimed. */
  readonly settled: number;
  /** The version whose configuration every living node uses. */
  readonly followed: number;
  /** The version that every node has, apart from the `absent` ones. */
  readonly known: number;
  /** Nodes that this one does not reach. */
  readonly absent: readonly string[];
}

export interface RecordRequestsInit {
  readonly keeper: RecordKeeper;
  readonly timeoutMs: number;
  readonly emit: (output: PolicyOutput) => void;
}

export class RecordRequests {
  private readonly requests: PendingRequests<Wanted>;

  constructor(private readonly init: RecordRequestsInit) {
    this.requests = new PendingRequests(init.emit);
  }

  ask(id: number, change: RecordChange, nowMs: number): void {
    const full = this.requests.whyFull();
    if (full !== undefined) return this.requests.refuse(id, full);
    const { keeper, timeoutMs } = this.init;
    const ticket = keeper.change(change, nowMs);
    this.requests.add(id, { change, ticket, stamp: undefined, changed: false }, nowMs + timeoutMs);
  }

  /** Takes over a request whose change is recorded already. */
  follow(id: number, recorded: Omit<Wanted, "ticket">, untilMs: number): void {
    this.requests.add(id, { ...recorded, ticket: 0 }, untilMs);
  }

  refuse(id: number, reason: string): void {
    this.requests.refuse(id, reason);
  }

  /** `view` returns the state of the cluster as this node sees it, and is called only when needed. */
  advance(reached: Reached, view: () => PolicyView, nowMs: number): void {
    this.requests.advance((wanted, isLate) => this.judge(wanted, reached, view, isLate, nowMs), nowMs);
  }

  isEmpty(): boolean {
    return this.requests.isEmpty();
  }

  deadline(): number {
    const failuresMs = this.requests.items().map(({ failsAtMs = Infinity }) => failsAtMs);
    return Math.min(this.requests.deadline(), ...failuresMs);
  }

  private judge(
    wanted: Wanted,
    reached: Reached,
    view: () => PolicyView,
    isLate: boolean,
    nowMs: number,
  ): Answer | undefined {
    const { change } = wanted;
    if (wanted.stamp === undefined) {
      const outcome = this.init.keeper.outcome(wanted.ticket);
      if (outcome === undefined) return undefined;
      if (outcome.stamp === undefined) return outcome;
      wanted.stamp = outcome.stamp;
      wanted.changed = outcome.changed === true;
    }
    const followed = change.kind === "configuration" ? reached.followed : reached.known;
    const seen = Math.min(reached.settled, followed) >= wanted.stamp.version ? view() : undefined;
    const rests = seen?.stable === true || (seen !== undefined && beginsMaintenance(change));
    const outcome = rests ? outcomeOf(change, seen.groups, reached.absent) : undefined;
    if (outcome?.ok === true) {
      const reason = [outcome.reason, ...remarksOn(change, seen?.groups ?? [])].join("; ");
      return { ok: true, reason, changed: wanted.changed };
    }
    wanted.failsAtMs = outcome && (wanted.failsAtMs ?? nowMs + FAILED_AFTER_MS);
    if (nowMs < (wanted.failsAtMs ?? Infinity) && !isLate) return undefined;
    const why = outcome?.reason ?? seen?.why ?? "not every group is where it should be";
    const inTime = outcome === undefined ? " in time" : "";
    const reason = `it is recorded, and was not carried out${inTime}: ${why}; it is carried out as soon as possible${howToRevoke(change)}`;
    return { ok: false, reason, mayStillHappen: true };
  }
}

/** Setting maintenance does not stop a group from failing repeatedly, so it does not have to wait for a stable cluster. */
function beginsMaintenance(change: RecordChange): boolean {
  return change.kind === "maintenance" ? change.on : change.kind === "mode" && change.mode === "maintenance";
}

/** How an operator can revoke the change. */
function howToRevoke(change: RecordChange): string {
  if (change.kind === "wish") return `, unless \`systole clear ${change.wish.group}\` ends it`;
  if (change.kind === "disable" && change.on) return `, unless \`systole enable ${change.group}\` ends it`;
  if (change.kind === "mode" && change.mode !== "online")
    return `, unless \`systole node online ${change.node}\` ends it`;
  return "";
}

/** The result of a change once the cluster is stable. */
function outcomeOf(change: RecordChange, groups: readonly GroupView[], absent: readonly string[]): Answer {
  switch (change.kind) {
    case "mode":
      if (!absent.includes(change.node)) return modeOutcome(change.node, change.mode, groups);
      return {
        ok: true,
        reason: `${change.node} is not heard; it will be ${MODES[change.mode]} when it returns`,
      };
    case "maintenance": {
      const what = change.group ?? "the whole cluster";
      return {
        ok: true,
        reason: change.on ? `${what} is in maintenance` : `${what} is no longer in maintenance`,
      };
    }
    case "wish": {
      const { kind, group: name, node, role: banned } = change.wish;
      const named = viewsOf(name, groups);
      const promotes =
        (kind === "move" || banned !== undefined) && named.some(({ promotable }) => promotable);
      const meant = promotes ? named.filter(({ role }) => role === "promoted") : named;
      const owners = meant.flatMap(({ owner }) => owner ?? []);
      const where = owners.length === 0 ? "nowhere" : `on ${owners.join(", ")}`;
      const ok = kind === "ban" || meant.some(({ owner, state }) => owner === node && state === "started");
      const obstacle = meant[0]?.obstacles?.find((one) => one.node === node);
      const why = obstacle === undefined ? meant[0]?.why : cannotServe(node, obstacle.reason).text;
      return {
        ok,
        reason: `${name} ${promotes ? "is promoted" : "runs"} ${where}${ok ? "" : `: ${why ?? "it is not known why"}`}`,
      };
    }
    case "clear":
      return {
        ok: true,
        reason: `no \`move\` or \`ban\` of ${change.group ?? "any group"} is in force any more`,
      };
    case "disable": {
      const named = viewsOf(change.group, groups);
      const owners = named.flatMap(({ owner, state }) => (state === "stopped" ? [] : (owner ?? [])));
      const where = owners.length === 0 ? "nowhere" : `on ${owners.join(", ")}`;
      const ok = named.length === 0 || change.on === (owners.length === 0);
      const why = ok ? "" : `: ${named[0]?.why ?? "it is not known why"}`;
      return {
        ok,
        reason: `${change.group} is ${change.on ? "disabled" : "enabled"}, and runs ${where}${why}`,
      };
    }
    case "revoke":
    case "attribute":
    case "cluster-attribute":
    case "failures":
    case "members":
    case "choose":
    case "value":
    case "barrier":
    case "configuration":
      return { ok: true, reason: `it is recorded on ${everyNodeBut(absent)}` };
  }
}

/** The groups that are down after a change that was meant to move or release groups. */
function remarksOn(change: RecordChange, groups: readonly GroupView[]): readonly string[] {
  if (!["mode", "maintenance", "clear"].includes(change.kind) || beginsMaintenance(change)) return [];
  const down = groups.filter(
    ({ owner, copyOf, disabledBy }) => (owner ?? copyOf ?? disabledBy) === undefined,
  );
  if (down.length === 0) return [];
  return [
    `no node runs ${firstOnes(down.map(({ key }) => key)).join(", ")}, and \`systole status\` shows why`,
  ];
}

const MODES = { online: "online", standby: "in standby", maintenance: "in maintenance" } as const;

/** The group, or its copies. `name` may be that of a resource. */
function viewsOf(name: string, groups: readonly GroupView[]): readonly GroupView[] {
  return groups.filter(
    ({ key, copyOf, resources }) =>
      key === name || copyOf === name || resources.some((resource) => resource.name === name),
  );
}

function modeOutcome(
  node: string,
  mode: "online" | "standby" | "maintenance",
  groups: readonly GroupView[],
): Answer {
  if (mode === "maintenance") return { ok: true, reason: `${node} is in maintenance` };
  const here = groups.filter(({ owner }) => owner === node).map(({ key }) => key);
  const runs = here.length === 0 ? "nothing" : firstOnes(here).join(", ");
  return {
    ok: mode === "online" || here.length === 0,
    reason: `${node} is ${MODES[mode]}, and runs ${runs}`,
  };
}

// Converts requests that exist for groups with a home node into changes of the record. With placement by rules, a group that was only moved would
// return at once.

/** Undefined: the request does not concern the record. */
export function recordedBy(
  request: OperatorRequest,
  self: string,
  groups: () => readonly GroupView[],
): RecordChange | { readonly refused: string } | undefined {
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
        return { refused: `groups have no home node here; \`systole move GROUP ${self}\` takes one` };
      return { kind: "mode", node: self, mode: "online" };
    case "move":
      return moved(request, groups());
    case "cleanup":
    case "restart":
    case "fence":
    case "fence-confirm":
    case "stop":
      return undefined;
  }
}

/** A move without a target bans the group from the node where it runs, so that it goes to the next one. A primary goes to its only standby. */
function moved(
  { group, to, forMs }: Extract<OperatorRequest, { readonly kind: "move" }>,
  groups: readonly GroupView[],
): RecordChange | { readonly refused: string } {
  const lasts = forMs === undefined ? {} : { forMs };
  if (to !== undefined) return { kind: "wish", wish: { kind: "move", group, node: to, ...lasts } };
  const meant = viewsOf(group, groups);
  if (meant.some(({ copyOf }) => copyOf !== undefined)) {
    const spare = meant.filter(({ promotable, role, state }) => promotable && !role && state === "started");
    const [only] = spare;
    if (only !== undefined && spare.length === 1)
      return { kind: "wish", wish: { kind: "move", group, node: only.home, ...lasts } };
    const advice = meant[0]?.promotable
      ? `move ${group} NODE\` promotes the copy on one`
      : `ban ${group} NODE\` keeps it from one`;
    return { refused: `${group} runs on many nodes; \`systole ${advice}` };
  }
  const node = meant[0]?.owner;
  if (node === undefined)
    return { refused: `${group} runs nowhere, so it cannot be moved away; name a node` };
  return { kind: "wish", wish: { kind: "ban", group, node, ...lasts } };
}

/** Checks whether a requested change is possible, and replaces names of resources by the names of their groups. */
interface Refusal {
  readonly refused: string;
}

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
          refused: `${group.name} is not promotable; \`systole ban ${group.name} ${node}\` keeps it off the node`,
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
  if (group !== undefined) return group;
  const known = firstOnes(groups.map((one) => one.name)).join(", ") || "none";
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
      refused: `${name} runs on many nodes, and is not moved; \`systole ban ${name} NODE\` keeps it from one`,
    };
  const mode = modes[node];
  return mode === undefined
    ? undefined
    : { refused: `${node} is in ${mode}; \`systole node online ${node}\` ends that` };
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
  if (!hasHindrances(situation)) return undefined;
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
function hasHindrances(situation: Situation): boolean {
  const { obstacles = [], nodes, running } = situation.state;
  if (obstacles.length > 0 || nodes.some(({ standing }) => standing === "unreachable")) return true;
  return running.some((one) => isLeftAlone(one, situation));
}

/** Why the first matching group that is in maintenance cannot move. */
function whyItStays(
  { rules, state, record }: Changed,
  of: { readonly group?: string; readonly node?: string },
  instances = hasHindrances(situationOf(rules, state)) ? finished(placing(rules, state)).instances : [],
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
    return `it is in maintenance; \`systole maintenance off ${group}\` ends that`;
  if (modes[node] === "maintenance")
    return `${node} is in maintenance; \`systole node online ${node}\` ends that`;
  return undefined;
}
