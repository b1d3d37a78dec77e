// A change that fails is undone although the daemon that got the command has died. No other change is.
import { expect, it } from "vitest";
import { joined } from "./clusters.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { installScript } from "./machine/scripts.js";
import { set, start, when, isolate } from "./operator.js";
import { ADDRESS, AGREED } from "./simulated-daemons.js";

const web = (service: string) => ({
  groups: { web: { resources: [`${ADDRESS}/24`, service, "nginx"] } },
});
const DEATHS = {
  "loses its power": async (one: Machine) => one.cutPower(),
  "has its daemon killed and started": async (one: Machine) => {
    one.daemon?.signal("SIGKILL");
    await one.world.pass(100);
    await start(one);
  },
};

async function cluster(count: number) {
  const site = await joined(count, (one) => {
    installScript(one, "shop", [], 8080, 2000);
    installScript(one, "flawed", ["start"], 8081);
  });
  const changes = () => site.cluster.events("daemon.reconfigured").length;
  /** Resolves when the first node uses the change. */
  const begin = async (on: Machine, keys: object, options = "") => {
    const before = changes();
    const answer = set(on, keys).systole(`apply ${options}`.trim());
    await when(on, () => changes() > before);
    return { answer };
  };
  const inUse = async (one: Machine) =>
    (await one.status()).groups.flatMap(({ resources }) => resources.map(({ name }) => name))[1];
  const undone = () => site.cluster.events("daemon.configuration.undone");
  return { ...site, begin, inUse, undone };
}

it.each(
  [2, 3].flatMap((count) =>
    (["alpha", "bravo"] as const).flatMap((name) =>
      Object.entries(DEATHS).map(([how, die]) => [count, name, how, die] as const),
    ),
  ),
)("undoes a broken change on %i nodes if %s %s", async (count, name, _how, die) => {
  const site = await cluster(count);
  const { answer } = await site.begin(site[name], web("flawed"));
  await site.cluster.pass(50);
  await die(site[name]);
  await site.cluster.pass(30_000);
  expect(site.cluster.servers()).toHaveLength(1);
  if (site[name].daemon === undefined) await start(site[name]);
  await site.cluster.pass(15_000);
  await site.settled(/^web [a-z]+$/);
  expect(site.undone()).not.toEqual([]);
  expect((await answer).code).not.toBe(0);
  for (const one of site.all) expect(await site.inUse(one)).toBe("nginx");
});

it.each([
  ["that works", web("shop"), "", "shop"],
  ["with --no-undo", web("flawed"), "--no-undo", "flawed"],
])("keeps a change %s", async (_what, keys, options, service) => {
  const { cluster: daemons, alpha, bravo, begin, inUse, undone } = await cluster(3);
  await begin(alpha, keys, options);
  alpha.cutPower();
  await daemons.pass(60_000);
  expect([await inUse(bravo), undone()]).toEqual([service, []]);
});

it("keeps a change that was confirmed, and fails only after the loss of its node", async () => {
  const { cluster: daemons, alpha, bravo, all, inUse, undone } = await cluster(3);
  await set(alpha, web("shop")).must("apply");
  for (const one of all) installScript(one, "shop", ["start"]);
  alpha.cutPower();
  await daemons.pass(60_000);
  expect([await inUse(bravo), undone()]).toEqual(["shop", []]);
});

it("lets a node that is cut off return to the current revision at the deadline", async () => {
  const { cluster: daemons, alpha, charlie, begin, inUse, healthy } = await cluster(3);
  await begin(alpha, web("flawed"));
  await when(alpha, () => charlie.read(AGREED)?.includes("flawed"));
  const mend = isolate(charlie);
  await daemons.pass(60_000);
  expect([await inUse(alpha), await inUse(charlie)]).toEqual(["nginx", "flawed"]);
  await daemons.pass(130_000);
  expect(await inUse(charlie)).toBe("nginx");
  mend();
  await healthy();
});
