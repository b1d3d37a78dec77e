// The state of the groups for people and programs: where each group runs, whether the cluster is stable, and why.
import type {
  GroupView,
  IsolationView,
  NodeFailures,
  NodeView,
  PolicyView,
  ResourceView,
  RunState,
} from "../../ports/index.js";
import { isAmong } from "../lookups.js";
import { isLive } from "../nodes.js";
import { because, inRetrospect, joined, type Reason } from "../reason.js";
import { type NodeReport, sameClaim } from "./claim-report.js";
import type { GroupClaim } from "./group-claim.js";
import { isAlone, type Peer, reportOn, type World } from "./world.js";

type Reports = ReadonlyMap<string, NodeReport>;

export function viewOf(
  groups: readonly GroupClaim[],
  reports: Reports,
  world: World,
  isolation: IsolationView,
  isMaintained: (group: GroupClaim) => boolean,
): PolicyView {
  const unrest = world.active
    ? firstUnrest(groups, reports, world, isMaintained)
    : "this node has not joined yet";
  const waiting = groups.find(
    ({ waiting: why, claim, elsewhere }) =>
      why !== undefined && (claim.owner !== undefined || elsewhere.answer?.held !== undefined),
  );
  const held = groups.find(
    (group) =>
      isMaintained(group) && group.claim.owner !== undefined && holder(group, reports, world) === undefined,
  );
  const calm =
    held === undefined
      ? "no change is under way"
      : `${held.spec.key} waits for the end of the maintenance to start on ${held.claim.owner}`;
  const rest = !world.standing.serves
    ? world.standing.why
    : waiting === undefined
      ? calm
      : `${waiting.spec.key} waits, because ${waiting.waiting?.text}`;
  const deaf = world.peers.filter((peer) => isLive(peer) && (peer.deafFromMs ?? Infinity) <= world.nowMs);
  const views = groups.map((group) => groupView(group, reports, world));
  const handovers = groups.flatMap((group, at) =>
    isHandedOver(group, views[at]?.servedBy, world) ? group.spec.key : [],
  );
  const trials = groups.flatMap((group) => (group.triesChange() ? group.spec.key : []));
  return {
    stable: unrest === undefined,
    why: unrest ?? rest,
    groups: views,
    ...(handovers.length > 0 && { handovers }),
    ...(trials.length > 0 && { trials }),
    isolation,
    ...(deaf.length > 0 && { unheardBy: deaf.map(({ name }) => name) }),
  };
}

/** A group that runs keeps the reason for which it came there, although the nodes in it may have recovered. */
export function withPastReasons(view: PolicyView, nodes: readonly NodeView[]): PolicyView {
  const isOnline = ({ name, state }: NodeView): boolean => state === "active" && !view.record?.modes[name];
  const online = new Set(nodes.filter(isOnline).map(({ name }) => name));
  const groups = view.groups.map((group) => {
    const { state, owner, cause, about: [node = ""] = [], obstacles = [], failures = [] } = group;
    if (state !== "started" || cause === undefined || node === owner) return group;
    const isFit = online.has(node) && ![...obstacles, ...failures].some((one) => one.node === node);
    // A node stops only for a moment, whatever it does afterwards.
    const hasStopped = cause === "node-mode" && node !== "" && !view.record?.modes[node];
    const why = isFit || hasStopped ? inRetrospect(cause, node, group.why) : undefined;
    return why === undefined ? group : { ...group, why };
  });
  return { ...view, groups };
}

/** The first reason why the cluster is not stable, as a sentence. */
function firstUnrest(
  groups: readonly GroupClaim[],
  reports: Reports,
  world: World,
  isMaintained: (group: GroupClaim) => boolean,
): string | undefined {
  if (world.leaving) return "this node is leaving";
  for (const group of groups) {
    const { key } = group.spec;
    const here = group.state();
    const next = group.invites() ?? invitedBy(world.peers, key);
    if (next !== undefined) return `${key} is about to move to ${next}`;
    if (group.conflict !== undefined) return `two nodes run ${key}, and one of them is about to stop it`;
    // Maintenance keeps a group as it is, so there is nothing to wait for.
    const heldOn = isMaintained(group) ? group.claim.owner : undefined;
    if (moving(here, heldOn === world.self))
      return `${key} is ${here} on ${world.self}${noted(group.runner.note())}`;
    for (const peer of world.peers.filter(isLive)) {
      const reported = reports.get(peer.name)?.groups.get(key);
      if (reported === undefined) return `${peer.name} has not reported its groups yet`;
      if (moving(reported.state, heldOn === peer.name))
        return `${key} is ${reported.state} on ${peer.name}${noted(reported.reason)}`;
      if (!isAlone(peer) && !sameClaim(reported.claim, group.claim))
        return `${peer.name} has not confirmed the new owner of ${key} yet`;
    }
    const { owner = "" } = group.claim;
    const runs = stateOn(group.claim.owner, group, reports, world);
    const changing = changingOn(group, world);
    if (changing !== undefined && !isMaintained(group)) return `${key} is about to change on ${changing}`;
    const hasFailed = reports.get(owner)?.groups.get(key)?.failed === true;
    if (runs !== "started" && group.waiting === undefined && !hasFailed && !isMaintained(group))
      return `${key} is about to start on ${group.claim.owner}`;
  }
  return undefined;
}

/** The node that serves the group, and has yet to carry out a change of it. That is not the owner if a move waits for the change. */
function changingOn(group: GroupClaim, world: World): string | undefined {
  const [{ owner }, { key }] = [group.claim, group.spec];
  if (owner === world.self ? group.runner.keepsServing() : group.triesChange()) return world.self;
  const isChanging = ({ name, report }: Peer): boolean =>
    isAmong(key, report?.serves) && (name === owner || report?.groups.get(key)?.state === "started");
  return world.peers.find(isChanging)?.name;
}

function isHandedOver(group: GroupClaim, servedBy: string | undefined, { peers }: World): boolean {
  const isReleased = servedBy !== undefined && servedBy !== group.claim.owner;
  return isReleased || (group.invites() ?? invitedBy(peers, group.spec.key)) !== undefined;
}

function invitedBy(peers: readonly Peer[], key: string): string | undefined {
  return peers.find((peer) => isLive(peer) && peer.report?.moves?.has(key))?.report?.moves?.get(key);
}

function noted(reason: string | undefined): string {
  return reason === undefined ? "" : `, because ${reason}`;
}

function moving(state: RunState, isHeld: boolean): boolean {
  return state === "unknown" || (!isHeld && (state === "starting" || state === "stopping"));
}

function stateOn(node: string | undefined, group: GroupClaim, reports: Reports, world: World): RunState {
  if (node === world.self) return group.runner.state();
  if (node === undefined) return "stopped";
  return reports.get(node)?.groups.get(group.spec.key)?.state ?? "unknown";
}

/** The node that runs the group; while the group moves, the node that still has it. */
function holder(group: GroupClaim, reports: Reports, world: World): string | undefined {
  const names = [group.claim.owner, ...world.order].filter((name) => name !== undefined);
  return (
    names.find((name) => stateOn(name, group, reports, world) === "started") ??
    names.find((name) => ["starting", "stopping", "failed"].includes(stateOn(name, group, reports, world)))
  );
}

function groupView(group: GroupClaim, reports: Reports, world: World): GroupView {
  const { key } = group.spec;
  const owner = holder(group, reports, world);
  const state = owner === undefined ? "stopped" : stateOn(owner, group, reports, world);
  const failures = failuresOf(group, reports, world);
  const obstacles = obstaclesOf(group, reports, world);
  const warmStandby = group.spec.warm === true ? warmStandbyOf(group, world) : undefined;
  const failed = group.failedAtMs !== undefined || group.down !== undefined;
  const { text: why, cause, about } = whyOf(group, owner, reports, world);
  const serves = (node: string): boolean =>
    node === world.self
      ? group.runner.servesUnstarted()
      : reports.get(node)?.groups.get(key)?.answers === true;
  const servedBy = state === "started" ? undefined : world.order.find(serves);
  const isPaused =
    owner === world.self ? group.runner.isPaused() : reports.get(owner ?? "")?.groups.get(key)?.paused;
  return {
    key,
    home: group.spec.home,
    owner,
    state: owner === undefined && failed ? "failed" : state,
    epoch: group.claim.epoch,
    why,
    cause,
    about,
    resources: resourcesOn(owner, group, reports, world),
    ...(failures.length === 0 ? {} : { failures }),
    ...(obstacles.length > 0 && { obstacles }),
    ...(servedBy !== undefined && { servedBy }),
    ...(isPaused === true && { paused: true }),
    ...(warmStandby !== undefined && { warmStandby }),
  };
}

function warmStandbyOf(group: GroupClaim, world: World): GroupView["warmStandby"] {
  for (const node of world.order) {
    const { warm: state, reason } = reportOn(group, node, world) ?? {};
    if (state !== undefined)
      return { node, state, ...(state === "failed" && reason !== undefined && { reason }) };
  }
  return undefined;
}

/** A copy can only run on its own node. */
function obstaclesOf(
  { spec, obstacle }: GroupClaim,
  reports: Reports,
  world: World,
): NonNullable<GroupView["obstacles"]> {
  return (spec.copyOf === undefined ? world.order : [spec.home]).flatMap((node) => {
    const reason = node === world.self ? obstacle?.reason : reports.get(node)?.groups.get(spec.key)?.obstacle;
    return reason === undefined ? [] : { node, reason };
  });
}

function whyOf(group: GroupClaim, owner: string | undefined, reports: Reports, world: World): Reason {
  if (group.down !== undefined) return because("failed", [], group.down);
  const there = owner === undefined ? undefined : reports.get(owner)?.groups.get(group.spec.key);
  const note = owner === world.self ? group.runner.note() : there?.reason;
  const { waiting: waits, failureReason } = group;
  if (note !== undefined)
    return joined(
      waits === undefined ? note : `${note}, and ${waits.text}`,
      because("failed", [owner], note),
      waits,
    );
  // This node is not active yet: that does not explain why another node runs the group.
  const isElsewhere = owner !== undefined && owner !== world.self;
  const waiting = isElsewhere && !world.active ? undefined : waits;
  if (waiting !== undefined && failureReason !== undefined)
    return joined(`${waiting.text}, because ${failureReason}`, waiting);
  if (waiting !== undefined) return waiting;
  if (failureReason !== undefined)
    return because("failed", [world.self], `on ${world.self}, ${failureReason}`);
  // The last view of a node that leaves names the new owner, which has not started the group yet.
  const next = group.claim.owner;
  if (world.leaving && owner === undefined && next !== undefined && next !== world.self)
    return joined(`${next} takes it over`, group.why);
  const isOfPeer = owner === undefined && world.peers.some((peer) => peer.name === next && isLive(peer));
  if (isOfPeer && stateOn(next, group, reports, world) === "unknown")
    return joined(`${next} may still run it, and has not reported yet`, group.why);
  return group.why;
}

function resourcesOn(
  owner: string | undefined,
  group: GroupClaim,
  reports: Reports,
  world: World,
): readonly ResourceView[] {
  if (owner === undefined || owner === world.self) return group.runner.resources();
  const reported = reports.get(owner)?.groups.get(group.spec.key);
  return group.spec.resources.map(({ name, agent }, index) => {
    const failures = reported?.failures[index] ?? 0;
    return { name, agent, state: reported?.state ?? "unknown", ...(failures === 0 ? {} : { failures }) };
  });
}

function failuresOf(group: GroupClaim, reports: Reports, world: World): readonly NodeFailures[] {
  return world.order.flatMap((node) => {
    const told = node === world.self ? group.report() : reports.get(node)?.groups.get(group.spec.key);
    if (told === undefined) return [];
    const count = told.failures.reduce((sum, failures) => sum + failures, 0);
    const exhausted = told.exhausted || told.failed;
    return count === 0 && !exhausted ? [] : [{ node, count, exhausted }];
  });
}
