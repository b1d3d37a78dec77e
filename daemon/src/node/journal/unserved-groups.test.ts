// Tests how long a group counts as unserved.
import { expect, it } from "vitest";
import { placedStatus } from "../../testkit/fake-cluster.js";
import { UnservedGroups } from "./journal-watcher.js";

it("counts the time since the last node stopped serving a group; one of several copies is enough", () => {
  const { groups } = placedStatus().policy;
  const unserved = new UnservedGroups();
  const without = (...names: readonly string[]) =>
    groups.map((group) =>
      names.includes(group.copyOf ?? group.key) ? { ...group, state: "stopped" as const } : group,
    );
  unserved.look(groups, 1000);
  expect(unserved.forMs(2000)).toEqual(new Map());
  unserved.look(without("web"), 2000);
  unserved.look(without("web", "db"), 3000);
  expect(unserved.forMs(5000)).toEqual(
    new Map([
      ["web", 3000],
      ["db", 2000],
    ]),
  );
  unserved.look(without("web"), 6000);
  unserved.look(groups.slice(1), 7000);
  expect(unserved.forMs(8000)).toEqual(new Map());
});

it("counts the time since the last promoted copy of a promotable group disappeared", () => {
  const groups = placedStatus().policy.groups.map((group) => ({ ...group, promotable: true as const }));
  const copies = groups.filter(({ copyOf }) => copyOf === "db");
  const unserved = new UnservedGroups();
  unserved.look(copies, 1000);
  expect(unserved.forMs(2000)).toEqual(new Map());
  unserved.look(
    copies.map(({ role: _role, ...copy }) => copy),
    2000,
  );
  expect(unserved.forMs(5000)).toEqual(new Map([["db", 3000]]));
});
