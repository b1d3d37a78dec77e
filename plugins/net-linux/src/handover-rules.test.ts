import { describe, expect, it } from "vitest";
import { type Forwarding, parseTable, parseTableNames, type Silence } from "./handover-rules.js";
import { type Change, indexOf, planChanges } from "./handover-tables.js";

const silence: Silence = { purpose: "silence", sender: "10.0.0.1" };
const forwarding: Forwarding = {
  purpose: "forwarding",
  interface: "eth0",
  mac: "02:00:00:00:00:01",
  formerMac: "02:00:00:00:00:02",
  withinMs: 45_000,
};
const addresses = (count: number): string[] =>
  Array.from({ length: count }, (_, index) => `10.0.${1 + (index >> 8)}.${index & 255}`);
const all = (count: number, change: Omit<Change, "address">): Change[] =>
  addresses(count).map((address) => ({ address, ...change }));
const none = (): [] => [];

describe("the rules of addresses in a switchover", () => {
  it("are as many for a thousand addresses as for two", () => {
    const statements = (count: number): number =>
      planChanges([], all(count, { silence, forwarding })).rules("lasting", none).split(";").length;
    expect(statements(1000)).toBe(statements(2));
  });

  it("are in one table for each family and former owner", () => {
    const { tables } = planChanges(
      [],
      [
        ...all(3, { forwarding }),
        { address: "10.0.9.1", forwarding: { ...forwarding, formerMac: "02:00:00:00:00:03" } },
        { address: "fd77::10", forwarding },
      ],
    );
    expect(tables.map((one) => one.addresses)).toEqual([addresses(3), ["10.0.9.1"], ["fd77::10"]]);
  });

  it("stay for the other addresses of a table, which goes with its last one", () => {
    const { tables } = planChanges([], all(3, { silence, forwarding }));
    const next = planChanges(tables, all(2, { silence: "none", forwarding: "none" }));
    expect([...indexOf(next.tables).keys()]).toEqual(["10.0.1.2"]);
    expect(next.rules("lasting", none)).toContain("elements = { 10.0.1.2 }");
    expect(next.rules("lasting", none)).toMatch(/delete element netdev \w+ open \{ 10.0.1.0, 10.0.1.1 \}/u);
    expect(planChanges(next.tables, all(3, { silence: "none", forwarding: "none" })).tables).toEqual([]);
  });

  it("let this host keep the connections that it has", () => {
    const own = [{ address: "fd77::3", port: 40_000, localPort: 80, isLocal: false }];
    expect(planChanges([], [{ address: "fd77::10", forwarding }]).rules("lasting", () => own)).toContain(
      "mine { fd77::3 . 40000 . fd77::10 . 80 }",
    );
  });

  it("are found again by the names of their tables", () => {
    const ours = ["arp systole_0a000064", "netdev systole_fd770000000000000000000000000010_00c0ffee"];
    const others = [
      "inet filter",
      "ip systole_other",
      "arp systole_0a000065_owned",
      "arp systole_0a0000640a000064",
    ];
    expect(parseTableNames([...others, ...ours].map((name) => `table ${name}\n`).join(""))).toEqual(ours);
  });

  it.each([
    ["1m2s500ms", 62_500],
    ["44s", 44_000],
    ["996ms", 996],
    ["1m", 60_000],
  ])("tell that they go on for %s", (time, withinMs) => {
    const text = `set open {\n type ipv4_addr\n elements = { 10.0.0.100 expires ${time},\n 10.0.0.7 expires ${time} }\n}
      chain send { ether saddr set ${forwarding.mac} ether daddr set ${forwarding.formerMac} fwd to "eth0" }`;
    expect(parseTable("netdev systole_0a000064_00c0ffee", text)).toMatchObject({
      job: { ...forwarding, withinMs },
      addresses: ["10.0.0.100", "10.0.0.7"],
    });
  });
});
