// Tests how a replicated service comes into a file and leaves it, and when `add` refuses it.
import { expect, it } from "vitest";
import { parse } from "yaml";
import { loadResourceRules } from "../init/index.js";
import { addressGroupsOf, withEntries, withResources } from "./edit-groups.js";
import { type Found, refusalOf } from "./used-data.js";

const BEFORE =
  "plugins:\n  - { use: quorum-majority } # stays\ngroups:\n  web: { resources: [ 192.0.2.9/24 ] }\n";
const PROPOSAL = {
  service: "store@one",
  agent: "store",
  name: "store",
  plugin: "agent-store",
  isReplicated: true,
  parameters: { data: "/srv/one" },
  secrets: ["password"],
  notes: [],
};

async function withDatabase(services: readonly string[]): Promise<string> {
  const rules = await loadResourceRules();
  const entries = [
    rules.proposedEntries([PROPOSAL]),
    rules.copiesEntries("db", "store"),
    rules.followerEntries("db", "db-address"),
    rules.standbyEntries("db", "store", ["192.0.2.11/24"]),
  ];
  const addition = { group: "db-address", addresses: ["192.0.2.10/24"], services, settings: "" };
  return withResources(withEntries(BEFORE, rules.sectionsOf(entries)), addition);
}

it("adds the plugin, the resource, the groups and the constraints, and keeps the comments", async () => {
  const text = await withDatabase([]);
  expect(text).toContain("# stays");
  expect(parse(text)).toMatchObject({
    plugins: [{ use: "quorum-majority" }, { use: "agent-store" }],
    resources: {
      store: { agent: "store", parameters: { data: "/srv/one", password: { file: "store.password" } } },
    },
    groups: { web: {}, db: { resources: ["store"], promotable: {} }, "db-standby": { failback: "auto" } },
    constraints: [{ together: ["db", "db-address"] }, { start: "db-address", after: "db", role: "promoted" }],
  });
});

it.each([
  [[], ["db-standby", "db-address"]],
  [["nginx"], ["db-standby"]],
])("with the services %j on the primary, the groups %j go with the database", async (services, expected) => {
  expect(addressGroupsOf(await withDatabase(services), { group: "db", name: "store" })).toEqual(expected);
});

it.each<[Found, Found, string | undefined]>([
  [{}, {}, undefined],
  [{ isUsed: true }, {}, undefined],
  [{ isUsed: true }, { isUsed: true }, "alpha and bravo each have data of store"],
  [{}, { isUsed: true }, "bravo has the data of store"],
  [{}, { problem: "it is too old" }, "bravo cannot run store: it is too old"],
])("on alpha with %j, beside bravo with %j, refuses: %s", (alpha, bravo, expected) => {
  expect(refusalOf("store", "alpha", Object.entries({ alpha, bravo }))?.split(";")[0]).toBe(expected);
});
