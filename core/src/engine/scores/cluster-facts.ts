// Converts what the coordinator knows about the cluster into the input of `place`: claims, reports of the nodes, and the cluster state.
import type { AttributeValues, ClusterRecord, GroupSpec, PlacementRules } from "../../ports/index.js";
import { isLive } from "../nodes.js";
import { type GroupReport, sameClaim } from "../ownership/claim-report.js";
import { promotedBy } from "../ownership/copy-claims.js";
import { ownerGone, takeoverBlocker } from "../ownership/decide.js";
import type { GroupClaim, GroupFacts, NextClaim } from "../ownership/group-claim.js";
import {
  heardElsewhere,
  isJoining,
  isReadyNode,
  type Peer,
  peerOf,
  reportOn,
  type World,
} from "../ownership/world.js";
import { because } from "../reason.js";
import { isMaintained } from "../record/maintained.js";
import type { PromotionScores } from "../replicas/election.js";
import { isMust } from "../rules/dependencies.js";
import { movesAfter } from "../rules/node-scores.js";
import {
  isClone,
  recoveryOf,
  situationOf,
  type FailureRecord,
  type NodeInPlacement,
  type NodeStanding,
  type Obstacle,
  type PlacementState,
  type RunningInstance,
} from "../rules/situation.js";
import { NOTHING } from "../settings/operator-views.js";
import { isNeverPromoted } from "../settings/record-applier.js";

export interface Known {
  readonly rules: PlacementRules;
  readonly groups: readonly GroupClaim[];
  readonly world: World;
  readonly record: ClusterRecord;
  /** Since when each node has been able to run groups without interruption. */
  readonly readySinceMs: ReadonlyMap<string, number>;
  readonly scores: PromotionScores;
  /** Attributes that last until a reboot, by node. */
  readonly attributes: Readonly<Record<string, AttributeValues>>;
}

/** Only a coordinator calls this, and a coordinator has quorum. */
export function stateOf(known: Known): PlacementState {
  const { rules, groups, world, record, readySinceMs, scores } = known;
  const promotions = groups
    .filter(({ spec }) => promotedBy(spec.key) !== undefined)
    .filter((one) => !isNeverPromoted(one, groups, world, record));
  const running: RunningInstance[] = [];
  const down: RunningInstance[] = [];
  const failures: FailureRecord[] = [];
  const obstacles: Obstacle[] = [];
  for (const group of groups) {
    const { key, copyOf } = group.spec;
    const runsOnce = copyOf === undefined && promotedBy(key) === undefined;
    let stuckOn: string | undefined;
    for (const node of world.order) {
      const report = reportOn(group, node, world);
      if (report?.state === "failed") stuckOn ??= node;
      if (runsOnce && report?.obstacle !== undefined)
        obstacles.push({ group: key, node, reason: report.obstacle });
      if (report?.failures.some((count) => count > 0))
        failures.push(...failuresOf(group, node, report, rules));
    }
    for (const one of runningOf(group, stuckOn, promotions, { world, record }))
      (isDownInMaintenance(group, one.node, world, record) ? down : running).push(one);
  }
  return {
    nowMs: world.nowMs,
    quorum: true,
    nodes: world.order.map((name): NodeInPlacement => {
      const onlineSinceMs = readySinceMs.get(name);
      const attributes = { ...record.attributes[name], ...known.attributes[name] };
      const standing = standingOf(name, world, record);
      return {
        name,
        standing,
        isUnready: standing === "standby" && record.modes[name] !== "standby",
        ...(onlineSinceMs !== undefined && { onlineSinceMs }),
        attributes,
      };
    }),
    running: withBound(running, down, rules),
    waiting: groups.filter((group) => isWaiting(group, world)).map(({ spec }) => spec.key),
    failures,
    ...(obstacles.length > 0 && { obstacles }),
    wishes: record.wishes.map(({ kind, group, node, role }) => ({
      kind,
      group,
      node,
      ...(role && { role }),
    })),
    ...(record.disabled && { disabled: record.disabled }),
    promotion: [...scores].flatMap(([node, said]) =>
      Object.entries(said).map(([group, score]) => ({ group, node, score })),
    ),
    maintenance: record.maintenance,
  };
}

/** Copies of a group are excluded, because the others can run while one cannot start. */
function isWaiting(group: GroupClaim, world: World): boolean {
  const { spec } = group;
  if (spec.copyOf !== undefined) return false;
  return assignmentBlocker(group.facts(world.nowMs), spec, world) !== undefined;
}

function standingOf(name: string, world: World, { modes }: ClusterRecord): NodeStanding {
  const peer = peerOf(world, name);
  // A node that does not reach this one cannot learn of new claims: it keeps its groups and gets no others.
  const otherwise = peer?.deafFromMs === undefined ? "online" : "unreachable";
  if (isReadyNode(name, world)) return modes[name] ?? otherwise;
  const joins = peer !== undefined && isJoining(peer) && peer.isLeaving !== true;
  if (joins && modes[name] === "maintenance") return "maintenance";
  // Any other node that is joining or leaving gets no groups and gives up those that it has.
  if (peer === undefined || isLive(peer)) return "standby";
  if (world.mustBeFenced.has(name)) return "unclean";
  // The same holds for a node that only other nodes hear: it may be making decisions too, so its groups stay with it.
  return heardElsewhere(name, world) === undefined ? "lost" : "unreachable";
}

/** Returns the node that has the group, or the one on which it cannot be stopped. */
function runningOf(
  group: GroupClaim,
  stuckOn: string | undefined,
  promotions: readonly GroupClaim[],
  { world, record }: Pick<Known, "world" | "record">,
): readonly RunningInstance[] {
  const { spec, claim } = group;
  if (promotedBy(spec.key) !== undefined) return [];
  const name = spec.copyOf ?? spec.key;
  const instance = spec.copyOf === undefined ? 0 : world.order.indexOf(spec.home);
  const node = stuckOn ?? offeredBy(group, world) ?? heldOn(group, world, record) ?? claim.owner;
  if (node === undefined) return [];
  const isPromoted = promotions.some((one) => promotedBy(one.spec.key) === name && one.claim.owner === node);
  const condition = stuckOn === undefined ? {} : ({ condition: "stuck" } as const);
  return [{ group: name, instance, node, role: isPromoted ? "promoted" : "started", ...condition }];
}

/** The node that still serves a group while its owner prepares it. The move is called off if its reason ends meanwhile. */
function offeredBy(group: GroupClaim, { self, peers }: World): string | undefined {
  if (group.runner.handover.isIn("offered")) return self;
  const { key } = group.spec;
  const offers = ({ report }: Peer): boolean =>
    report?.moves?.has(key) === true && report.groups.get(key)?.state === "started";
  return peers.find((peer) => isLive(peer) && offers(peer))?.name;
}

/** The node on which maintenance holds a group that was about to leave it. That move is called off. */
export function heldOn(group: GroupClaim, world: World, record: ClusterRecord): string | undefined {
  const {
    spec,
    claim: { owner },
  } = group;
  if (!isMaintained(spec.copyOf ?? spec.key, record)) return undefined;
  const stateOn = (node: string): string => reportOn(group, node, world)?.state ?? "";
  if (promotedBy(spec.key) !== undefined || (owner !== undefined && stateOn(owner) !== "stopped"))
    return undefined;
  return world.order.find(
    (node) => isReadyNode(node, world) && ["started", "stopping"].includes(stateOn(node)),
  );
}

/** A node in maintenance starts no service. A group that it owns and does not run, because its daemon has restarted, can run elsewhere. */
function isDownInMaintenance(
  group: GroupClaim,
  node: string,
  world: World,
  { modes }: ClusterRecord,
): boolean {
  if (group.spec.copyOf !== undefined || modes[node] !== "maintenance") return false;
  const report = reportOn(group, node, world);
  return report?.state === "stopped" && sameClaim(report.claim, group.claim);
}

/** Adds those of `down` that must run with a group which stays on their node. They can run nowhere else, and that node puts addresses back. */
function withBound(
  running: readonly RunningInstance[],
  down: readonly RunningInstance[],
  rules: PlacementRules,
): readonly RunningInstance[] {
  if (down.length === 0) return running;
  const { colocationsOf, rulesOf } = situationOf(rules, NOTHING);
  const holds = (other: RunningInstance, { group, node }: RunningInstance): boolean =>
    other.node === node &&
    colocationsOf(group).some(
      (rule) =>
        rule.kind === "together" &&
        isMust(rule) &&
        rule.names.includes(other.group) &&
        (!isClone(rulesOf(other.group)[0]) || (rule.role === "promoted" && other.role === "promoted")),
    );
  const bound = down.filter((one) => running.some((other) => holds(other, one)));
  if (bound.length === 0) return running;
  return withBound(
    [...running, ...bound],
    down.filter((one) => !bound.includes(one)),
    rules,
  );
}

/** Nodes remove expired failures themselves, so all reported failures count. */
function failuresOf(
  group: GroupClaim,
  node: string,
  report: GroupReport,
  rules: PlacementRules,
): readonly FailureRecord[] {
  const rule = rules.groups.find(({ name }) => name === (group.spec.copyOf ?? group.spec.key));
  const counted = (rule?.resources ?? []).flatMap((resource, index): readonly FailureRecord[] => {
    const count = report.failures[index] ?? 0;
    // A node spares a resource that a change has just added. It would fail on the next node too, and take the group down there.
    const isSpared = count >= movesAfter(recoveryOf(resource)) && !report.exhausted && !report.failed;
    return count === 0 || isSpared
      ? []
      : [{ node, resource: resource.name, count, lastAtMs: Number.POSITIVE_INFINITY }];
  });
  const [first, ...others] = counted;
  return report.failed && first !== undefined ? [{ ...first, start: true }, ...others] : counted;
}

/** What must be waited for before a group can be given to any node. Undefined: nothing. */
export function assignmentBlocker(group: GroupFacts, { copyOf }: GroupSpec, world: World): NextClaim {
  const { owner, epoch } = group.claim;
  // When the cluster starts, some nodes are a moment late. Waiting for them avoids moving groups twice.
  const late = epoch === 0 ? world.peers.find(isJoining) : undefined;
  if (late !== undefined) return { waiting: because("node-joining", [late.name], `${late.name} is joining`) };
  // A copy belongs to its own node, so there is no owner to take it from.
  const gone = copyOf !== undefined || owner === world.self ? undefined : ownerGone(group, world);
  return gone === undefined ? undefined : takeoverBlocker(group, gone, world);
}
