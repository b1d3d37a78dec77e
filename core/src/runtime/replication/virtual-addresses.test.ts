import { expect, it } from "vitest";
import type { ClusterModel } from "../cluster-model.js";
import { virtualAddressesOf } from "./virtual-addresses.js";

it("finds the VIPs that follow the primary or a standby, and no others", () => {
  const members = {
    db: "postgresql",
    write: "192.0.2.10/24",
    more: "2001:db8::10",
    read: "192.0.2.11",
    web: "203.0.113.1",
  };
  const condition = { kind: "not", of: { kind: "defined", attribute: "replica.postgresql" } };
  const model = {
    groups: Object.entries(members).map(([key, name]) => ({ key, resources: [{ name }] })),
    resources: Object.values(members).map((name) => ({
      name,
      args: /^\d/.test(name) ? [name] : [],
      parameters: {},
    })),
    placement: {
      groups: [{ name: "read", rules: [{ score: 1, condition }] }, { name: "web" }],
      constraints: [
        { kind: "together", names: ["write", "more"] },
        { kind: "together", names: ["postgresql", "write"], role: "promoted" },
        { kind: "start-after", start: "web", after: "db" },
      ],
    },
  } as unknown as ClusterModel;
  expect(virtualAddressesOf("postgresql", "replica.postgresql", model)).toEqual([
    "192.0.2.10",
    "2001:db8::10",
    "192.0.2.11",
  ]);
});
