// Tests the three-way merge of systole.yaml, and how the base of an operator's file is found.
import "../../features.js";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parse, stringify } from "yaml";
import { machine } from "../../testkit/real-machine.js";
import { mergeConfigurations } from "./merge-configurations.js";
import { rebaseFile, type RebaseInit } from "./rebase-file.js";

const BASE = "preset: vm\ngroups:\n  web: { resources: [nginx] } # the shop\n";
const ONE = "  # first\n  one: { resources: [a] }\n";
const TWO = "  two: { resources: [b] } # second\n";

describe("a merge", () => {
  const merged = (ours: string, theirs: string, base = BASE) =>
    mergeConfigurations(machine.installation, { base, ours, theirs });
  const withWeb = (more: string): string => BASE.replace("[nginx]", `[nginx], ${more}`);

  it("keeps the lines of both sides as they were written", () => {
    expect(merged(BASE + TWO, BASE + ONE)).toEqual({ text: BASE + ONE + TWO, conflicts: [] });
    expect(merged(BASE + ONE + TWO, BASE, BASE + ONE).text).toBe(BASE + TWO);
  });

  it("joins changes within one line, with the comments, and keeps our own settings", () => {
    const { text } = merged(
      withWeb("prefer: [alpha]") + TWO,
      withWeb("never: [bravo]").replace("vm", "lan") + ONE,
    );
    expect(parse(text)).toMatchObject({
      preset: "vm",
      groups: { web: { prefer: ["alpha"], never: ["bravo"] } },
    });
    expect(text.match(/# .*/g)?.toSorted()).toEqual(["# first", "# second", "# the shop"]);
  });

  it("has a conflict for two values of one setting, and for a change of what the other side has removed", () => {
    expect(merged(withWeb("prefer: [a]"), withWeb("prefer: [b]")).conflicts).toEqual([
      { path: ["groups", "web", "prefer"], ours: ["a"], theirs: ["b"] },
    ]);
    expect(merged(withWeb("prefer: [a]"), `groups:\n${ONE}`).conflicts).toMatchObject([
      { path: ["groups", "web"] },
    ]);
  });

  it("joins new constraints, but not two changes of one", () => {
    const apart = (name: string): string => `${BASE}constraints: [{ apart: [web, ${name}] }]\n`;
    expect(parse(merged(apart("a"), apart("b")).text).constraints).toHaveLength(2);
    expect(merged(apart("a"), apart("b"), apart("c")).conflicts).toHaveLength(1);
  });

  it("does not change a value through its anchor", () => {
    const base = "resources: { a: &same { x: 1 }, b: *same }\n";
    const { text } = merged(
      base.replace("*same", "*same, c: {}"),
      "resources: { a: { x: 2 }, b: { x: 1 } }\n",
      base,
    );
    expect(parse(text)).toEqual({ resources: { a: { x: 2 }, b: { x: 1 }, c: {} } });
  });

  it("means the same from either side, unless both see a conflict", async () => {
    const group = fc.dictionary(fc.constantFrom("x", "y"), fc.nat(1));
    const file = fc.dictionary(fc.constantFrom("a", "b", "c"), group).map((groups) => stringify({ groups }));
    const isSymmetric = fc.property(file, file, file, (base, ours, theirs) => {
      const [one, other] = [merged(ours, theirs, base), merged(theirs, ours, base)];
      expect(one.conflicts).toHaveLength(other.conflicts.length);
      fc.pre(one.conflicts.length === 0);
      expect(parse(one.text)).toEqual(parse(other.text));
    });
    await fc.assert(isSymmetric);
  });
});

describe("an operator's file, after another has added a group", () => {
  const [first, second] = [
    { text: BASE, sinceMs: 0 },
    { text: BASE + ONE, sinceMs: 10 },
  ];
  const versions = [first, second];
  const rebased = (path: string, text: string, more: Partial<RebaseInit> = {}) =>
    rebaseFile(machine.installation, {
      file: { path, text },
      ownPath: "/own",
      writtenMs: 20,
      running: BASE + ONE,
      lineage: { base: BASE + ONE, versions },
      ...more,
    });

  it("is merged if it was edited before that", () => {
    const both = { text: BASE + ONE + TWO, conflicts: [] };
    expect(rebased("/own", BASE + TWO, { lineage: { base: BASE, versions } })).toEqual(both);
    expect(rebased("/copy", BASE + TWO, { writtenMs: 5 })).toEqual(both);
  });

  it.each(["/own", "/copy"])("is refused if it was saved later as %s without the group", (path) => {
    expect(rebased(path, BASE + TWO).conflicts).toEqual([
      expect.stringMatching(/^groups.one .*the cluster has `.*a.*`, this file has none$/),
    ]);
  });

  it("undoes that if it is the earlier version", () => {
    for (const path of ["/own", "/own.former", "/backup"])
      expect(rebased(path, BASE, { writtenMs: 5 })).toEqual({ text: BASE, conflicts: [] });
  });

  it("may take back what was applied from the same file", () => {
    const lineage = { versions: [first, { ...second, source: { path: "/copy", wasMerged: false } }] };
    expect(rebased("/copy", BASE + TWO, { lineage })).toEqual({ text: BASE + TWO, conflicts: [] });
  });

  it("is refused with every difference, but no secret, if its base is not known", () => {
    const { conflicts } = rebased(
      "/own",
      `${BASE}resources: { db: { parameters: { passwd: Hunter22 } } }\n`,
      { lineage: { versions } },
    );
    expect(conflicts).toHaveLength(2);
    expect(conflicts.join()).not.toContain("Hunter22");
  });
});

it("finds a conflict if both sides have renamed one group", () => {
  const named = (name: string) => `groups:\n  web: {}\n  ${name}: { resources: [mail] }\n`;
  const { text, conflicts } = mergeConfigurations(machine.installation, {
    base: named("old"),
    ours: named("one"),
    theirs: named("two"),
  });
  expect(conflicts.map(({ path }) => path.join("."))).toEqual(["groups.one", "groups.two"]);
  expect(text).toMatch(/ one: [^\n]*\n$/);
  expect(text).not.toContain("two");
});
