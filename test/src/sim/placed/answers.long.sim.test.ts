// The answer to an operator's request says only what the node has seen, and the reason for a group's place does not go stale.
import type { OperatorRequest, RecordChange } from "@systole/core/ports";
import { beforeEach, expect, it } from "vitest";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { booted, configured } from "./placed-cluster.js";

const NODES = ["alpha", "bravo", "charlie"];
const GROUPS = [{ name: "web", prefer: ["alpha", "bravo"], failback: "manual" as const }, { name: "db" }];
let cluster: SimulatedCluster;

beforeEach(() => {
  cluster = booted({ nodes: NODES, groups: GROUPS });
});

function asked(request: OperatorRequest): { readonly ok: boolean; readonly reason: string } | undefined {
  const id = cluster.ask("alpha", request);
  cluster.until(() => cluster.answers.has(id), 10_000, `an answer to ${JSON.stringify(request)}`);
  return cluster.answers.get(id);
}

const changed = (change: RecordChange): ReturnType<typeof asked> => asked({ kind: "record", change });
const whyOf = (group: string): string | undefined =>
  cluster.view("charlie").groups.find(({ key }) => key === group)?.why;

it("answers while another group starts on no node, and names that group", () => {
  for (const node of NODES)
    cluster.failures.set(`${node} db start`, { ok: false, kind: "error", reason: "no disk" });
  cluster.restart(cluster.holders("db")[0] ?? "", "db");
  cluster.run(3000);
  expect(asked({ kind: "move", group: "web", to: "bravo" })).toMatchObject({ ok: true });
  expect(changed({ kind: "clear" })?.reason).toContain("no node runs db");
});

it("answers while another group has lost the only node that may run it", () => {
  cluster = booted({ nodes: NODES, groups: [{ name: "web" }, { name: "db", never: ["alpha", "bravo"] }] });
  cluster.kill("charlie", true);
  cluster.run(5000);
  expect(asked({ kind: "move", group: "web", to: "bravo" })).toMatchObject({ ok: true });
});

it("answers while another group must stay stopped", () => {
  const db = { name: "db", resources: [{ name: "db", rules: { onFail: "stop" as const } }] };
  cluster = booted({ nodes: NODES, groups: [{ name: "web" }, db], monitorEveryMs: 500 });
  cluster.crash(cluster.holders("db")[0] ?? "", "db");
  cluster.run(3000);
  expect(cluster.holders("db")).toEqual([]);
  expect(asked({ kind: "move", group: "web", to: "charlie" })).toMatchObject({ ok: true });
});

it("confirms maintenance only when every living node has it", () => {
  cluster.freeze("charlie");
  const id = cluster.ask("alpha", { kind: "record", change: { kind: "maintenance", on: true } });
  cluster.run(500);
  expect(cluster.answers.has(id)).toBe(false);
  cluster.thaw("charlie");
  cluster.until(() => cluster.answers.has(id), 5000, "the answer");
  expect(cluster.view("charlie").record?.maintenance).toBe("cluster");
});

it("claims nothing of a dead node", () => {
  cluster.kill("charlie", true);
  cluster.run(5000);
  expect(changed({ kind: "mode", node: "charlie", mode: "online" })?.reason).toMatch(
    /^charlie is unreachable/,
  );
  expect(changed({ kind: "attribute", node: "bravo", name: "disk", value: "ssd" })?.reason).toBe(
    "it is recorded on every node except charlie (unreachable)",
  );
});

it("removes the move, attribute and standby of a node that leaves the configuration", () => {
  asked({ kind: "move", group: "web", to: "charlie" });
  changed({ kind: "attribute", node: "charlie", name: "disk", value: "ssd" });
  changed({ kind: "mode", node: "charlie", mode: "standby" });
  cluster.kill("charlie", true);
  cluster.run(5000);
  const nodes = ["alpha", "bravo"];
  for (const name of nodes)
    cluster.offer(cluster.node(name), {
      kind: "reconfigured",
      ...configured({ nodes, groups: GROUPS }),
      nodes,
      former: {},
    });
  cluster.run(1000);
  expect(JSON.stringify(cluster.view("bravo").record)).not.toContain("charlie");
});

it("gives a reason in the past when its cause is over, and no scores that are equal", () => {
  expect(whyOf("db")).toMatch(/several equally good nodes/);
  changed({ kind: "mode", node: "alpha", mode: "standby" });
  expect(whyOf("web")).toMatch(/^alpha is in standby/);
  changed({ kind: "mode", node: "alpha", mode: "online" });
  expect(whyOf("web")).toBe("it came here when alpha was out of service");
});
