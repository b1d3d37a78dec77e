// Ways to configure simulated daemons and to read their answers, which the tests of several features share.
import { expect } from "vitest";
import { parse, stringify } from "yaml";
import { daemons } from "./in-test.js";
import type { SimulatedMachine } from "./machine/machine.js";
import { saying } from "./results.js";
import { ADDRESS, type Setup, type SimulatedDaemons, YAML } from "./simulated-daemons.js";

export const WEB_AT_HOME = `web: { resources: [${ADDRESS}/24, nginx], prefer: [alpha, bravo], failback: auto }`;
export const FENCED_BY_HAND = "plugins: [{ use: fence-meatware }]\nfence: [meatware]";
export const HEARTBEAT_FILES = {
  "ha.cf": "keepalive 1\ndeadtime 5\ninitdead 15\nbcast eth0\nauto_failback on\nnode alpha bravo\n",
  authkeys: "auth 1\n1 sha1 oldsecret\n",
  haresources: `alpha ${ADDRESS}/24/eth0:0 nginx\n`,
};
const NAMES = ["alpha", "bravo", "charlie"];

/** Matches the outcome of a command without --json. */
export const refusal = (words: string | RegExp, code = 1): object => ({ code, err: saying(words) });

/** Replaces the top-level keys that `yaml` has. */
const merged = (text: string, yaml: string): string => stringify({ ...parse(text), ...parse(yaml) });

export function applyKeys(machine: SimulatedMachine, yaml: string): Promise<string> {
  machine.edit(YAML, (text) => merged(text, yaml));
  return machine.must("apply");
}

/** A cluster of `init` and `join` with these keys. It copies no files, so that each node can have faults of its own. */
export async function joinedWith(count: number, yaml = ""): Promise<SimulatedDaemons> {
  const cluster = await daemons(count);
  await applyKeys(cluster.alpha, `sync: {}\n${yaml}`);
  await untilProblems(cluster, []);
  return cluster;
}

/** A cluster with signed packets, whose systole.yaml was written by hand and has these keys. */
export function writtenWith(count: number, yaml = ""): Promise<SimulatedDaemons> {
  const text = `policy: placement
nodes: { ${NAMES.slice(0, count)
    .map((name, at) => `${name}: { address: 192.0.2.${at + 1} }`)
    .join()} }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
timings: { keepalive: 1s, deadtime: 5s, initdead: 15s }
groups: { ${WEB_AT_HOME} }`;
  return startedWith({ "systole.yaml": merged(text, yaml), "cluster.key": "a-key-of-this-test\n" }, count);
}

/** Starts daemons with these files in /etc/ha.d, and waits until alpha serves. */
export async function startedWith(
  files: Readonly<Record<string, string>>,
  count = 2,
  setup?: Setup,
): Promise<SimulatedDaemons> {
  const cluster = await daemons(0, setup);
  for (const machine of NAMES.slice(0, count).map((name) => cluster.machine(name))) {
    await machine.run("systemctl disable nginx");
    await machine.run("systemctl stop nginx");
    machine.systemd.enable("systole.service");
    for (const [name, text] of Object.entries(files)) machine.write(`/etc/ha.d/${name}`, text, 0o600);
    startDaemon(machine);
  }
  await untilServedBy(cluster, "alpha");
  await cluster.pass(2000);
  return cluster;
}

export function startDaemon(machine: SimulatedMachine): void {
  if (machine.hasSystemd) void machine.systemd.start("systole.service");
  else if (machine.daemon === undefined) inBackground(machine, "run");
}

/** Starts a command without letting time pass. The result fills as the command goes on. */
export function inBackground(
  machine: SimulatedMachine,
  line: string,
): { out: string; err: string; code?: number } {
  const said = { out: "", err: "" };
  const words = ["node", "/usr/bin/systole", ...line.split(" ")];
  const process = machine.start({
    words,
    env: {},
    out: (text) => (said.out += text),
    err: (text) => (said.err += text),
  });
  process?.fate.once("exit", (code) => Object.assign(said, { code }));
  return said;
}

export function untilServedBy(cluster: SimulatedDaemons, name: string): Promise<void> {
  return cluster.until(() => expect(cluster.servers()).toEqual([name]));
}

/** Waits until alpha's status is stable, and has the problems of these names. */
export function untilProblems(cluster: SimulatedDaemons, names: readonly string[]): Promise<void> {
  return cluster.until(async () => {
    await cluster.pass(1000);
    expect(await cluster.alpha.status()).toMatchObject({
      stable: true,
      alerts: names.map((name) => ({ name })),
    });
  }, 90_000);
}

/** nginx cannot start on this machine until the returned function is called. Its configuration shows no fault. */
export function failStarts({ programs }: SimulatedMachine): () => unknown {
  const nginx = programs.get("nginx");
  programs.set("nginx", () => 1);
  return () => nginx && programs.set("nginx", nginx);
}

/** Three nodes that fence by watchdog. A machine boots so slowly that its peers take over. */
export async function withWatchdogs(yaml = ""): Promise<SimulatedDaemons> {
  const cluster = await writtenWith(
    3,
    `plugins: [{ use: quorum-majority }]\nquorum: [majority]\nfencing: { watchdog: true, watchdog-timeout: 6s }\n${yaml}`,
  );
  for (const machine of cluster.machines) machine.watchdog = () => machine.reset(20_000);
  await untilProblems(cluster, []);
  return cluster;
}
