// A new service that does not start costs no request, whether it is applied just before a slow move, or in any of its stages.
// It is undone even if its command or its daemon ends.
import { expect, it } from "vitest";
import { eachInSoak } from "../soak.js";
import { expectNoLoss } from "./client.js";
import { joined } from "./clusters.js";
import { installScript } from "./machine/scripts.js";
import { set, start, stop, textOf } from "./operator.js";
import { ADDRESS, YAML } from "./simulated-daemons.js";

const START_MS = 8000;
const DRAIN_MS = 3000;
const HOME = { prefer: ["charlie", "alpha"], failback: "auto" };
const UNDONE = { code: 1, err: expect.stringContaining("the change was undone") };
const web = (...services: string[]) => ({
  groups: { web: { resources: [`${ADDRESS}/24`, ...services, "nginx"] } },
  resources: { shop: { agent: "heartbeat:shop", handover: true } },
});

async function serving(servers = ["alpha", "charlie"]) {
  const site = await joined(3, (one) => {
    installScript(one, "shop", [], 8080, START_MS);
    installScript(one, "flawed", ["start"], 8081);
  });
  await set(site.alpha, web("shop")).must("apply");
  await site.servedBy("alpha");
  expectNoLoss(site.cluster, ...servers);
  return site;
}

eachInSoak([
  ["alpha", 500],
  ["bravo", 4000],
  ["charlie", 4000],
  ...[-600, -300, 0, 300].map((ms) => ["bravo", START_MS + ms] as const),
] as const)("undoes a change on %s, %i ms after the move has begun", async (name, ms) => {
  const { cluster, charlie } = await serving();
  const moved = charlie.must("move web charlie");
  await cluster.pass(ms);
  const applied = await set(cluster[name], web("flawed", "shop")).systole("apply");
  expect(applied).toMatchObject(UNDONE);
  await moved;
  await cluster.pass(DRAIN_MS);
});

eachInSoak([
  ["charlie", "move web charlie"],
  ["bravo", "ban web alpha"],
  ["alpha", "node standby"],
  ["charlie", "move nginx charlie"],
  ["alpha", "stop"],
] as const)("undoes a change before %s carries out `%s`", async (name, command) => {
  const { cluster, bravo } = await serving();
  await bravo.must("ban web bravo");
  const changes = () => cluster.events("daemon.reconfigured").length;
  const before = changes();
  const applied = set(bravo, web("flawed", "shop")).systole("apply");
  await cluster.until(() => changes() > before);
  await cluster[name].must(command);
  expect(await applied).toMatchObject(UNDONE);
  await cluster.pass(DRAIN_MS);
});

eachInSoak([0, 500, 1500, 3000])("undoes a change on a node %i ms after a failback is due", async (ms) => {
  const { cluster, alpha, bravo, servedBy } = await serving();
  const homed = (...services: string[]) => {
    const { groups, resources } = web(...services);
    return {
      resources,
      groups: { web: { ...groups.web, ...HOME } },
    };
  };
  await stop(cluster.charlie);
  await set(alpha, homed("shop")).must("apply");
  await start(cluster.charlie);
  await cluster.pass(ms);
  expect(await set(bravo, homed("flawed", "shop")).systole("apply")).toMatchObject(UNDONE);
  await servedBy("charlie");
  await cluster.pass(DRAIN_MS);
});

eachInSoak(["web", "side"])(
  "lets the failback of two joined groups wait for a slow new service of %s",
  async (changed) => {
    const { cluster, alpha, charlie, servedBy } = await joined(3, (one) => {
      installScript(one, "shop", [], 8080, 15_000);
      installScript(one, "cache", [], 8081);
    });
    const having = (...added: string[]) => ({
      groups: Object.fromEntries(
        Object.entries({ web: [`${ADDRESS}/24`, "nginx"], side: ["cache"] }).map(([name, resources]) => [
          name,
          { ...HOME, resources: name === changed ? [...resources, ...added] : resources },
        ]),
      ),
      resources: Object.fromEntries(
        ["cache", ...added].map((name) => [name, { agent: `heartbeat:${name}`, handover: true }]),
      ),
      constraints: [{ together: ["web", "side"] }],
    });
    await stop(charlie);
    await set(alpha, having()).must("apply");
    expectNoLoss(cluster, "alpha", "charlie");
    const applied = set(alpha, having("shop")).must("apply");
    await cluster.pass(3000);
    await start(charlie);
    expect(await applied).toContain(`${changed} changed`);
    await servedBy("charlie");
    await cluster.pass(DRAIN_MS);
  },
);

eachInSoak([
  ["bravo", "move web charlie"],
  ["bravo", "stop"],
  ["alpha", "stop"],
] as const)("restarts nothing for a service that %s has inserted, if `%s` follows", async (name, command) => {
  const { cluster, alpha, servedBy } = await serving();
  for (const one of [alpha, cluster.bravo, cluster.charlie]) installScript(one, "cache", [], 8082, START_MS);
  await alpha.must("ban web bravo");
  const { groups, resources } = web("cache", "shop");
  const keys = { groups, resources: { ...resources, cache: { agent: "heartbeat:cache", handover: true } } };
  const applied = set(cluster[name], keys).systole("apply");
  await cluster.pass(3000);
  await alpha.must(command);
  await servedBy("charlie");
  expect((await applied).code).toBeOneOf(name === "alpha" ? [0, 124] : [0]);
  await cluster.pass(30_000);
  expect(cluster.events("daemon.configuration.undone")).toEqual([]);
});

eachInSoak(["", "/root/new.yaml"])(
  "reports the undo to all that have applied a broken file %s at once",
  async (file) => {
    const { cluster, alpha, bravo, charlie } = await serving(["alpha"]);
    const all = [alpha, bravo, charlie];
    for (const one of all) {
      const before = textOf(one);
      set(one, web("flawed", "shop"));
      if (file === "") continue;
      one.write(file, textOf(one));
      one.write(YAML, before);
    }
    const results = await Promise.all(all.map((one) => one.systole(`apply ${file}`.trim())));
    expect(results).toMatchObject(all.map(() => ({ code: 1, err: expect.stringContaining("undone") })));
    await cluster.pass(DRAIN_MS);
  },
);

it("changes nothing if the move outlasts the command", async () => {
  const { cluster, alpha, bravo, charlie } = await serving();
  const moved = charlie.must("move web charlie");
  await cluster.pass(500);
  const history = await alpha.must("config history");
  const { err } = await set(bravo, web("flawed", "shop")).systole("apply --timeout 3");
  await moved;
  await cluster.pass(20_000);
  expect(err).toContain("web is about to move to charlie");
  expect(await alpha.must("config history")).toBe(history);
});

eachInSoak(
  ["stop", "restart-daemon"].flatMap((command) =>
    (["alpha", "bravo"] as const).flatMap((name) => [0, 300].map((ms) => [command, name, ms] as const)),
  ),
)("undoes a change before `%s` ends the daemon of %s, which got it %i ms ago", async (command, name, ms) => {
  const { cluster, charlie } = await serving([]);
  const requests = () => cluster.events("operator.requested").length;
  const before = requests();
  const applied = set(cluster[name], web("flawed", "shop")).systole("apply");
  await cluster.until(() => requests() > before);
  await cluster.pass(ms);
  await cluster[name].systole(command);
  expect(await applied).toMatchObject({ code: 1 });
  await cluster.pass(20_000);
  expect(new Set((await charlie.systole("status")).out.match(/flawed|shop/g))).toEqual(new Set(["shop"]));
});

eachInSoak([0.001, 0.1, 1])(
  "undoes a change although the command has given up after %d s",
  async (seconds) => {
    const { cluster, bravo, charlie } = await serving(["alpha"]);
    await set(bravo, web("flawed", "shop")).systole(`apply --timeout ${seconds}`);
    await cluster.pass(20_000);
    expect(cluster.events("daemon.configuration.undone")).toHaveLength(1);
    expect(new Set((await charlie.systole("status")).out.match(/flawed|shop/g))).toEqual(new Set(["shop"]));
  },
);

it("says that the outcome is unknown if the daemon stops before the change is at rest", async () => {
  const { cluster, bravo } = await joined(3, (one) => installScript(one, "shop", [], 8080, 50_000));
  const applied = set(bravo, web("shop")).systole("apply --no-undo");
  await cluster.pass(2000);
  await bravo.systole("stop");
  expect(await applied).toMatchObject({ code: 124 });
});
