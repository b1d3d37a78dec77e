// Tests which messages faults cause, with three nodes on a virtual clock. incidents.long.sim.test.ts has the same on whole daemons.
import { loggerOf } from "@systole/core/ports";
import { beforeEach, describe, expect, it } from "vitest";
import { failure } from "../../../../daemon/src/node/control/call-answers.js";
import type { JournalEntry } from "../../../../daemon/src/node/journal/journal-entry.js";
import { newAlert, declarationOf } from "../../../../daemon/src/node/problems/problems.js";
import { alertsOf } from "../../../../daemon/src/node/status/alerts.js";
import type { Alert, StatusDocument } from "../../../../daemon/src/node/status/status-schema.js";
import { summaryOf } from "../../../../daemon/src/node/status/summary.js";
import { Incidents } from "../../../../plugins/alerts/src/incidents/incidents.js";
import { EMPTY_LEDGER, type Ledger } from "../../../../plugins/alerts/src/incidents/ledger.js";

const NODES = ["alpha", "bravo", "charlie"];
const EXPIRED = {
  level: "degraded" as const,
  name: "certificate-expired",
  about: ["/etc/site.pem"],
  text: "/etc/site.pem has expired",
  advice: "renew it",
};
const MINUTE = 60;

let nowMs: number;
let messages: JournalEntry[];
let daemons: Map<string, Incidents>;
let disks: Map<string, Ledger>;
/** Why a node is unreachable. One that is `apart` or `unplugged` still runs. */
let away: Map<string, "off" | "stopped" | "apart" | "unplugged">;
let problems: Map<string, readonly Alert[]>;
let hasOpenJob: boolean;
let mayServeAlone: boolean;
let hasWitness: boolean;
/** Replaces parts of every status. */
let shown: object;

const hears = (one: string, other: string): boolean => one === other || (!away.has(one) && !away.has(other));
const running = (): readonly string[] => NODES.filter((name) => !/off|stopped/.test(away.get(name) ?? ""));
const titles = (): readonly string[] =>
  messages.map(({ node, fields }) => `${node}: ${String(fields["title"])}`);

function entry(node: string, name: string, fields: JournalEntry["fields"] = {}): JournalEntry {
  return { seq: 1, time: new Date(nowMs).toISOString(), node, level: "warn", name, fields };
}

function statusOf(node: string): StatusDocument {
  const nodes = NODES.map((name) => {
    const reason = away.get(name) === "stopped" ? "stopped" : "silent";
    const state = hears(node, name) ? "active" : "dead";
    return { name, kind: "normal", state, reason, dialect: "systole", generation: 1, links: [] } as const;
  });
  const status: StatusDocument = {
    schemaVersion: 1,
    node,
    stable: true,
    why: "",
    nodes: nodes.map((one) => ({ ...one, links: [] })),
    groups: [],
    isolation: {
      policy: "release",
      rule: "",
      serves: mayServeAlone || !away.has(node),
      why: "no quorum",
      quorum:
        hasWitness && away.has(node) ? [{ name: "witness", answer: "denied", reason: "bravo holds it" }] : [],
    },
    health: { lateMs: 0, lateTimes: 0, cutOff: away.get(node) === "unplugged", carriers: [] },
    counters: { framesRefused: {}, framesSent: 0, framesReceived: 0 },
    ...shown,
  };
  const alerts = alertsOf(status, problems.get(node));
  return { ...status, alerts, summary: summaryOf({ ...status, alerts }) };
}

function startDaemon(self: string): void {
  const incidents = new Incidents(
    {
      clock: { nowMs: () => nowMs, wallMs: () => nowMs },
      log: loggerOf((_, name, fields) => void messages.push(entry(self, name, fields))),
      model: () => ({ name: "shop", self, nodes: NODES }),
      traitsOf: (name) => declarationOf({ name }),
      status: () => statusOf(self),
      call: async (node, note) =>
        hears(self, node)
          ? { node, ok: true, value: daemons.get(node)?.exchange(self, note) }
          : { node, ...failure("dead", "") },
      save: (ledger) => void disks.set(self, ledger),
      hasOpenJob: () => hasOpenJob,
      hasNetwork: () => away.get(self) !== "unplugged",
    },
    disks.get(self) ?? EMPTY_LEDGER,
  );
  daemons.set(self, incidents);
}

async function pass(seconds: number, step = 1): Promise<void> {
  for (let passed = 0; passed < seconds; passed += step) {
    nowMs += step * 1000;
    for (const name of running()) daemons.get(name)?.step();
    await Promise.resolve();
  }
}

function happens(node: string, name: string, fields: JournalEntry["fields"] = {}): void {
  daemons.get(node)?.take(entry(node, name, fields));
}

/** Changes where a node is, and gives each node the events of that. */
function place(node: string, how?: "off" | "stopped" | "apart" | "unplugged"): void {
  const pairs = NODES.flatMap((one) => NODES.map((other) => [one, other, hears(one, other)] as const));
  const wasRunning = running().includes(node);
  if (how === undefined) away.delete(node);
  else away.set(node, how);
  if (!wasRunning) startDaemon(node);
  for (const [one, other, heard] of pairs) {
    if (heard === hears(one, other) || !running().includes(one)) continue;
    const change = heard
      ? { from: "active", to: "dead", reason: how === "stopped" ? how : "silent" }
      : { from: "dead", to: "active" };
    happens(one, "node.changed", { node: other, ...change });
    if (!heard && wasRunning) happens(one, "partition.healed");
  }
}

function crash(node: string, group = "web"): void {
  happens(node, "resource.failed", { group, resource: `${group}-server`, reason: "it is gone" });
}

beforeEach(async () => {
  nowMs = Date.parse("2026-03-02T14:00:00Z");
  messages = [];
  [daemons, disks, away, problems] = [new Map(), new Map(), new Map(), new Map()];
  [hasOpenJob, shown] = [false, {}];
  [mayServeAlone, hasWitness] = [false, false];
  NODES.forEach(startDaemon);
  await pass(3);
});

describe("a lost node", () => {
  it.each(["off", "unplugged"] as const)(
    "that is %s for ten minutes is one message, and one when it is back",
    async (how) => {
      place("alpha", how);
      await pass(10 * MINUTE, 5);
      place("alpha");
      await pass(2 * MINUTE);
      expect(titles()).toEqual(["bravo: alpha is offline", "bravo: Resolved: alpha is offline"]);
    },
  );

  it.each([[[]], [["alpha"]], [["bravo"]], [["alpha", "charlie"]]])(
    "that is back within a second is the one that is named, when meanwhile %j have looked",
    async (looking) => {
      happens("alpha", "isolation.judged", { serves: false });
      place("alpha", "apart");
      for (const name of looking) daemons.get(name)?.step();
      place("alpha");
      await pass(MINUTE);
      expect(titles().join("\n")).toMatch(/^bravo: (alpha \w+ offline)\nbravo: Resolved: \1$/);
    },
  );

  it("that has no network is silent, even if its media do not show that", async () => {
    shown = { health: undefined };
    place("alpha", "unplugged");
    await pass(2 * MINUTE);
    expect(titles()).toEqual(["bravo: alpha is offline"]);
  });

  it("that was deleted, and is started again, reports nothing", async () => {
    away.set("bravo", "off").set("charlie", "off");
    shown = {
      nodes: statusOf("alpha").nodes.map((one) => ({ ...one, state: one.name === "alpha" ? "up" : "init" })),
    };
    problems.set("alpha", [EXPIRED]);
    await pass(5 * MINUTE, 5);
    expect(titles()).toEqual([]);
  });

  it("that is apart speaks too, but what it could not deliver is superseded when it is back", async () => {
    place("alpha", "apart");
    await pass(MINUTE);
    const [majority, minority] = messages as [JournalEntry, JournalEntry];
    expect(messages.map(({ node }) => node)).toEqual(["bravo", "alpha"]);
    const isSuperseded = (one: JournalEntry) => daemons.get(one.node)?.isSuperseded(one);
    expect(isSuperseded(minority)).toBe(false);
    place("alpha");
    expect(isSuperseded(minority)).toBeUndefined();
    await pass(5);
    expect([isSuperseded(majority), isSuperseded(minority)]).toEqual([false, true]);
    await pass(MINUTE);
    expect(messages.slice(2)).toMatchObject([
      {
        name: "incident.closed",
        fields: { incident: majority.fields["incident"], merged: [minority.fields["incident"]] },
      },
    ]);
  });

  it("that is apart leaves the telling to the side that the witness has chosen", async () => {
    hasWitness = true;
    place("alpha", "apart");
    await pass(2 * MINUTE);
    place("alpha");
    await pass(2 * MINUTE);
    expect(titles()).toEqual(["bravo: alpha is offline", "bravo: Resolved: alpha is offline"]);
  });

  it("that gets its link back is silent until it hears its peers, even if it may serve alone", async () => {
    mayServeAlone = true;
    place("alpha", "unplugged");
    await pass(MINUTE, 2);
    place("alpha", "apart");
    await pass(35);
    place("alpha");
    await pass(MINUTE, 2);
    expect(titles()).toEqual(["bravo: alpha is offline", "bravo: Resolved: alpha is offline"]);
  });

  it("is reported by the next node if the reporter is lost before it has spoken", async () => {
    place("charlie", "off");
    await pass(2);
    place("alpha", "off");
    await pass(MINUTE);
    expect(titles()).toEqual(["bravo: charlie is offline (and 1 more)"]);
  });

  it("is not reported again by new daemons", async () => {
    place("charlie", "off");
    await pass(20);
    ["alpha", "bravo"].forEach(startDaemon);
    await pass(MINUTE);
    place("charlie");
    await pass(MINUTE);
    expect(titles()).toEqual(["alpha: charlie is offline", "alpha: Resolved: charlie is offline"]);
  });

  it("is told by the nodes themselves if all were lost", async () => {
    NODES.forEach(startDaemon);
    for (const name of NODES) happens(name, "daemon.died", { cause: "machine" });
    await pass(20);
    expect(titles()).toEqual(["alpha: all nodes were down"]);
  });

  it("that gives its groups up when its cable is back is no further message", async () => {
    mayServeAlone = true;
    place("alpha", "unplugged");
    await pass(MINUTE);
    place("alpha");
    happens("alpha", "group.yielded", { group: "web", to: "bravo" });
    await pass(2 * MINUTE);
    expect(titles()).toEqual(["bravo: alpha is offline", "bravo: Resolved: alpha is offline"]);
  });

  it("that has served beside its peers is named as such", async () => {
    mayServeAlone = true;
    place("alpha", "apart");
    await pass(MINUTE);
    place("alpha");
    happens("alpha", "group.yielded", { group: "web", to: "bravo" });
    await pass(2 * MINUTE);
    expect(messages.at(-1)).toMatchObject({
      name: "incident.closed",
      fields: {
        text: expect.stringMatching(/replaces what the other side[^]*alpha and bravo have both run groups/),
      },
    });
  });
});

describe("planned work", () => {
  it("is no incident, unless a node does not return", async () => {
    place("bravo", "stopped");
    await pass(10 * MINUTE, 10);
    expect(titles()).toEqual([]);
    await pass(6 * MINUTE, 10);
    expect(titles()).toEqual(["alpha: bravo is offline"]);
  });

  it("is no incident, unless a drill fails", async () => {
    hasOpenJob = true;
    for (const name of NODES) happens(name, "drill.started");
    place("alpha", "apart");
    await pass(MINUTE);
    place("alpha");
    await pass(5);
    expect(titles()).toEqual([]);
    hasOpenJob = false;
    for (const name of NODES)
      happens(name, "drill.failed", { group: "web", result: "failed", reason: "no answer" });
    await pass(10);
    expect(titles()).toEqual(["alpha: The drill of web has failed"]);
  });
});

describe("an outage", () => {
  const show = (web: object, maintenance: string[] = []): void => {
    const groups = [
      { key: "web", home: "bravo", owner: null, state: "stopped", why: "", resources: [], ...web },
    ];
    shown = { groups, record: { maintenance, modes: {}, wishes: [] } };
  };
  const STARTED = { owner: "bravo", state: "started" };
  let failedMs: number;

  beforeEach(async () => {
    show(STARTED);
    await pass(MINUTE);
    failedMs = nowMs - 4000;
    crash("alpha");
    show({ unservedMs: 5000 });
    await pass(MINUTE);
  });

  it("begins when users began to wait", () => {
    expect(messages).toMatchObject([
      { fields: { severity: "critical", began: new Date(failedMs).toISOString() } },
    ]);
  });

  it("does not end with maintenance, but when the group is served", async () => {
    show({ unservedMs: 65_000 }, ["web"]);
    await pass(5 * MINUTE);
    expect(messages).toHaveLength(1);
    show(STARTED);
    await pass(MINUTE);
    expect(messages.map(({ name }) => name)).toEqual(["incident.opened", "incident.closed"]);
  });

  it("that waits for a longer calm does not take in a later move", async () => {
    show(STARTED);
    await pass(MINUTE);
    crash("alpha");
    await pass(MINUTE);
    show({ ...STARTED, owner: "charlie" });
    await pass(3 * MINUTE);
    expect(messages.at(-1)).toMatchObject({
      name: "incident.closed",
      fields: { text: expect.not.stringContaining("to charlie") },
    });
  });

  it("that returns after an update has called it over is a new incident", async () => {
    problems.set("alpha", [EXPIRED]);
    await pass(20);
    show(STARTED);
    await pass(40);
    expect(messages.at(-1)?.fields["severity"]).toBe("warning");
    const count = messages.length;
    for (let second = 1; second <= 20; second += 1) {
      show({ unservedMs: second * 1000 });
      await pass(1);
    }
    expect(messages.slice(count)).toMatchObject([
      { name: "incident.opened", fields: { severity: "critical" } },
    ]);
  });

  it("ends when the group is disabled, and says so", async () => {
    show({ disabledBy: "web" });
    await pass(MINUTE);
    expect(messages.slice(1)).toMatchObject([
      { name: "incident.closed", fields: { text: expect.stringContaining("web: not started again") } },
    ]);
  });
});

describe("a lasting problem", () => {
  it("of any node is reported once, and stays open while that node is away", async () => {
    problems.set("charlie", [EXPIRED]);
    await pass(3 * MINUTE, 2);
    place("charlie", "stopped");
    await pass(3 * MINUTE, 2);
    expect(titles()).toEqual(["alpha: /etc/site.pem has expired"]);
    problems.clear();
    place("charlie");
    await pass(MINUTE);
    expect(titles().slice(1)).toEqual(["alpha: Resolved: /etc/site.pem has expired"]);
  });

  it("gets no update with an outage or a lost node, which are incidents of their own", async () => {
    const ports = { group: "web", node: "alpha", ports: "80/tcp", former: "alpha" };
    const otherPorts = newAlert("group-listens-otherwise", ["web"], ports);
    problems.set("alpha", [otherPorts]);
    await pass(20);
    place("charlie", "off");
    await pass(20);
    const firewall = { group: "web", node: "alpha", reason: "port 443 is blocked", advice: "Open it." };
    problems.set("alpha", [otherPorts, newAlert("group-unreachable", ["web"], firewall)]);
    await pass(20);
    expect(messages.map(({ name }) => name)).toEqual(Array(3).fill("incident.opened"));
    expect(messages.at(-1)?.fields).toMatchObject({
      title: "Outage: web runs on alpha, but clients cannot reach it",
      text: expect.stringMatching(/^web is down\./),
    });
  });

  it("hides neither the end of a fault that began with it, nor the next one", async () => {
    problems.set("alpha", [EXPIRED]);
    for (let round = 0; round < 2; round += 1) {
      place("bravo", "off");
      await pass(3 * MINUTE, 2);
      place("bravo");
      await pass(3 * MINUTE, 2);
    }
    expect(titles()).toEqual([
      "alpha: bravo is offline (and 1 more)",
      "alpha: Update: /etc/site.pem has expired",
      "alpha: bravo is offline",
      "alpha: Resolved: bravo is offline",
    ]);
  });

  it("with the receivers of the reporter makes another node tell the incident", async () => {
    place("charlie", "off");
    await pass(10);
    problems.set("alpha", [
      {
        level: "degraded",
        name: "alerts-not-delivered",
        about: ["mail"],
        text: "mail does not accept alerts",
      },
    ]);
    await pass(30);
    expect(messages.at(-1)).toMatchObject({
      node: "bravo",
      fields: { text: expect.stringContaining("charlie is offline") },
    });
  });
});

describe("a blocked port", () => {
  const words = { group: "web", node: "bravo", reason: "port 443 is blocked", advice: "Open it." };
  const BLOCKED = newAlert("group-unreachable", ["web"], words);
  const saysDown = (): boolean =>
    [...new Map(messages.map((one) => [one.fields["incident"], one.fields["severity"]])).values()].includes(
      "critical",
    );

  async function block(seconds: number, thenSeconds: number, others: readonly Alert[] = []): Promise<void> {
    problems.set("bravo", [BLOCKED, ...others]);
    await pass(seconds);
    expect(saysDown()).toBe(true);
    problems.set("bravo", others);
    await pass(thenSeconds, thenSeconds > MINUTE ? 5 : 1);
  }

  it("is resolved after 30 s, whatever the group has been through", async () => {
    for (let round = 0; round < 2; round += 1) {
      crash("bravo");
      await pass(5 * MINUTE, 5);
    }
    messages = [];
    for (let round = 0; round < 4; round += 1) await block(20, 35);
    const pair = ["incident.opened", "incident.closed"];
    expect(messages.map(({ name }) => name)).toEqual([...pair, ...pair, ...pair, ...pair]);
  });

  it.each([
    [20, []],
    [35, []],
    [300, []],
    [20, [EXPIRED]],
    [35, [EXPIRED]],
    [300, [EXPIRED]],
  ])(
    "that returns after %i s for an hour is never hidden, and causes few messages: %#",
    async (seconds, others) => {
      for (let passed = 0; passed < 60 * MINUTE; passed += 20 + seconds) await block(20, seconds, others);
      await pass(70 * MINUTE, 60);
      expect(saysDown()).toBe(false);
      expect(messages.length).toBeLessThanOrEqual(14);
      const critical = messages.filter(({ fields }) => fields["severity"] === "critical");
      expect(new Set(critical.map(({ name }) => name))).toEqual(new Set(["incident.opened"]));
    },
  );
});

describe("a fault that comes back", () => {
  it.each([25, 100, 600])(
    "every %i s for two hours causes few messages, and the last one ends it",
    async (seconds) => {
      for (let passed = 0; passed < 120 * MINUTE; passed += seconds) {
        crash("bravo");
        await pass(seconds, 25);
      }
      await pass(70 * MINUTE, 60);
      expect(messages.length).toBeLessThanOrEqual(10);
      expect(messages.at(-1)?.name).toBe("incident.closed");
    },
  );

  it("does not delay the message about another fault", async () => {
    for (let round = 0; round < 30; round += 1) {
      crash("bravo");
      await pass(20, 5);
    }
    place("charlie", "off");
    await pass(10);
    expect(titles().at(-1)).toBe("alpha: charlie is offline");
  });
});

it("the failures of 60 groups are one short message", async () => {
  for (let number = 0; number < 60; number += 1) crash("bravo", `g${number}`);
  await pass(20);
  expect(titles()).toEqual(["alpha: g0-server has failed on bravo (and 59 more)"]);
  expect(String(messages[0]?.fields["text"]).split("\n").length).toBeLessThan(25);
});

describe("an edit of systole.yaml", () => {
  const edited = newAlert("configuration-not-applied", ["bravo"], { path: "/etc/ha.d/systole.yaml" });

  it("is no incident while the operator reads the plan and applies it", async () => {
    problems.set("bravo", [edited]);
    await pass(10 * MINUTE);
    problems.clear();
    await pass(2 * MINUTE);
    expect(titles()).toEqual([]);
  });

  it("is one if nobody applies it", async () => {
    problems.set("bravo", [edited]);
    await pass(16 * MINUTE);
    expect(titles()).toEqual([expect.stringContaining("has edits that were not applied")]);
  });
});
