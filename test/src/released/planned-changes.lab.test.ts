// Planned changes in a cluster of release 1.0.0 and today's program: moves between both, and a daemon that is replaced by today's.
import { statSync, symlinkSync } from "node:fs";
import { afterEach, beforeAll, expect, it } from "vitest";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { haproxyFile } from "../lab-kit/haproxy.js";
import { describeInLab, joined, PATIENCE_MS, settledOn, statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair, reachableHolders, peerOf } from "../lab-kit/pair.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { programAt, releasedLauncher } from "./released-program.js";

const HEAD = `timings: { keepalive: 200ms, deadtime: 8s, initdead: 16s }
nodes:
  master: { address: 10.10.180.221 }
  cluster1: { address: 10.10.180.222 }
media: [{ unicast: { interface: eth0 } }, { ping: 10.10.180.1 }]
authentication: { method: sha1, key: { file: cluster.key } }
`;
const WEB = "groups: { web: { resources: [10.10.180.220/24/eth0, nginx], prefer: [master, cluster1] } }\n";
const ROLE = "/var/log/stateful";
/** In 1.0.0, `haproxy` is the init script. */
const DATABASE = `groups:
  db: { resources: [store], promotable: {} }
  front: { resources: [10.10.180.220/24/eth0, haproxy] }
constraints:
  - { together: [db, front], role: promoted }
  - { start: front, after: db, role: promoted }
resources:
  store: { agent: "ocf:pacemaker:Stateful", parameters: { state: ${ROLE} }, monitor: { every: 1s } }
`;
/** A link to the launcher, which an upgrade replaces. */
const INSTALLED = "/etc/ha.d/systole";
/** Time for requests that were under way, and for the first monitors of a new daemon. */
const AFTERWARDS_MS = 2500;
const TIMEOUT_MS = 240_000;

let released: string;
let lab: Lab;

function install(name: NodeName, launcher: string): void {
  lab.node(name).remove(INSTALLED);
  symlinkSync(launcher, lab.node(name).outside(INSTALLED));
}

async function start(yaml: string, oldNodes: readonly NodeName[]): Promise<NodeName> {
  lab = await openPair({ carriesFragments: true, yaml: HEAD + yaml, files: [haproxyFile("any")] });
  for (const name of NODE_NAMES) {
    install(name, oldNodes.includes(name) ? released : LAUNCHER);
    lab.node(name).become(programAt(INSTALLED));
  }
  await Promise.all(NODE_NAMES.map((name) => lab.node(name).start()));
  await expect.poll(() => lab.holders.now().length, { timeout: PATIENCE_MS }).toBe(1);
  for (const name of NODE_NAMES) await joined(lab, name);
  return reachableHolders(lab)[0] ?? "master";
}

const systole = (name: NodeName, ...args: readonly string[]): Promise<string> =>
  lab.node(name).host.must([process.execPath, INSTALLED, ...args]);

/** Everything that changes when a resource is started, stopped, promoted or demoted. */
function traces(): readonly unknown[] {
  return NODE_NAMES.map((name) => lab.node(name)).map((node) => ({
    role: [node.read(ROLE), statSync(node.outside(ROLE)).mtimeMs],
    events: node.logTail(10_000).match(/ (?:resource|address)\.(?:st|promot|demot|fail|add|remov)\S*/g),
  }));
}

describeInLab("release 1.0.0 and today's program", () => {
  beforeAll(async () => {
    released = await releasedLauncher("1.0.0");
  }, 1_000_000);
  afterEach(() => lab.close());

  // With placement, one of the two nodes is the coordinator, so it is old once and new once.
  it.each(["haresources", "placement"].flatMap((policy) => NODE_NAMES.map((old) => ({ policy, old }))))(
    "lose no request in planned moves under $policy, with $old as the old node",
    async ({ policy, old }) => {
      await start(`policy: ${policy}\n${WEB}`, [old]);
      expect(await settledOn(lab, "master")).toBe("master");
      for (const to of ["cluster1", "master"] as const) {
        const sinceMs = monotonicMs();
        await systole(peerOf(to), "move", "web", to);
        expect(await settledOn(lab, to)).toBe(to);
        await pause(AFTERWARDS_MS);
        expect(lab.answers.since(sinceMs).filter(({ answeredBy }) => answeredBy === undefined)).toEqual([]);
        expect(lab.holders.timeWith((count) => count > 1, sinceMs, monotonicMs())).toBe(0);
      }
    },
    TIMEOUT_MS,
  );

  it(
    "change nothing when the primary, and then its peer, get today's daemon",
    async () => {
      const primary = await start(DATABASE, NODE_NAMES);
      const { host } = lab.node(primary);
      await expect.poll(async () => (await statusOf(lab, primary)).stable).toBe(true);
      const proxy = await host.must(["cat", "/run/haproxy.pid"]);
      const before = traces();
      for (const name of [primary, peerOf(primary)]) {
        install(name, LAUNCHER);
        expect(await systole(name, "restart-daemon")).toContain("has adopted the groups");
        await pause(AFTERWARDS_MS);
        expect(traces()).toEqual(before);
      }
      expect(await host.must(["cat", "/run/haproxy.pid"])).toBe(proxy);
      expect(await systole(primary, "status", "--json")).toMatch(/"agent": ?"haproxy"/);
      await lab.node(primary).stop();
      expect((await host.run(["test", "-e", "/run/haproxy.pid"])).code).toBe(1);
    },
    TIMEOUT_MS,
  );
});
