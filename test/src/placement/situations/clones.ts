// Situations with cloned and promotable groups.
import type { Situation } from "../situation.js";

const ON_EACH_NODE = { clone: {} };
const DB = { db: { promotable: { promoted: 1 } } };

export const CLONES: readonly Situation[] = [
  { title: "a clone runs once on each node", groups: { c: ON_EACH_NODE } },
  {
    title: "a node of a clone is lost: the other copies stay",
    nodes: { alpha: "online", bravo: "lost", charlie: "online" },
    groups: { c: ON_EACH_NODE },
    runs: ["c:0 alpha", "c:2 charlie"],
  },
  {
    title: "a node of a clone returns: a copy starts there",
    groups: { c: ON_EACH_NODE },
    runs: ["c:0 alpha", "c:2 charlie"],
  },
  { title: "two copies on three nodes", groups: { c: { clone: { max: 2 } } } },
  {
    title: "two copies on three nodes run on the preferred nodes",
    groups: { c: { clone: { max: 2 }, prefer: ["charlie", "bravo"] } },
  },
  {
    title: "two copies stay where they are",
    groups: { c: { clone: { max: 2 } } },
    runs: ["c:0 bravo", "c:1 charlie"],
  },
  {
    title: "a clone that must never run on one of the nodes",
    groups: { c: { clone: {}, never: ["bravo"] } },
  },
  {
    title: "two copies on each node",
    nodes: { alpha: "online", bravo: "online" },
    groups: { c: { clone: { max: 4, perNode: 2 } } },
  },
  {
    title: "two copies on each node, and one node is left",
    nodes: { alpha: "online", bravo: "lost" },
    groups: { c: { clone: { max: 4, perNode: 2 } } },
    runs: ["c:0 alpha", "c:1 alpha"],
  },
  {
    title: "three copies, of which a node may run two",
    nodes: { alpha: "online", bravo: "online" },
    groups: { c: { clone: { max: 3, perNode: 2 } } },
  },
  {
    title: "a copy has failed too often on its node",
    groups: { c: ON_EACH_NODE },
    runs: ["c:0 alpha", "c:1 bravo failed", "c:2 charlie"],
    failures: ["c bravo 3"],
  },
  {
    title: "a group together with a clone",
    groups: { c: { clone: { max: 2 }, prefer: ["bravo", "charlie"] }, web: { prefer: ["alpha"] } },
    constraints: [{ kind: "together", names: ["c", "web"] }],
  },
  {
    title: "a clone keeps its copy on a node that a group together with it must not use",
    groups: { c: ON_EACH_NODE, web: { prefer: ["bravo"], never: ["alpha"] } },
    constraints: [{ kind: "together", names: ["c", "web"] }],
  },
  {
    title: "a group starts after a clone, and one copy is restarted",
    groups: { c: ON_EACH_NODE, web: {} },
    constraints: [{ kind: "start-after", after: "c", start: "web" }],
    runs: ["c:0 alpha", "c:1 bravo failed", "c:2 charlie", "web alpha"],
    failures: ["c bravo 1"],
  },
  {
    title: "a clone starts after another clone: each copy depends on the replica on its node",
    groups: { c: ON_EACH_NODE, d: { clone: {} } },
    constraints: [{ kind: "start-after", after: "c", start: "d" }],
    runs: ["c:0 alpha", "c:1 bravo failed", "c:2 charlie", "d:0 alpha", "d:1 bravo", "d:2 charlie"],
    failures: ["c bravo 1"],
  },
  { title: "a clone of a group with two resources", groups: { c: { clone: {}, resources: ["c1", "c2"] } } },
  {
    title: "a node goes into standby: its copy stops",
    nodes: { alpha: "online", bravo: "standby", charlie: "online" },
    groups: { c: ON_EACH_NODE },
    runs: ["c:0 alpha", "c:1 bravo", "c:2 charlie"],
  },
];

export const PROMOTABLE: readonly Situation[] = [
  { title: "without promotion scores no copy is promoted", groups: DB },
  {
    title: "the copy with the highest promotion score is promoted",
    groups: DB,
    runs: ["db:0 alpha", "db:1 bravo", "db:2 charlie"],
    promotion: ["db alpha 5", "db bravo 10", "db charlie 5"],
  },
  {
    title: "the promoted instance stays promoted if all scores are equal",
    groups: DB,
    runs: ["db:0 alpha", "db:1 bravo promoted", "db:2 charlie"],
    promotion: ["db alpha 10", "db bravo 10", "db charlie 10"],
  },
  {
    title: "another replica has a higher score: it is promoted instead",
    groups: DB,
    runs: ["db:0 alpha", "db:1 bravo promoted", "db:2 charlie"],
    promotion: ["db alpha 10", "db bravo 5", "db charlie 5"],
  },
  {
    title: "the node of the promoted instance is lost",
    nodes: { alpha: "online", bravo: "lost", charlie: "online" },
    groups: DB,
    runs: ["db:0 alpha", "db:2 charlie"],
    promotion: ["db alpha 5", "db charlie 10"],
  },
  {
    title: "the node of the promoted instance goes into standby",
    freer: "Pacemaker promotes the other copy when the first one has stopped, Systole when it is demoted.",
    nodes: { alpha: "online", bravo: "standby", charlie: "online" },
    groups: DB,
    runs: ["db:0 alpha", "db:1 bravo promoted", "db:2 charlie"],
    promotion: ["db alpha 5", "db bravo 10", "db charlie 3"],
  },
  {
    title: "two copies are promoted",
    groups: { db: { promotable: { promoted: 2 } } },
    runs: ["db:0 alpha", "db:1 bravo", "db:2 charlie"],
    promotion: ["db alpha 5", "db bravo 10", "db charlie 7"],
  },
  {
    title: "of copies with equal scores, the one on the preferred node is promoted",
    groups: { db: { promotable: { promoted: 1 }, prefer: ["charlie"] } },
    runs: ["db:0 alpha", "db:1 bravo", "db:2 charlie"],
    promotion: ["db alpha 10", "db bravo 10", "db charlie 10"],
  },
  {
    title: "an address runs where the database is promoted",
    groups: { db: { promotable: { promoted: 1 } }, ip: {} },
    constraints: [
      { kind: "together", names: ["db", "ip"], role: "promoted" },
      { kind: "start-after", after: "db", start: "ip", role: "promoted" },
    ],
    runs: ["db:0 alpha", "db:1 bravo", "db:2 charlie"],
    promotion: ["db alpha 5", "db bravo 10", "db charlie 5"],
  },
  {
    title: "an address prefers a node: the database is promoted there",
    groups: { db: { promotable: { promoted: 1 } }, ip: { prefer: { alpha: 100 } } },
    constraints: [{ kind: "together", names: ["db", "ip"], role: "promoted" }],
    runs: ["db:0 alpha", "db:1 bravo", "db:2 charlie"],
    promotion: ["db alpha 5", "db bravo 10", "db charlie 5"],
  },
  {
    title: "no database is promoted: its address runs nowhere",
    groups: { db: { promotable: { promoted: 1 } }, ip: {} },
    constraints: [{ kind: "together", names: ["db", "ip"], role: "promoted" }],
    runs: ["db:0 alpha", "db:1 bravo", "db:2 charlie", "ip alpha"],
  },
  {
    title: "the promoted instance failed once: it is restarted",
    groups: DB,
    runs: ["db:0 alpha", "db:1 bravo promoted failed", "db:2 charlie"],
    failures: ["db bravo 1"],
    promotion: ["db alpha 5", "db bravo 10", "db charlie 5"],
  },
];
