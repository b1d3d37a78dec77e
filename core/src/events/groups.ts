// Events about groups.
import { defineEvent as event, type EventFields } from "../ports/events.js";
import type { GroupCause } from "../ports/index.js";
import { ASKS_TO_STOP, AT_START, GROUP, MAY_SERVE, requested, SAME_GROUP, SOON, WHY } from "./parts.js";

/** The causes with which a group moves although nobody has planned it. */
export const FAULTS: readonly GroupCause[] = [
  "node-lost",
  "node-late",
  "node-restarted",
  "failed",
  "pings",
  "unheard",
  "partition-healed",
  "isolation",
  "fencing",
];
const ASKED: readonly GroupCause[] = ["operator", "cleanup", "node-mode"];

const WITH_CAUSE = { ...WHY, "cause?": "text", "about?": "list" } as const;
const CLAIM = { ...GROUP, "owner?": "text or null", epoch: "number", ...WITH_CAUSE } as const;
const ONE_OR_ALL = { ...GROUP, "resource?": "text" } as const;

const UNASKED = { unless: { cause: ASKED } } as const;
const HAS_FAILED = { when: { cause: "failed" }, ...SAME_GROUP } as const;
const NO_FAILURE = { unless: { cause: [...ASKED, "failed"] } } as const;
const AFTER_A_FAILURE = { ...SOON, when: { cause: "failed" } } as const;
const SAME_COPIES = { same: { copyOf: "copyOf" } } as const;
const OF_ANOTHER_GROUP = { names: "group" } as const;
const AFTER_A_DEATH = { ...AT_START, ...UNASKED } as const;
/** The request on one node, and the agreement on the others. */
const RECONFIGURED = {
  causes: {
    "configuration.agreed": SOON,
    "operator.requested": requested("apply", "reload"),
    "daemon.signal": { ...SOON, having: { signal: "SIGHUP" } },
  },
} as const;

export const GROUP_EVENTS = {
  "group.claimed": event("info", CLAIM, groupClaimed, {
    meaning: "A node takes a group, or gives it to another one.",
    causes: {
      "daemon.died": AFTER_A_DEATH,
      "daemon.crashed": AFTER_A_DEATH,
      "daemon.signal": { when: { cause: "node-leaving" }, ...ASKS_TO_STOP },
      "operator.requested": [
        { when: { cause: ASKED }, ...requested("standby", "takeover", "node-mode") },
        { when: { cause: "cleanup" }, ...requested("cleanup") },
        { when: { cause: ASKED }, ...requested("move"), ...SAME_GROUP },
        { when: { cause: ASKED }, ...requested("move"), ...SAME_COPIES },
      ],
      "record.changed": { ...SOON, unless: { cause: [...FAULTS, "node-leaving"] } },
      "node.changed": { names: "node", ...NO_FAILURE },
      "node.unanswering": { when: { cause: "node-late" }, names: "node" },
      "fence.done": { names: "node", ...UNASKED },
      "partition.healed": { when: { cause: "partition-healed" } },
      "isolation.judged": { ...MAY_SERVE, ...NO_FAILURE },
      "obstacle.found": AFTER_A_FAILURE,
      "replica.ended": { ...AFTER_A_FAILURE, ...SAME_COPIES },
      "resource.start-failed": HAS_FAILED,
      "resource.failed": HAS_FAILED,
      "resource.held-down": HAS_FAILED,
      "group.start-failed": HAS_FAILED,
      "group.claimed": [
        OF_ANOTHER_GROUP,
        { ...AFTER_A_FAILURE, names: "copyOf" },
        { ...HAS_FAILED, having: { cause: "failed", owner: null } },
      ],
      "group.cleaned-up": [
        { when: { cause: "cleanup" }, ...SAME_GROUP },
        { ...SOON, ...SAME_GROUP },
      ],
      "group.elsewhere-gone": { ...SOON, ...SAME_GROUP },
      "group.added": { ...SAME_GROUP, unless: { cause: [...FAULTS, ...ASKED] } },
    },
  }),
  "group.taken-early": event(
    "warn",
    { ...GROUP, by: "text" },
    "learns that {by} has taken {group} over early, and lets its connections end",
    {
      meaning: "This machine has stood still, or was cut off, for less than `deadtime`.",
      advice: "look for a snapshot, a migration or a fault of the network at that time",
    },
  ),
  "group.yielded": event(
    "warn",
    { ...GROUP, "to?": "text", epoch: "number" },
    "stops {group}: the claim[ of {to}] is newer",
    {
      advice: "a witness or a third node prevents that; `systole history` shows for how long it was",
      causes: {
        "partition.healed": [SOON, { same: { to: "node" } }],
        "node.changed": [SOON, { same: { to: "node" } }],
      },
    },
  ),
  "group.moved-after-failures": event(
    "warn",
    { ...GROUP, from: "text", "to?": "text", ...WHY },
    "cannot keep {group} running[, and gives it to {to}]",
    { causes: { "group.claimed": SAME_GROUP } },
  ),
  "group.handover": event(
    "info",
    { ...GROUP, stage: ["offered", "released", "preparing"], "to?": "text" },
    ({ group, stage, to = "no node" }) =>
      stage === "preparing"
        ? `prepares to take ${group} over`
        : `${stage === "offered" ? "offers" : "releases"} ${group} to ${to}`,
    { meaning: "A step of a switchover begins: `preparing` on the next node, the others on the last." },
  ),
  "group.not-handed-over": event("warn", { ...GROUP, ...WHY }, "cannot hand all of {group} over: {why}"),
  "group.start-failed": event("error", { ...GROUP, "reason?": "text" }, "cannot run {group}[: {reason}]", {
    causes: { "resource.start-failed": SAME_GROUP },
  }),
  "group.elsewhere": event("error", { ...GROUP, ...WHY }, "does not start {group}: {why}", {
    meaning: "A host outside the cluster has its address.",
  }),
  "group.elsewhere-gone": event("info", GROUP, "finds that no other host answers for {group} any more"),
  "group.restarted": event("info", ONE_OR_ALL, ({ group, resource = group }) => `restarts ${resource}`, {
    meaning: "An operator restarts a group or a resource.",
    causes: { "operator.requested": requested("restart") },
  }),
  "group.cleaned-up": event(
    "info",
    ONE_OR_ALL,
    ({ group, resource = group }) => `clears the failures of ${resource}`,
    { meaning: "An operator has cleared failures.", causes: { "operator.requested": requested("cleanup") } },
  ),
  "group.added": event("info", GROUP, "adds {group} to its configuration", RECONFIGURED),
  "group.changed": event("info", GROUP, "changes {group} in its configuration", RECONFIGURED),
  "group.removed": event("info", GROUP, "removes {group} from its configuration", RECONFIGURED),
};

const SIGHTING = {
  ...GROUP,
  owner: "text or null",
  state: "text",
  "role?": ["promoted"],
  ...WITH_CAUSE,
  "disabledBy?": "text",
  "promotionBanned?": "flag",
  "servedBy?": "text",
  "copyOf?": "text",
  "promotable?": "flag",
} as const;

export const GROUP_SEEN = event("info", SIGHTING, groupSeen, {
  meaning: "A group has changed its node or its state, as far as this node knows.",
  causes: {
    "daemon.died": AFTER_A_DEATH,
    "daemon.crashed": AFTER_A_DEATH,
    "group.claimed": [
      { same: { group: "group", owner: "owner" } },
      { ...SOON, ...SAME_GROUP, when: { state: "stopping" } },
      { ...SOON, when: { promotable: true, state: "started" }, ...SAME_COPIES },
      { when: { role: "promoted" }, same: { copyOf: "copyOf", owner: "owner" } },
      OF_ANOTHER_GROUP,
    ],
    "group.seen": [{ same: { group: "group", owner: "owner" } }, OF_ANOTHER_GROUP],
    "resource.failed": SAME_GROUP,
    "resource.start-failed": SAME_GROUP,
    "replica.ended": { ...SOON, ...SAME_GROUP },
    "resource.recovered": SAME_GROUP,
    "resource.started": SAME_GROUP,
    "resource.stopped": SAME_GROUP,
    "obstacle.found": { ...SOON, when: { cause: "failed", state: "stopping" } },
    "node.changed": [
      { ...SOON, when: { cause: FAULTS }, having: { to: "dead" }, names: "node" },
      { ...SOON, lacking: { to: "dead" }, same: { owner: "node" } },
    ],
  },
});

/** A claim on `db!promoted` decides which copy of db is promoted. */
function groupClaimed({ group, owner = null, why }: EventFields<typeof CLAIM>, self: string): string {
  const [, copied] = /^(.+)!promoted(?:\.\d+)?$/.exec(group) ?? [];
  if (copied !== undefined) return `has ${copied} promoted on ${owner ?? "no node"}: ${why}`;
  if (owner === null) return `has ${group} run on no node: ${why}`;
  return `${owner === self ? `claims ${group}` : `gives ${group} to ${owner}`}: ${why}`;
}

function groupSeen({ group, owner, state, role, why }: EventFields<typeof SIGHTING>, self: string): string {
  if (owner === null) return `sees ${group} on no node: ${why}`;
  if (owner === self) return `${state === "stopping" ? "stops" : "has"} ${group}: ${why}`;
  return `sees ${group} ${role ?? state} on ${owner}`;
}
