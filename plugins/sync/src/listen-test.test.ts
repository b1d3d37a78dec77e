import { expect, it } from "vitest";
import { listenProblem } from "./listen-test.js";

it.each<readonly [readonly string[], readonly string[], string | undefined]>([
  [["80"], ["443"], undefined],
  [[], [], undefined],
  [["127.0.0.1:8080"], ["unix:/run/shop.sock"], undefined],
  [["80"], ["[2001:db8::1]:80"], undefined],
  [["80"], [":::80"], undefined],
  [["198.51.100.1:80"], ["198.51.100.1:80", "443"], undefined],
  [["80"], ["80", "198.51.100.1:8443"], "on 198.51.100.1:8443, which only this node has"],
  [["80"], ["[2001:db8::7]:80"], "on [2001:db8::7]:80, which only this node has"],
  [["80"], [], "nowhere"],
  [["127.0.0.1:8080"], [], "nowhere"],
  ...["127.0.0.1:81", "[::1]:81", "::1:81", "localhost:81", "ipv4@127.0.0.1:81", "unix@/run/a", "/run/a"].map(
    (local) => [["*:80", local], [local], `only on ${local}`] as const,
  ),
])("judges a change from %j to %j", (before, after, problem) => {
  const found = listenProblem({ proxy: before }, { proxy: after }, ["198.51.100.1", "2001:db8::7"]);
  expect(found).toBe(problem && `proxy would listen ${problem}`);
});
