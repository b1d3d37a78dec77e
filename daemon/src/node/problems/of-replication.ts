// The problems of replicated resources that `systole status` shows. `DeclaredProblem` explains the fields.

const ONE_LESS = "there is one copy less that can take over";

export const REPLICATION_PROBLEMS = {
  "no-primary": {
    text: "{group} has no primary[, so no node serves {bound}]: {why}",
    matters: "nothing can be written",
    advice:
      "remove that cause; if you cannot, `systole promote {group} NODE` shows what going on with that node's data may lose",
    level: "outage",
    ofCluster: true,
    subject: "group",
  },
  "no-commits": {
    text: "the primary of {group} on {primary} acknowledges no write: {why}",
    matters: "clients wait for their commits",
    advice:
      "remove that cause; if it lies on {primary}, `systole move {group}` switches over at once; to go on without a standby, apply `commit-alone: true` under `promotable`",
    meaning: "If the primary's server or disk hangs for 30 s, a standby takes over by itself.",
    level: "outage",
    ofCluster: true,
    subject: "group",
  },
  "failover-unsafe": {
    text: "no standby is ready to take over {group} if {primary} fails: {why}",
    matters:
      "if the primary's machine fails, nothing can be written until it is back, or a standby takes over that lacks something",
    advice: "remove that cause; a standby that is catching up needs only time",
    meaning: "An update waits by itself until a failover is as safe as before.",
    ofCluster: true,
    permitsUpdate: true,
  },
  "replica-catching-up": {
    text: "{what}",
    matters: ONE_LESS,
    advice: "wait until it follows",
    meaning:
      "A standby is copied or rewound, or recovers. After a minute without progress it becomes `replica-not-following`.",
    ofCluster: true,
    isPlanned: true,
  },
  "replica-not-following": {
    text: "{what}",
    matters: ONE_LESS,
    advice:
      "check the log of its server, and that {node} reaches the primary's port; `systole recopy {group} {node}` replaces its data",
    meaning: "A standby has not followed the primary for a minute.",
    ofCluster: true,
  },
  "replica-failed": {
    text: "{what}",
    matters: ONE_LESS,
    advice:
      "remove the cause on {node}, which tries again by itself; `systole recopy {group} {node}` replaces damaged data",
    meaning: "The server of a copy has ended, or a step such as a rewind has failed.",
    ofCluster: true,
  },
  "replica-blocked": {
    text: "{what}",
    matters: ONE_LESS,
    advice:
      "`systole recopy {group} {node}` replaces its data with the primary's; while there is none, `systole promote {group} NODE` chooses the data that counts",
    meaning: "Only an operator can decide what becomes of the data of a copy.",
    ofCluster: true,
  },
  "replica-hindered": {
    text: "the copy of {group} on {node} is at risk: {obstacle}",
    matters: "its server may stop, and other copies are preferred as the primary",
    advice: "remove the cause on {node}",
    meaning: "For example, its disk is nearly full.",
    ofCluster: true,
  },
  "replica-differs": {
    text: "the copy of {group} on {node} lacks {lacks}",
    matters:
      "as the primary it would not serve as the present one does, so it is promoted only as a last resort",
    advice:
      "make {node} and the primary equal in that; a missing slot comes by itself while its subscriber runs",
    meaning:
      "A standby [compares itself](guides/postgresql.md#settings-and-extensions) with its primary all the time.",
    ofCluster: true,
    permitsUpdate: true,
  },
  "replica-trouble": {
    text: "{group} on {node}: {trouble}",
    matters: "its disk may fill up, its backups be incomplete, or a setting have no effect",
    advice: "remove the cause on {node}",
    meaning: "For example, the archive takes no log.",
    ofCluster: true,
    permitsUpdate: true,
  },
  "restart-needed": {
    text: "{group} needs a restart on {nodes} for {what}",
    matters: "the change is not in effect, and would first be tried after a failure",
    advice: "`systole restart {group}` restarts one copy after the other",
    ofCluster: true,
    permitsUpdate: true,
  },
} as const;
