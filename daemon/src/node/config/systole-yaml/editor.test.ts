// Tests the reader and the editor of systole.yaml together.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { stringify } from "yaml";
import { rewritten } from "./editor.js";
import { readYaml, settingsOf } from "./reader.js";

it.each([
  ["a:\n    b:   1  # one\n    c: 0750\n", "a:\n    b:   2  # one\n    c: 0750\n    d: [ x ]\n"],
  ["\uFEFFa: [x,y] # c\r\n", "\uFEFFa: [x,y, z] # c\r\nb: 1\r\n"],
  ["a:\r- x # c\r- y\r", "a:\r- y\r- x # c\r"],
  ["a: [\n  x, # c\n  y # d\n  ]\n", "a: [\n  y, # d\n  z\n  ]\n"],
  ["a:\n  - use: x # c\n    b: 1\n# end\n", "a:\n  - use: x # c\n    c: 2\n# end\n"],
  ["a: &n [x]\nb: *n # c\nc: *n\n", "b: &n [ x ] # c\nc: *n\n"],
  ["a: &n [x]\nb: *n\n", "a: &n [x, y]\nb: [ x ]\n"],
  ["---\na: # c\nb: |\n  text\n...\n", "---\na: 1 # c\nb: |\n  text\nc: 1\n...\n"],
  ["a: # c\n  b: 1 # d\n", "a: {} # c\n"],
])("edits %j to %j", (before, after) => {
  expect(rewritten(before, settingsOf(after) ?? {})).toBe(after);
});

it("gives any text any meaning, and keeps the lines of other settings", async () => {
  const { map } = fc.letrec<{ map: Record<string, unknown>; value: unknown }>((tie) => ({
    map: fc.dictionary(fc.constantFrom("a", "b", "7", "c: d"), tie("value"), { noNullPrototype: true }),
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom<unknown>(1, null, "", "x, y", "07", "p\nq\n", ["shared"]),
      tie("map"),
      fc.array(tie("value"), { maxLength: 3 }),
    ),
  }));
  const style = fc.record({
    indent: fc.constantFrom(2, 4),
    indentSeq: fc.boolean(),
    lineWidth: fc.constantFrom(0, 30),
    collectionStyle: fc.constantFrom("any", "flow"),
  });
  const isExact = fc.property(map, map, style, fc.boolean(), (was, is, how, hasSource) => {
    const text = stringify({ other: 750, ...was }, how).replace("750", "  0750");
    const edited = rewritten(text, { other: 750, ...is }, hasSource ? stringify(is) : "");
    expect(settingsOf(edited)).toEqual({ other: 750, ...is });
    expect(edited).toContain("other:   0750");
  });
  await fc.assert(isExact);
});

it.each(["0750", "1.10", "12345678901234567890", "1e999", "True"])(
  "reads %s as a program gets it",
  (text) => {
    expect(settingsOf(`resources: { a: { parameters: { p: &p ${text} }, arguments: [*p] } }`)).toEqual({
      resources: { a: { parameters: { p: text }, arguments: [text] } },
    });
  },
);

it.each([
  [`b: [${"*a,".repeat(1000)}]`, /^$/],
  ["b: { <<: *a }", /write the keys here/],
  ["b: *c", /no anchor/],
  ["b: &b [*b]", /without such aliases/],
])("judges aliases (%#)", (line, errors) => {
  expect(readYaml(`a: &a { x: 1 }\n${line}`).errors[0]?.message ?? "").toMatch(errors);
});
