// Tests which changes of a group's node count as outages.
import { expect, it } from "vitest";
import { UnservedSpans } from "./unserved.js";

type Happened = readonly [node: string, name: string, fields?: Readonly<Record<string, string>>];

const seen = (node: string, owner: string, state: string): Happened => [node, "group.seen", { owner, state }];
const SERVED = [seen("alpha", "alpha", "started"), seen("bravo", "alpha", "started")];
const RELEASED: readonly Happened[] = [
  ["alpha", "group.handover", { stage: "released", to: "bravo" }],
  seen("alpha", "alpha", "stopping"),
  seen("bravo", "bravo", "starting"),
];
const [TAKEN, HEARD] = [seen("bravo", "bravo", "started"), seen("alpha", "bravo", "started")];
const STOPPED: Happened = ["alpha", "resource.stopped"];

it.each<[string, readonly Happened[], number]>([
  ["a handover", [...RELEASED, TAKEN, STOPPED, HEARD], 0],
  ["a handover of only the address", [["alpha", "group.not-handed-over"], ...RELEASED, TAKEN, HEARD], 2],
  ["a handover in which the old node stops first", [...RELEASED, STOPPED, TAKEN, HEARD], 2],
  ["a stop and a start", [...RELEASED.slice(1), TAKEN, HEARD], 2],
  ["a failure after a handover", [...RELEASED, TAKEN, HEARD, ["bravo", "resource.failed"], TAKEN], 1],
])("counts the nodes that saw an outage in %s", (_, happened, outages) => {
  const spans = new UnservedSpans("web");
  const found = [...SERVED, ...happened].flatMap(([node, name, fields], seq) => {
    const time = new Date(seq * 100).toISOString();
    return spans.endedBy({ seq, time, node, level: "info", name, fields: { group: "web", ...fields } });
  });
  expect(found).toHaveLength(outages);
});
