// Quorums on real interfaces. Of three nodes, one that is cut off stops its groups and the other two take over; of two nodes, the one that
// still reaches a ping node serves.
import type { ChildProcess } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { GATEWAY, NODE_NAMES, nodeFiles, type NodeName, type Variant } from "../lab-kit/cluster-files.js";
import { childrenOf } from "../lab-kit/host.js";
import { describeInLab, PATIENCE_MS, statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { pause, waitFor } from "../lab-kit/wait.js";

/** Lost nodes no longer count; when two nodes count, the one with the lowest name may serve alone. */
const MAJORITY =
  "plugins: [{ use: quorum-majority, with: { lastManStanding: true, windowMs: 1000, tieBreaker: lowest } }]\nquorum: [majority]\nisolation: release\n";
const PING = `plugins:\n  - use: quorum-ping\n    with: { targets: [${GATEWAY}], need: 1, deadlineMs: 300 }\nquorum: [ping]\nisolation: release\n`;
/** An address without a service: the third node has no web server. */
const VARIANT: Variant = {
  medium: "bcast",
  ping: false,
  autoFailback: "off",
  resources: "10.10.180.220/24/eth0:0",
};
const THIRD = "cluster2";

let lab: Lab;
let seen: string[];
let third: ChildProcess | undefined;
let endListening: () => void;

const holders = (): string => lab.holders.now().join("+") || "no node";

async function open(systoleYaml: string, moreNodes: string): Promise<void> {
  const files = (name: NodeName) => [
    { path: "/etc/ha.d/ha.cf", text: `${nodeFiles(name, VARIANT).haCf}${moreNodes}` },
    { path: "/etc/ha.d/systole.yaml", text: systoleYaml },
  ];
  lab = await openPair({ variant: VARIANT, files: { master: files("master"), cluster1: files("cluster1") } });
  if (moreNodes !== "") startThird(systoleYaml, moreNodes);
  for (const name of NODE_NAMES) await lab.node(name).start();
  const all = moreNodes === "" ? 2 : 3;
  for (const name of NODE_NAMES) await until(`${name} to see ${String(all)} nodes`, () => seesAll(name, all));
  await until("master to have the address", () => holders() === "master");
  endListening = lab.holders.onChange((now) => seen.push(now.join("+") || "no node"));
}

/** Starts a third node on the gateway, which has no directories of its own, so the daemon gets the paths of its files. */
function startThird(systoleYaml: string, moreNodes: string): void {
  const { haCf, authkeys, haresources } = nodeFiles("cluster1", VARIANT);
  const at = (name: string): string => join(lab.directory, THIRD, name);
  const texts = { "ha.cf": `${haCf}${moreNodes}`, authkeys, haresources, "systole.yaml": systoleYaml };
  for (const directory of ["ha.d", "state", "run"]) mkdirSync(at(directory), { recursive: true });
  for (const [name, text] of Object.entries(texts)) writeFileSync(at(`ha.d/${name}`), text, { mode: 0o600 });
  const places = ["--ha-dir", at("ha.d"), "--state-dir", at("state"), "--run-dir", at("run")];
  third = lab.gateway.spawn([process.execPath, LAUNCHER, "run", "--node", THIRD, ...places], "ignore");
}

function until(what: string, condition: () => boolean | Promise<boolean>): Promise<unknown> {
  return waitFor(what, condition, {
    timeoutMs: PATIENCE_MS,
    everyMs: 20,
    describe: () => lab.node("master").logTail(),
  });
}

async function seesAll(name: NodeName, count: number): Promise<boolean> {
  const { stdout, code } = await lab.run(name, "status", "--json");
  if (code !== 0) return false;
  const { nodes, stable } = JSON.parse(stdout) as { nodes: readonly { state: string }[]; stable: boolean };
  return stable && nodes.filter(({ state }) => state === "active").length === count;
}

/** The number of nodes that count for the majority, as `name` has agreed with its peers; 0 while a change is open. */
async function countingOn(name: NodeName): Promise<number> {
  const { stdout } = await lab.node(name).host.run(["cat", "/var/lib/systole/quorum-majority"]);
  const { settled, open } = JSON.parse(stdout.slice(stdout.indexOf("{")) || "{}") as {
    settled?: { votes: unknown[] };
    open?: unknown[];
  };
  return open?.length === 0 ? (settled?.votes.length ?? 0) : 0;
}

async function ruleOn(name: NodeName): Promise<string | undefined> {
  return (await statusOf(lab, name)).isolation?.rule;
}

describeInLab("a quorum", () => {
  beforeEach(() => {
    seen = [];
    third = undefined;
    endListening = () => undefined;
  });

  it("majority: a node that is cut off stops its groups and another takes over; with lastManStanding a single node may serve", async () => {
    await open(MAJORITY, `node ${THIRD}\n`);
    await until("three nodes to count", async () => (await countingOn("cluster1")) === 3);
    await lab.inject({ kind: "isolate", node: "master" });
    await until("cluster1 to have the address", () => holders() === "cluster1");
    expect(seen).toEqual(["no node", "cluster1"]);
    expect(await ruleOn("master")).toBe("denied");
    expect(await ruleOn("cluster1")).toBe("in-part");
    await lab.inject({ kind: "mend" });
    await until("master to see three nodes", () => seesAll("master", 3));
    await pause(1000); // Deadtime.
    expect(seen).toEqual(["no node", "cluster1"]);
    for (const inner of childrenOf(third?.pid ?? -1)) process.kill(inner.pid, "SIGKILL");
    await until("two nodes to count", async () => (await countingOn("cluster1")) === 2);
    await lab.inject({ kind: "isolate", node: "master" });
    await until("master to be denied", async () => (await ruleOn("master")) === "denied");
    await until("cluster1 to be granted", async () => (await ruleOn("cluster1")) === "granted");
    expect(seen).toEqual(["no node", "cluster1"]);
  });

  it("ping: the node that does not reach the ping node stops its groups, and its peer takes over", async () => {
    await open(PING, "");
    await lab.inject({ kind: "isolate", node: "master" });
    await until("cluster1 to have the address", () => holders() === "cluster1");
    expect(seen).toEqual(["no node", "cluster1"]);
    expect(await ruleOn("master")).toBe("released");
    expect(await ruleOn("cluster1")).toBe("granted");
  });

  afterEach(async () => {
    endListening();
    third?.kill("SIGTERM");
    await lab.close();
  });
});
