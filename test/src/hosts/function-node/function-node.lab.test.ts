// A node in a function is a full member: it votes, serves when the other nodes are gone, and gives the group back. The same sequence of
// faults gives the same transcript on every host.
import { describe, expect, it } from "vitest";
import { waitFor } from "../../lab-kit/wait.js";
import { workerdMissing } from "../workerd.js";
import { Cables, startMachine, type Machine } from "./machine-nodes.js";
import { startProvider, type Deeds, type Provider, type ToldEvent } from "./mock-provider.js";
import { HOSTS, newKey } from "./start-gamma.js";

const missing = workerdMissing();
const names = Object.keys(HOSTS).filter(
  (name) => name !== "workerd" || missing === undefined || process.env["CI"] === "true",
);

/** Changes of nodes and claims, as gamma reported them, without numbers and times. */
function judged(events: readonly ToldEvent[]): readonly string[] {
  const lines = events.flatMap(({ name, fields }) => {
    if (name === "node.changed")
      return [`${String(fields["node"])} ${String(fields["to"])}: ${String(fields["reason"])}`];
    return name === "group.claimed"
      ? [`claims for ${String(fields["owner"])}: ${String(fields["why"])}`]
      : [];
  });
  return [...new Set(lines)].toSorted();
}

/** The starts and stops in each phase, then all that gamma has reported. */
const STORY = [
  "all are there: alpha serves",
  "alpha is cut off, and beta serves by gamma's vote: alpha stop, beta start",
  "no node reaches gamma, whose alarm starts the takeover: beta stop, gamma start",
  "all reach gamma again: gamma stop, alpha start",
  "alpha active: partition-healed",
  "alpha active: started",
  "alpha dead: silent",
  "alpha up: started",
  "beta active: partition-healed",
  "beta active: started",
  "beta dead: silent",
  "beta up: started",
  "claims for alpha: alpha is its home node",
  "claims for gamma: beta is offline",
  "gamma active: joined",
  "gamma up: started",
];

/** Size of the saved state, for hosts where the test can read it. */
const stateBytes = new Map<string, number>();

async function story(host: string): Promise<readonly string[]> {
  const deeds: Deeds = [];
  const provider = await startProvider(deeds);
  const key = newKey();
  const gamma = await HOSTS[host]?.(provider, key);
  if (gamma === undefined) throw new Error(`no host ${host}`);
  const cables = new Cables();
  const init = { cables, deeds, functionUrl: `${gamma.url}/frames`, key };
  const machines: Machine[] = [];
  try {
    machines.push(await startMachine("alpha", init), await startMachine("beta", init));
    const told = await live(machines, provider, cables, deeds);
    const links = machines[0]?.cluster.view().nodes.flatMap((node) => node.links) ?? [];
    expect(links.map(({ state }) => state)).toEqual(["up", "up", "up", "up"]);
    stateBytes.set(host, (await provider.cell.load())?.bytes.length ?? 0);
    return [...told, ...judged(provider.events)];
  } finally {
    for (const { cluster } of machines) await cluster.request({ kind: "stop" });
    await Promise.all(machines.map(({ cluster }) => cluster.ended));
    await gamma.close();
    await provider.close();
  }
}

async function live(
  [alpha, beta]: readonly Machine[],
  provider: Provider,
  { cut }: Cables,
  deeds: Deeds,
): Promise<readonly string[]> {
  if (alpha === undefined || beta === undefined) throw new Error("two machines are needed");
  const transcript: string[] = [];
  const chapter = (title: string): void => void transcript.push(`${title}: ${deeds.splice(0).join(", ")}`);
  const sees = ({ cluster }: Machine) =>
    cluster.view().nodes.filter(({ state }) => state === "active").length;
  const seen = (): string =>
    JSON.stringify([
      deeds,
      ...[alpha, beta].map(({ cluster }) =>
        cluster.view().nodes.map(({ name, state }) => `${name} ${state}`),
      ),
    ]);
  const until = (what: string, holds: () => boolean): Promise<true> =>
    waitFor(what, holds, { timeoutMs: 25_000, everyMs: 20, describe: seen });
  await until(
    "all hear all, and alpha serves",
    () => sees(alpha) === 3 && sees(beta) === 3 && alpha.running(),
  );
  await until(
    "all rest",
    () => alpha.cluster.view().stable && beta.cluster.view().stable && !provider.running(),
  );
  // Either node may claim the group first when all start at once, but in the end it is on its home node.
  deeds.splice(0, deeds.length, "alpha serves");
  provider.events.push(...provider.events.splice(0).filter(({ name }) => name === "node.changed"));
  chapter("all are there");

  // beta has a majority only together with gamma.
  cut.add("alpha").add("alpha to gamma");
  await until("beta serves", () => beta.running());
  expect(beta.cluster.view().isolation).toMatchObject({ serves: true });
  chapter("alpha is cut off, and beta serves by gamma's vote");

  cut.add("beta to gamma");
  await until("gamma serves", () => provider.running());
  expect([alpha.running(), beta.running()]).toEqual([false, false]);
  chapter("no node reaches gamma, whose alarm starts the takeover");

  cut.delete("alpha to gamma");
  cut.delete("beta to gamma");
  await until("alpha serves", () => alpha.running());
  expect([provider.running(), beta.running()]).toEqual([false, false]);
  await until("beta hears gamma", () => sees(beta) === 2);
  cut.clear();
  await until("all hear all", () => sees(alpha) === 3 && sees(beta) === 3);
  expect([alpha.running(), provider.running(), beta.running()]).toEqual([true, false, false]);
  chapter("all reach gamma again");
  return transcript;
}

describe.concurrent(`a node in a function${missing === undefined ? "" : ` (${missing})`}`, () => {
  it.each(names)(
    "on %s: votes, serves when the other nodes are gone, and gives the group back",
    async (name) => {
      const begunMs = performance.now();
      expect(await story(name)).toEqual(STORY);
      const seconds = ((performance.now() - begunMs) / 1000).toFixed(1);
      const bytes = stateBytes.get(name) ?? 0;
      const weighs = bytes === 0 ? "" : `, its state has ${(bytes / 1000).toFixed(1)} kB`;
      process.stdout.write(
        `  a node in a function, ${name.padEnd(8)} the same story in ${seconds} s${weighs}\n`,
      );
    },
  );
});
