import { expect, it } from "vitest";
import { listenProblem } from "./listen-test.js";

it.each<readonly [readonly string[], readonly string[], string | undefined]>([
  [["80"], ["443"], undefined],
  [[], [], undefined],
  [["127.0.0.1:8080"], ["unix:/run/shop.sock"], undefined],
  [["80"], ["[2001:db8::1]:80"], undefined],
  [["80"], [":::80"], undefined],
  [["80"], [], "nowhere"],
  [["127.0.0.1:8080"], [], "nowhere"],
  ...["127.0.0.1:81", "[::1]:81", "::1:81", "localhost:81", "ipv4@127.0.0.1:81", "unix@/run/a", "/run/a"].map(
    (local) => [["*:80", local], [local], `only on ${local}`] as const,
  ),
])("judges a change from %j to %j", (before, after, problem) => {
  const found = listenProblem({ proxy: before }, { proxy: after }, "web", "alpha");
  expect(found?.split(";")[0]).toBe(problem && `proxy would listen ${problem}`);
});
