// Tests that an event is not blamed on an earlier one that has nothing to do with it.
import { expect, it } from "vitest";
import { CAUSES, type Placed, RecentCauses } from "./causes.js";

type Happened = readonly [seconds: number, name: string, fields: Record<string, unknown>, node?: string];

/** The name of the cause of the last event. */
function causeOf(...happened: readonly Happened[]): string | undefined {
  const recent = new RecentCauses<Placed>();
  const causes = happened.map(([seconds, name, fields, node = "alpha"], at) => {
    const entry = { seq: at + 1, time: "", node, level: "info", name, fields } as const;
    const placed = { entry, at, wallMs: seconds * 1000 };
    const cause = recent.causeOf(placed);
    if (CAUSES.has(name)) recent.add(placed);
    return cause?.entry.name;
  });
  return causes.at(-1);
}

const claim = (cause: string, about: string[] = []): Happened => [
  100,
  "group.claimed",
  { group: "web", owner: "alpha", cause, about },
];
const LOST: Happened = [98, "node.changed", { node: "bravo", to: "dead" }];
const FAILED: Happened = [99, "resource.failed", { group: "web" }, "bravo"];
const STOPPED: Happened = [100, "resource.stopped", { group: "web", resource: "nginx" }];
const judged = (seconds: number, serves: boolean): Happened => [seconds, "isolation.judged", { serves }];
const asked = (kind: string, group?: string): Happened => [10, "operator.requested", { kind, group }];

it.each<[string, readonly Happened[], string | undefined]>([
  [
    "a setting that is recorded during a failover",
    [LOST, [99, "record.changed", {}], claim("node-lost", ["bravo"])],
    "node.changed",
  ],
  [
    "a verdict that only repeats the last one",
    [judged(1, true), LOST, judged(99, true), claim("node-lost", ["bravo"])],
    "node.changed",
  ],
  ["a verdict of the last daemon", [judged(90, false), [95, "daemon.starting", {}], STOPPED], undefined],
  [
    "a verdict that the last daemon had too",
    [judged(90, false), [95, "daemon.starting", {}], judged(99, false), STOPPED],
    "isolation.judged",
  ],
  ["a failure on the node that loses the group", [FAILED, claim("failed", ["bravo"])], "resource.failed"],
  ["a failure on a third node", [FAILED, claim("failed", ["charlie"])], undefined],
  [
    "the end of a second promotion",
    [
      [99, "group.claimed", { group: "db!promoted.2", copyOf: "db", owner: null }, "bravo"],
      [100, "resource.demoted", { group: "db@alpha", copyOf: "db" }],
    ],
    "group.claimed",
  ],
  ["a verdict that no longer holds", [judged(1, false), judged(2, true), STOPPED], undefined],
  ["a verdict that holds", [judged(1, true), judged(2, false), STOPPED], "isolation.judged"],
  ["the loss of a node before an operator's move", [LOST, claim("operator", ["bravo"])], undefined],
  ["the move of another group", [asked("move", "db"), claim("operator")], undefined],
  ["the move of this group", [asked("move", "web"), claim("operator")], "operator.requested"],
  [
    "a request that was refused long ago",
    [asked("stop"), [11, "operator.refused", { kind: "stop" }], STOPPED],
    undefined,
  ],
  ["a signal to reload", [[10, "daemon.signal", { signal: "SIGHUP" }], STOPPED], undefined],
  ["a signal to stop", [[10, "daemon.signal", { signal: "SIGTERM" }], STOPPED], "daemon.signal"],
  [
    "the failure of another group",
    [
      [10, "resource.failed", { group: "db" }],
      [11, "fence.asked", { group: "web" }],
    ],
    undefined,
  ],
])("%s", (_, happened, cause) => {
  expect(causeOf(...happened)).toBe(cause);
});
