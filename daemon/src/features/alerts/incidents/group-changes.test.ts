// Tests the moves and waits that the journal does not have as such.
import { expect, it } from "vitest";
import { statusDocument } from "../../../node/status/status-document.js";
import { placedStatus, sampleStatus } from "../../../testkit/fake-cluster.js";
import { GroupChanges } from "./group-changes.js";

it("a promotable group moves with its promoted copy, and users wait until the next is promoted", () => {
  const status = statusDocument(placedStatus());
  const [first, second] = status.groups.filter(({ copyOf }) => copyOf === "db");
  const changes = new GroupChanges();
  changes.use(status);
  const take = (seconds: number, name: string, fields: Record<string, unknown>): void =>
    changes.take(
      { seq: 1, time: new Date(seconds * 1000).toISOString(), node: "x", level: "info", name, fields },
      0,
    );
  take(0, "group.seen", { group: first?.key, owner: first?.home, state: "started", role: "promoted" });
  take(0, "group.seen", { group: second?.key, owner: second?.home, state: "started" });
  take(15, "node.changed", { node: first?.home, to: "dead", silentMs: 5000 });
  take(15, "group.seen", { group: first?.key, owner: null, state: "stopped" });
  take(17, "group.seen", { group: second?.key, owner: second?.home, state: "started", role: "promoted" });
  expect(changes.all(status, 0)).toEqual([
    { group: "db", from: first?.home, to: second?.home, waitedMs: 7000 },
  ]);
});

it("a move that the journal has left out is taken from the status", () => {
  const changes = new GroupChanges();
  const [before, after] = [
    statusDocument(sampleStatus({ owner: "master" })),
    statusDocument(sampleStatus({ owner: "cluster1" })),
  ];
  changes.catchUp(before, 0, 0);
  const fields = { node: "master", to: "dead", silentMs: 5000 };
  changes.take(
    {
      seq: 1,
      time: new Date(15_000).toISOString(),
      node: before.node,
      level: "warn",
      name: "node.changed",
      fields,
    },
    0,
  );
  changes.catchUp(after, 0, 16_000);
  expect(changes.all(after, 0)).toMatchObject([{ from: "master", to: "cluster1", waitedMs: 6000 }]);
});

it("a group that starts twice on its new node has still moved", () => {
  const changes = new GroupChanges();
  const states = [
    ["master", "started"],
    ["cluster1", "started"],
    ["cluster1", "starting"],
    ["cluster1", "started"],
  ];
  for (const [index, [owner, state]] of states.entries()) {
    const time = new Date(index * 100).toISOString();
    changes.take(
      { seq: 1, time, node: "x", level: "info", name: "group.seen", fields: { group: "web", owner, state } },
      0,
    );
  }
  expect(changes.all(statusDocument(sampleStatus()), 0)).toMatchObject([{ from: "master", to: "cluster1" }]);
});

it.each([
  ["is no change that a fault could claim", [], []],
  ["is none if the stop is heard before its reason", [["master", "stopping", "unheard"]], []],
  ["is one if the group was not served", [["master", "stopped", "failed"]], [{ to: "cluster1" }]],
])("a move by an operator %s", (_, before, expected) => {
  const changes = new GroupChanges();
  const states = [
    ["cluster1", "started", "placement"],
    ["master", "started", "placement"],
    ...before,
    ["master", "stopping", "operator"],
    ["cluster1", "starting", "operator"],
    ["cluster1", "started", "operator"],
  ];
  for (const [index, [owner, state, cause]] of states.entries()) {
    const [time, fields] = [new Date(index * 100).toISOString(), { group: "web", owner, state, cause }];
    changes.take({ seq: 1, time, node: "x", level: "info", name: "group.seen", fields }, 0);
  }
  expect(changes.all(statusDocument(sampleStatus()), 0)).toMatchObject(expected);
});
