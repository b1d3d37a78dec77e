// The edits of `systole add` and `systole remove`, and the choice of the group.
import { expect, it } from "vitest";
import { groupFor } from "./addition.js";
import {
  isCalled,
  membersIn,
  withoutPaths,
  withoutResources,
  withPaths,
  withResources,
} from "./edit-groups.js";

const ONE = `# Our cluster.
nodes: {alpha: {address: 192.0.2.1}}   # as we write it
groups:
  web:
    resources: [ 192.0.2.10/24, nginx ] # in this order
sync:
  # The files to copy.
  web: { paths: [ /etc/nginx ] }
# The end.
`;
const SHOP = {
  group: "shop",
  addresses: ["192.0.2.11/24"],
  services: ["systemd:shop"],
  settings: "resources:\n  systemd:shop: { handover: false } # never twice\n",
};
const TWO = withPaths(withResources(ONE, SHOP), "shop", ["/etc/shop"]);
const without = (text: string, name: string): string =>
  withoutResources(
    text,
    membersIn(text).filter((one) => one.group === name || isCalled(one, name)),
  );

it("adds a group with its settings and files, and changes no other line", () => {
  expect(TWO).toBe(
    ONE.replace("sync:", "  shop: { resources: [ 192.0.2.11/24, systemd:shop ] }\nsync:").replace(
      "# The end.\n",
      `  shop: { paths: [ /etc/shop ], follow: true }\n# The end.\n${SHOP.settings}`,
    ),
  );
});

it("puts an address after the addresses, and a service last", () => {
  expect(withResources(ONE, { ...SHOP, group: "web", settings: "" })).toBe(
    ONE.replace("nginx ] #", "192.0.2.11/24, nginx, systemd:shop ] #"),
  );
});

it("removes a group with its settings, its files and its constraints", () => {
  const constraints = "constraints:\n  - { apart: [ web, shop ] }\n  - { start: shop, after: web }\n";
  expect(without(TWO + constraints, "shop")).toBe(ONE);
});

it("removes one resource, however it is spelled, and the group with the last one", () => {
  const text = without(TWO, "systemd:shop.service");
  expect(text).toContain("shop: { resources: [ 192.0.2.11/24 ] }");
  expect(without(text, "192.0.2.11")).toBe(ONE);
});

it("keeps the settings of a service that another group has too", () => {
  const shared = withResources(TWO, { ...SHOP, group: "web", addresses: [] });
  expect(without(shared, "shop")).toContain(SHOP.settings);
});

it("finds an address by its definition, and removes a resource that is in no group", () => {
  expect(
    without(`${ONE}resources:\n  vip: { agent: ipaddr, arguments: [ 192.0.2.12/24 ] }\n`, "192.0.2.12"),
  ).toBe(ONE);
});

it("removes `sync` with its last path", () => {
  expect(withoutPaths(ONE, ["/etc/nginx"])).toBe(ONE.replace(/sync:[^]*\}\n/, ""));
});

it.each([
  [ONE, { address: ["192.0.2.11"] }, "web"],
  [ONE, { service: ["haproxy"] }, "web"],
  [ONE, { address: ["192.0.2.11"], service: ["systemd:shop.service"] }, "shop"],
  [TWO, { address: ["192.0.2.12"], service: ["nginx"] }, "web"],
  [TWO, { address: ["192.0.2.11"], service: ["haproxy"] }, "shop"],
  [TWO, { address: ["192.0.2.12"], group: "mail" }, "mail"],
])("chooses the group (%#)", (text, wanted, group) => {
  expect(groupFor(wanted, membersIn(text))).toBe(group);
});

it.each([{ address: ["192.0.2.12"] }, { address: ["192.0.2.12"], service: ["lsb:shop"] }])(
  "asks for the group where it would have to guess: %j",
  (wanted) => expect(() => groupFor(wanted, membersIn(TWO))).toThrow("--group"),
);
