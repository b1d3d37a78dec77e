// A real etcd as the only voter: the record lives there.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { HAS_ETCD } from "@systole/witness/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CLIENT } from "./cluster-files.js";
import { sendSignal } from "./host.js";
import { describeInLab } from "./in-lab.js";
import { PlacementLab } from "./placement-lab.js";
import { confirmedFact, PATIENTLY, recordOn, untilConsensus, writeFact } from "./record-commands.js";
import { labParent } from "./requirements.js";

const NODES = { alpha: "10.10.180.11", bravo: "10.10.180.12" };
const BOTH = ["alpha", "bravo"] as const;
const [ADDRESS, SPARE] = ["10.10.180.220", "10.10.180.230"];
const ETCD = `http://${CLIENT}:2379`;
const STATE = "/var/lib/systole";
const LONG = { timeout: 240_000 };

const SYSTOLE_YAML = `policy: placement
timings: { keepalive: 200ms, deadtime: 3s, initdead: 6s }
nodes: { alpha: { address: ${NODES.alpha} }, bravo: { address: ${NODES.bravo} } }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
plugins:
  - use: quorum-etcd
    with: { cluster: shop, endpoints: ["${ETCD}"], ttlSeconds: 4, onlyVoter: { secret: { file: /etc/ha.d/record.secret } } }
quorum: [etcd]
groups:
  web: { resources: [${ADDRESS}/24/eth0] }
  spare: { resources: [${SPARE}/24/eth0] }
`;
const secretFile = (text: string) => ({ path: "/etc/ha.d/record.secret", text, mode: 0o600 });
const SECRET = secretFile("the secret with which this test encrypts its record\n");
const FILES = [
  { path: "/etc/ha.d/systole.yaml", text: SYSTOLE_YAML },
  { path: "/etc/ha.d/cluster.key", text: "a-key-of-this-test\n", mode: 0o600 },
  SECRET,
];

let lab: PlacementLab<keyof typeof NODES>;
let data: string;

function startEtcd(): void {
  const urls = ["--listen-client-urls", ETCD, "--advertise-client-urls", ETCD];
  lab.client.spawn(["etcd", "--data-dir", data, ...urls], ["ignore", "ignore", "ignore"]);
}

async function restartWithoutState(secret = SECRET): Promise<void> {
  for (const name of BOTH) await lab.cutPower(name);
  for (const name of BOTH) {
    const node = lab.node(name);
    for (const file of readdirSync(node.outside(STATE))) node.remove(join(STATE, file));
    node.write([secret]);
    await lab.restorePower(name);
  }
}

describe.runIf(HAS_ETCD)("with etcd as the only voter", () => {
  describeInLab("the record", () => {
    beforeAll(async () => {
      data = mkdtempSync(join(labParent(), "systole-etcd-"));
      lab = await PlacementLab.open({ nodes: NODES, files: FILES, held: [ADDRESS, SPARE] });
      startEtcd();
      for (const name of BOTH) await lab.node(name).start();
    }, LONG.timeout);
    afterAll(async () => {
      await lab.close();
      rmSync(data, { recursive: true });
    });

    it("passes between two nodes that do not meet, and is encrypted", LONG, async () => {
      await untilConsensus(lab, "alpha", ["etcd /systole/quorum/shop"]);
      await lab.systole("bravo", "disable", "spare");
      await lab.cutPower("bravo");
      await writeFact(lab, "alpha", "only-alpha");
      await lab.cutPower("alpha");
      await lab.restorePower("bravo");
      expect(await confirmedFact(lab, "bravo")).toBe("only-alpha");
      await lab.restorePower("alpha");
      expect(await confirmedFact(lab, "alpha")).toBe("only-alpha");
      const stored = readFileSync(join(data, "member/snap/db"));
      expect(["shop/register", "only-alpha"].map((text) => stored.includes(text))).toEqual([true, false]);
    });

    it("does not change while etcd is down, and the groups keep running", LONG, async () => {
      await expect.poll(() => lab.holdersOf(ADDRESS), PATIENTLY).toHaveLength(1);
      const holders = lab.holdersOf(ADDRESS);
      for (const { pid, commandLine } of lab.client.processes())
        if (commandLine.includes(data)) sendSignal(pid, "SIGKILL");
      expect([1, 124]).toContain(
        (await lab.run("alpha", "attributes", "set", "fact", "unsure", "--timeout", "5")).code,
      );
      expect((await lab.run("alpha", "record")).code).toBe(124);
      expect(lab.holdersOf(ADDRESS)).toEqual(holders);
      startEtcd();
      await writeFact(lab, "alpha", "last");
    });

    it("is not replaced by nodes with another secret", LONG, async () => {
      await restartWithoutState(secretFile("another secret, which is just as long as needed\n"));
      await expect
        .poll(async () => (await recordOn(lab, "alpha")).agreement, PATIENTLY)
        .toMatchObject({ problem: expect.stringContaining("secret") });
      expect((await lab.run("alpha", "attributes", "set", "fact", "wrong", "--timeout", "10")).code).not.toBe(
        0,
      );
    });

    it("survives the loss of the state of all nodes", LONG, async () => {
      await restartWithoutState();
      for (const name of BOTH) expect(await confirmedFact(lab, name)).toBe("last");
      await expect.poll(() => lab.holdersOf(ADDRESS), PATIENTLY).toHaveLength(1);
      for (const name of BOTH)
        expect(await lab.systole(name, "events", "--json")).not.toMatch(/resource\.started.*180\.230/);
      await lab.systole("bravo", "enable", "spare");
      expect(lab.holdersOf(SPARE)).toHaveLength(1);
    });
  });
});
