// What the CTS classes expect of their lab: which daemons must run, where groups belong, and when the cluster has settled.
import { cpSync } from "node:fs";
import { join } from "node:path";
import { type HolderLog, holdsAddress } from "../../lab-kit/address-holders.js";
import { exchangeKeys } from "../../lab-kit/cluster-commands.js";
import { CLUSTER_ADDRESS } from "../../lab-kit/cluster-files.js";
import type { StatusDocument } from "../../lab-kit/daemon-status.js";
import { Lab } from "../../lab-kit/lab.js";
import { powerFiles } from "../../lab-kit/power.js";
import { LabError, waitFor } from "../../lab-kit/wait.js";
import { DEAD_MS, filesOf, GROUPS, keyOf, NAMES, type Group, type Name } from "./three-nodes.js";

/**
 * `fenced`: a power switch resets silent nodes; without it the address guard and the quorum prevent two owners. `sealed`: frames are
 * sealed.
 */
export interface Kind {
  readonly fenced: boolean;
  readonly sealed: boolean;
}

/** Many times what an idle machine needs. */
const PATIENCE_MS = 30_000;
const LOOK_EVERY_MS = 20;
const FENCING = [
  "fence: [power]",
  "fencing: { action: reset, timeout: 5s, retry: { first: 1s, longest: 2s } }",
];

/** No daemon runs yet. SYSTOLE_CTS_LOGS names a directory that the logs of all nodes are copied to in the end. */
export async function openCtsLab({ fenced, sealed }: Kind): Promise<Lab> {
  const more = [...(fenced ? FENCING : []), ...(sealed ? ["security: { mode: enforce }"] : [])];
  const files = [...filesOf(fenced ? ["./power"] : [], more), ...(fenced ? powerFiles(NAMES) : [])];
  const lab = await Lab.withFiles({
    nodes: NAMES,
    files,
    hasSecondNetwork: true,
    clientIntervalMs: LOOK_EVERY_MS,
  });
  const directory = process.env.SYSTOLE_CTS_LOGS;
  if (directory !== undefined)
    for (const node of lab.nodes)
      lab.onClose(() =>
        cpSync(node.outside(LOG), join(directory, `${fenced ? "fenced" : "plain"}-${node.name}.log`)),
      );
  return sealed ? lab.prepare(() => exchangeKeys(lab)) : lab;
}

/** Starts and stops daemons, and remembers what must hold afterwards. */
export class Exerciser {
  /** The groups in haresources. */
  groups: readonly Group[] = GROUPS;
  readonly holders: readonly HolderLog[];

  /** Nodes that must run: started and not stopped since. A machine that is being reset counts as well. */
  private readonly up = new Set<Name>();
  /** The node in standby: it gave its groups away and must not get them back by itself. */
  inStandby: Name | undefined;
  /** Nodes whose daemon was killed: their services, unlike their addresses, run on until the daemon starts again. */
  private readonly leftOver = new Set<Name>();

  constructor(
    readonly lab: Lab,
    private readonly fenced: boolean,
  ) {
    this.holders = GROUPS.map(({ address }) =>
      address === CLUSTER_ADDRESS ? lab.holders : lab.watch(address, LOOK_EVERY_MS),
    );
  }

  /** Nodes whose daemon must run. */
  running(): readonly Name[] {
    return NAMES.filter((name) => this.up.has(name));
  }

  peersOf(name: Name): readonly Name[] {
    return NAMES.filter((one) => one !== name);
  }

  async start(...names: readonly Name[]): Promise<void> {
    for (const name of names) {
      this.up.add(name);
      this.leftOver.delete(name);
    }
    await Promise.all(names.map((name) => this.lab.node(name).start()));
    await this.lab.until("the daemons to begin", () => names.every((name) => this.hasDaemon(name)));
  }

  /** Stops daemons in order. Throws LabError when one ends with an error. */
  async stop(...names: readonly Name[]): Promise<void> {
    for (const name of names) this.up.delete(name);
    await Promise.all(names.map((node) => this.lab.inject({ kind: "stop", node })));
  }

  /** Like `stop`, but the daemon may have been started so recently that the signal itself ends it. */
  async stopEarly(name: Name): Promise<void> {
    const code = await this.lab.node(name).stop();
    this.up.delete(name);
    if (code !== 0 && code !== null) throw new LabError(`the daemon of ${name} ended with ${String(code)}`);
  }

  /** Runs `systole standby` on a node. */
  async putInStandby(name: Name): Promise<void> {
    this.inStandby = name;
    await this.lab.systole(name, "standby");
    await this.settle();
  }

  /** Runs `systole takeover local`: the node's home groups return to it. */
  async endStandby(name: Name): Promise<void> {
    this.inStandby = undefined;
    await this.lab.systole(name, "takeover", "local");
    await this.settle();
  }

  /** Kills the daemon and its helper processes. With a power switch, the machine is then reset. */
  async kill(name: Name): Promise<void> {
    await this.lab.inject({ kind: "kill", node: name });
    if (this.fenced) return;
    this.up.delete(name);
    this.leftOver.add(name);
  }

  isLeftOver(name: Name): boolean {
    return this.leftOver.has(name);
  }

  hasDaemon(name: Name): boolean {
    return this.lab.node(name).daemonProcesses().length > 0;
  }

  /** Resolves when the running nodes agree and serve everything they must. Throws LabError saying what is wrong. */
  async settle(): Promise<void> {
    let seen: readonly string[] = [];
    await waitFor(
      "the cluster to rest",
      async () => {
        seen = await problemsOf(this);
        return seen.length === 0;
      },
      { timeoutMs: PATIENCE_MS, everyMs: 50, describe: () => seen.join("; ") },
    );
  }

  /** Ends every fault and request: no cuts, every node runs, every group is at home. */
  async restore(): Promise<void> {
    await this.lab.inject({ kind: "mend" });
    if (this.inStandby !== undefined) await this.endStandby(this.inStandby);
    await this.start(...NAMES.filter((name) => !this.up.has(name)));
    // The power switch starts a machine that is being reset.
    await this.lab.until("every daemon to run", () => NAMES.every((name) => this.hasDaemon(name)));
    await this.settle();
  }
}

/** Longer than `deadtime`. */
export const BEYOND_DEAD_MS = DEAD_MS + 1000;

/**
 * What is wrong in a cluster that should have settled, one sentence each, by the status of every node and by the kernel. Empty when the
 * running nodes agree and, with a quorum, every group is served once, on its home node if possible; without a quorum nothing may be served.
 */
export async function problemsOf(cluster: Exerciser): Promise<readonly string[]> {
  const running = cluster.running();
  const documents = await Promise.all(running.map((name) => cluster.lab.status(name)));
  const wrong: string[] = [];
  for (const [index, name] of running.entries()) {
    const document = documents[index];
    wrong.push(...(document === undefined ? [`${name} does not answer`] : nodeProblems(document, running)));
  }
  // Nodes that stop before they know whether the quorum answers give way to the last one.
  const isLeftBehind = documents.some((document) => document?.isolation?.rule === "left-behind");
  const hasQuorum = running.length * 2 > NAMES.length || isLeftBehind;
  for (const group of cluster.groups) {
    wrong.push(...groupProblems(cluster, group, hasQuorum));
    const [owner] = holdersOf(cluster, group);
    for (const document of documents)
      if (document !== undefined && owner !== undefined) wrong.push(...ownerProblems(document, group, owner));
  }
  return wrong;
}

/** Compares a node's view of its peers with the nodes that run. */
function nodeProblems(
  { node, stable, why, nodes, problems }: StatusDocument,
  running: readonly Name[],
): string[] {
  const wrong = stable ? [] : [`${node} is not stable: ${why}`];
  for (const name of NAMES) {
    const state = nodes.find((one) => one.name === name)?.state ?? "unknown";
    if ((state === "active") !== running.includes(name)) wrong.push(`${node} has ${name} for ${state}`);
  }
  return [...wrong, ...(problems ?? []).map((problem) => `${node} has a problem: ${problem}`)];
}

/** Compares a node's view of a group with its real owner. */
function ownerProblems({ node, groups }: StatusDocument, group: Group, owner: Name): string[] {
  const key = keyOf(group);
  const found = groups.find((one) => one.key === key);
  if (found?.owner !== owner)
    return [`${node} says that ${found?.owner ?? "no node"} has ${key}, and ${owner} has`];
  const idle = found.resources.filter(({ state }) => node === owner && state !== "started");
  return idle.map(({ name, state }) => `${node} has ${name} ${state}`);
}

/** Checks the machines themselves: address and service must be on the same node, and on the right one. */
function groupProblems(cluster: Exerciser, group: Group, hasQuorum: boolean): readonly string[] {
  const addresses = holdersOf(cluster, group);
  const services = NAMES.filter((name) => !cluster.isLeftOver(name) && serves(cluster, name, group));
  const key = keyOf(group);
  if (addresses.join() !== services.join())
    return [`${key} has its address on [${addresses.join()}], its service on [${services.join()}]`];
  const [on] = addresses;
  if (addresses.length !== (hasQuorum ? 1 : 0)) return [`${key} is on [${addresses.join()}]`];
  if (on === undefined) return [];
  if (cluster.inStandby === on) return [`${key} is on ${on}, which stands by`];
  const canBeHome = cluster.running().includes(group.home) && cluster.inStandby !== group.home;
  return canBeHome && on !== group.home ? [`${key} is on ${on}, not at home on ${group.home}`] : [];
}

/** True when a node runs the service of a group. */
export function serves(cluster: Exerciser, name: Name, { service }: Group): boolean {
  if (service.kind === "mark") return cluster.lab.node(name).has(service.path);
  return cluster.lab.node(name).nginx().length > 0;
}

/** The nodes that have the address of a group. */
export function holdersOf(cluster: Exerciser, { address }: Group): readonly Name[] {
  return NAMES.filter((name) => holdsAddress(cluster.lab.node(name).host.pid, address));
}

const LOG = "/var/log/daemon.log";

/** The lines that a node has logged since this object was created. */
export class FreshLog {
  private readonly from: number;

  constructor(
    private readonly cluster: Exerciser,
    readonly name: Name,
  ) {
    this.from = this.text().length;
  }

  lines(): readonly string[] {
    return this.text().slice(this.from).split("\n");
  }

  /** When this node declared `name` dead, in ms of the wall clock. */
  deathsOf(name: Name): readonly number[] {
    const dead = this.lines().filter(
      (line) => line.includes(`node.changed node=${name} `) && line.includes("to=dead"),
    );
    return dead.map((line) => Date.parse(line.split(" ", 1)[0] ?? ""));
  }

  private text(): string {
    return this.cluster.lab.node(this.name).read(LOG);
  }
}
