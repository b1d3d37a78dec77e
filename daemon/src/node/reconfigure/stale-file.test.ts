// Tests which files are refused because they would take back the change of another operator.
import { expect, it } from "vitest";
import { takenBack } from "./stale-file.js";

const group = (name: string, before: unknown, after: unknown) => ({ path: ["groups", name], before, after });
const changes = [
  {
    id: "c81d",
    part: "shared" as const,
    atMs: 100,
    node: "bravo",
    user: "bert",
    settings: [group("db", undefined, 1)],
  },
];
const [WITHOUT_DB, WITH_WEB] = [group("db", 1, undefined), group("web", undefined, 2)];

it.each([
  ["was written before it", [WITHOUT_DB, WITH_WEB], 50, false, 1],
  ["has another value", [group("db", 1, 2)], 50, true, 1],
  ["is an editor's old buffer", [WITHOUT_DB, WITH_WEB], Infinity, true, 1],
  ["has got the change by hand", [WITH_WEB], 50, true, 0],
  ["is the earlier version and nothing more", [WITHOUT_DB], 50, false, 0],
  ["removes the group later, and nothing else", [WITHOUT_DB], Infinity, true, 0],
])("judges a file that %s", (_what, wanted, sinceMs, isOwn, count) => {
  const sentence = expect.stringContaining("bert on bravo has changed groups.db");
  expect(takenBack(wanted, { changes, sinceMs, isOwn, self: "alpha" })).toEqual(Array(count).fill(sentence));
});
