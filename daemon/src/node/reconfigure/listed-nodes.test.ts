// Tests how nodes are added to the text of a systole.yaml, and deleted from it.
import { expect, it } from "vitest";
import { parse } from "yaml";
import { policyOf } from "../config/systole-yaml/placement.js";
import { withListedNodes } from "./edit-systole-yaml.js";

const FILE = `cluster: web
nodes:
  alpha: { address: 192.0.2.1 } # the old one
  Bravo:
    address: 192.0.2.2

groups: # ours
  web: { resources: [nginx], prefer: [alpha, bravo] }
  mail: { resources: [postfix], never: [bravo], prefer: { bravo: 10 } }
`;

it("adds a node as one line, and keeps all other lines", () => {
  const added = withListedNodes(FILE, { add: { charlie: ["192.0.2.3"], bravo: ["192.0.2.2"] } }, true);
  expect(added).toBe(FILE.replace("192.0.2.2\n", "192.0.2.2\n  charlie: { address: 192.0.2.3 }\n"));
  const short = "nodes:\n  alpha:";
  expect(withListedNodes(short, { add: { bravo: [] } }, true)).toBe(`${short}\n  bravo: {}\n`);
});

it("adds nodes with several addresses or IPv6, also to a mapping on one line", () => {
  const added = withListedNodes("nodes: { alpha: {} }\n", { add: { bravo: ["fd00::2", "192.0.2.2"] } }, true);
  expect(parse(added)).toEqual({ nodes: { alpha: {}, bravo: { addresses: ["fd00::2", "192.0.2.2"] } } });
  const below = withListedNodes("nodes:\n  alpha: {}\n", { add: { bravo: ["fd00::2"] } }, true);
  expect(parse(below)).toEqual({ nodes: { alpha: {}, bravo: { address: "fd00::2" } } });
});

it("deletes a node from `nodes`, and from `prefer` and `never` of groups", () => {
  const left = withListedNodes(FILE, { delete: ["bravo"] }, true);
  expect(parse(left)).toEqual({
    cluster: "web",
    policy: "placement",
    nodes: { alpha: { address: "192.0.2.1" } },
    groups: { web: { resources: ["nginx"], prefer: ["alpha"] }, mail: { resources: ["postfix"] } },
  });
  expect(left).toContain("# the old one");
});

it("keeps the policy that only the third node has implied", () => {
  const three =
    "nodes: { a: {}, b: {}, c: {} }\ngroups: { web: { resources: [nginx], prefer: [a, b, c] } }\n";
  const agreed = withListedNodes(three, { delete: ["c"] }, true);
  expect(agreed).toContain("policy: placement");
});

it("gives a listed node another address, and keeps its other settings", () => {
  const before = "nodes:\n  Bravo: { address: 192.0.2.2, site: south }\n";
  const after = withListedNodes(before, { add: { bravo: ["192.0.2.9"] } }, true);
  expect(parse(after)).toEqual({ nodes: { Bravo: { address: "192.0.2.9", site: "south" } } });
  expect(withListedNodes(before, { add: { bravo: [] } }, true)).toBe(before);
});

it("keeps the home rule of two nodes when a third one is added", () => {
  const two = "nodes: { a: {}, b: {} }\ngroups: { web: { resources: [nginx], prefer: [b, a] } }\n";
  const three = parse(withListedNodes(two, { add: { c: [] } }, false));
  expect([policyOf(three), three.groups.web.prefer]).toEqual([undefined, ["b"]]);
});
