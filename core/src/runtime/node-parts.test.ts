import { expect, it } from "vitest";
import { groupsOf, membersOf } from "./node-parts.js";

const worker = { key: "work", home: "alpha", resources: [{ name: "queue", agent: "a" }, { name: "worker", agent: "b" }] }; // prettier-ignore
const site = { key: "site", home: "alpha", resources: [{ name: "nginx", agent: "nginx" }] };

it("a group that may run twice on a node has all its resources twice, the second instance after the first", () => {
  const placement = {
    nodes: [],
    constraints: [],
    groups: [{ name: "work", resources: [{ name: "queue" }], clone: { perNode: 2 } }],
  };
  const names = (parts: Parameters<typeof membersOf>[0]) =>
    membersOf(parts).map(({ name, agent }) => `${name} ${agent}`);
  expect(names({ groups: [worker, site], placement })).toEqual([
    "queue a",
    "worker b",
    "queue.2 a",
    "worker.2 b",
    "nginx nginx",
  ]);
  expect(names({ groups: [worker] })).toEqual(["queue a", "worker b"]);
});

it.each([
  { agent: "nginx", written: undefined, warm: undefined },
  { agent: "lsb", written: undefined, warm: false },
  { agent: "lsb", written: true, warm: true },
])("a group with a service of $agent and warm $written has warm $warm", ({ agent, written, warm }) => {
  const groups = [{ ...site, warm: written, resources: [{ name: "app", agent, canHandOver: true }] }];
  const agents = { get: (_: unknown, name: string) => ({ supports: { handover: name === "nginx" } }) };
  expect(groupsOf({ groups } as never, agents as never)[0]?.warm).toBe(warm);
});
