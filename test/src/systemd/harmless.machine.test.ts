// Rounds of harmless disturbances. While the service and its node are healthy, no client loses a request and no node is fenced.
// @module-tag soak
import { expect, it, onTestFinished } from "vitest";
import type { StatusDocument } from "../lab-kit/daemon-status.js";
import { Dice } from "../lab-kit/dice.js";
import type { JournalEntry } from "../lab-kit/explained.js";
import { pause } from "../lab-kit/wait.js";
import { formCluster, type HarmlessCluster, RAN_MEANWHILE } from "./harmless/cluster.js";
import { DISTURBANCES, type Scene } from "./harmless/disturbances.js";
import { Site } from "./site.js";
import { SEED } from "../seeds.js";

const ROUNDS = 4;
const AT_ONCE = 3;
/** Of an event's name and resource. */
const HARM = /^(fence\.|resource\.(failed|stop-failed) (?!flawed))/;
const SETTLE = "for _ in $(seq 200); do systole status --check && exit; sleep 1; done; systole status; false";

it.each([2, 3] as const)("%i nodes go on serving", { timeout: 1_500_000 }, async (count) => {
  const site = await Site.open();
  onTestFinished(() => site.close());
  const cluster = await formCluster(site, count);
  for (let round = 1; round <= ROUNDS; round += 1) {
    process.stdout.write(`${count} nodes, round ${round}\n`);
    expect(await play(cluster, new Dice(SEED, `round ${round} of ${count}`))).toEqual([]);
  }
});

/** Returns the harm that was done. */
async function play(cluster: HarmlessCluster, dice: Dice): Promise<readonly string[]> {
  const { nodes, visitors } = cluster;
  const since = new Date().toISOString();
  const chosen: string[] = [];
  const touched = new Set<string>();
  for (const [name, { touches }] of dice.shuffled(Object.entries(DISTURBANCES))) {
    if (chosen.length === AT_ONCE || touches.some((thing) => touched.has(thing))) continue;
    chosen.push(name);
    for (const thing of touches) touched.add(thing);
  }
  const scenes = await Promise.all(
    chosen.map((name) => sceneOf(cluster, name, new Dice(dice.number(2 ** 31), name))),
  );
  let unsettled: readonly string[] = [];
  const { lost, servers } = await visitors.during(async () => {
    await Promise.all(
      scenes.map((scene, at) =>
        pause(dice.number(4000)).then(() => DISTURBANCES[chosen[at] ?? ""]?.cause(scene)),
      ),
    );
    for (const [at, scene] of scenes.entries())
      await DISTURBANCES[chosen[at] ?? ""]?.afterwards?.(scene, since);
    const answers = await Promise.all(nodes.map((node) => node.run(SETTLE)));
    unsettled = answers.flatMap(({ code, stdout }) => (code === 0 ? [] : stdout.slice(-2000)));
  });
  const events = (await nodes[0]?.must(`systole events --json --since ${since}`)) ?? "";
  const harm = (events.match(/.+/g) ?? []).filter((line) => {
    const { name, fields } = JSON.parse(line) as JournalEntry;
    return HARM.test(`${name} ${String(fields["resource"])}`);
  });
  for (const node of nodes)
    if ((await node.run(`test -e ${RAN_MEANWHILE}`)).code === 0)
      harm.push(`${node.name} started the shop too early`);
  if (!touched.has("placement") && servers.length > 1) harm.push(`the address has moved: ${servers.join()}`);
  if (lost.length > 0) harm.push(`${lost.length} requests were lost: ${[...new Set(lost)].join()}`);
  harm.push(...unsettled);
  if (harm.length > 0) process.stdout.write(`${await nodes[0]?.must(`systole events --since ${since}`)}\n`);
  return harm;
}

async function sceneOf(cluster: HarmlessCluster, name: string, dice: Dice): Promise<Scene> {
  const { groups } = JSON.parse(
    (await cluster.nodes[0]?.must("systole status --json")) ?? "",
  ) as StatusDocument;
  const serving = groups.find(({ key }) => key === "web")?.owner;
  const owner = dice.one(cluster.nodes.filter((one) => one.name === serving));
  const spare = dice.one(cluster.nodes.filter((one) => one !== owner));
  const run: Scene["run"] = async (machine, script) => {
    const began = new Date().toISOString().slice(11, 23);
    const { code, stdout, stderr } = await machine.run(script);
    const said = (stderr || stdout).trim().split("\n").at(-1);
    process.stdout.write(`  ${began} ${name}: ${machine.name}# ${script}: ${code}: ${said}\n`);
  };
  return { ...cluster, dice, owner, spare, node: dice.one([owner, owner, spare]), run };
}
