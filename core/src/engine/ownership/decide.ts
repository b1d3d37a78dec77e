// The rules of claims, as one pure function of what this node knows:
// 1. A node runs a group only while the highest claim that it knows names it as the owner, or until it has handed the group over.
// 2. It starts the group only when every living node has confirmed that claim and has stopped the group, and only if isolation permits it.
//    Of a former owner that only other nodes hear, one of those must report the same.
// 3. An owner that leaves, fails, or reaches fewer ping nodes claims the group for another node.
// 4. When the owner of a claim is gone, the first suitable node claims the group for itself.
// 5. If two nodes run a group, the one that its peer cannot reach stops it; if they hear each other, the one with the lower claim does.
// 6. A node that was isolated, suspended or restarted renews its claim before it starts the group, so that older confirmations do not count.
// 7. A stateless group may be claimed before its owner is dead, and then starts without that node's confirmation (early-takeover.ts).
// 8. Without a quorum or a fence to rely on, a node takes nothing from a dead owner that still answers for an address (suspicion.ts).
import { advised } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { isLive } from "../nodes.js";
import { because, joined, type Reason } from "../reason.js";
import { unprotected } from "../watchdog/protection.js";
import { relaysStop, runsThere, sameClaim } from "./claim-report.js";
import type { Director } from "./director.js";
import type { Decision, GroupFacts, NextClaim } from "./group-claim.js";
import { heardElsewhere, isAlone, isAloneForLong, isReady, type Peer, peerOf, type World } from "./world.js";

export function decideGroup(group: GroupFacts, world: World, director: Director): Decision {
  if (!world.active)
    return { wish: "stop", waiting: because("node-joining", [world.self], "this node is not active yet") };
  if (!world.standing.serves) return { wish: "stop", waiting: isolated(world) };
  const held = group.runningHere && group.claim.owner === world.self;
  const deaf = held ? ownerNotHearingThisNode(group, world) : undefined;
  if (deaf !== undefined) return decideUnheard(group, deaf, world);
  if (group.conflict !== undefined) return decideConflict(group, group.conflict, world);
  if (group.down !== undefined) return { wish: "stop", waiting: because("failed", [], group.down) };
  const claim = unlessReturning(afterFences(director.nextClaim(group, world), group, world), group, world);
  if (claim !== undefined && "owner" in claim) return { claim, wish: group.runningHere ? "run" : "stop" };
  if (group.claim.owner !== world.self || world.leaving) {
    const waiting = group.runningHere ? director.reasonToKeepRunning(group.key) : undefined;
    if (waiting !== undefined) return { wish: "run", waiting, comesDown: true };
    return { wish: "stop", ...(claim === undefined ? {} : claim) };
  }
  const againAtMs = group.failedAtMs === undefined ? 0 : group.failedAtMs + LIMITS.startRetryMs;
  if (!group.runningHere && world.nowMs < againAtMs) {
    return {
      wish: "stop",
      waiting: because(
        "failed",
        [world.self],
        "it failed on this node, and is tried again later because no other node can take it",
      ),
      againAtMs,
    };
  }
  const danger = world.protection && unprotected(group, world.self, world.protection);
  if (danger !== undefined) return { wish: "stop", waiting: danger };
  const blocker =
    director.runBlocker(group, world) ?? (group.runningHere ? undefined : startBlocker(group, world));
  if (blocker !== undefined) {
    const waiting = group.runningHere ? director.reasonToKeepRunning(group.key) : undefined;
    return waiting === undefined
      ? { wish: "stop", waiting: blocker }
      : { wish: "run", waiting, comesDown: true };
  }
  if (mustRenew(group, world)) return decideRenewal(world);
  return { wish: "run", ...(claim === undefined ? {} : claim) };
}

/** Placement does not know that a node is late, or that it is about to regain its quorum. A stateless group stays with its owner meanwhile. */
function unlessReturning(claim: NextClaim, group: GroupFacts, world: World): NextClaim {
  if (group.isStateless !== true || claim === undefined || !("owner" in claim)) return claim;
  const { owner = "" } = group.claim;
  const isOwnerWell =
    owner === world.self
      ? group.failedAtMs === undefined && !world.leaving
      : ownerGone(group, world) === undefined;
  if (!isOwnerWell) return claim;
  if (claim.owner !== undefined && claim.owner === group.takenFrom) return undefined;
  const peer = peerOf(world, owner);
  if (peer === undefined || !isAlone(peer)) return claim;
  return { waiting: because("isolation", [owner], `${owner} is reachable again, and may regain its quorum`) };
}

/** No group starts while a node must be fenced, and a watchdog takes its time. So a group that is served does not move until then. */
function afterFences(claim: NextClaim, group: GroupFacts, world: World): NextClaim {
  const [unfenced] = world.protection === undefined ? [] : world.mustBeFenced;
  if (unfenced === undefined || claim === undefined || !("owner" in claim) || claim.owner === undefined)
    return claim;
  const { owner = "" } = group.claim;
  const peer = peerOf(world, owner);
  const isServed =
    owner === world.self
      ? group.runningHere && !world.leaving && group.reasonToMove === undefined
      : peer !== undefined && isReady(peer) && peer.report?.groups.get(group.key)?.state === "started";
  const stays = isServed && claim.owner !== owner && !world.mustBeFenced.has(owner);
  return stays ? { waiting: because("fencing", [unfenced], `it moves when ${unfenced} is fenced`) } : claim;
}

/**
 * A peer may start the group without this node's confirmation while it counts this node as isolated, and its reports from before that moment still
 * confirm the old claim. A peer that confirms a renewed claim has heard that this node is back.
 */
function mustRenew({ isOld, runningHere }: GroupFacts, world: World): boolean {
  return isOld && !runningHere && world.peers.some(isLive);
}

/** A renewal can beat a takeover of the same epoch. So it waits for the reports that would tell of one; a peer that is isolated has made none. */
function decideRenewal({ peers, nowMs }: World): Decision {
  const peer = peers.find((one) => isLive(one) && !isAlone(one) && nowMs < (one.currentFromMs ?? nowMs));
  if (peer?.currentFromMs === undefined) return { renews: true, wish: "stop" };
  const waiting = because(
    "unheard",
    [peer.name],
    `${peer.name} is reachable again, and may have taken it over`,
  );
  return { wish: "stop", waiting, againAtMs: peer.currentFromMs };
}

function isolated({ standing }: World): Reason {
  return because("isolation", standing.missing, standing.why);
}

/**
 * A peer that also runs the group and does not reach this node. It would never learn of a claim made here, so this node must be the one that stops.
 */
function ownerNotHearingThisNode(group: GroupFacts, world: World): Peer | undefined {
  return world.peers.find((peer) => runsWithoutHearing(group, peer));
}

function runsWithoutHearing({ key }: GroupFacts, peer: Peer): boolean {
  const reported = peer.report?.groups.get(key);
  return isLive(peer) && peer.deafFromMs !== undefined && reported !== undefined && runsThere(reported);
}

function decideUnheard(group: GroupFacts, { name, deafFromMs = 0 }: Peer, world: World): Decision {
  // A node that wakes up misses its peers until it has read their messages.
  const untilMs = deafFromMs + (group.takenFrom === name ? 2 * world.keepaliveMs : 0);
  if (world.nowMs < untilMs)
    return {
      wish: "run",
      waiting: because("unheard", [name], `${name} runs it too, and has had no heartbeat from this node yet`),
      againAtMs: untilMs,
    };
  if (group.conflict !== undefined) return { yieldTo: group.conflict.claim, wish: "stop" };
  return {
    claim: {
      owner: name,
      why: because("unheard", [name, world.self], `it stayed on ${name}, which did not reach ${world.self}`),
    },
    wish: "stop",
  };
}

/** Two nodes run the group. The higher claim wins, except that the home node may make a new claim if failback is on. */
function decideConflict(
  group: GroupFacts,
  conflict: NonNullable<GroupFacts["conflict"]>,
  world: World,
): Decision {
  const goesHome = world.failback !== "off" && group.home === world.self && !world.leaving;
  if (!goesHome || group.failedAtMs !== undefined || group.reasonToMove !== undefined)
    return { yieldTo: conflict.claim, wish: "stop" };
  if (world.behindSinceMs === undefined) {
    return {
      claim: {
        owner: world.self,
        why: because(
          "partition-healed",
          [],
          "this is its home node, and it ran here when the partition healed",
        ),
      },
      wish: "run",
    };
  }
  const againAtMs = conflict.sinceMs + LIMITS.settleMs;
  if (world.nowMs >= againAtMs) return { yieldTo: conflict.claim, wish: "stop" };
  const waiting = because(
    "partition-healed",
    [],
    "the partition has healed, and one of two nodes is about to stop it",
  );
  return { wish: "run", waiting, againAtMs };
}

/** What this node must wait for before it takes a group whose owner is gone. Undefined: nothing. */
export function takeoverBlocker(group: GroupFacts, gone: Reason, world: World): NextClaim {
  const { owner } = group.claim;
  if (world.standing.take === "no")
    return { waiting: joined(`${gone.text}, and ${world.standing.why}`, gone) };
  const isFree = owner === undefined || peerOf(world, owner)?.state === "dead";
  const stuck = mayRunStuck(group, world) ?? (isFree ? mayRunUnreadable(world) : undefined);
  if (stuck !== undefined) return { waiting: stuck };
  if (owner !== undefined && world.mustBeFenced.has(owner))
    return { waiting: because("fencing", [owner], `${owner} must be fenced first`) };
  const rival = rivalFor(group, world.rivals, world) ?? world.suspects?.get(owner ?? "")?.mayServe;
  if (rival !== undefined) return { waiting: rival };
  // Two nodes that hear each other only through a third would otherwise keep claiming the group from each other. A node that has left claims nothing.
  const againAtMs = (group.secondHandAtMs ?? -Infinity) + LIMITS.secondHandClaimMs;
  const hasLeft = owner !== undefined && peerOf(world, owner)?.stopped === true;
  if (world.nowMs < againAtMs && !hasLeft)
    return { waiting: joined(`${gone.text} here, and another node has seen it claim`, gone), againAtMs };
  return takenElsewhere(group, world);
}

/** A silent node that is not fenced and could take an ownerless group as well; undefined when there is none. */
export function rivalFor(
  { claim: { owner } }: GroupFacts,
  rivals: Iterable<string>,
  world: World,
): Reason | undefined {
  const isFree = owner === undefined || peerOf(world, owner)?.state === "dead";
  const [rival] = isFree ? rivals : [];
  return rival === undefined
    ? undefined
    : because("fencing", [rival], `${rival} must be fenced first, because it may start the group too`);
}

/**
 * A node that has never reached a peer cannot tell whether it is alone, has the wrong key, or is behind a closed firewall. Before it claims a group it
 * asks the network whether another host already uses the group's addresses.
 */
function takenElsewhere({ elsewhere, isStateless, hasRun }: GroupFacts, world: World): NextClaim {
  if (!world.hasHeardNoPeer) return undefined;
  if (elsewhere === undefined)
    return {
      waiting: because(
        "elsewhere",
        [],
        "this node has never reached a peer, and asks the network whether another host serves it",
      ),
      asks: true,
    };
  const { atMs, isDoubtful } = elsewhere;
  const held = isDoubtful === true && isStateless === true && hasRun === true ? undefined : elsewhere.held;
  const againAtMs = atMs + world.elsewhereAgainMs;
  if (held === undefined)
    return world.nowMs < againAtMs
      ? undefined
      : {
          waiting: because(
            "elsewhere",
            [],
            "this node asks the network again whether another host serves it",
          ),
          asks: true,
        };
  const waiting = because(
    "elsewhere",
    [],
    `${held}, and this node has never reached a peer, so it waits until that host has gone`,
  );
  return world.nowMs < againAtMs ? { waiting, againAtMs } : { waiting, asks: true };
}

/** Why the owner of the claim no longer counts; undefined while it does. */
export function ownerGone(group: GroupFacts, world: World): Reason | undefined {
  const { owner } = group.claim;
  if (owner === undefined) return because("first-start", [], "first start");
  const peer = peerOf(world, owner);
  if (peer === undefined) return because("node-lost", [owner], `${owner} is not a node of this cluster`);
  if (peer.state === "dead") return because("node-lost", [owner], `${owner} is offline`);
  if (peer.state === "init") return undefined;
  if (isAloneForLong(peer, world))
    return because("node-lost", [owner], `${owner} reaches no peer, and has stopped it`);
  const report = peer.report;
  if (report === undefined || !report.ready) {
    // A node that is leaving hands its groups over itself. A node that has restarted no longer runs what it had before.
    const reported = report?.groups.get(group.key);
    if (reported !== undefined && reported.claim.epoch >= group.claim.epoch) return undefined;
    return peer.state === "up" || report !== undefined
      ? because("node-restarted", [owner], `${owner} has restarted`)
      : undefined;
  }
  // A peer that cannot reach this node would retry the start, and run the group beside the new owner.
  const failed = report.groups.get(group.key)?.failed === true && !runsWithoutHearing(group, peer);
  return failed ? because("failed", [owner], `it failed on ${owner}`) : undefined;
}

/** A node that held the group, and that this node cannot reach but another node can. */
export function mayRunUnheard(
  { holders }: GroupFacts,
  world: World,
  hasStopped: (holder: string) => boolean = () => false,
): Reason | undefined {
  for (const holder of holders) {
    const heard = heardElsewhere(holder, world);
    if (heard !== undefined && !hasStopped(holder))
      return joined(`${heard.text}, so it may run there`, heard);
  }
  return undefined;
}

/** Starting a group that an operator moved here counts as taking over if its former owner fell silent before it stopped the group. */
function mayRunSilent({ holders }: GroupFacts, world: World): Reason | undefined {
  if (world.standing.take !== "no") return undefined;
  const silent = world.peers.find(({ name, state, stopped }) => {
    return state === "dead" && stopped !== true && holders.has(name);
  });
  return silent === undefined
    ? undefined
    : because("isolation", [silent.name], `${silent.name} may still run it, and ${world.standing.why}`);
}

/** A dead node that could not stop the group may still run it. Only a fence, or an operator, can say that it does not. */
function mayRunStuck({ cannotStopOn }: GroupFacts, world: World): Reason | undefined {
  const silent = world.peers.find(({ name, state }) => state === "dead" && cannotStopOn.has(name));
  if (silent === undefined) return undefined;
  const { name } = silent;
  return because(
    "fencing",
    [name],
    `${name} could not stop it and is offline, so it may still run there; when that machine is off, run ${advised`systole fence confirm ${name}`}`,
  );
}

function mayRunUnreadable(world: World): Reason | undefined {
  for (const [name, reason] of world.unreadable ?? [])
    if (peerOf(world, name)?.state === "dead")
      return because(
        "unheard",
        [name],
        `${name} sends packets that this node cannot open (${reason}), so it may run there; give both the same keys and \`security\`, or run \`systole takeover\` if it runs nothing`,
      );
  return undefined;
}

/** The part of `startBlocker` that concerns nodes which this node does not reach, apart from their fences. */
export function unheardBlocker(group: GroupFacts, world: World): Reason | undefined {
  const hasStopped = (holder: string): boolean =>
    world.peers.some(({ report }) => report && relaysStop(report, holder, group.key, group.claim));
  const heard =
    mayRunUnheard(group, world, hasStopped) ?? mayRunSilent(group, world) ?? mayRunStuck(group, world);
  if (heard !== undefined) return heard;
  const unreadable = group.isOld ? mayRunUnreadable(world) : undefined;
  if (unreadable !== undefined) return unreadable;
  const [rival] = group.isOld ? world.rivals : [];
  if (rival !== undefined)
    return because(
      "fencing",
      [rival],
      `${rival} must be fenced first, because it may have started the group meanwhile`,
    );
  return undefined;
}

/** What keeps this node from starting a group that it has claimed; undefined: nothing. */
function startBlocker(group: GroupFacts, world: World): Reason | undefined {
  const unheard = unheardBlocker(group, world);
  if (unheard !== undefined) return unheard;
  for (const peer of world.peers) {
    const { name } = peer;
    if (world.mustBeFenced.has(name)) return because("fencing", [name], `${name} must be fenced first`);
    if (!isLive(peer) || (name === group.takenFrom && world.suspects?.get(name)?.isSilent === true)) continue;
    const reported = peer.report?.groups.get(group.key);
    if (reported === undefined)
      return because("node-joining", [name], `${name} has not reported its groups yet`);
    if (reported.state !== "stopped")
      return because("unheard", [name], `${name} has not stopped it yet (${reported.state})`);
    // An isolated peer that cannot reach this node cannot confirm the claim. It starts nothing before this node has confirmed a newer claim
    // (`mustRenew`). `deafFromMs` gives a peer that has just come back time to hear this node.
    const cannotKnow = isAlone(peer) && world.nowMs >= (peer.deafFromMs ?? Number.POSITIVE_INFINITY);
    if (!cannotKnow && !sameClaim(reported.claim, group.claim))
      return because("unheard", [name], `${name} has not confirmed the new owner yet`);
  }
  return undefined;
}
