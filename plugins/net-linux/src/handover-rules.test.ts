import { describe, expect, it } from "vitest";
import {
  forwardingRules,
  parseExpiresMs,
  parseTables,
  silenceRules,
  trackingRules,
} from "./handover-rules.js";
import { type IpAddress, parseIp } from "./ip-address.js";

const ip = (text: string): IpAddress => {
  const parsed = parseIp(text);
  if (parsed === undefined) throw new Error(text);
  return parsed;
};
const V4 = ip("10.0.0.100");
const V6 = ip("fd77::10");

describe("the rules of an address in a planned move", () => {
  it("replace older ones in the same call, whether or not there are any", () => {
    expect(silenceRules(V4, { sender: "10.0.0.1" }, "lasting")).toMatch(
      /^table arp systole_0a000064 \{ \};\ndelete table arp systole_0a000064;\ntable arp systole_0a000064 \{/u,
    );
  });

  it("let this host keep the connections that it has", () => {
    const former = { mac: "02:00:00:00:00:02", withinMs: 1500 };
    const forwarding = { interface: "eth0", mac: "02:00:00:00:00:01", former };
    expect(trackingRules(V4, forwarding, "lasting")).toContain("elements = { 10.0.0.100 timeout 2s }");
    const own = [{ address: "fd77::3", port: 40_000, localPort: 80, isLocal: false }];
    expect(forwardingRules(V6, forwarding, own, "lasting")).toContain("mine { fd77::3 . 40000 . 80 }");
  });

  it("tell how long they go on", () => {
    const left = ["1m2s500ms", "44s", "996ms", "1m"].map(
      (time) => `{ 10.0.0.100 timeout 1m5s expires ${time} }`,
    );
    expect([...left, ""].map(parseExpiresMs)).toEqual([62_500, 44_000, 996, 60_000, 0]);
  });

  it("are found again by the names of their tables", () => {
    const tables = [
      "table inet filter",
      "table arp systole_0a000064",
      "table netdev systole_0a000064",
      "table netdev systole_fd770000000000000000000000000010",
      "table ip systole_other",
      "table arp systole_0a000065_owned",
      "table ip systole_0a0000640a000064",
    ];
    expect(parseTables(`${tables.join("\n")}\n`)).toEqual([
      { address: "10.0.0.100", silent: true },
      { address: "fd77::10", silent: false },
    ]);
  });
});
