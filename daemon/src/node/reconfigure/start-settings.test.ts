import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parse, stringify } from "yaml";
import { machine } from "../../testkit/real-machine.js";
import {
  needsAllNodes,
  timingsBetween,
  whyUnsafe,
  withAddressesBetween,
} from "../../features/jobs/edits/mixed-settings.js";
import { changesBetween, conflictsIn, deviations, withChanges } from "./start-settings.js";

const media = (...names: string[]) =>
  `media: [${names.map((name) => `{ unicast: { interface: ${name} } }`).join(", ")}]\n`;
const optional = (values: Record<string, fc.Arbitrary<unknown>>) =>
  fc.record(values, { requiredKeys: [], noNullPrototype: true });
const section = (values: Record<string, fc.Arbitrary<unknown>>) =>
  optional(values).filter((one) => Object.keys(one).length > 0);
const time = fc.constantFrom("1s", "5s");
const settings = optional({
  preset: fc.constantFrom("vm", "lan"),
  timings: section({ deadtime: time, keepalive: time }),
  fence: fc.subarray(["ipmi", "rack"]),
  fencing: section({ retry: section({ first: time, longest: time }), watchdog: fc.boolean() }),
});

describe("changes of start settings", () => {
  it("lead from any file to any other, keep its comments, and do nothing the second time", async () => {
    await fc.assert(
      fc.property(settings, settings, (one, other) => {
        const [before = "", after = ""] = [one, other].map(
          (part) => `# mine\ncluster: web\n${stringify({ policy: "placement", ...part })}`,
        );
        const changes = changesBetween(machine.installation, before, after);
        const edited = withChanges(before, changes);
        expect(parse(edited)).toEqual(parse(after));
        expect(edited).toContain("# mine");
        expect(withChanges(edited, changes)).toBe(edited);
        expect([...conflictsIn(before, changes), ...conflictsIn(edited, changes)]).toEqual([]);
      }),
    );
  });

  it("leave out groups and keys, which other commands change", () => {
    expect(
      changesBetween(
        machine.installation,
        "cluster: a",
        "cluster: a\ngroups: { web: {} }\nsecurity: { mode: off }",
      ),
    ).toEqual([]);
  });

  it("conflict with a third value", () => {
    expect(
      conflictsIn("preset: wan", changesBetween(machine.installation, "preset: vm", "preset: lan")),
    ).toHaveLength(1);
  });

  it("keep the name that another file has for an interface", () => {
    const changes = changesBetween(machine.installation, media("eth0"), media("eth0", "eth1"));
    expect(parse(withChanges(media("ens3"), changes))).toEqual(parse(media("ens3", "eth1")));
    expect(
      deviations(machine.installation, `${media("ens3")}watchdog: /dev/watchdog1`, media("eth0")),
    ).toEqual([]);
    expect(deviations(machine.installation, media("ens3"), media("eth0", "eth1"))).toHaveLength(1);
  });
});

describe("old and new settings side by side", () => {
  const witness = (url: string) =>
    `quorum: [witness]\nplugins: [{ use: quorum-witness, with: { witnesses: [{ url: ${url} }] } }]`;

  it.each([
    [media("eth0"), media("eth1"), "none of the present media stays"],
    [witness("a"), witness("b"), "one quorum replaces another"],
    ["policy: placement", "policy: haresources", "cannot change while the groups run"],
  ])("are refused from %j to %j", (before, after, words) => {
    expect(whyUnsafe(machine.installation, before, after)).toContain(words);
  });

  it("need all nodes only if one that is away could do harm", () => {
    expect(needsAllNodes(media("eth0"), `${media("eth0", "eth1")}timings: { deadtime: 9s }`)).toBe(false);
    expect(needsAllNodes(media("eth0", "eth1"), media("eth0"))).toBe(true);
    expect(needsAllNodes("cluster: a", "fencing: { watchdog: true }")).toBe(true);
    expect(needsAllNodes("cluster: a", witness("a"))).toBe(true);
  });

  it("never let a node send too rarely for the deadtime of another", async () => {
    const timings = fc
      .tuple(fc.integer({ min: 20, max: 10_000 }), fc.integer({ min: 3, max: 30 }))
      .map(([keepaliveMs, times]) => ({
        keepaliveMs,
        deadMs: times * keepaliveMs,
        warnMs: 0,
        initialDeadMs: 0,
        pingDeadMs: 0,
        maxRetransmitDelayMs: 0,
      }));
    await fc.assert(
      fc.property(timings, timings, (before, after) => {
        const changes = timingsBetween(before, after);
        const msOf = (key: string) =>
          Number.parseInt(String(changes?.find(({ path }) => path[1] === key)?.after));
        const between = changes ? { keepaliveMs: msOf("keepalive"), deadMs: msOf("deadtime") } : after;
        for (const [one, other] of [
          [before, between],
          [between, before],
          [between, after],
          [after, between],
        ] as const)
          expect(3 * one.keepaliveMs).toBeLessThanOrEqual(other.deadMs);
      }),
    );
  });

  it("give a network that stays its address at its old and its new position", () => {
    const two = `nodes: { a: { addresses: [10.0.0.1, 10.0.1.1] } }\n${media("eth0", "eth1")}`;
    const one = `nodes: { a: { address: 10.0.1.1 } }\n${media("eth1")}`;
    expect(parse(withAddressesBetween(two, one) ?? "").nodes.a.addresses).toEqual(["10.0.1.1", "10.0.1.1"]);
    expect(parse(withAddressesBetween(one, two) ?? "").nodes.a.addresses).toEqual(["10.0.1.1", "10.0.1.1"]);
    expect(
      withAddressesBetween(`nodes: { a: { address: 10.0.0.1 } }\n${media("eth0")}`, two),
    ).toBeUndefined();
  });
});
