// What `systole status`, `monitor` and the completion of names show of a running cluster.
import { expect, it } from "vitest";
import { CONF, joined } from "./clusters.js";
import type { SimulatedMachine } from "./machine/machine.js";
import { installScript } from "./machine/scripts.js";
import {
  failStarts,
  HEARTBEAT_FILES,
  inBackground,
  refusal,
  startedWith,
  untilServedBy,
} from "./operating.js";
import { set } from "./operator.js";
import { ask, saying } from "./results.js";
import { ADDRESS } from "./simulated-daemons.js";

it("status --check has one exit code for each level, and names the problem", async () => {
  const cluster = await startedWith({ ...HEARTBEAT_FILES, "systole.yaml": "isolation: hold\n" });
  const { alpha, bravo, machines } = cluster;
  const reports = (machine: SimulatedMachine, code: number, name?: string, cause = "") =>
    cluster.until(async () => {
      const named = expect.arrayContaining([expect.objectContaining({ name, text: saying(cause) })]);
      const alerts = name === undefined ? [] : named;
      expect(await ask(machine, "status --check")).toMatchObject({ code, alerts });
    });
  expect(await alpha.must("status --check")).toMatch(/^OK: .* is served\. The cluster is stable\.\n$/);

  const repairs = machines.map(failStarts);
  alpha.process("nginx")?.signal("SIGKILL");
  await cluster.pass(5000);
  for (const machine of machines) await reports(machine, 7, "group-unserved", "did not start");
  const { code, out } = await alpha.systole("status --check");
  expect([code, out]).toEqual([7, saying(/^OUTAGE: (.*) is down\.\n {2}! \1 is down\. /)]);
  expect((await alpha.must("status")).replaceAll(/\d/g, "")).toContain(out.replaceAll(/\d/g, ""));
  for (const repair of repairs) repair();
  await alpha.must("cleanup");
  for (const machine of machines) await reports(machine, 0);

  await alpha.must("takeover all");
  bravo.card.plug(false);
  for (const name of ["group-unserved", "cut-off"]) await reports(bravo, 7, name);
  await reports(alpha, 190, "node-silent", "bravo");
  bravo.card.plug(true);
  for (const machine of machines) await reports(machine, 0);
});

it("doctor --node finds a broken configuration only on that node, and only until it is repaired", async () => {
  const { alpha, bravo } = await startedWith(HEARTBEAT_FILES);
  const unfit = expect.objectContaining({ name: "resource-unfit" });
  const findings = async (one: SimulatedMachine) => (await ask(one, `doctor --node ${one.name}`)).findings;
  bravo.write(CONF, "broken");
  expect(await findings(bravo)).toContainEqual(unfit);
  expect(await findings(alpha)).not.toContainEqual(unfit);
  bravo.write(CONF, "listen 80;\n");
  expect(await findings(bravo)).not.toContainEqual(unfit);
});

it("repeated failures move a group, and are counted until a cleanup", async () => {
  const cluster = await startedWith(HEARTBEAT_FILES);
  const failures = async () => (await cluster.bravo.status()).groups[0]?.failures;
  for (const [at, server] of ["alpha", "alpha", "bravo"].entries()) {
    cluster.alpha.process("nginx")?.signal("SIGKILL");
    await untilServedBy(cluster, server);
    await cluster.pass(1000);
    expect(await failures()).toMatchObject([{ node: "alpha", count: at + 1, exhausted: server === "bravo" }]);
  }
  expect(await cluster.bravo.systole("cleanup mail")).toMatchObject(refusal("mail"));
  await cluster.bravo.must("cleanup nginx");
  await cluster.until(async () => (await failures()) === undefined);
});

it("a script that hangs in its start is ended at the time limit, and the other node serves", async () => {
  const { cluster, alpha, settled } = await joined(2, (one) => installScript(one, "shop"));
  const groups = { web: { resources: [`${ADDRESS}/24`, "nginx", "shop"] } };
  await set(alpha, { groups, defaults: { timeouts: { start: "3s" } } }).must("apply");
  const script = alpha.programs.get("shop");
  alpha.programs.set("shop", (process, args) =>
    args.includes("start") ? new Promise(() => undefined) : (script?.(process, args) ?? 1),
  );
  inBackground(alpha, "restart shop");
  await cluster.until(() => alpha.process("start") !== undefined);
  await cluster.until(() => alpha.process("start") === undefined, 5000);
  await settled("web bravo");
});

it("monitor prints one table for each change into a pipe, and outlives the daemon", async () => {
  const cluster = await startedWith(HEARTBEAT_FILES);
  const { alpha } = cluster;
  const shown = inBackground(alpha, "monitor");
  await cluster.pass(5000);
  expect(shown.out.match(/GROUP/g)).toHaveLength(1);
  alpha.process("monitor")?.signal("SIGSTOP");
  await alpha.must("standby");
  await cluster.pass(5000);
  alpha.process("monitor")?.signal("SIGCONT");
  await cluster.pass(5000);
  expect(shown.out.split("GROUP").slice(2)).toEqual([saying("bravo (home alpha)")]);
  await alpha.must("stop");
  await cluster.until(() => shown.out.includes("no daemon answers at"));
  alpha.process("monitor")?.signal("SIGINT");
  await cluster.until(() => expect(shown.code).toBe(0));
});

it("completion has the names of the running daemon, and none within 1.5 s if it does not answer", async () => {
  const { alpha, world } = await startedWith(HEARTBEAT_FILES);
  const completes = async (line: string, out: string, shell = "zsh") =>
    expect(await alpha.systole(["completion", shell, "--line", `systole ${line}`])).toEqual({
      code: 0,
      out,
      err: "",
    });
  await completes("move ", `${ADDRESS}/24/eth0:0\nnginx\n`);
  await completes("move nginx ", "alpha\nbravo\n");
  await completes("fence test ", "alpha\nbravo\n");
  await completes("cleanup ng", "nginx\n");
  await completes(`move ${ADDRESS}/24/eth0:`, `${ADDRESS}/24/eth0:0\n`);
  await completes(`move ${ADDRESS}/24/eth0:`, "0\n", "bash");
  await completes("move --run-dir /run/other ", "");
  alpha.daemon?.signal("SIGSTOP");
  const beganMs = world.nowMs;
  await completes("move ", "");
  expect(world.nowMs - beganMs).toBeLessThan(1500);
});
