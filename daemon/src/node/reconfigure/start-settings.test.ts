import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parse, stringify } from "yaml";
import { machine } from "../../testkit/real-machine.js";
import { mixingOf } from "./mixed-settings.js";
import { withoutListedTieBreaker, withWitness } from "./quorum-edits.js";
import { changesBetween, fingerprintOf, startSettingsFor, textFor, withChanges } from "./start-settings.js";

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
        const changes = changesBetween(before, after);
        const edited = withChanges(before, changes);
        expect(parse(edited)).toEqual(parse(after));
        expect(edited).toContain("# mine");
        expect(withChanges(edited, changes)).toBe(edited);
      }),
    );
  });

  it("leave out the keys, which each node keeps", () => {
    const own = "cluster: a\nsecurity: { mode: enforce }\n";
    expect(changesBetween("cluster: a", own)).toEqual([]);
    expect(parse(textFor(machine.installation, { text: "cluster: b\n" }, own))).toEqual({
      ...parse(own),
      cluster: "b",
    });
  });

  it("are not in a partial revision", () => {
    const revision = { text: "preset: lan\ngroups: { web: {} }\n", isPartial: true };
    expect(parse(textFor(machine.installation, revision, "preset: vm\n"))).toEqual({
      preset: "vm",
      groups: { web: {} },
    });
  });

  it("concern a node only through its own overrides", () => {
    const overrides =
      "overrides: { Bravo: { interfaces: { eth0: ens3 }, settings: { logging: { level: 1, file: null } } } }";
    const usual = `${media("eth0")}logging: { file: /log }\n`;
    const of = (node: string) => startSettingsFor(machine.installation, usual + overrides, node);
    expect([of("alpha"), of("bravo")]).toEqual([
      parse(usual),
      { ...parse(media("ens3")), logging: { level: 1 } },
    ]);
  });
});

it("gives files that mean the same one fingerprint", () => {
  const file = "cluster: a\nplugins: [{ use: ./wall }]\n";
  expect(fingerprintOf("# ours\r\nplugins: [{ digest: x, use: ./wall }]\r\ncluster: a")).toBe(
    fingerprintOf(file),
  );
  expect(fingerprintOf(file.replace("a", "b"))).not.toBe(fingerprintOf(file));
});

describe("old and new settings side by side", () => {
  const witness = (url: string) =>
    `quorum: [witness]\nplugins: [{ use: quorum-witness, with: { witnesses: [{ url: ${url} }] } }]`;
  const brokers = (...urls: string[]) =>
    stringify({
      plugins: [{ use: "transport-mqtt", with: { brokers: urls.map((url) => ({ name: url[0], url })) } }],
      transports: urls.map((url) => `mqtt:${url[0]}`),
    });
  const TIMINGS = { keepaliveMs: 500, deadMs: 5000 };
  const side = (text: string, timings = TIMINGS) =>
    ({
      settings: parse(text),
      model: { nodes: ["a", "b"], timings, providers: { transports: [], membership: "heartbeat" } },
    }) as never;
  const mixing = (before: string, after: string) => mixingOf(side(before), side(after));

  it.each([
    [media("eth0"), media("eth1"), "none of the current links remains"],
    [media("eth0"), brokers("a1"), "none of the current links remains"],
    [brokers("a1"), brokers("b1"), "none of the current links remains"],
    [witness("a"), witness("b"), "one quorum replaces another"],
    ["store: a", "store: b", "cannot change while the groups run"],
  ])("are refused from %j to %j", (before, after, words) => {
    expect(mixing(before, after).refusal).toContain(words);
  });

  it("lead from a list of tie-breakers to a witness in two steps", () => {
    const listed = "plugins:\n  - { use: quorum-majority, with: { tieBreaker: [a] } }\nquorum: [majority]\n";
    const edit = { url: "http://w/", cluster: "c", hasCa: false };
    const added = (text: string) => withWitness(text, edit, "/etc");
    const between = withoutListedTieBreaker(listed, edit);
    expect(mixing(listed, added(listed)).refusal).toContain("one quorum replaces another");
    expect([mixing(listed, between).refusal, mixing(between, added(between)).refusal]).toEqual([
      undefined,
      undefined,
    ]);
    expect(withoutListedTieBreaker(added(between), edit)).toBe(added(between));
  });

  it("need --force if the only broker gets other settings", () => {
    expect(mixing(brokers("a1"), brokers("a2")).risk).toContain("none of the current links remains");
  });

  it.each([
    [media("eth0"), media("eth0") + brokers("a1"), []],
    [media("eth0") + brokers("a1"), brokers("a1"), ["eth0"]],
    [brokers("a1"), brokers("a1", "b1"), []],
    [brokers("a1", "b1"), brokers("b1"), ["mqtt:a"]],
  ])("go from %j to %j", (before, after, goneLinks) => {
    expect(mixing(before, after)).toMatchObject({
      refusal: undefined,
      risk: undefined,
      goneLinks,
      needsAll: goneLinks.length > 0,
    });
  });

  it("need all nodes for another quorum or fencing", () => {
    for (const after of ["fencing: { watchdog: true }", witness("a")])
      expect(mixing("cluster: a", after).needsAll).toBe(true);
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
        const changes = mixingOf(side("{}", before), side("{}", after)).timingsBetween;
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
});
