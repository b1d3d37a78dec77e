// The cluster state under the home rule: what operators set lasts, and every node obeys it.
import { describe, expect, it } from "vitest";
import type { Engine, EngineInput } from "@systole/core/engine";
import type { GroupSpec, NodeMode, OperatorRequest, RecordChange } from "@systole/core/ports";
import { DEAD_MS, SimulatedCluster, type SimOptions } from "./simulated-cluster.js";

const group = (key: string, home: string): GroupSpec => ({
  key,
  home,
  resources: [{ name: key, agent: "lsb", rules: { monitorEveryMs: 300 } }],
});
const mode = (node: string, to: NodeMode): RecordChange => ({ kind: "mode", node, mode: to });
const ban = (name: string, node: string): RecordChange => ({
  kind: "wish",
  wish: { kind: "ban", group: name, node },
});
const MAINTAIN_WEB: RecordChange = { kind: "maintenance", on: true, group: "web" };
const DISABLE_WEB: RecordChange = { kind: "disable", group: "web", on: true };

let cluster: SimulatedCluster;
/** What the last answer says about `changed`, which `cluster.answers` leaves out. */
let changed: boolean | undefined;

function boot(options: SimOptions = {}): void {
  const groups = [group("web", "alpha"), group("mail", "bravo")];
  cluster = new SimulatedCluster({ nodes: ["alpha", "bravo"], groups, failback: "on", ...options });
  cluster.observers.push({
    stepped(_node, _input, effects) {
      for (const effect of effects) if (effect.kind === "operator.answered") ({ changed } = effect);
    },
  });
  for (const name of cluster.names) cluster.start(name);
  cluster.until(() => cluster.stable() && places() === "alpha bravo", 10_000, "both groups run at home");
}

/** Where web and mail run. */
function places(): string {
  return ["web", "mail"].map((name) => cluster.holders(name).join("+") || "-").join(" ");
}

function placesAfter(durationMs: number): string {
  cluster.run(durationMs);
  return places();
}

function ask(node: string, request: OperatorRequest): unknown {
  const id = cluster.ask(node, request);
  cluster.until(() => cluster.answers.has(id), 5000, "an answer");
  return { ...cluster.answers.get(id), changed };
}

function record(change: RecordChange, isNew = true, node = "bravo"): void {
  expect(ask(node, { kind: "record", change })).toMatchObject({ ok: true, changed: isNew });
}

function restartAll(): void {
  for (const name of cluster.names) cluster.kill(name, true);
  for (const name of cluster.names) cluster.start(name);
}

describe("a node in standby", () => {
  it("runs nothing, even after a restart of all nodes and the loss of its peer", () => {
    boot();
    record(mode("alpha", "standby"));
    expect(places()).toBe("bravo bravo");
    record(mode("alpha", "standby"), false);
    restartAll();
    expect(placesAfter(3 * DEAD_MS)).toBe("bravo bravo");
    cluster.kill("bravo", true);
    expect(placesAfter(3 * DEAD_MS)).toBe("- -");
    record(mode("alpha", "online"), true, "alpha");
    expect(places()).toBe("alpha alpha");
  });

  it.each([{ failback: "on" }, { failback: "off" }, { failback: "off", resumed: true }] as const)(
    "takes back the groups whose home it is when it comes online, with %j",
    (options) => {
      boot(options);
      record(mode("alpha", "standby"));
      record(mode("alpha", "online"));
      expect(places()).toBe("alpha bravo");
      record(mode("alpha", "online"), false);
    },
  );

  it("comes online by `takeover`", () => {
    boot();
    record(mode("alpha", "standby"));
    expect(ask("alpha", { kind: "takeover", set: "all" })).toMatchObject({ ok: true, changed: true });
    expect([places(), cluster.view("bravo").record?.modes]).toEqual(["alpha alpha", {}]);
    expect(ask("alpha", { kind: "takeover", set: "all" })).toMatchObject({ ok: true, changed: false });
  });
});

describe("moves and bans", () => {
  it.each([
    ["on", "alpha bravo"],
    ["off", "bravo bravo"],
  ] as const)("end, and with failback %s the groups run on %s", (failback, after) => {
    boot({ failback });
    record(ban("web", "alpha"));
    record(mode("alpha", "online"), false);
    expect(places()).toBe("bravo bravo");
    record({ kind: "clear" });
    expect(places()).toBe(after);
  });

  it("with a time limit hold through the return of the home node, and then end by themselves", () => {
    boot({ nodes: ["alpha", "bravo", "charlie"] });
    const moved = ask("bravo", { kind: "move", group: "web", to: "charlie", forMs: 3 * DEAD_MS });
    expect(moved).toEqual({ ok: true, reason: "web runs on charlie", changed: true });
    cluster.kill("alpha", true);
    cluster.start("alpha");
    expect(placesAfter(2 * DEAD_MS)).toBe("charlie bravo");
    expect(placesAfter(3 * DEAD_MS)).toBe("alpha bravo");
  });

  it("have a plan that says what they then do", () => {
    boot();
    const plan = cluster.node("bravo").engine.plan?.({ kind: "record", change: ban("web", "alpha") });
    expect(plan).toMatchObject({ actions: [{ id: "stop web on alpha" }, { id: "start web on bravo" }] });
  });
});

it("a disabled group is not started by a node that was off when it was disabled", () => {
  boot();
  cluster.stop("alpha");
  cluster.run(DEAD_MS);
  record(DISABLE_WEB);
  cluster.kill("bravo", true);
  for (const name of cluster.names) cluster.start(name);
  cluster.run(3 * DEAD_MS, () => expect(cluster.holders("web")).toEqual([]));
  expect(cluster.view("alpha")).toMatchObject({ stable: true, groups: [{ disabledBy: "web" }, {}] });
  record({ ...DISABLE_WEB, on: false });
  expect(places()).toBe("alpha bravo");
});

describe("maintenance", () => {
  it("of a group leaves it alone when it fails and when its node is lost", () => {
    boot();
    record(MAINTAIN_WEB);
    cluster.crash("alpha", "web");
    expect(placesAfter(DEAD_MS)).toBe("- bravo");
    cluster.kill("alpha", true);
    expect(placesAfter(3 * DEAD_MS)).toBe("- bravo");
    record({ kind: "maintenance", on: false });
    expect(places()).toBe("bravo bravo");
  });

  it("of a node gives it no groups, and its own move only when it is lost", () => {
    boot();
    record(mode("alpha", "maintenance"));
    record(ban("mail", "bravo"));
    expect(places()).toBe("alpha -");
    cluster.kill("alpha", true);
    expect(placesAfter(3 * DEAD_MS)).toBe("bravo -");
  });
});

it.each<readonly [RecordChange, OperatorRequest, string]>([
  [MAINTAIN_WEB, { kind: "standby", set: "all" }, "maintenance off web"],
  [MAINTAIN_WEB, { kind: "move", group: "web", to: "bravo", forMs: 1000 }, "maintenance off web"],
  [MAINTAIN_WEB, { kind: "record", change: mode("alpha", "standby") }, "maintenance off web"],
  [MAINTAIN_WEB, { kind: "record", change: DISABLE_WEB }, "maintenance off web"],
  [mode("alpha", "maintenance"), { kind: "record", change: ban("web", "alpha") }, "node online alpha"],
  [mode("bravo", "maintenance"), { kind: "move", group: "web", to: "bravo" }, "node online bravo"],
  [ban("mail", "alpha"), { kind: "takeover", set: "all" }, "unban mail alpha"],
])("after %j, %j is refused and names `systole %s`", (change, request, remedy) => {
  boot();
  record(change);
  expect(ask("alpha", request)).toEqual({
    ok: false,
    reason: expect.stringContaining(`\`systole ${remedy}\``),
  });
  expect(placesAfter(DEAD_MS)).toBe("alpha bravo");
});

it("attributes reach the other node", () => {
  boot();
  const change = { kind: "attribute", node: "alpha", name: "disk", value: "ssd" } as const;
  for (const one of [change, { ...change, untilReboot: true }]) {
    record(one);
    record(one, false);
  }
  const values = { alpha: { disk: "ssd" } };
  expect(cluster.view("bravo").attributes).toMatchObject({ forever: values, reboot: values });
});

it("a cluster that has never used its record writes none when it fails over", () => {
  boot();
  cluster.crash("alpha", "web");
  cluster.run(DEAD_MS);
  cluster.kill("alpha", true);
  expect([placesAfter(3 * DEAD_MS), cluster.view("bravo").record?.version]).toEqual(["bravo bravo", 0]);
});

describe("beside a peer without a record", () => {
  /** The node no longer gets the fields of this name. */
  function hide(name: string, ...fields: readonly string[]): void {
    const engine: Pick<Engine, "step"> = cluster.node(name).engine;
    const step = engine.step.bind(engine);
    const without = (input: EngineInput): EngineInput => {
      if (input.kind !== "frame.received") return input;
      return {
        ...input,
        message: { fields: input.message.fields.filter((one) => !fields.includes(one.name)) },
      };
    };
    engine.step = (input, nowMs, wallMs) => step(without(input), nowMs, wallMs);
  }

  it("that runs an unsupported release, says so once, and takes none of its groups", () => {
    boot();
    const before = places();
    hide("alpha", "wire", "systole-record");
    expect(placesAfter(5 * DEAD_MS)).toBe(before);
    expect(cluster.view("alpha").problems).toEqual([
      expect.stringMatching(/^bravo .* upgrade it to 1.2 first$/),
    ]);
    expect(cluster.view("alpha").nodes[1]).toMatchObject({ name: "bravo", state: "active" });
    expect(cluster.events.filter(({ event }) => event.name === "node.unsupported")).toHaveLength(1);
  });

  it.each([
    ["an unsupported release", ["wire", "systole-record"], "bravo does not share"],
    ["heartbeat", ["wire", "systole-record", "systole"], "bravo runs heartbeat"],
  ])("that runs %s, the record is suspended, and requests name the peer", (_, fields, words) => {
    boot();
    record(mode("alpha", "standby"));
    restartAll();
    for (const name of cluster.names) hide(name, ...fields);
    cluster.until(() => places() === "alpha bravo" && cluster.stable(), 60_000, "both groups run at home");
    const reason = expect.stringContaining(words);
    expect(ask("alpha", { kind: "record", change: MAINTAIN_WEB })).toEqual({ ok: false, reason });
    expect(cluster.view("alpha").suspended).toMatchObject({
      why: reason,
      record: { modes: { alpha: "standby" } },
    });
    expect(ask("alpha", { kind: "standby", set: "all" })).toMatchObject({ ok: true, changed: true });
    restartAll();
    expect(placesAfter(3 * DEAD_MS)).toBe("bravo bravo");
  });
});
