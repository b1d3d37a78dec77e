// Tests the sources of problems against a cluster that does as the test says.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { loggerOf, type ResourceAgent } from "@systole/core/ports";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { RecentEntries } from "../../node/journal/journal.js";
import type { JournalEntry } from "../../node/journal/journal-entry.js";
import { machine, contextWith } from "../../testkit/real-machine.js";
import { sampleFencing, sampleStatus } from "../../testkit/sample-status.js";
import { stub } from "../../testkit/stub.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { fenceDevices } from "./fence-devices.js";
import { isBroken } from "./interfaces.js";
import { problemEvents } from "./problem-events.js";
import { Readiness } from "./readiness.js";
import { stoppedServices } from "./stopped-services.js";
import { Rounds } from "../../node/peers/rounds.js";

const { signal } = new AbortController();
beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

function daemon(agent: Partial<ResourceAgent> = {}, members = ["ipaddr", "shop"], more = {}) {
  const handle = {
    current: sampleStatus(),
    status: () => handle.current,
    look: async () => undefined,
    agent: () => agent,
  };
  const model = {
    self: "master",
    nodes: ["master", "cluster1"],
    groups: [{ key: "web", resources: members.map((name) => ({ name, agent: name })) }],
    resources: members.map((name) => ({ name, args: [], parameters: { password: "sesame" } })),
    ...more,
  };
  const logged: string[] = [];
  const log = loggerOf((_, event, { text }) => void logged.push(`${event}: ${String(text)}`));
  const context = { handle, model: () => model, log, events: new RecentEntries() };
  const runOn = (owner: string) => {
    const { policy } = handle.current;
    const groups = policy.groups.map((group) => ({ ...group, key: "web", owner }));
    handle.current = { ...handle.current, policy: { ...policy, groups } };
  };
  runOn("cluster1");
  return { handle, logged, runOn, context: contextWith(context) };
}

describe("a service that runs elsewhere", () => {
  const refusing = { validate: async () => ["login with sesame failed"] };

  it("has an obstacle while its agent refuses it, and none while it runs here", async () => {
    const { context, runOn } = daemon(refusing);
    const source = stoppedServices(context);
    expect((await source.examine(signal)).obstacles).toEqual([
      { resource: "shop", reason: "shop could not start: login with *** failed", ofStart: true },
    ]);
    runOn("master");
    expect((await source.examine(signal)).obstacles).toEqual([]);
  });

  it.each([
    ["after another service", ["disk", "shop"], {}, ["disk"]],
    [
      "after another group",
      ["shop"],
      { placement: { groups: [], constraints: [{ kind: "start-after", start: "web" }] } },
      [],
    ],
    [
      "never on this node",
      ["shop"],
      { placement: { groups: [{ name: "web", never: ["master"] }], constraints: [] } },
      [],
    ],
  ])("is not asked about if it starts %s", async (_, members, more, asked) => {
    const { obstacles = [] } = await stoppedServices(daemon(refusing, members, more).context).examine(signal);
    expect(obstacles.map(({ resource }) => resource)).toEqual(asked);
  });

  it.each([
    ["master", 1],
    ["cluster1", 0],
  ])("is a copy that has failed on %s, and has %i obstacles here", async (node, count) => {
    const resources = [
      { name: "shop", args: [], parameters: {}, clone: { copies: 2, perNode: 1, instance: 0 } },
    ];
    const { context, handle } = daemon(refusing, ["shop"], { resources });
    const copy = {
      key: `web@${node}`,
      copyOf: "web",
      owner: undefined,
      failures: [{ node, exhausted: true }],
    };
    Object.assign(handle.current.policy.groups[0] ?? {}, copy);
    expect((await stoppedServices(context).examine(signal)).obstacles).toHaveLength(count);
  });

  it("has an obstacle for one examination after its agent has refused a start, once", async () => {
    const { context } = daemon({ test: async () => undefined });
    const source = stoppedServices(context);
    const fields = { resource: "shop", kind: "not-here", reason: "line 1 is wrong" };
    const counts: unknown[] = [];
    for (const name of ["resource.start-failed", "other", "resource.start-failed"]) {
      (context.events as RecentEntries).add({ name, fields } as unknown as JournalEntry);
      counts.push((await source.examine(signal)).obstacles?.length);
    }
    expect(counts).toEqual([1, 0, 0]);
  });

  it.each([
    ["group.cleaned-up", { group: "web" }, 0],
    ["group.handover", { group: "web", stage: "preparing" }, 0],
    ["group.claimed", { group: "web", owner: "master" }, 0],
    ["group.claimed", { group: "web", owner: "cluster1" }, 1],
    ["group.cleaned-up", { group: "mail" }, 1],
  ])("after a refused start and %s with %j has %i obstacles", async (name, fields, count) => {
    const { context } = daemon({ test: async () => undefined });
    const source = stoppedServices(context);
    const refusal = { group: "web", resource: "shop", kind: "not-here", reason: "the disk is full" };
    for (const entry of [
      { name: "resource.start-failed", fields: refusal },
      { name, fields },
    ])
      (context.events as RecentEntries).add({ node: "master", ...entry } as unknown as JournalEntry);
    expect((await source.examine(signal)).obstacles).toHaveLength(count);
  });

  it("is tested again when one of its files appears or a start has failed, and not before", async () => {
    const directory = temporaryDirectory();
    const test = vi.fn<() => Promise<undefined>>(async () => undefined);
    const source = stoppedServices(
      daemon({ ...refusing, test, files: async () => [join(directory, "a")] }).context,
    );
    await source.examine(signal);
    vi.advanceTimersByTime(60_000);
    expect((await source.examine(signal)).obstacles).toEqual([]);
    expect(test).toHaveBeenCalledTimes(1);
    writeFileSync(join(directory, "a"), "");
    await source.examine(signal);
    expect(test).toHaveBeenCalledTimes(2);
    await source.examine(signal, true);
    expect(test).toHaveBeenCalledTimes(3);
  });

  it("loses an obstacle to its start when it starts all the same, and keeps others", async () => {
    const { context, handle } = daemon();
    let reasons: ReadonlyMap<string, string> = new Map();
    const setObstacles = (all: typeof reasons) => (reasons = all);
    Object.assign(handle, { setObstacles, problemSources: new Set(), beforeMoves: new Set() });
    const readiness = new Readiness(machine.clock, new Rounds(machine.clock, 500), context);
    onTestFinished(() => readiness.stop());
    const obstacles = [
      { resource: "shop", reason: "refused", ofStart: true },
      { resource: "log", reason: "frozen" },
    ];
    readiness.add("test", { everyMs: 60_000, examine: async () => ({ obstacles }) });
    await vi.waitUntil(() => reasons.size === 2, 10_000);
    for (const resource of ["shop", "log"])
      context.events.add({
        seq: 1,
        time: "",
        node: "",
        level: "info",
        name: "resource.started",
        fields: { resource },
      });
    expect([...reasons.keys()]).toEqual(["log"]);
  });
});

it("reports a fence device that fails twice in a row, until it works again", async () => {
  const fencing = { ...sampleFencing() };
  const source = fenceDevices(machine, { handle: stub({ status: sampleStatus, fencing }) });
  const texts = async () => (await source.examine(signal)).alerts?.map(({ text }) => text);
  expect(await texts()).toEqual([]);
  expect(await texts()).toEqual([
    "master cannot fence cluster1 with every device. Reason: left fails (no route).",
  ]);
  const other = {
    device: "left",
    level: 1,
    lists: false,
    status: "unknown",
    problem: "no",
    isForOthers: true,
  } as const;
  fencing.test = async (node) => ({ node, ok: true, devices: [other] });
  vi.advanceTimersByTime(20_000);
  expect(await texts()).toEqual([]);
});

it("writes one event for a problem that lasts and one for its end, and none for a short one", async () => {
  const { handle, context, logged } = daemon();
  const source = problemEvents(context);
  const rounds = async (...texts: string[]) => {
    for (const text of texts) {
      handle.current = {
        ...handle.current,
        alerts: text === "" ? [] : [{ level: "degraded", name: "odd", about: ["a"], text }],
      };
      await source.examine(signal);
    }
  };
  await rounds("short", "short", "", "short", "");
  expect(logged).toEqual([]);
  await rounds("1 s", "6 s", "11 s", "", "21 s", "", "", "", "", "");
  expect(logged).toEqual(["problem.found: 11 s", "problem.gone: 11 s"]);
});

it.each([
  ["is unreachable, and two peers hear each other", { a: "b c", b: "c", c: "b" }, true],
  ["hears nothing, and two peers hear each other", { a: "", b: "a c", c: "a b" }, true],
  ["is unreachable, and only its peer reaches the gateway", { a: "b", b: "gateway" }, true],
  ["is unreachable, but reaches the gateway", { a: "b gateway", b: "gateway" }, false],
  ["is unreachable by its only peer", { a: "b", b: "" }, false],
  ["hears nothing, and its peer hears a node that it cannot ask", { a: "", b: "a c" }, true],
  ["hears only a node that it cannot ask", { a: "c", b: "a c" }, false],
  ["has lost one of two peers", { a: "b", b: "a", c: "" }, false],
  ["is unreachable, and its peer reaches a host of another network", { a: "b", b: "far" }, false],
])("the interface of a node that %s", (_, heard: Record<string, string>, isAtFault) => {
  const hearing = Object.entries(heard).map(([node, names]) => {
    const links = names
      .split(" ")
      .filter(Boolean)
      .map((name) => [name, [name.length > 1 ? name : "eth0"]]);
    return [node, Object.fromEntries(links)] as const;
  });
  expect(isBroken("a", "eth0", new Map(hearing), (host) => host === "gateway")).toBe(isAtFault);
});
