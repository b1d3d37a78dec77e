// Clusters over IPv6, with global and link-local addresses and with a multicast group: two Systole nodes, and Systole with heartbeat.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import type { Lab } from "../lab-kit/lab.js";
import { type Pair, bothSee, describePair, haCfWithMedia } from "../lab-kit/mixed-pair.js";
import { openPair } from "../lab-kit/pair.js";
import { start, START_ONE_BY_ONE, stop } from "./acts.js";
import { goThrough } from "./chain-run.js";

const HOST_PART: Readonly<Record<NodeName, string>> = { master: "221", cluster1: "222" };

const GLOBAL = (peer: NodeName) => `ucast6 eth0 fd00:10:180::${HOST_PART[peer]}\n`;
const LINK_LOCAL = (peer: NodeName) => `ucast6 eth0 fe80::${HOST_PART[peer]}\n`;
const ZONES = (peer: NodeName) => `ucast6 eth0 fe80::${HOST_PART[peer]}%eth0\n`;
const GROUP = () => "mcast6 eth0 ff12::1:2:3:4 694 1 0\n";

const CASES: readonly (readonly [pair: Pair, title: string, medium: (peer: NodeName) => string])[] = [
  [{ master: "systole", cluster1: "systole" }, "ucast6 with link-local addresses", LINK_LOCAL],
  [{ master: "systole", cluster1: "heartbeat" }, "ucast6 with global addresses", GLOBAL],
  [{ master: "heartbeat", cluster1: "systole" }, "ucast6 with zones", ZONES],
  [{ master: "heartbeat", cluster1: "systole" }, "mcast6", GROUP],
];

async function openLab(pair: Pair, medium: (peer: NodeName) => string): Promise<Lab> {
  const files = (node: NodeName) => {
    const peer = node === "master" ? "cluster1" : "master";
    return [{ path: "/etc/ha.d/ha.cf", text: haCfWithMedia(pair, node, () => medium(peer)) }];
  };
  const lab = await openPair({
    implementation: pair.master,
    implementations: pair,
    files: { master: files("master"), cluster1: files("cluster1") },
  });
  for (const node of NODE_NAMES) {
    const lines = ["fd00:10:180", "fe80"].map(
      (network) => `address add ${network}::${HOST_PART[node]}/64 dev eth0 nodad\n`,
    );
    await lab.node(node).host.must(["ip", "-batch", "-"], lines.join(""));
  }
  return lab;
}

for (const [pair, title, medium] of CASES) {
  describePair(pair, `over ${title}`, () => {
    let lab: Lab;

    beforeAll(async () => {
      lab = await openLab(pair, medium);
    });

    it("start one after the other, and hear each other", async () => {
      await goThrough(lab, [START_ONE_BY_ONE]);
      expect(await bothSee(lab, "active up", () => "eth0")).toBe("active up");
    });

    it("move the group and back, and still hear each other", async () => {
      await goThrough(lab, [stop("master", "cluster1"), start("master", "master")]);
      expect(await bothSee(lab, "active up", () => "eth0")).toBe("active up");
    });

    afterAll(() => lab.close());
  });
}
