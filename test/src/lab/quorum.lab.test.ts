// Quorums on real interfaces. Of three nodes, one that is cut off stops its groups and the other two take over; of two nodes, the one that
// still reaches a ping node serves.
import { afterEach, beforeEach, expect, it } from "vitest";
import { GATEWAY, nodeFiles, type NodeName, type Variant, viewFiles } from "../lab-kit/cluster-files.js";
import { activeCount } from "../lab-kit/daemon-status.js";
import { describeInLab, statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { YAML_FILE } from "../lab-kit/machine-files.js";
import { openPair } from "../lab-kit/pair.js";
import { pause } from "../lab-kit/wait.js";

/** Lost nodes no longer count; when two nodes count, the one with the lowest name may serve alone. */
const MAJORITY =
  "plugins: [{ use: quorum-majority, with: { lastManStanding: true, windowMs: 1000, tieBreaker: lowest } }]\nquorum: [majority]\nisolation: release\n";
const PING = `plugins:\n  - use: quorum-ping\n    with: { targets: [${GATEWAY}], need: 1, deadlineMs: 300 }\nquorum: [ping]\nisolation: release\n`;

const VARIANT: Variant = {
  medium: "bcast",
  ping: false,
  autoFailback: "off",
  resources: "10.10.180.220/24/eth0:0",
};
const THIRD = "cluster2";

let lab: Lab;
let seen: string[];

let endListening: () => void;

const holders = (): string => lab.holders.now().join("+") || "no node";

async function open(systoleYaml: string, moreNodes: string): Promise<void> {
  const own = nodeFiles("master", VARIANT);
  const files = [
    ...viewFiles("master", { ...own, haCf: own.haCf + moreNodes }),
    { path: YAML_FILE, text: systoleYaml },
  ];
  lab = await openPair({ files, ...(moreNodes !== "" && { third: files }) });
  await lab.start();
  await lab.settled(String(lab.nodes.length), lab.names, activeCount);
  await lab.until("master to have the address", () => holders() === "master");
  endListening = lab.holders.onChange((now) => seen.push(now.join("+") || "no node"));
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

    endListening = () => undefined;
  });

  it("majority: a node that is cut off stops its groups and another takes over; with lastManStanding a single node may serve", async () => {
    await open(MAJORITY, `node ${THIRD}\n`);
    await lab.until("three nodes to count", async () => (await countingOn("cluster1")) === 3);
    await lab.inject({ kind: "isolate", node: "master" });
    await lab.until("cluster1 to have the address", () => holders() === "cluster1");
    expect(seen).toEqual(["no node", "cluster1"]);
    expect(await ruleOn("master")).toBe("denied");
    expect(await ruleOn("cluster1")).toBe("in-part");
    await lab.inject({ kind: "mend" });
    await lab.settled("3", ["master"], activeCount);
    await pause(1000); // Deadtime.
    expect(seen).toEqual(["no node", "cluster1"]);
    await lab.inject({ kind: "kill", node: THIRD });
    await lab.until("two nodes to count", async () => (await countingOn("cluster1")) === 2);
    await lab.inject({ kind: "isolate", node: "master" });
    await lab.until("master to be denied", async () => (await ruleOn("master")) === "denied");
    await lab.until("cluster1 to be granted", async () => (await ruleOn("cluster1")) === "granted");
    expect(seen).toEqual(["no node", "cluster1"]);
  });

  it("ping: the node that does not reach the ping node stops its groups, and its peer takes over", async () => {
    await open(PING, "");
    await lab.inject({ kind: "isolate", node: "master" });
    await lab.until("cluster1 to have the address", () => holders() === "cluster1");
    expect(seen).toEqual(["no node", "cluster1"]);
    expect(await ruleOn("master")).toBe("released");
    expect(await ruleOn("cluster1")).toBe("granted");
  });

  afterEach(async () => {
    endListening();

    await lab.close();
  });
});
