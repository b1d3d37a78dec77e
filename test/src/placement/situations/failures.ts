// Situations with failed resources, standby, maintenance, silent nodes and a lost quorum.
import type { Situation } from "../situation.js";

const WEB = { web: { prefer: ["alpha", "bravo"] } };

export const FAILURES: readonly Situation[] = [
  {
    title: "a group failed once: it is restarted on its node",
    groups: WEB,
    runs: ["web alpha failed"],
    failures: ["web alpha 1"],
  },
  {
    title: "a group has reached the migration threshold: it moves",
    groups: WEB,
    runs: ["web alpha failed"],
    failures: ["web alpha 3"],
  },
  {
    title: "one failure less than the threshold: the group is restarted",
    groups: WEB,
    runs: ["web alpha failed"],
    failures: ["web alpha 2"],
  },
  {
    title: "a failure has expired",
    groups: { web: { prefer: ["alpha", "bravo"], rules: { failureTimeoutMs: 60_000 } } },
    runs: ["web bravo"],
    failures: ["web alpha 3 120s"],
  },
  {
    title: "with a threshold of 0 failures never move a group",
    groups: { web: { rules: { migrationThreshold: 0 } } },
    runs: ["web alpha failed"],
    failures: ["web alpha 7"],
  },
  { title: "a start has failed: the group runs elsewhere", groups: WEB, failures: ["web alpha 1 start"] },
  {
    title: "a group failed too often on two of three nodes",
    groups: WEB,
    runs: ["web bravo failed"],
    failures: ["web alpha 3", "web bravo 3"],
  },
  {
    title: "a group failed too often on every node",
    groups: WEB,
    runs: ["web charlie failed"],
    failures: ["web alpha 3", "web bravo 3", "web charlie 3"],
    differs:
      "A service that fails now and then is better than none: Systole restarts it on its node, after longer and longer pauses.",
  },
  {
    title: "the second resource of a group failed too often",
    groups: { web: { resources: ["address", "nginx"], prefer: ["alpha", "bravo"] } },
    runs: ["web alpha failed"],
    failures: ["nginx alpha 3"],
  },
  {
    title: "the second resource of a group failed too often on every node",
    nodes: { alpha: "online", bravo: "online" },
    groups: { web: { resources: ["address", "nginx"] } },
    runs: ["web alpha failed"],
    failures: ["nginx alpha 3", "nginx bravo 3"],
    differs:
      "Pacemaker keeps only the first resource running. Systole runs a group completely or not at all, and restarts it on its node.",
  },
  {
    title: "a failure with `on-fail stop`",
    groups: { web: { rules: { onFail: "stop" } } },
    runs: ["web alpha failed"],
    failures: ["web alpha 1"],
  },
  {
    title: "a failure with `on-fail ignore`",
    groups: { web: { rules: { onFail: "ignore" } } },
    runs: ["web alpha"],
    failures: ["web alpha 5"],
    differs: "Pacemaker counts an ignored failure against the threshold; Systole does not.",
  },
  {
    title: "a failure with `on-fail move`",
    groups: { web: { rules: { onFail: "move" } } },
    runs: ["web alpha failed"],
    failures: ["web alpha 1"],
  },
  {
    title: "a group that cannot be stopped, without fence devices",
    groups: WEB,
    runs: ["web bravo stuck"],
    fencing: false,
  },
  {
    title: "a group runs on two nodes",
    groups: { web: {} },
    runs: ["web alpha", "web bravo"],
    differs:
      "Pacemaker stops the group on both nodes and starts it on one. Systole stops it on one node, so that it is served without interruption.",
  },
];

export const STANDBY: readonly Situation[] = [
  {
    title: "a node goes into standby: its groups move",
    nodes: { alpha: "standby", bravo: "online" },
    groups: { a: {}, b: {} },
    runs: ["a alpha", "b bravo"],
  },
  {
    title: "a node returns from standby: the group that prefers it returns",
    groups: WEB,
    runs: ["web bravo"],
  },
  {
    title: "every node is in standby",
    nodes: { alpha: "standby", bravo: "standby" },
    groups: WEB,
    runs: ["web alpha"],
  },
  {
    title: "a node in maintenance keeps its groups",
    nodes: { alpha: "maintenance", bravo: "online" },
    groups: { a: {}, b: {} },
    runs: ["a alpha"],
  },
  {
    title: "no group starts on a node in maintenance",
    nodes: { alpha: "maintenance", bravo: "online" },
    groups: WEB,
  },
  {
    title: "a group in maintenance stays, although it prefers another node",
    nodes: { alpha: "online", bravo: "online" },
    groups: { web: { prefer: ["bravo"] }, db: {} },
    runs: ["web alpha"],
    maintenance: ["web"],
  },
  { title: "a group in maintenance that does not run is not started", groups: WEB, maintenance: ["web"] },
  {
    title: "a failed group in maintenance is not restarted",
    groups: WEB,
    runs: ["web alpha failed"],
    failures: ["web alpha 3"],
    maintenance: ["web"],
  },
  {
    title: "the whole cluster is in maintenance",
    nodes: { alpha: "standby", bravo: "online", charlie: "online" },
    groups: { a: {}, b: { prefer: ["charlie"] }, c: {} },
    runs: ["a alpha", "b bravo"],
    maintenance: "cluster",
  },
  {
    title: "a group that must be together with a group in maintenance moves to its node",
    groups: { a: {}, b: { prefer: ["bravo"] } },
    constraints: [{ kind: "together", names: ["a", "b"] }],
    runs: ["a charlie"],
    maintenance: ["a"],
  },
];

const ONE_SILENT = { alpha: "online", bravo: "unclean", charlie: "online" } as const;
const FENCED_ONE_BY_ONE =
  "Pacemaker starts each group after both nodes are fenced, Systole after the node that ran it is fenced.";
const TWO_SILENT = { alpha: "online", bravo: "unclean", charlie: "unclean" } as const;

export const FENCING: readonly Situation[] = [
  {
    title: "an unreachable node is fenced, and its groups start elsewhere",
    nodes: ONE_SILENT,
    groups: { a: {}, b: {} },
    runs: ["a bravo", "b alpha"],
  },
  {
    title: "an unreachable node without groups is fenced too",
    nodes: ONE_SILENT,
    groups: { a: {} },
    runs: ["a alpha"],
  },
  {
    title: "two nodes are silent",
    freer: FENCED_ONE_BY_ONE,
    nodes: { alpha: "online", bravo: "unclean", charlie: "unclean", delta: "online", echo: "online" },
    groups: { a: {}, b: {}, c: {} },
    runs: ["a bravo", "b charlie", "c delta"],
  },
  {
    title: "groups that were together on an unreachable node stay together",
    nodes: ONE_SILENT,
    groups: { a: {}, b: {} },
    constraints: [
      { kind: "together", names: ["a", "b"] },
      { kind: "start-after", after: "a", start: "b" },
    ],
    runs: ["a bravo", "b bravo"],
  },
  {
    title: "the promoted instance was on an unreachable node",
    nodes: ONE_SILENT,
    groups: { db: { promotable: { promoted: 1 } } },
    runs: ["db:0 alpha", "db:1 bravo promoted", "db:2 charlie"],
    promotion: ["db alpha 5", "db bravo 10", "db charlie 7"],
  },
  {
    title: "a copy of a clone was on an unreachable node",
    nodes: ONE_SILENT,
    groups: { c: { clone: { max: 2 } } },
    runs: ["c:0 alpha", "c:1 bravo"],
  },
  {
    title: "a group in maintenance was on an unreachable node",
    nodes: ONE_SILENT,
    groups: { a: {} },
    runs: ["a bravo"],
    maintenance: ["a"],
  },
];

export const QUORUM: readonly Situation[] = [
  {
    title: "no quorum: all groups stop, and no node is fenced",
    nodes: TWO_SILENT,
    quorum: false,
    groups: { a: {}, b: {} },
    runs: ["a alpha", "b bravo"],
  },
  {
    title: "no quorum, `freeze`: groups that run here continue, and no other group starts",
    nodes: TWO_SILENT,
    quorum: false,
    noQuorum: "freeze",
    groups: { a: {}, b: {}, c: {} },
    runs: ["a alpha", "b bravo"],
  },
  {
    title: "no quorum, `freeze`: a failed group is restarted",
    nodes: TWO_SILENT,
    quorum: false,
    noQuorum: "freeze",
    groups: { a: {} },
    runs: ["a alpha failed"],
    failures: ["a alpha 1"],
  },
  {
    title: "no quorum, `freeze`: no copy is promoted",
    nodes: TWO_SILENT,
    quorum: false,
    noQuorum: "freeze",
    groups: { db: { promotable: { promoted: 1 } } },
    runs: ["db:0 alpha", "db:1 bravo promoted"],
    promotion: ["db alpha 5", "db bravo 10"],
  },
  {
    title: "no quorum, `freeze`: a group moves away from a node in standby",
    nodes: { alpha: "standby", bravo: "online", charlie: "unclean", delta: "unclean" },
    quorum: false,
    noQuorum: "freeze",
    groups: { a: {} },
    runs: ["a alpha"],
  },
  {
    title: "no quorum, `ignore`: the cluster decides as with a quorum",
    freer: FENCED_ONE_BY_ONE,
    nodes: TWO_SILENT,
    quorum: false,
    noQuorum: "ignore",
    groups: { a: {}, b: {} },
    runs: ["a alpha", "b bravo"],
  },
  {
    title: "no quorum: a group in maintenance continues",
    nodes: TWO_SILENT,
    quorum: false,
    groups: { a: {}, b: {} },
    runs: ["a alpha", "b alpha"],
    maintenance: ["a"],
  },
];
