// `systole update` on whole daemons. Crashes at each of its steps are in job-crashes.long.sim.test.ts.
import { expect, it } from "vitest";
import { CONF } from "./clusters.js";
import { daemons } from "./in-test.js";
import { HEARTBEAT_FILES, joinedWith, refusal, startedWith } from "./operating.js";
import { ask, saying } from "./results.js";
import { ADDRESS, type SimulatedDaemons } from "./simulated-daemons.js";

const DONE = { code: 0, state: "done" };
const stopped = (problem: RegExp, node = "bravo") => ({
  code: 1,
  state: "stopped",
  node,
  problem: saying(problem),
});
const reboots = (cluster: SimulatedDaemons) => cluster.events("power.off").map(({ machine }) => machine);

/** Installs `upgrade`, which ends nginx as its package would. The returned list fills with the nodes on which it runs. */
function installUpgrade({ machines }: SimulatedDaemons): unknown[] {
  const runs: unknown[] = [];
  for (const machine of machines)
    machine.programs.set("upgrade", async ({ launch }, [what]) => {
      runs.push(launch.env["SYSTOLE_NODE"]);
      machine.process("nginx")?.signal("SIGTERM");
      if (what === "kernel") machine.write("/run/reboot-required", "");
      if (what === "badly") machine.write(CONF, "broken");
      if (what === "itself") machine.version = "9.9.9";
      if (what === "rebooting") await machine.reboot();
      return machine.files.exists("/run/full") ? (launch.err("E: no space left\n"), 100) : 0;
    });
  return runs;
}

it("reboots each of three nodes, the starting node too, while one always serves", async () => {
  const cluster = await daemons(3);
  const runs = installUpgrade(cluster);
  const isServed = () => cluster.machines.some((one) => one.card.has(ADDRESS) && one.process("nginx"));
  let gaps = 0;
  const look = (): unknown => ((gaps += Number(!isServed())), cluster.world.after(20, look));
  look();
  await cluster.bravo.systole("update -- upgrade kernel");
  expect(await ask(cluster.charlie, "update --follow")).toMatchObject(DONE);
  expect(reboots(cluster)).toEqual(["charlie", "bravo", "alpha"]);
  expect([runs, gaps, cluster.servers()]).toEqual([reboots(cluster), 0, ["alpha"]]);
  await cluster.alpha.must("status --check");
});

it("stops at a failed command, keeps the lock, continues, and respects nodes in standby", async () => {
  const cluster = await daemons(3);
  const [{ alpha, bravo, charlie }, runs] = [cluster, installUpgrade(cluster)];
  await charlie.must("node standby");
  bravo.write("/run/full", "");
  expect(await ask(alpha, "update --nodes bravo,charlie -- upgrade")).toMatchObject({
    ...stopped(/100[^]*E: no space left/),
    waiting: ["charlie"],
  });
  expect(await charlie.systole("drill")).toMatchObject(refusal("bravo"));
  bravo.files.remove("/run/full");
  expect(await ask(charlie, "update --continue")).toMatchObject(DONE);
  expect([runs, reboots(cluster)]).toEqual([["bravo", "bravo", "charlie"], []]);
  expect(await alpha.status()).toHaveProperty("record.modes", { charlie: "standby" });
  await bravo.must("node standby");
  const problem = saying("without alpha no other node can serve web");
  expect(await ask(alpha, "update --local -- upgrade")).toMatchObject({
    code: 1,
    state: "refused",
    problem,
  });
});

it("stops when a node stays off, which does not go on when it returns after the end", async () => {
  const cluster = await daemons(3);
  const [{ alpha, bravo, charlie }, runs] = [cluster, installUpgrade(cluster)];
  bravo.programs.set("reboot", () => (bravo.cutPower(), 0));
  expect(await ask(alpha, "update --reboot-timeout 10s -- upgrade kernel")).toMatchObject(stopped(/reboot/));
  expect(await ask(charlie, "update --abandon")).toMatchObject({ code: 0, state: "abandoned" });
  expect(await alpha.systole("update -- upgrade")).toMatchObject(refusal("must answer; bravo"));
  bravo.powerOn();
  await cluster.until(() => !bravo.files.exists("/var/lib/systole/job"));
  expect(await ask(bravo, "update --status")).toMatchObject({ state: "abandoned" });
  expect(runs).toEqual(["bravo"]);
});

it("reboots only once a machine that keeps its boot id, as a container does", async () => {
  const cluster = await daemons(2);
  const [{ alpha, bravo }, runs] = [cluster, installUpgrade(cluster)];
  bravo.programs.set("reboot", () => {
    for (const word of ["job-worker", "run"]) bravo.process(word)?.signal("SIGKILL");
    return (runs.push("reboot"), 0);
  });
  expect(await ask(alpha, "update --reboot-timeout 20s -- upgrade kernel")).toMatchObject({
    state: "stopped",
    step: "reboot",
  });
  expect(runs).toEqual(["bravo", "reboot"]);
});

it.each([
  [5000, "done"],
  [Infinity, "stopped"],
])("asks again a node that refuses its group for %d ms, and is %s", async (forMs, state) => {
  // A warm standby would have loaded its files before they break.
  const cluster = await joinedWith(2, `groups: { web: { resources: [${ADDRESS}/24, nginx] } }`);
  const { alpha, world } = cluster;
  const updated = ask(alpha, "update --local -- true");
  await cluster.until(() =>
    cluster.events("operator.done").some(({ fields }) => fields["mode"] === "online"),
  );
  alpha.write(CONF, "broken");
  world.after(forMs, () => alpha.write(CONF, ""));
  expect(await updated).toMatchObject({ state });
  expect(cluster.events("operator.refused")).not.toEqual([]);
});

it("with heartbeat's files needs permission, reboots no broken node, repeats no command, and replaces daemons", async () => {
  const cluster = await startedWith(HEARTBEAT_FILES);
  const [{ alpha, bravo }, runs] = [cluster, installUpgrade(cluster)];
  expect(await alpha.systole("update -- upgrade")).toMatchObject(refusal("bravo: it runs no commands"));
  expect(await ask(alpha, "update --local -- true")).toMatchObject({ ...DONE, updated: ["alpha"] });
  expect(cluster.servers()).toEqual(["alpha"]);
  bravo.write("/etc/ha.d/allow-updates", "");
  expect(await ask(alpha, "update --reboot always -- upgrade badly")).toMatchObject(stopped(/broken/));
  expect(reboots(cluster)).toEqual([]);
  bravo.write(CONF, "listen 80;\n");
  await alpha.must("update --abandon");

  expect(await ask(alpha, "update -- upgrade rebooting")).toMatchObject(stopped(/unknown/));
  expect(runs).toEqual(["bravo", "bravo"]);
  expect(await alpha.must("update --abandon"))
    .toBe(`update of bravo, alpha, started on alpha: upgrade rebooting
the update was abandoned at bravo, in the step "command"
updated: no node; not begun: alpha
bravo is in standby; when it is fit, run \`systole node online bravo\`
`);
  await alpha.must("node online bravo");
  expect(await ask(alpha, "update --wait 30s -- upgrade itself")).toMatchObject(DONE);
  const replaced = cluster.events("daemon.starting").filter(({ fields }) => fields["version"] === "9.9.9");
  expect(replaced.map(({ machine }) => machine)).toEqual(["bravo", "alpha"]);
});
