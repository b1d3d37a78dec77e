// Applies the home rule to a supposed cluster, for a forecast.
import type { ClusterRecord } from "../../ports/index.js";
import { failedOn, type Outlook, type Placer, unserved } from "../forecast/outlook.js";
import type { GroupFacts } from "../ownership/group-claim.js";
import { isReadyNode, type World } from "../ownership/world.js";
import { allOf, cannotServe, NO_OTHER_NODE } from "../reason.js";
import { isMaintained } from "../record/maintained.js";
import {
  barOn,
  eligible,
  exclusionOf,
  firstInLine,
  isExhausted,
  LEFT_ALONE,
  obstacleOn,
} from "./home-director.js";

export function placerByHome(groups: readonly GroupFacts[], present: World, now: ClusterRecord): Placer {
  const fitnessOn = (group: GroupFacts, node: string): unknown =>
    eligible(group, present, now, node) &&
    (obstacleOn(group, present, node) ?? Number(isExhausted(group, present, node)));
  return {
    known: groups.map((group) => [group.claim.owner, present.order.map((node) => fitnessOn(group, node))]),
    *place({ gone, record }) {
      const peers = present.peers.filter(({ name }) => !gone.includes(name));
      const world = { ...present, peers, active: present.active && !gone.includes(present.self) };
      yield groups.length;
      return new Map(groups.map((group) => [group.key, outlookOf(group, world, record, gone)]));
    },
  };
}

/** `gone`: the nodes that are supposed to fail, which the reason does not repeat. */
export function outlookOf(
  group: GroupFacts,
  world: World,
  record: ClusterRecord,
  gone: readonly string[] = [],
): Outlook {
  const {
    key,
    claim: { owner = "" },
  } = group;
  const isHeld = isMaintained(key, record);
  if (isReadyNode(owner, world) && (isHeld || barOn(key, owner, record) === undefined))
    return { nodes: [owner] };
  if (isHeld) return unserved("placement", LEFT_ALONE.text);
  const next = firstInLine(group, world, record);
  if (next !== undefined && obstacleOn(group, world, next) === undefined) return { nodes: [next] };
  const whyNot = (node: string): string | undefined =>
    isReadyNode(node, world) ? exclusionOf(key, node, record)?.text : `${node} is offline`;
  const spare = next ?? world.order.find((node) => whyNot(node) === undefined);
  const others = world.order.filter((node) => !gone.includes(node));
  if (spare === undefined)
    return unserved("placement", allOf(others.flatMap((node) => whyNot(node) ?? [])) || NO_OTHER_NODE);
  const obstacle = obstacleOn(group, world, spare);
  return obstacle === undefined ? failedOn(spare) : unserved("obstacle", cannotServe(spare, obstacle).text);
}
