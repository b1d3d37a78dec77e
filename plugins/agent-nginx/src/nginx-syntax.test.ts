// Tests the parser of nginx's configuration, including damaged and very long texts.
import { describe, expect, test } from "vitest";
import { parseDirectives, type Directive } from "./nginx-syntax.js";

/** Writes directives as one line, with blocks in brackets. */
const flat = (directives: readonly Directive[]): string =>
  directives
    .map(({ name, args, block }) => [name, ...args].join(" ") + (block ? ` [${flat(block)}]` : ""))
    .join("; ");

describe("parseDirectives", () => {
  test.each([
    ["", ""],
    ["daemon off;", "daemon off"],
    ["pid\t/run/nginx.pid ;\r\nuser root;", "pid /run/nginx.pid; user root"],
    ["# pid /x;\npid /y; # tail ; {", "pid /y"],
    ["pid /run/a#b;", "pid /run/a#b"],
    ["http { server { listen 80; } }", "http [server [listen 80]]"],
    ["http{server{listen 80;}}pid /x;", "http [server [listen 80]]; pid /x"],
    [`log_format main '$a "$b"; {' "it's \\"x\\"";`, `log_format main $a "$b"; { it's "x"`],
    ["set $x ${host}_y; if ($a) { return 200; }", "set $x ${host}_y; if ($a) [return 200]"],
    ["location ~ \\.php$ { deny all; }", "location ~ \\.php$ [deny all]"],
    [`location ~ "^/x{2,3}$" { } pid /x;`, "location ~ ^/x{2,3}$ []; pid /x"],
    ["map $a $b { default 0; ~*bot 1; }", "map $a $b [default 0; ~*bot 1]"],
    [
      `content_by_lua_block { if x then return "}" .. [[{]] end; } listen 81;`,
      `content_by_lua_block; listen 81`,
    ],
    [`content_by_lua_block { say("{", '\\'{') } listen 81;`, `content_by_lua_block; listen 81`],
    [`content_by_lua_block { -- it's {\n --[==[ ]] {\n ]==] } listen 81;`, `content_by_lua_block; listen 81`],
    [
      "server { access_by_lua_block { local a = {}; a.b = {1;2} } listen 81; }",
      "server [access_by_lua_block; listen 81]",
    ],
  ])("reads %j", (text, expected) => expect(flat(parseDirectives(text))).toContain(expected));

  test.each(["}", "{", "a {", "a { b", 'a "', "a \\", ";;;", "} } pid /x;", "{{{{}}}}"])(
    "does not throw for %j",
    (text) => expect(() => parseDirectives(text)).not.toThrow(),
  );

  test("reads what follows a brace without a partner", () => {
    expect(flat(parseDirectives("} pid /x;"))).toBe("pid /x");
  });

  test("reads deep nesting and megabytes in reasonable time", () => {
    const deep = "a {".repeat(100_000);
    expect(parseDirectives(deep)).toHaveLength(1);
    expect(parseDirectives("server { listen 80; }\n".repeat(50_000))).toHaveLength(50_000);
  });
});

test("reads an endless directive in a time that is proportional to its length", () => {
  const begunMs = performance.now();
  expect(parseDirectives("word ".repeat(100_000))).toEqual([]);
  // When all words were copied at each word, this took half a minute.
  expect(performance.now() - begunMs).toBeLessThan(5000);
});
