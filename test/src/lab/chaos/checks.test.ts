// The checks of the random rounds find planted violations, and accept what the manual allows.
import { it, expect } from "vitest";
import { type Run, type Write, type RoundHistory, violationsOf, misplaced, untruths } from "./checks.js";

const run = (group: string, node: string, fromMs = 0, toMs = 30_000): Run => ({ group, node, fromMs, toMs });
const write = (value: boolean, outcome: Write["outcome"], fromMs = 1000): Write => ({
  key: "disable opt",
  value,
  outcome,
  fromMs,
  toMs: fromMs + 100,
});
const [OFF, ON] = [{ "disable opt": false }, { "disable opt": true }];
const TWICE = [run("db", "alpha"), run("db", "bravo", 5000)];

it.each<[string, Partial<RoundHistory>, string[]]>([
  ["a confirmed command without effect", { writes: [write(true, "done")] }, ["lost"]],
  ["a change without a command", { after: ON }, ["lost"]],
  [
    "an earlier command that wins",
    { after: ON, writes: [write(true, "done"), write(false, "done", 2000)] },
    ["lost"],
  ],
  ["either of two concurrent commands", { writes: [write(true, "done"), write(false, "done")] }, []],
  ["a refused command with effect", { after: ON, writes: [write(true, "refused")] }, ["refused"]],
  ["an unanswered command with effect", { after: ON, writes: [write(true, "unknown")] }, []],
  ["two runs", { runs: TWICE }, ["twice"]],
  ["two runs beside a dead daemon", { runs: TWICE, unmanaged: [run("", "alpha")] }, []],
  ["two runs long after its return", { runs: TWICE, unmanaged: [run("", "alpha", 0, 9000)] }, ["twice"]],
  [
    "a start after a disable",
    { after: ON, writes: [write(true, "done")], runs: [run("opt", "alpha", 5000)] },
    ["forbidden"],
  ],
])("judges %s", (_, planted, kinds) => {
  const found = violationsOf({
    beganMs: 0,
    before: OFF,
    after: OFF,
    writes: [],
    runs: [],
    unmanaged: [],
    ...planted,
  });
  expect(found.map((text) => text.split(":")[0])).toEqual(kinds);
});

it("finds groups that run twice, nowhere, or on the wrong node", () => {
  const settings = { ...ON, apply: "x1", "move web": "bravo", "maintenance job": true };
  const runs = [...TWICE, run("web", "alpha"), run("x0", "alpha")];
  const groupsIn = (texts: readonly string[]) => texts.map((text) => text.split(" ")[1]);
  expect(groupsIn(misplaced(settings, ["alpha", "bravo"], runs))).toEqual(["web", "db", "x1", "x0"]);
  expect(groupsIn(untruths(settings, runs, { fromMs: 9000, toMs: 9500 }))).toEqual(["db", "x1"]);
});
