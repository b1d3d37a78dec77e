// CTS classes in which an operator asks a healthy cluster for something: standby, new keys, a new log, a new resource.
import { expect } from "vitest";
import { FreshLog, holdersOf, type Exerciser } from "../cluster.js";
import type { DoneClass, Stage } from "../run-classes.js";
import { haresources, markGroup, NAMES, type Group, type Name } from "../three-nodes.js";

const LOG = "/var/log/ha-log";

interface KeyReport {
  readonly own: { readonly keys: readonly string[] };
  readonly peers: readonly { readonly node: string; readonly keys: readonly string[] }[];
}

async function keysOf(cluster: Exerciser, name: Name): Promise<KeyReport> {
  return JSON.parse(await cluster.lab.systole(name, "keys", "status", "--json")) as KeyReport;
}

async function changeKeys({ cluster, dice }: Stage): Promise<void> {
  const name = dice.one(NAMES);
  const logs = NAMES.map((one) => new FreshLog(cluster, one));
  const before = (await keysOf(cluster, name)).own.keys;
  expect(await cluster.lab.systole(name, "keys", "rotate")).toMatch(/\ndone: /);
  const { keys } = (await keysOf(cluster, name)).own;
  expect(keys).not.toEqual(before);
  await cluster.lab.until("all others to know the new key alone", async () => {
    const known = await Promise.all(cluster.peersOf(name).map((one) => keysOf(cluster, one)));
    return known.every(({ peers }) => peers.find(({ node }) => node === name)?.keys.join() === keys.join());
  });
  expect(logs.flatMap((log) => NAMES.flatMap((one) => log.deathsOf(one)))).toEqual([]);
}

async function renewLogs({ cluster, dice }: Stage): Promise<void> {
  const name = dice.one(NAMES);
  const node = cluster.lab.node(name);
  await node.host.must(["mv", LOG, `${LOG}.1`]);
  node.reload();
  await cluster.lab.systole(name, "cleanup");
  await cluster.putInStandby(name);
  await cluster.endStandby(name);
  expect(node.read(LOG)).toMatch(/ group\.claimed .*standby/);
  for (const other of cluster.peersOf(name))
    expect(cluster.lab.node(other).read(LOG)).toMatch(/ node\.changed /);
}

/** `before` runs before each node reads the new file, and checks what must hold until all have read it. */
async function reconfigure(
  { cluster, dice }: Stage,
  groups: readonly Group[],
  before?: () => void,
): Promise<void> {
  for (const name of dice.shuffled(NAMES)) {
    before?.();
    cluster.lab.node(name).write([{ path: "/etc/ha.d/haresources", text: haresources(groups) }]);
    await cluster.lab.systole(name, "reload");
  }
  cluster.groups = groups;
  await cluster.settle();
}

async function addResource(stage: Stage): Promise<void> {
  const { cluster, dice } = stage;
  const added = markGroup(dice.one(NAMES), "10.10.180.250", "red");
  const before = cluster.groups;
  const logs = NAMES.map((name) => new FreshLog(cluster, name));
  const stopped = (): readonly string[] =>
    logs.flatMap((log) => log.lines().filter((line) => line.includes(" resource.stopped ")));
  await reconfigure(stage, [...before, added], () => expect(holdersOf(cluster, added)).toEqual([]));
  expect(stopped()).toEqual([]);
  await reconfigure(stage, before);
  expect(holdersOf(cluster, added)).toEqual([]);
  expect(stopped()).toHaveLength(2);
}

export const OPERATOR_CLASSES: readonly DoneClass[] = [
  {
    name: "Standby",
    source: "both",
    what: "`systole standby` on a node: its peers serve its groups, which return with `systole takeover local`",
    perform: async ({ cluster, dice }) => {
      const name = dice.one(NAMES);
      await cluster.putInStandby(name);
      await cluster.endStandby(name);
    },
  },
  {
    name: "Standby2",
    source: "heartbeat",
    what: "each node in turn goes into standby and back; a node in standby gets no group, not even those whose home node it is",
    perform: async ({ cluster, dice }) => {
      for (const name of dice.shuffled(NAMES)) {
        await cluster.putInStandby(name);
        await cluster.endStandby(name);
      }
    },
  },
  {
    name: "Logging",
    source: "heartbeat",
    what: "a log is renamed and the daemon reloaded: it continues in a new log; every line of every log is well-formed",
    perform: renewLogs,
  },
  {
    name: "BSC_AddResource",
    source: "heartbeat",
    what: "each node in turn gets a further group in its haresources and reloads it: the group is served when all nodes have it. Then it is removed and stops; no other group stops",
    perform: addResource,
  },
];

/** For the cluster with sealed frames. */
export const KEY_CLASSES: readonly DoneClass[] = [
  {
    name: "Cibsecret",
    source: "Pacemaker",
    what: "the secrets are those of sealed frames: a node changes its key while it serves, its peers learn it, and no node is declared dead",
    perform: changeKeys,
  },
];
