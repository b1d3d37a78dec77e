// Decides which node holds which groups, as heartbeat does: standby, failback, the start of a node, and takeover from a node that has died or left.
//
// A standby takes four messages: the giver asks (`me`), the taker agrees (`other`), the giver has stopped the groups (`done`), the taker has started
// them (`done`).
import { type Message, textField } from "@systole/core/ports";
import { acquireOwn, stopSet, sendHold, startGroup, startSet } from "./taking-groups.js";
import {
  ALL,
  type Daemon,
  union,
  FOREIGN,
  type Hold,
  holdName,
  parseHold,
  isSettled,
  isLeaving,
  type Job,
  asSeenByPeer,
  NONE,
  isEmpty,
  type Peer,
  type Standby,
  emitEvent,
  without,
} from "./heartbeat-process.js";
import { HEARTBEAT_TIMES } from "./heartbeat-settings.js";

function sendStandbyMessage(daemon: Daemon, setName: string, info: "me" | "other" | "done"): void {
  daemon.send({ t: "ask_resources", rsc_hold: setName, info });
}

/** Requests a standby of this node, as the command `hb_standby` does. The standby begins when the node handles its own message. */
export function requestStandby(daemon: Daemon, set: string): void {
  sendStandbyMessage(daemon, set === "failback" ? "foreign" : set, "me");
}

/** A takeover on another node is a standby of this node, with local and foreign groups exchanged. */
export function heardTakeover(daemon: Daemon, message: Message): void {
  const set = holdName(asSeenByPeer(parseHold(textField(message, "rsc_hold"))));
  daemon.jobs.addScript(standbyScript(daemon, set === "none" ? "all" : set));
}

// Runs as a script, so that its message is sent after those of earlier scripts.
// oxlint-disable-next-line require-yield -- a job without a step to wait for
function* standbyScript(daemon: Daemon, set: string): Job {
  requestStandby(daemon, set);
}

export function heardStandbyMessage(daemon: Daemon, own: boolean, message: Message): void {
  if (!daemon.exchangesHolds)
    return emitEvent(daemon, "standby.refused", "error", { why: "auto_failback is legacy" });
  if (isLeaving(daemon)) return;
  const setName = textField(message, "rsc_hold") ?? "";
  switch (textField(message, "info")) {
    case "me":
      return beginStandby(daemon, own, setName);
    case "other":
      return own ? undefined : standbyAccepted(daemon);
    case "done":
      return own ? heardOwnDone(daemon) : heardPeerDone(daemon);
  }
}

function beginStandby(daemon: Daemon, own: boolean, setName: string): void {
  const { resources } = daemon;
  if (resources.standby !== undefined)
    return emitEvent(daemon, "standby.ignored", "warn", { why: "one is under way" });
  if (!resources.otherStable)
    return emitEvent(daemon, "standby.ignored", "warn", {
      why: "groups are still starting or stopping on the other node",
    });
  if (resources.state !== "stable")
    return emitEvent(daemon, "standby.ignored", "warn", { why: "local resources in flux." });
  resources.otherStable = false;
  resources.lastStandbySet = setName;
  const waitMs = own ? HEARTBEAT_TIMES.standbyAnswerMs : HEARTBEAT_TIMES.standbyWorkMs;
  resources.standby = {
    role: own ? "giver" : "taker",
    stage: "asked",
    set: own ? parseHold(setName) : asSeenByPeer(parseHold(setName)),
    setInMessage: setName,
    untilMs: daemon.nowMs + waitMs,
  };
  emitEvent(daemon, "standby.begins", "info", { role: resources.standby.role, set: setName });
  if (!own) sendStandbyMessage(daemon, setName, "other");
}

/** The other node has agreed to take the groups, so this node stops them. */
function standbyAccepted(daemon: Daemon): void {
  const { resources } = daemon;
  const { standby } = resources;
  if (standby?.role !== "giver" || standby.stage !== "asked") return;
  standby.stage = "agreed";
  standby.untilMs = daemon.nowMs + HEARTBEAT_TIMES.standbyWorkMs;
  resources.hold = without(resources.hold, standby.set);
  sendHold(daemon, { stable: false, info: "standby" });
  daemon.jobs.addChild(giveForStandby(daemon, standby));
}

function* giveForStandby(daemon: Daemon, { set, setInMessage: setName }: Standby): Job {
  yield* stopSet(daemon, set);
  sendStandbyMessage(daemon, setName, "done");
}

function* takeForStandby(daemon: Daemon, set: Hold, setName: string): Job {
  yield* startSet(daemon, set);
  sendStandbyMessage(daemon, setName, "done");
}

function heardOwnDone(daemon: Daemon): void {
  const { standby } = daemon.resources;
  if (standby?.role === "giver" && standby.stage === "agreed") standby.stage = "working";
  else if (standby?.role === "taker" && standby.stage === "working") endStandby(daemon, standby.set);
}

function heardPeerDone(daemon: Daemon): void {
  const { standby } = daemon.resources;
  if (standby?.role === "giver" && standby.stage === "working") return endStandby(daemon, parseHold("none"));
  if (standby?.role !== "taker" || standby.stage !== "asked") return;
  standby.stage = "working";
  daemon.jobs.addChild(takeForStandby(daemon, standby.set, standby.setInMessage));
}

function endStandby(daemon: Daemon, gained: Hold): void {
  const { resources } = daemon;
  resources.standby = undefined;
  resources.hold = union(resources.hold, gained);
  emitEvent(daemon, "standby.done", "info", { holds: holdName(resources.hold) });
  sendHold(daemon);
}

/** The other node leaves and has stopped all its groups. This node starts those that it does not hold yet, as in a standby. */
export function takeUnownedGroups(daemon: Daemon, missing: Hold): void {
  if (isEmpty(missing)) return;
  // As in heartbeat, the message names the groups of the last standby, not those that are started now.
  const setName = daemon.resources.lastStandbySet;
  const untilMs = daemon.nowMs + HEARTBEAT_TIMES.standbyWorkMs;
  daemon.resources.standby = {
    role: "taker",
    stage: "working",
    set: missing,
    setInMessage: setName,
    untilMs,
  };
  daemon.jobs.addChild(takeForStandby(daemon, missing, setName));
}

export function cancelStandby(daemon: Daemon, why: string): void {
  if (daemon.resources.standby === undefined) return;
  daemon.resources.standby = undefined;
  emitEvent(daemon, "standby.cancelled", "warn", { why });
}

/** Called with every poll. Cancels a standby without an answer, and begins standbys and failbacks that are due. */
export function standbyTimers(daemon: Daemon): void {
  const { resources } = daemon;
  if (resources.standby !== undefined && resources.standby.untilMs <= daemon.nowMs) {
    cancelStandby(daemon, "No reply to standby request.  Standby request cancelled.");
    resources.otherStable = true;
  }
  const due = resources.standbysAfterFailure.filter(({ atMs }) => atMs <= daemon.nowMs);
  resources.standbysAfterFailure = resources.standbysAfterFailure.filter(({ atMs }) => atMs > daemon.nowMs);
  for (const { set } of due) requestStandby(daemon, set);
  if (resources.failbackAtMs !== undefined && resources.failbackAtMs <= daemon.nowMs) failBack(daemon);
}

/** Returns groups to their home node when that is active again and no group moves. */
export function failBack(daemon: Daemon): void {
  const { resources, init } = daemon;
  resources.failbackAtMs = undefined;
  if (init.failback !== "on" || !resources.needsFailback || isLeaving(daemon)) return;
  if (!resources.hold.foreign || !isEmpty(resources.otherHold)) return;
  if (!daemon.others.some((peer) => peer.status === "active")) return;
  if (resources.state !== "stable" || !isSettled(daemon)) {
    resources.failbackAtMs = daemon.nowMs + HEARTBEAT_TIMES.failbackRetryMs;
    return;
  }
  resources.needsFailback = false;
  requestStandby(daemon, holdName(FOREIGN));
}

// The start of a node with auto_failback on or off, with the messages `starting` and `resource`. As in heartbeat, all other nodes count as one node.

/** Called when the node becomes active. */
export function startResources(daemon: Daemon): void {
  if (isLeaving(daemon)) return;
  if (!daemon.exchangesHolds) {
    daemon.resources.state = "stable";
    return acquireOwn(daemon, true);
  }
  daemon.resources.state = "starting";
  // The other node answers `starting` with a new report, which replaces its earlier ones.
  daemon.resources.otherStable = false;
  daemon.send({ t: "starting" });
}

export function heardStarting(daemon: Daemon, own: boolean): void {
  const { resources } = daemon;
  if (own || !daemon.exchangesHolds) return;
  if (resources.state === "starting") resources.state = "both-starting";
  resources.otherStable = false;
  if (resources.state === "init")
    return emitEvent(daemon, "starting.unexpected", "error", { why: "this node is not active" });
  if (resources.state !== "shutdown") sendHold(daemon);
}

export function heardResource(daemon: Daemon, own: boolean, message: Message): void {
  if (!daemon.exchangesHolds) return;
  const { resources } = daemon;
  if (resources.state === "starting" || resources.state === "both-starting") {
    resources.state = "received";
    resources.localTakeoverAtMs = daemon.nowMs + HEARTBEAT_TIMES.localTakeoverMs;
  }
  if (own) heardOwnHold(daemon, message);
  else heardPeerHold(daemon, message);
}

function updatedHold(before: Hold, message: Message): Hold {
  const reported = parseHold(textField(message, "rsc_hold"));
  const replaces = textField(message, "rtype") === "full" || isEmpty(reported);
  return replaces ? reported : union(before, reported);
}

function heardOwnHold(daemon: Daemon, message: Message): void {
  const { resources } = daemon;
  resources.hold = updatedHold(resources.hold, message);
  const info = textField(message, "info");
  if (info === "shutdown") resources.state = "shutdown";
  if (info !== "mach_down") return;
  resources.takingOver = false;
  resources.hold = union(resources.hold, FOREIGN);
  resources.needsFailback = true;
  resources.otherStable = true;
}

function heardPeerHold(daemon: Daemon, message: Message): void {
  const { resources } = daemon;
  resources.otherHold = updatedHold(resources.otherHold, message);
  reportTwoOwners(daemon);
  const stable = textField(message, "isstable");
  if (stable === "0") resources.otherStable = false;
  if (stable !== "1") return;
  const hasBecomeStable = !resources.otherStable;
  resources.otherStable = true;
  if (hasBecomeStable && resources.state !== "init" && !isLeaving(daemon)) sendHold(daemon);
  if (resources.state === "received") endStart(daemon);
  failBack(daemon);
}

/** Ends the start of this node: it starts the groups at home here, unless the other node holds them. */
function endStart(daemon: Daemon): void {
  const { resources } = daemon;
  resources.state = "stable";
  resources.localTakeoverAtMs = undefined;
  acquireOwn(daemon, false);
  sendHold(daemon);
}

/** As in heartbeat, two owners are only logged. */
function reportTwoOwners(daemon: Daemon): void {
  const { hold, otherHold } = daemon.resources;
  if (hold.local && otherHold.foreign)
    emitEvent(daemon, "both.own", "error", { what: "Both machines own our resources!" });
  if (hold.foreign && otherHold.local)
    emitEvent(daemon, "both.own", "error", { what: "Both machines own foreign resources!" });
}

export function resourceTimers(daemon: Daemon): void {
  const { resources } = daemon;
  if ((resources.localTakeoverAtMs ?? Number.POSITIVE_INFINITY) > daemon.nowMs) return;
  if (resources.state === "received") endStart(daemon);
}

// Takeover from a node that has died or left. With a STONITH device, a dead node is fenced first.

/** Called when a node was silent for longer than its deadtime. */
export function declareDead(daemon: Daemon, peer: Peer): void {
  const { resources } = daemon;
  const hadNoGroups =
    peer.wasHeard && (daemon.exchangesHolds ? isEmpty(resources.otherHold) : peer.hasReleasedAll);
  emitEvent(daemon, "node.dead", "warn", { node: peer.name });
  peer.status = "dead";
  peer.reason = "silent";
  peer.wasHeard = false;
  peer.acknowledged = 0;
  peer.sequence.forget();
  cancelStandby(daemon, `${peer.name} is offline`);
  if (isLeaving(daemon)) return;
  resources.needsFailback = true;
  if (hadNoGroups) return diedWithoutGroups(daemon, peer);
  if (daemon.init.fencing === true) return fence(daemon, peer);
  sendFencingResult(daemon, peer, "n_stnth");
  takeOverFrom(daemon, peer.name);
}

function diedWithoutGroups(daemon: Daemon, peer: Peer): void {
  sendFencingResult(daemon, peer, "unneeded");
  const { hold } = daemon.resources;
  if (daemon.exchangesHolds && !(hold.local && hold.foreign)) takeOverFrom(daemon, peer.name);
}

function fence(daemon: Daemon, peer: Peer): void {
  peer.fenceAtMs = Number.POSITIVE_INFINITY;
  const id = daemon.others.indexOf(peer);
  daemon.effects.push({ kind: "fence.request", id, node: peer.name, why: `${peer.name} is offline` });
}

function sendFencingResult(daemon: Daemon, peer: Peer, result: "OK" | "bad" | "n_stnth" | "unneeded"): void {
  daemon.send({ t: "stonith", node: peer.name, result });
}

/** Takes over if the device has confirmed that the node is off. Otherwise fencing is tried again later. */
export function fenceReported(daemon: Daemon, id: number, ok: boolean): void {
  const peer = daemon.others[id];
  if (peer?.fenceAtMs === undefined || isLeaving(daemon)) return;
  sendFencingResult(daemon, peer, ok ? "OK" : "bad");
  peer.fenceAtMs = ok ? undefined : daemon.nowMs + HEARTBEAT_TIMES.fenceRetryMs;
  if (ok) takeOverFrom(daemon, peer.name);
}

export function fenceTimers(daemon: Daemon): void {
  for (const peer of daemon.others)
    if ((peer.fenceAtMs ?? Number.POSITIVE_INFINITY) <= daemon.nowMs) fence(daemon, peer);
}

function takeOverFrom(daemon: Daemon, name: string): void {
  const { resources } = daemon;
  emitEvent(daemon, "takeover", "info", { node: name });
  daemon.jobs.addScript(startGroupsOf(daemon, name));
  if (!daemon.exchangesHolds) return;
  resources.hold = union(resources.hold, FOREIGN);
  resources.otherHold = NONE;
  resources.otherStable = true;
  resources.takingOver = true;
  acquireOwn(daemon, true);
}

function* startGroupsOf(daemon: Daemon, name: string): Job {
  for (const { key, home } of daemon.init.groups) if (home === name) yield* startGroup(daemon, key);
  if (daemon.exchangesHolds) daemon.send({ t: "resource", rsc_hold: "foreign", info: "mach_down" });
}

/** Another node has stopped all its groups and leaves. */
export function heardShutdone(daemon: Daemon, peer: Peer, message: Message): void {
  if (textField(message, "st") !== "dead") return;
  const { resources } = daemon;
  peer.hasReleasedAll = true;
  resources.otherHold = NONE;
  resources.otherStable = true;
  if (isLeaving(daemon)) return;
  cancelStandby(daemon, `${peer.name} leaves`);
  const missing = without(ALL, resources.hold);
  takeOverFrom(daemon, peer.name);
  if (daemon.exchangesHolds) takeUnownedGroups(daemon, missing);
}
