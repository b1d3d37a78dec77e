// Tests the agent with a scripted systemctl: the contract for resource agents, failures and states of units.
import { NodeClock, NodeProcesses } from "@systole/core/node";
import type { OperationResult, ResourceSpec } from "@systole/sdk";
import { Systemctl, SystemdUnits } from "@systole/sdk/node";
import { caseApplies, contractFor, RecordingLogger, runCase } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { UnitAgent, UnitCatalogue } from "./unit-agent.js";
import { unitName } from "./unit-name.js";
import { openScriptedSystemctl, type ScriptedSystemctl } from "./testing/scripted-systemctl.js";

const contract = contractFor("resource-agent");
const live = (): AbortSignal => new AbortController().signal;
const unit = (...args: string[]): ResourceSpec => ({ name: `systemd:${args[0]}`, args, parameters: {} });
const web = unit("web.service");
const reasonOf = (result: OperationResult): string => (result.ok ? "" : result.reason);

let systemctl: ScriptedSystemctl;
let agent: UnitAgent;
let log: RecordingLogger;

function agentOf({ program }: ScriptedSystemctl): UnitAgent {
  log = new RecordingLogger();
  return new UnitAgent(
    new SystemdUnits(new NodeProcesses(), new NodeClock(), log, program),
    new NodeProcesses(),
  );
}

beforeEach(async () => {
  systemctl = await openScriptedSystemctl();
  agent = agentOf(systemctl);
});
afterEach(() => systemctl.close());

describe("the contract for resource agents", () => {
  it.each(contract.cases.filter((contractCase) => caseApplies(contractCase, ["broken", "crash", "probe"])))(
    "$id: $name",
    async (contractCase) => {
      const caseSystemctl = await openScriptedSystemctl();
      const result = await runCase(contract, contractCase, {
        open: () => ({
          agent: agentOf(caseSystemctl),
          resource: web,
          broken: unit("nothing.service"),
          crash: () => caseSystemctl.set("active", "failed"),
          probe: async () => (await caseSystemctl.state()) === "active",
        }),
        close: () => caseSystemctl.close(),
        timeoutMs: 20_000,
      });
      expect(result).toMatchObject({ outcome: "passed" });
    },
  );
});

it.each([
  ["start", "TimeoutStartUSec=1min 30s", 190_000],
  ["stop", "TimeoutStopUSec=1h 500ms", 7_211_000],
  ["stop", "TimeoutStopUSec=1.500000s", 13_000],
  ["start", "TimeoutStartUSec=infinity", Infinity],
  ["start", "TimeoutStartUSec=2d", Infinity],
  ["start", "TimeoutStartUSec=infinity\nType=oneshot", 10_000],
  ["status", "TimeoutStartUSec=1min", undefined],
] as const)("the time limit of a %s follows %j", async (action, properties, limitMs) => {
  await systemctl.set("properties", properties);
  expect(await agent.timeLimitMs(web, action, live())).toBe(limitMs);
});

it("a slow restart is a pause, and no failure", { timeout: 20_000 }, async () => {
  await systemctl.set("properties", "Job=17");
  await systemctl.set("active", "activating:start");
  expect(await agent.status(web, live())).toMatchObject({ ok: true, pausedBy: "systemd" });
});

describe("start", () => {
  it("that fails reports systemd's message and the state of the unit", async () => {
    await systemctl.simulate("start-fails");
    const result = await agent.start(web, live());
    expect(result).toMatchObject({ ok: false, kind: "error" });
    expect(reasonOf(result)).toContain(
      'web.service has failed with the result "exit-code": Job for web.service failed',
    );
  });

  it.each([
    ["masked", "run `systemctl unmask web.service`"],
    ["bad-setting", "cannot be loaded (bad-setting)"],
  ])("of a %s unit is not possible on this node", async (load, reason) => {
    await systemctl.set("load", load);
    const result = await agent.start(web, live());
    expect(result).toMatchObject({ ok: false, kind: "not-here", reason: expect.stringContaining(reason) });
    expect(await agent.validate(web, live())).toEqual([expect.stringContaining(reason)]);
  });

  it("of a unit that ends at once fails, and names the setting to change", async () => {
    await systemctl.simulate("oneshot");
    expect(reasonOf(await agent.start(web, live()))).toContain("RemainAfterExit=yes");
  });

  it("is cancelled in systemd when it is aborted", async () => {
    await systemctl.simulate("slow");
    const abort = new AbortController();
    const starting = agent.start(web, abort.signal);
    await expect.poll(() => systemctl.state(), { timeout: 10_000 }).toBe("activating:start");
    abort.abort();
    expect(await starting).toMatchObject({ ok: false, kind: "timeout" });
    expect(await systemctl.calls()).toEqual(["show", "start", "stop"]);
    expect(await systemctl.state()).toBe("inactive");
  });

  it("warns of a unit that systemd starts at boot", async () => {
    await systemctl.set("file", "enabled");
    expect(await agent.start(web, live())).toEqual({ ok: true, state: "running" });
    expect(log.of("systemd.enabled-at-boot")[0]?.fields).toMatchObject({ unit: "web.service" });
  });
});

describe("stop", () => {
  it("resets a unit that has failed while it stopped", async () => {
    await systemctl.set("active", "active");
    await systemctl.simulate("dies-in-stop");
    expect(await agent.stop(web, live())).toEqual({ ok: true, state: "stopped" });
    expect(await systemctl.state()).toBe("inactive");
  });

  it("fails when processes of the unit survive it", async () => {
    await systemctl.set("active", "active");
    await systemctl.simulate("has-survivors");
    expect(await agent.stop(web, live())).toEqual({
      ok: false,
      kind: "error",
      reason: "processes of web.service have survived its stop: see `systemctl status web.service`",
    });
    expect(await systemctl.calls()).not.toContain("reset-failed");
  });

  it("succeeds when the unit's KillMode spares the processes that survive it", async () => {
    await systemctl.set("active", "active");
    await systemctl.set("properties", "KillMode=process");
    await systemctl.simulate("has-survivors");
    expect(await agent.stop(web, live())).toEqual({ ok: true, state: "stopped" });
  });

  it("fails with systemd's reason when systemd refuses it", async () => {
    await systemctl.set("active", "active");
    await systemctl.simulate("stop-fails");
    const result = await agent.stop(web, live());
    expect(result).toMatchObject({
      ok: false,
      kind: "error",
      reason: expect.stringContaining("Access denied"),
    });
  });

  it("fails with a timeout when it hangs", async () => {
    await systemctl.set("active", "active");
    await systemctl.simulate("stop-hangs");
    const abort = new AbortController();
    const stopping = agent.stop(web, abort.signal);
    await expect.poll(() => systemctl.calls(), { timeout: 10_000 }).toContain("stop");
    abort.abort();
    expect(await stopping).toMatchObject({ ok: false, kind: "timeout" });
  });

  it("of a unit that does not exist succeeds", async () => {
    expect(await agent.stop(unit("nothing.service"), live())).toEqual({ ok: true, state: "stopped" });
  });
});

describe("status", () => {
  it.each([
    ["active", "running"],
    ["active:exited", "running"],
    ["reloading:reload", "running"],
    ["inactive", "stopped"],
    ["failed", "failed"],
    ["activating:auto-restart", "failed"],
    ["maintenance:maintenance", "failed"],
  ])("reports %s as %s", async (active, state) => {
    await systemctl.set("active", active);
    expect(await agent.status(web, live())).toMatchObject({ ok: true, state });
  });

  it("waits while a unit is changing its state", async () => {
    await systemctl.set("active", "deactivating:stop-sigterm");
    const status = agent.status(web, live());
    await expect.poll(async () => (await systemctl.calls()).length, { timeout: 10_000 }).toBeGreaterThan(1);
    await systemctl.set("active", "inactive");
    expect(await status).toEqual({ ok: true, state: "stopped" });
  });

  it("fails with a timeout when a unit keeps changing its state", async () => {
    await systemctl.set("active", "activating:start-pre");
    const result = await agent.status(web, AbortSignal.timeout(500));
    expect(result).toMatchObject({ ok: false, kind: "timeout" });
  });
});

it("reports that systemd does not run on this machine", async () => {
  await systemctl.simulate("no-systemd");
  for (const result of [await agent.start(web, live()), await agent.status(web, live())]) {
    expect(result).toMatchObject({ ok: false, kind: "not-here" });
    expect(reasonOf(result)).toContain("not been booted with systemd");
  }
  const catalogue = new UnitCatalogue(new Systemctl(new NodeProcesses(), systemctl.program));
  expect(await catalogue.list(live())).toEqual([]);
});

it("lists services without templates, and describes a service", async () => {
  const catalogue = new UnitCatalogue(new Systemctl(new NodeProcesses(), systemctl.program));
  expect(await catalogue.list(live())).toEqual(["systemd:alias.service", "systemd:web.service"]);
  expect(await catalogue.describe(["web"], live())).toMatchObject({
    ok: true,
    description: { title: "A web server", text: "/lib/systemd/system/web.service, disabled" },
  });
  expect(await catalogue.describe(["nothing"], live())).toMatchObject({ ok: false });
});

it.each([
  ["ExecStart={ path=/no/shop ; argv[]=/no/shop ; ignore_errors=no ; pid=0 }", "/no/shop"],
  ["EnvironmentFiles=/no/shop.env (ignore_errors=no)", "/no/shop.env"],
  ["EnvironmentFiles=/no/shop.env (ignore_errors=yes)", undefined],
  ["EnvironmentFiles=/no/shop.env (ignore_errors=no)\nRootDirectory=/srv", undefined],
  ["ExecStart={ path=/bin/sh ; argv[]=/bin/sh /no/shop ; ignore_errors=no ; pid=0 }", undefined],
])("tests the files of a unit with %s", async (properties, missing) => {
  await systemctl.set("properties", properties);
  expect(await agent.test(web, live())).toBe(missing && `web.service needs ${missing}, which does not exist`);
});

it("refuses parameters, because units take none", async () => {
  const problems = await agent.validate({ ...unit("web", "x"), parameters: { port: "80" } }, live());
  expect(problems).toHaveLength(2);
});

it.each([
  ["nginx", "nginx.service"],
  ["nginx.service", "nginx.service"],
  ["a@b", "a@b.service"],
  ["tmp.mount", "tmp.mount"],
])("the name %s means the unit %s", (text, expected) => {
  expect(unitName(text)).toEqual({ ok: true, unit: expected });
});

it.each([undefined, "", "--force", "../x", "a b", "a@.service", "x".repeat(300)])(
  "refuses the name %s",
  (text) => {
    expect(unitName(text)).toMatchObject({ ok: false });
  },
);
