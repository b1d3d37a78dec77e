import type { ClusterModel } from "@systole/core";
import { describe, expect, it } from "vitest";
import type { StatusDocument } from "../../../daemon/src/node/status/status-schema.js";
import { systole } from "../../../daemon/src/testkit/command-line.js";
import { measure, type Attempt } from "./drill-client.js";
import { parseFuture } from "./commands.js";
import { planDrill, type DrillRequest } from "./drill-plan.js";

describe("the measurement of a drill", () => {
  const nodes = { owner: "alpha", observer: "bravo" };
  const history = [
    { sinceMs: 0, node: "alpha" },
    { sinceMs: 3000, node: "bravo" },
    { sinceMs: 7000, node: "alpha" },
  ];
  const failing = (spans: readonly (readonly [number, number])[], isLocal = false): readonly Attempt[] =>
    Array.from({ length: 100 }, (_, index) => index * 100).map((sentMs) => {
      return {
        sentMs,
        doneMs: sentMs + 5,
        isLocal,
        ok: !spans.some(([from, to]) => sentMs >= from && sentMs < to),
      };
    });

  it("has one gap for the fault and one for the return, in whatever order requests end", () => {
    expect(
      measure(
        failing([
          [1000, 3500],
          [7000, 7200],
        ]).toReversed(),
        history,
        nodes,
      ),
    ).toMatchObject({
      takenOverBy: "bravo",
      fault: { gapMs: 2505, failed: 25 },
      back: { gapMs: 205, failed: 2 },
    });
  });

  it("sees no takeover if the other node never answers", () => {
    expect(measure(failing([[3000, 6900]], true), history, nodes).takenOverBy).toBeUndefined();
  });

  it("leaves out requests to the observer's own silent address", () => {
    expect(measure(failing([[2500, 2900]], true), history, nodes).fault.failed).toBe(0);
  });
});

describe("the plan of a drill", () => {
  function plan(request: Partial<DrillRequest>, more: object = {}, rules: object = {}, watchdog?: object) {
    const resources = [
      { name: "ip", agent: "ipaddr" },
      { name: "disk", agent: "ocf", rules },
    ];
    const groups = [{ key: "db", home: "alpha", owner: "alpha", state: "started", resources }];
    const model = {
      groups,
      resources: [{ name: "ip", args: ["2001:db8::1/64"] }],
      providers: {},
      timings: { deadMs: 1000 },
      ...more,
    };
    const status = {
      groups: "running" in more ? more.running : groups,
      nodes: ["alpha", "bravo"].map((name) => ({ name, kind: "normal", watchdog })),
    };
    return planDrill(
      { fault: "move", ignore: [], ...request },
      model as unknown as ClusterModel,
      status as unknown as StatusDocument,
    );
  }

  it("finds the group, the client's node and the address", () => {
    expect(plan({ name: "disk" })).toMatchObject({
      group: "db",
      observer: "bravo",
      urls: ["http://[2001:db8::1]/", "https://[2001:db8::1]/"],
    });
  });

  it("needs consent for each danger", () => {
    expect(() => plan({ fault: "cut-link" })).toThrow("disk may run on two nodes");
    expect(plan({ fault: "cut-link", ignore: ["runs-twice"] }).faultMs).toBe(11_000);
    expect(() => plan({ fault: "kill-daemon", ignore: ["runs-twice"] }, { watchdog: {} })).toThrow(
      "will reset",
    );
    expect(() =>
      plan({ fault: "stop-service" }, { providers: { fenceDevices: ["rack"] } }, { onFail: "fence" }),
    ).toThrow("will be fenced");
  });

  it("needs no consent for a service that may run on two nodes", () => {
    const resources = [
      { name: "ip", agent: "ipaddr" },
      { name: "disk", agent: "systemd", canHandOver: true },
    ];
    expect(plan({ fault: "cut-link" }, { groups: [{ key: "db", resources }] }).group).toBe("db");
  });

  it("fears for the groups of other nodes only if the cut node may serve alone", () => {
    const running = [
      { key: "db", owner: "alpha", state: "started", resources: [{ name: "ip", agent: "ipaddr" }] },
      { key: "dns", owner: "bravo", state: "started", resources: [{ name: "dnsmasq", agent: "systemd" }] },
    ];
    const cut =
      (nodes: string[], settings = {}, arbiter?: object) =>
      () =>
        plan(
          { fault: "cut-link", name: "db" },
          {
            running,
            nodes,
            arbiter,
            providers: { quorums: ["majority"] },
            plugins: [{ use: "quorum-majority", with: settings }],
          },
        );
    expect(cut(["alpha", "bravo", "charlie"])).not.toThrow();
    expect(cut(["alpha", "bravo", "charlie"], { weights: { alpha: 3 } })).toThrow("[runs-twice]");
    expect(cut(["alpha", "bravo"])).toThrow("[runs-twice]");
    for (const nodes of [
      ["alpha", "bravo"],
      ["alpha", "bravo", "charlie"],
    ])
      expect(cut(nodes, {}, { name: "judge" })).toThrow("[runs-twice]");
  });

  const ARMED = { state: "armed", timeoutMs: 5000, waitMs: 12_500 };
  const BY_QUORUM = { fencing: { byWatchdog: true }, isolation: "release" };
  const BY_DISK = { fencing: {}, providers: { fenceDevices: ["sbd"] }, isolation: "hold" };

  it.each<readonly [DrillRequest["fault"], object, object, string]>([
    ["kill-daemon", BY_QUORUM, ARMED, "will reset its machine after about 5 s [node-fenced]"],
    ["freeze-daemon", BY_DISK, ARMED, "will reset its machine after about 5 s [node-fenced]"],
    ["cut-link", BY_QUORUM, ARMED, "stay up, but is reset if the stop takes longer than 5 s"],
    ["cut-link", BY_DISK, ARMED, "alpha will be fenced"],
    ["cut-link", BY_DISK, ARMED, "[peers-fenced]"],
    ["cut-link", { ...BY_QUORUM, providers: { fenceDevices: ["rack"] } }, ARMED, "reset or powered off"],
    ["kill-daemon", BY_QUORUM, { state: "not-armed", waitMs: 12_500 }, "but not be reset"],
    ["freeze-daemon", BY_QUORUM, { state: "not-armed", waitMs: 12_500 }, "which is not armed"],
  ])("says what %s does to a machine with a watchdog (%#)", (fault, model, watchdog, words) => {
    expect(() => plan({ fault }, model, {}, watchdog)).toThrow(words);
  });

  it("allows for the wait for the watchdog, and freezes no daemon without one", () => {
    const freeze = { fault: "freeze-daemon", ignore: ["node-fenced"] } as const;
    expect(plan(freeze, BY_QUORUM, {}, ARMED)).toMatchObject({
      faultMs: 24_000,
      watchdog: { resetMs: 10_000 },
    });
    expect(plan({ ...freeze, fault: "cut-link" }, BY_QUORUM, {}, ARMED).watchdog?.resetMs).toBeUndefined();
    expect(() => plan({ ...freeze, faultMs: 9000 }, BY_QUORUM, {}, ARMED)).toThrow("wait 13.5 s");
    expect(() => plan(freeze)).toThrow("use --kill-daemon");
  });

  it("refuses an unknown group, a client on the owner, and the stop of an unmonitored service", () => {
    expect(() => plan({ name: "web" })).toThrow("the groups are db");
    expect(() => plan({ from: "alpha" })).toThrow("another node than alpha");
    expect(() => plan({ fault: "stop-service" }, {}, { monitorEveryMs: 0 })).toThrow("not monitored");
  });
});

describe("the command lines of drills and updates", () => {
  const nowMs = new Date(2026, 4, 10, 12).getTime();

  it.each([
    ["3:00", new Date(2026, 4, 11, 3)],
    ["13:00", new Date(2026, 4, 10, 13)],
    ["2h", new Date(2026, 4, 10, 14)],
    ["2026-06-01 03:00", new Date(2026, 5, 1, 3)],
  ])("read --at %s", (text, moment) => {
    expect(parseFuture(text, nowMs)).toBe(moment.getTime());
  });

  it.each(["2026-05-01 03:00", "2026-06-01", "25:00", "3", "999d"])("refuse --at %s", (text) => {
    expect(() => parseFuture(text, nowMs)).toThrow("within the next year");
  });

  it.each([
    "drill --cut-link --kill-daemon",
    "drill --url tcp://host",
    "drill --for 1h",
    "update",
    "update status",
    "update --continue -- true",
  ])("refuse `%s`", async (line) => {
    const [command = "", ...rest] = line.split(" ");
    expect((await systole(command, "--run-dir", "/nonexistent", ...rest)).exitCode).toBe(64);
  });
});
