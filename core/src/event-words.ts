// Converts events of a node into sentences for people. Each text continues a sentence that begins with the node's name. Events without a text here
// are shown with their name and fields, as in a log.
import type { EngineEvent } from "./ports/index.js";

type EventFields = Readonly<Record<string, unknown>>;

/** Events of heartbeat's own protocol, and of a simulated heartbeat. */
const HEARTBEAT_SENTENCES: Readonly<Record<string, (fields: EventFields) => string>> = {
  "r1.takeover": ({ node }) => `takes over the groups of ${String(node)}`,
  "r1.takeover-done": () => "has taken over",
  "r1.fence-missing": ({ node }) => `cannot fence ${String(node)}: no fence device is configured`,
  "r1.peer-left": ({ node }) => `hears that ${String(node)} has stopped its groups and leaves`,
  "r1.peer-fenced": ({ peer, node, result }) =>
    `hears from ${String(peer)} that ${String(node)} is dead: ${FENCED[String(result)] ?? String(result)}`,
  "r1.own-groups-elsewhere": () => "leaves its home groups where they run",
  "r1.both-own": ({ set }) => `finds that both nodes run ${sets(set)}`,
  "r1.both-own-asked": ({ set }) => `asks its peer to stop ${sets(set)}`,
  "r1.both-own-settled": () => "stops what both nodes run",
  "r1.standby-asked": ({ set }) => `offers ${sets(set)} to its peer`,
  "r1.standby-given": ({ set }) => `has handed over ${sets(set)}`,
  "r1.standby-offered": ({ peer, set }) => `is offered ${sets(set, String(peer))} by ${String(peer)}`,
  "r1.standby-taken": ({ set }) => `has taken ${sets(set)}`,
  "r1.standby-cancelled": ({ reason }) => `cancels the standby: ${String(reason)}`,
  "r1.standby-message-ignored": ({ peer, info }) =>
    `ignores a message of ${String(peer)} about a standby that is over: ${String(info)}`,
  "heartbeat.node.restarted": ({ node }) => `hears that ${String(node)} has restarted`,
  "heartbeat.comm.up": () => "has heard every other node, or waited long enough",
  "heartbeat.node.status": ({ node, status }) => `hears ${String(node)}: ${String(status)}`,
  "heartbeat.node.dead": ({ node }) => `declares ${String(node)} dead`,
  "heartbeat.node.late": ({ node }) => `has not heard ${String(node)} for too long`,
  "heartbeat.takeover": ({ node }) => `takes over the groups of ${String(node)}`,
  "heartbeat.partition.healed": ({ node }) => `hears ${String(node)} again, which it had declared dead`,
  "heartbeat.both.own": () => "reports that both nodes own the same groups",
  "heartbeat.leaving": ({ restart }) =>
    restart === true ? "stops everything to restart itself" : "stops everything and leaves",
  "heartbeat.restart": () => "restarts itself",
  "heartbeat.standby.begins": ({ role, set }) =>
    role === "giver" ? `gives up ${sets(set)}` : `agrees to take ${sets(set, "its peer")}`,
  "heartbeat.standby.done": ({ holds }) => `has finished the standby and runs ${sets(holds)}`,
};

const FENCED: Readonly<Record<string, string>> = {
  OK: "its fence device reports success",
  bad: "its fence device failed",
  n_stnth: "it has no fence device, and takes over anyway",
  unneeded: "it ran nothing",
};

/** A set of groups in words, from the point of view of the node `of`. heartbeat only distinguishes groups whose home is a node from all others. */
function sets(set: unknown, of = "it"): string {
  const home = of === "it" ? "its home groups" : `the home groups of ${of}`;
  const away = "the groups with another home node";
  const words: Readonly<Record<string, string>> = {
    all: "all groups",
    none: "no groups",
    local: home,
    foreign: away,
  };
  return words[String(set)] ?? String(set);
}

/** A duration for people: seconds with two decimals. */
export function secondsText(ms: number): string {
  return `${(ms / 1000).toFixed(2)}s`;
}

/** The value of a field as text. Fields contain words and numbers, and sometimes a list of words. */
function text(value: unknown): string {
  if (Array.isArray(value)) return value.map(text).join(" and ");
  return typeof value === "string" || typeof value === "number" || typeof value === "boolean"
    ? String(value)
    : "no node";
}

const isLater = (ms: unknown): boolean => typeof ms === "number" && ms > 0;
const took = (ms: unknown): string => (typeof ms === "number" ? ` (${secondsText(ms)})` : "");
const inTime = (ms: unknown): string => (isLater(ms) ? `, in ${secondsText(Number(ms))}` : "");

const SENTENCES: Readonly<Record<string, (fields: EventFields, self: string) => string>> = {
  ...HEARTBEAT_SENTENCES,
  "group.claimed": groupClaimed,
  "coordinator.changed": ({ coordinator }, self) =>
    coordinator === self
      ? "now decides where groups run"
      : `lets ${text(coordinator)} decide where groups run`,
  "group.yielded": ({ group, to }) => `stops ${text(group)}: the claim of ${text(to)} is newer`,
  "group.moved-after-failures": ({ group, to }) =>
    `cannot keep ${text(group)} running, and gives it to ${text(to)}`,
  "group.handover": ({ group, stage, to }) =>
    stage === "preparing"
      ? `prepares to take ${text(group)} over`
      : `${stage === "offered" ? "offers" : "releases"} ${text(group)} to ${text(to)}`,
  "group.not-handed-over": ({ group, why }) => `cannot hand all of ${text(group)} over: ${text(why)}`,
  "group.start-failed": ({ group, reason }) => `cannot run ${text(group)}: ${text(reason)}`,
  "group.elsewhere": ({ group, why }) => `does not start ${text(group)}: ${text(why)}`,
  "group.elsewhere-gone": ({ group }) => `finds that no other host answers for ${text(group)} any more`,
  "group.cleaned-up": ({ group, resource }) => `clears the failures of ${text(resource ?? group)}`,
  "resource.failed": ({ resource, reason, failures }) =>
    `finds that ${text(resource)} has failed: ${text(reason)}${times(failures)}`,
  "resource.in-doubt": ({ resource, reason }) =>
    `cannot tell whether ${text(resource)} works, and leaves it as it is: ${text(reason)}`,
  "resource.paused": ({ resource, reason }) => `leaves ${text(resource)} alone: ${text(reason)}`,
  "resource.confirmed": ({ resource }) => `finds that ${text(resource)} works`,
  "resource.recovered": ({ resource, afterMs }) =>
    `finds ${text(resource)} working again${isLater(afterMs) ? `, after ${secondsText(Number(afterMs))}` : ""}`,
  "resource.held-down": ({ resource, restartInMs }) =>
    `waits ${secondsText(Number(restartInMs))} before it starts ${text(resource)}`,
  "resource.start-failed": ({ resource, reason }) => `cannot start ${text(resource)}: ${text(reason)}`,
  "resource.stop-failed": ({ resource, reason, retryInMs }) =>
    `cannot stop ${text(resource)}: ${text(reason)}; it tries again${inTime(retryInMs)}`,
  "resource.promoted": ({ resource }) => `has promoted ${text(resource)}`,
  "resource.demoted": ({ resource }) => `has demoted ${text(resource)}`,
  "resource.promote-failed": ({ resource, reason, failures }) =>
    `cannot promote ${text(resource)}: ${text(reason)}${times(failures)}`,
  "resource.demote-failed": ({ resource, reason }) =>
    `cannot demote ${text(resource)}, and stops it: ${text(reason)}`,
  "resource.role-changed": ({ resource, reason, failures }) =>
    `finds that the role of ${text(resource)} has changed: ${text(reason)}${times(failures)}`,
  "resource.failures-forgotten": ({ resource }) =>
    `clears the failures of ${text(resource)}: they have expired`,
  "fence.needed": ({ node, why, delayMs }) =>
    `must fence ${text(node)}: ${text(why)}${isLater(delayMs) ? `; it waits ${secondsText(Number(delayMs))} first` : ""}`,
  "fence.done": ({ node, how }) => `counts ${text(node)} as fenced: ${text(how)}`,
  "fence.failed": ({ node, reason, retryInMs }) =>
    `could not fence ${text(node)}: ${text(reason)}${isLater(retryInMs) ? "; it tries again" : ""}${inTime(retryInMs)}`,
  "fence.given-up": ({ node }) => `gives up fencing ${text(node)}: an operator must switch it off`,
  "fence.abandoned": ({ node, why }) => `no longer has to fence ${text(node)}: ${text(why)}`,
  "fence.node-back": ({ node }) => `hears ${text(node)} again, which was fenced and has restarted`,
  "fence.lied": ({ node }) =>
    `finds that ${text(node)} was not fenced, although its fence device reported success`,
  "fence.not-configured": ({ node }) => `cannot fence ${text(node)}: no fence device is configured`,
  "isolation.judged": ({ serves, take, why }) => {
    if (serves !== true) return `must not serve: ${text(why)}`;
    return `${take === "yes" ? "may serve" : "keeps its groups and takes no others"}: ${text(why)}`;
  },
  "partition.healed": ({ node, silentMs }) =>
    `hears ${text(node)} again${isLater(silentMs) ? `, after ${secondsText(Number(silentMs))}` : ""}, which was running all the time`,
  "configuration.agreed": () => "reads the configuration that the cluster has agreed on",
  "group.added": ({ group }) => `adds ${text(group)} to its configuration`,
  "group.changed": ({ group }) => `changes ${text(group)} in its configuration`,
  "group.removed": ({ group }) => `removes ${text(group)} from its configuration`,
  "record.changed": ({ version, what }) =>
    `records for the whole cluster: ${text(what)} (version ${text(version)})`,
  "record.voters": ({ by, voters }) =>
    by === "consensus"
      ? `the voters on the cluster record are ${text(voters)}`
      : "the cluster record has no voters any more",
  "record.recovered": ({ without }) => `the cluster record goes on without the votes of ${text(without)}`,
  "record.replaced": ({ version, lost, instead }) =>
    `joins two cluster records (version ${text(version)}); not in force: ${text(lost) || "nothing"}; in force: ${text(instead) || "nothing"}`,
  "sync.received": ({ group, from, changes }) =>
    `receives files of ${text(group)} from ${text(from)}: ${text(changes)}`,
  "sync.failed": ({ group, reason }) => `cannot copy the files of ${text(group)}: ${text(reason)}`,
  "record.unusable": ({ why, advice }) =>
    `cannot use the cluster record on its disk: ${text(why)}; ${text(advice)}`,
  "record.refused": ({ from, why }) => `refuses the cluster record of ${text(from)}: ${text(why)}`,
  "obstacle.found": ({ resources, reason }) => `cannot serve ${text(resources)}: ${text(reason)}`,
  "obstacle.gone": ({ resources }) => `can serve ${text(resources)} again`,
  "self.cut-off": ({ interfaces }) => `is cut off: there is no link on ${text(interfaces)}`,
  "self.reconnected": () => "has a link again",
  "self.late": ({ lateMs }) => `could not work for ${secondsText(Number(lateMs))}`,
  "self.suspended": ({ suspendedMs }) => `was suspended for ${secondsText(Number(suspendedMs))}`,
  "self.steal": ({ begins }) =>
    `${begins === true ? "loses" : "no longer loses"} processor time to its hypervisor`,
  "self.pressure": ({ begins }) =>
    begins === true ? "is busy: programs wait for a processor" : "is no longer busy",
  "node.name-taken": () => "hears another node with its own name",
  "node.report-incomplete": ({ node }) => `hears ${text(node)}, but does not get its whole report`,
  "node.uuid-copied": ({ node, uuidOf }) =>
    `finds that ${text(node)} has the same identity as ${text(uuidOf)}`,
  "protocol.chosen": ({ protocol, why }) =>
    `uses ${protocol === "r1" ? "heartbeat's protocol" : "Systole's own protocol"}: ${text(why)}`,
  "resource.started": ({ resource, tookMs }) => `has started ${text(resource)}${took(tookMs)}`,
  "resource.stopped": ({ resource, tookMs }) => `has stopped ${text(resource)}${took(tookMs)}`,
  "link.changed": ({ node, link, to }) =>
    to === "dead" ? `no longer hears ${text(node)} on ${text(link)}` : `hears ${text(node)} on ${text(link)}`,
  "node.changed": nodeChanged,
};

/** A claim on `db!promoted` decides which copy of db is promoted. */
function groupClaimed({ group, owner, why }: EventFields, self: string): string {
  const name = text(group);
  const [, copied] = /^(.+)!promoted(?:\.\d+)?$/.exec(name) ?? [];
  const isNobodys = owner === undefined || owner === null;
  if (copied !== undefined)
    return `has ${copied} promoted ${isNobodys ? "on no node" : `on ${text(owner)}`}: ${text(why)}`;
  if (isNobodys) return `has ${name} run on no node: ${text(why)}`;
  return `${owner === self ? `claims ${name}` : `gives ${name} to ${text(owner)}`}: ${text(why)}`;
}

function times(failures: unknown): string {
  return typeof failures === "number" && failures > 1 ? ` (${failures} times)` : "";
}

function nodeChanged({ node, to, reason }: EventFields, self: string): string {
  if (node === self) return `is ${text(to)}`;
  const name = text(node);
  if (to === "ping") return `reaches ${name}`;
  if (to === "active")
    return `hears ${name}, which is active${reason === "partition-healed" ? " as before" : ""}`;
  if (to === "up") return `hears ${name}, which is starting`;
  if (reason === "stopped") return `hears that ${name} has stopped`;
  if (reason === "restarted") return `hears that ${name} has restarted`;
  return `declares ${name} dead: ${reason === "silent" ? "it was not heard for deadtime" : text(reason)}`;
}

/** Events that are reported once with their number. */
const COUNTED: Readonly<Record<string, (count: string) => string>> = {
  "node.late": (often) => `hears its peers late, ${often}`,
  "messages.lost": (often) => `has lost messages, ${often}`,
  "message.irretrievable": (often) => `is asked for messages that are too old, ${often}`,
  "message.duplicate": (often) => `ignores repeated messages, ${often}`,
  "message.stale": (often) => `ignores messages from before a restart, ${often}`,
  "message.replayed": (often) => `ignores replayed messages of an earlier run, ${often}`,
  "message.foreign": (often) => `ignores messages from unknown nodes, ${often}`,
  "message.incomplete": (often) => `ignores incomplete messages, ${often}`,
  "self.late": (often) => `runs late itself, ${often}`,
};
/** Events of which one or two are normal at every start. */
const COMMON = new Set(["message.duplicate", "message.stale"]);
const FEW = 4;

/** Undefined: such events are not reported one by one. */
export function wordsFor({ name, level, fields }: EngineEvent, self: string): string | undefined {
  if (isCounted(name)) return undefined;
  const sentence = SENTENCES[name];
  if (sentence !== undefined) return sentence(fields, self);
  if (level === "debug") return undefined;
  const values = Object.entries(fields).map(([key, value]) => `${key}=${text(value)}`);
  return `reports ${[name, ...values].join(" ")}`;
}

export function isCounted(name: string): boolean {
  return COUNTED[name] !== undefined;
}

/** `name` is that of a counted event, or the reason for which frames were refused. Undefined: too few to be reported. */
export function wordsForCounted(name: string, count: number): string | undefined {
  const often = count === 1 ? "once" : `${count} times`;
  if (COMMON.has(name) && count < FEW) return undefined;
  return COUNTED[name]?.(often) ?? `refuses frames, ${often}: ${REFUSALS[name] ?? name}`;
}

const REFUSALS: Readonly<Record<string, string>> = {
  mismatch: "they are not signed with the cluster's key",
};
