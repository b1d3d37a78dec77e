// Two machines with the package, which `systole init` has made a cluster. alpha is the home of its group, with the address 192.0.2.10.
import { waitFor } from "../lab-kit/wait.js";
import type { Machine, Site } from "./site.js";
import { ADDRESS } from "./web-cluster.js";

export const PATIENCE = { timeout: 90_000, interval: 500 };

/** `prepare` runs on each machine before the cluster starts. `options`: those of `systole init`. */
export async function startPair(
  site: Site,
  options: string,
  prepare: (machine: Machine) => Promise<unknown>,
): Promise<readonly [Machine, Machine]> {
  const pair = await Promise.all([site.boot("alpha"), site.boot("bravo")]);
  const [alpha, bravo] = pair;
  await Promise.all(pair.map(prepare));
  const nodes = "--node alpha=192.0.2.1 --node bravo=192.0.2.2";
  await alpha.must(`systole init --yes ${nodes} --preset vm --address ${ADDRESS} ${options}`);
  await bravo.must("base64 -d | tar -xC /", await alpha.must("tar -cC / etc/ha.d | base64"));
  await Promise.all(pair.map((machine) => machine.must("systemctl enable --now systole")));
  await runsOn(alpha);
  return pair;
}

export const statusOf = async (machine: Machine): Promise<string> =>
  (await machine.run("systole status")).stdout;

/** Waits until the group runs on this machine, and both nodes are active. */
export async function runsOn(machine: Machine): Promise<void> {
  const settled = new RegExp(`( online [^]*){2}^  web +started +on ${machine.name}`, "m");
  let status = "";
  const isSettled = async (): Promise<boolean> => settled.test((status = await statusOf(machine)));
  await waitFor(`the group to run on ${machine.name}`, isSettled, {
    timeoutMs: PATIENCE.timeout,
    everyMs: PATIENCE.interval,
    describe: () => status,
  });
}

/** The events that this machine has logged during `act`, as lines of JSON. */
export async function eventsDuring(machine: Machine, act: () => Promise<unknown>): Promise<string> {
  const count = Number(await machine.must("systole events --json | wc -l"));
  await act();
  return machine.must(`systole events --json | tail -n +${count + 1}`);
}
