// Finds the cause of a journal entry: a table says which entries may cause which others, and the nearest that fits counts.
import type { GroupCause } from "@systole/core/ports";
import { RECORD_COMMANDS } from "../../node/control/protocol.js";
import { wallMsOf, type JournalEntry } from "../../node/journal/journal-entry.js";
import { hasCause, isAbout } from "./entry-reason.js";

/** A cause is searched for among this many earlier entries. */
export const REACH = 1000;
/** Older entries are no causes. Starts and operators' requests may take minutes. */
export const WITHIN_MS = 15 * 60_000;

/** Returns whether `cause` may have caused `entry`. The table has already matched their names, and both are of one node. */
type Rule = (entry: JournalEntry, cause: JournalEntry) => boolean;
type Rules = Readonly<Record<string, Rule>>;

const field = (entry: JournalEntry, name: string): unknown => entry.fields[name];
const textIn = (entry: JournalEntry, name: string): string => {
  const value = field(entry, name);
  return typeof value === "string" ? value : "";
};
const same =
  (name: string): Rule =>
  (entry, cause) =>
    field(entry, name) !== undefined && field(entry, name) === field(cause, name);
const sameNode = same("node");
const sameGroup = same("group");
const sameResource = same("resource");
const always: Rule = () => true;

const requested =
  (...kinds: readonly string[]): Rule =>
  (_entry, cause) =>
    kinds.includes(textIn(cause, "kind"));
const both =
  (...rules: readonly Rule[]): Rule =>
  (entry, cause) =>
    rules.every((rule) => rule(entry, cause));
const either =
  (...rules: readonly Rule[]): Rule =>
  (entry, cause) =>
    rules.some((rule) => rule(entry, cause));
/** The reason in the entry mentions the value of the field `name` of the cause. */
const isAboutIts =
  (name: string): Rule =>
  (entry, cause) =>
    textIn(cause, name) !== "" && isAbout(entry, textIn(cause, name));
const because =
  (...causes: readonly GroupCause[]): Rule =>
  (entry) =>
    hasCause(entry, ...causes);
/** The engine reacts at once, so the cause of a reaction is at most this old. */
const SOON_MS = 5000;
const soon =
  (rule: Rule): Rule =>
  (entry, cause) =>
    wallMsOf(entry) - wallMsOf(cause) <= SOON_MS && rule(entry, cause);
/** After a restart, a daemon knows within this time where its groups run. */
const START_MS = 120_000;
const atStart: Rule = (entry, cause) => wallMsOf(entry) - wallMsOf(cause) <= START_MS;
const OF_A_DEATH: Rules = { "daemon.died": atStart, "daemon.crashed": atStart };
const ofItself: Rule = (entry) => field(entry, "node") === entry.node;
const ownedHere: Rule = (entry, cause) => field(cause, "owner") === entry.node;
const ownedElsewhere: Rule = (entry, cause) => field(cause, "owner") !== entry.node;
const isDead: Rule = (entry) => field(entry, "to") === "dead";
const isStopping: Rule = (entry) => field(entry, "state") === "stopping";
const mayNotServe: Rule = (_entry, cause) => field(cause, "serves") === false;
const mayServe: Rule = (_entry, cause) => field(cause, "serves") === true;

/** The cause concerns another group, and the reason mentions that group. */
const otherGroup = both((entry, cause) => !sameGroup(entry, cause), isAboutIts("group"));

const OF_A_CASE: Rules = {
  "fence.needed": sameNode,
  "fence.failed": sameNode,
  "operator.requested": both(requested("fence", "fence-confirm"), sameNode),
};
const BEFORE_A_START: Rules = {
  ...OF_A_DEATH,
  "group.claimed": both(sameGroup, ownedHere),
  "group.seen": both(sameGroup, ownedHere),
  "group.cleaned-up": sameGroup,
  "group.restarted": sameGroup,
  "group.elsewhere-gone": sameGroup,
  "group.added": sameGroup,
  "group.changed": sameGroup,
  "resource.failed": sameGroup,
  "resource.held-down": sameGroup,
  "isolation.judged": mayServe,
};
/** Causes of changed groups: the request on one node, and the agreement on the others. */
const ANOTHER_CONFIGURATION: Rules = {
  "configuration.agreed": soon(always),
  "operator.requested": requested("apply", "reload"),
  "daemon.signal": soon(always),
};

/** Commands of the control socket that change the cluster record. */
const RECORDED_COMMANDS = [...RECORD_COMMANDS, "apply", "move", "standby", "takeover"];

const RULES: Readonly<Record<string, Rules>> = {
  "node.changed": {
    "daemon.died": both(atStart, ofItself),
    "daemon.crashed": both(atStart, ofItself),
    "link.changed": both(isDead, sameNode),
    "link.hinted": both(isDead, sameNode),
    "self.cut-off": isDead,
    "self.reconnected": (entry) => !isDead(entry, entry),
  },
  "link.changed": { "self.cut-off": isDead, "medium.failed": isDead },
  "isolation.judged": {
    "node.changed": soon(always),
    "link.changed": soon(always),
    "self.cut-off": soon(always),
    "self.reconnected": soon(always),
  },
  "fence.needed": {
    "node.changed": sameNode,
    "operator.requested": both(requested("fence"), sameNode),
  },
  "fence.asked": { "resource.failed": always, "resource.stop-failed": always },
  "fence.device-done": OF_A_CASE,
  "fence.device-failed": OF_A_CASE,
  "fence.not-verified": OF_A_CASE,
  "fence.failed": { ...OF_A_CASE, "fence.device-failed": sameNode },
  "fence.given-up": OF_A_CASE,
  "fence.abandoned": { ...OF_A_CASE, "node.changed": sameNode },
  "fence.done": { ...OF_A_CASE, "fence.device-done": sameNode, "fence.not-verified": sameNode },
  "fence.lied": { "fence.done": sameNode },
  "fence.node-back": { "fence.done": sameNode },
  "group.claimed": {
    ...OF_A_DEATH,
    "group.claimed": otherGroup,
    "record.changed": soon(always),
    "operator.requested": both(
      because("operator", "cleanup"),
      requested("standby", "takeover", "move", "node-mode", "cleanup"),
    ),
    "group.cleaned-up": either(both(because("cleanup"), sameGroup), soon(sameGroup)),
    "daemon.signal": because("node-leaving"),
    "node.changed": isAboutIts("node"),
    "fence.done": isAboutIts("node"),
    "partition.healed": because("partition-healed"),
    "obstacle.found": soon(because("failed")),
    "resource.start-failed": both(because("failed"), sameGroup),
    "resource.failed": both(because("failed"), sameGroup),
    "resource.held-down": both(because("failed"), sameGroup),
    "group.start-failed": both(because("failed"), sameGroup),
    "isolation.judged": mayServe,
    "group.elsewhere-gone": sameGroup,
    "group.added": sameGroup,
  },
  "configuration.agreed": { "record.changed": soon(always) },
  "group.added": ANOTHER_CONFIGURATION,
  "group.changed": ANOTHER_CONFIGURATION,
  "group.removed": ANOTHER_CONFIGURATION,
  "record.changed": { "operator.requested": soon(requested(...RECORDED_COMMANDS)) },
  "group.yielded": { "partition.healed": always, "node.changed": always },
  "group.moved-after-failures": { "group.claimed": sameGroup },
  "group.start-failed": { "resource.start-failed": sameGroup },
  "group.cleaned-up": { "operator.requested": requested("cleanup") },
  "group.restarted": { "operator.requested": requested("restart") },
  "group.seen": {
    ...OF_A_DEATH,
    "group.claimed": either(both(sameGroup, either(same("owner"), soon(isStopping))), otherGroup),
    "group.seen": either(both(sameGroup, same("owner")), otherGroup),
    "resource.failed": sameGroup,
    "resource.start-failed": sameGroup,
    "obstacle.found": soon(both(because("failed"), isStopping)),
    "resource.recovered": sameGroup,
    "resource.started": sameGroup,
    "resource.stopped": sameGroup,
    "node.changed": soon((entry, cause) =>
      isDead(cause, cause)
        ? isAboutIts("node")(entry, cause)
        : field(entry, "owner") === field(cause, "node"),
    ),
  },
  "resource.started": { ...BEFORE_A_START, "resource.stopped": both(sameGroup, sameResource) },
  "resource.start-failed": BEFORE_A_START,
  "resource.confirmed": { "resource.in-doubt": sameResource, "resource.paused": sameResource },
  "resource.held-down": { "resource.failed": sameResource, "resource.start-failed": sameResource },
  "resource.promoted": {
    "group.claimed": both(same("copyOf"), ownedHere),
    "resource.role-changed": both(sameGroup, sameResource),
    "resource.started": both(sameGroup, sameResource),
  },
  "resource.demoted": {
    "group.claimed": same("copyOf"),
    "resource.promote-failed": both(sameGroup, sameResource),
    "resource.role-changed": both(sameGroup, sameResource),
  },
  "resource.recovered": {
    "resource.failed": sameGroup,
    "resource.start-failed": sameGroup,
    "resource.started": sameGroup,
  },
  "resource.stopped": {
    // The new owner may stop resources too, before it starts them.
    "group.claimed": both(sameGroup, either(ownedElsewhere, soon(always))),
    "group.seen": both(
      sameGroup,
      either(ownedElsewhere, (_entry, cause) => hasCause(cause, "start-order")),
    ),
    "group.yielded": sameGroup,
    "group.restarted": sameGroup,
    "group.changed": sameGroup,
    "group.removed": sameGroup,
    "resource.failed": sameGroup,
    "resource.start-failed": sameGroup,
    "isolation.judged": mayNotServe,
    "operator.requested": requested("stop"),
    "daemon.signal": always,
  },
  "resource.stop-failed": {
    "group.claimed": sameGroup,
    "resource.failed": sameGroup,
    "isolation.judged": mayNotServe,
  },
  "operator.done": { "operator.requested": same("kind") },
  "operator.refused": { "operator.requested": same("kind") },
  "daemon.stopped": { "operator.requested": requested("stop"), "daemon.signal": always },
};

/** Cause and entry are of one node. There are two exceptions: other nodes follow a claim, and see what the owner of a group does. */
function isOfOneNode(entry: JournalEntry, cause: JournalEntry): boolean {
  if (entry.node === cause.node) return true;
  const seesOwner = entry.name === "group.seen" && field(entry, "owner") === cause.node;
  if (cause.name !== "group.claimed") return seesOwner && soon(sameGroup)(entry, cause);
  const follows = entry.name === "group.seen" || entry.name === "resource.stopped";
  return ownedHere(entry, cause) || (follows && soon(sameGroup)(entry, cause));
}

/** An entry with its place among all entries. */
export interface Placed {
  readonly entry: JournalEntry;
  /** The number of entries before it. */
  readonly at: number;
  readonly wallMs: number;
}

/** The latest entries, among which the cause of the next one is searched for. */
export class RecentCauses<Item extends Placed> {
  /** By name, the newest last. */
  private readonly byName = new Map<string, Item[]>();

  /** Returns the latest cause that the table allows. Undefined: the entry has no known cause. */
  causeOf({ entry, at, wallMs }: Placed): Item | undefined {
    let nearest: Item | undefined;
    for (const [name, rule] of TABLE.get(entry.name) ?? []) {
      const found = this.byName.get(name)?.findLast((item) => {
        if (item.at < at - REACH || item.at < (nearest?.at ?? 0)) return true;
        return (
          isOfOneNode(entry, item.entry) && (wallMs - item.wallMs > WITHIN_MS || rule(entry, item.entry))
        );
      });
      if (found === undefined || found.at < at - REACH || found.at < (nearest?.at ?? 0)) continue;
      if (wallMs - found.wallMs <= WITHIN_MS) nearest = found;
    }
    return nearest;
  }

  /** Call this only for entries that may be causes. */
  add(item: Item): void {
    const items = this.byName.get(item.entry.name);
    if (items === undefined) this.byName.set(item.entry.name, [item]);
    else items.push(item);
  }

  /** Drops entries that are too old to be causes. Call this from time to time. */
  forget(at: number): void {
    for (const [name, items] of this.byName) {
      const left = items.filter((item) => item.at >= at - REACH);
      if (left.length === 0) this.byName.delete(name);
      else this.byName.set(name, left);
    }
  }
}

/** By the name of an entry: the names of its possible causes, each with its rule. */
const TABLE: ReadonlyMap<string, readonly (readonly [string, Rule])[]> = new Map(
  Object.entries(RULES).map(([name, rules]) => [name, Object.entries(rules)]),
);

/** Names of the entries that may be causes. */
export const CAUSES: ReadonlySet<string> = new Set(
  Object.values(RULES).flatMap((rules) => Object.keys(rules)),
);
