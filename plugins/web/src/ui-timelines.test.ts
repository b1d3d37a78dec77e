// Tests which timelines a mark of the history opens.
import { expect, it } from "vitest";
import { timelinesOfMark } from "./ui-timelines.js";

/** Each timeline maps seconds to the names of its steps. The mark begins at 100 s, and the one before it has ended at 95 s. */
function shown(...timelines: Record<number, string>[]): string[][] {
  const all = timelines.map((timeline) => ({
    began: new Date(1000 * Number(Object.keys(timeline)[0])).toISOString(),
    steps: Object.entries(timeline).map(([at, name]) => ({
      name,
      time: new Date(1000 * Number(at)).toISOString(),
    })),
  }));
  return timelinesOfMark(all as never, 100_000, 95_000).map(({ steps }) => steps.map(({ name }) => name));
}

it("tells what nodes have done in its order, without the causes of earlier marks", () => {
  expect(
    shown(
      { 103: "resource.stopped" },
      { 104: "drill.passed" },
      { 10: "node.changed", 98: "link.changed", 105: "group.claimed" },
    ),
  ).toEqual([["link.changed", "group.claimed"], ["resource.stopped"]]);
});

it("tells what a node has seen if the nodes that have acted do not answer", () => {
  expect(shown({ 101: "group.seen" })).toEqual([["group.seen"]]);
});

it("leaves out the failback just before a failover", () => {
  expect(
    shown({ 94: "group.claimed", 99: "resource.stopped" }, { 100: "node.changed", 101: "group.claimed" }),
  ).toEqual([["node.changed", "group.claimed"]]);
});
