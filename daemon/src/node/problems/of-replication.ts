// The problems of replicated resources that `systole status` shows. `DeclaredProblem` explains the fields.

const ONE_LESS = "One replica less can take over.";

export const REPLICATION_PROBLEMS = {
  "no-primary": {
    text: "{group} has no primary[, so {boundAre} down too].",
    why: "Reason: {why}[ ({positions})].",
    matters: "Nothing can be written.",
    advice: "Fix that, or run `systole promote {group} NODE`, which first shows what may be lost.",
    level: "outage",
    ofCluster: true,
    subject: "group",
  },
  "no-commits": {
    text: "Commits hang on {primary}, the primary of {group}.",
    why: "Reason: {why}.",
    matters: "Clients wait for their commits.",
    advice: "Bring a replica back, or run `systole move {group}` if the cause is on {primary}.",
    meaning:
      "If the primary's server or disk hangs for 30 s, a standby takes over by itself. With `commit-alone: true` under `promotable`, commits need no standby.",
    level: "outage",
    ofCluster: true,
    subject: "group",
  },
  "failover-unsafe": {
    text: "If {primary} fails, {group} stops.",
    why: "Reason: {why}.",
    matters: "Nothing could be written until the primary is back, or an operator accepts a loss.",
    advice: "Run `systole status` to watch the standby replicas catch up.",
    meaning: "An update waits by itself until a failover is as safe as before.",
    ofCluster: true,
    permitsUpdate: true,
  },
  "replica-catching-up": {
    text: "{what}.",
    why: "[Reason: {why}.]",
    matters: ONE_LESS,
    advice: "Run `systole monitor` to watch it catch up.",
    meaning:
      "A standby is copied or rewound, or recovers. After a minute without progress it becomes `replica-not-following`.",
    ofCluster: true,
    isPlanned: true,
  },
  "replica-not-following": {
    text: "{what}.",
    why: "[Reason: {why}.]",
    matters: ONE_LESS,
    advice:
      "Check that {node} reaches the primary's port, or replace its data with `systole recopy {group} {node}`.",
    meaning: "A standby has not followed the primary for a minute.",
    ofCluster: true,
  },
  "replica-failed": {
    text: "{what}.",
    why: "[Reason: {why}.]",
    matters: ONE_LESS,
    advice: "Fix that on {node}, or replace damaged data with `systole recopy {group} {node}`.",
    meaning: "The server of a replica has ended, or a step such as a rewind has failed.",
    ofCluster: true,
  },
  "replica-blocked": {
    text: "{what}.",
    why: "[Reason: {why}.]",
    matters: ONE_LESS,
    advice: "To replace its data with the primary's, run `systole recopy {group} {node}`.",
    meaning: "Only an operator can decide what becomes of the data of a replica.",
    ofCluster: true,
  },
  "replica-hindered": {
    text: "The replica of {group} on {node} is at risk.",
    why: "Reason: {obstacle}.",
    matters: "Its server may stop, and other replicas are preferred as the primary.",
    advice: "Fix that on {node}.",
    meaning: "For example, its disk is nearly full.",
    ofCluster: true,
  },
  "replica-differs": {
    text: "The replica of {group} on {node} differs from the primary.",
    why: "It lacks {lacks}.",
    matters: "It would not serve as the present primary does, so it is promoted only as a last resort.",
    advice: "Add that on {node}. A missing slot comes by itself while its subscriber runs.",
    meaning:
      "A standby [compares itself](../guides/postgresql.md#settings-and-extensions) with its primary all the time.",
    ofCluster: true,
    permitsUpdate: true,
  },
  "replica-trouble": {
    text: "{group} needs attention on {node}.",
    why: "Reason: {trouble}.",
    matters: "Its disk may fill up, its backups may be incomplete, or a setting may have no effect.",
    advice: "Fix that on {node}.",
    meaning: "For example, the archive takes no log.",
    ofCluster: true,
    permitsUpdate: true,
  },
  "restart-needed": {
    text: "{group} needs a restart on {nodes}.",
    why: "A change of {what} is not in effect yet.",
    matters: "The change would first be tried after a failure.",
    advice: "Run `systole restart {group}` for a rolling restart.",
    ofCluster: true,
    permitsUpdate: true,
  },
} as const;
