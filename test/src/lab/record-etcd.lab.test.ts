// A real etcd as the only voter: the record lives there.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { HAS_ETCD } from "@systole/witness/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CLIENT } from "../lab-kit/cluster-files.js";
import { sendSignal } from "../lab-kit/host.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO } from "../lab-kit/machine-files.js";
import { confirmedFact, PATIENTLY, recordOn, untilConsensus, writeFact } from "../lab-kit/record-commands.js";

const [ADDRESS, SPARE] = ["10.10.180.220", "10.10.180.230"];
const ETCD = `http://${CLIENT}:2379`;
const LONG = { timeout: 240_000 };

const SETTINGS = `timings: { keepalive: 200ms, deadtime: 3s, initdead: 6s }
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

let lab: Lab;
let data: string;

function startEtcd(): void {
  const urls = ["--listen-client-urls", ETCD, "--advertise-client-urls", ETCD];
  lab.client.spawn(["etcd", "--data-dir", data, ...urls], ["ignore", "ignore", "ignore"]);
}

async function restartWithoutState(secret = SECRET): Promise<void> {
  for (const name of TWO) await lab.inject({ kind: "power-off", node: name });
  for (const name of TWO) {
    await lab.inject({ kind: "lose-disk", node: name });
    lab.node(name).write([secret]);
    await lab.inject({ kind: "start", node: name });
  }
}

describe.runIf(HAS_ETCD)("with etcd as the only voter", () => {
  describeInLab("the record", () => {
    beforeAll(async () => {
      lab = await Lab.withFiles({ nodes: TWO, files: [SECRET] });
      data = join(lab.directory, "etcd");
      startEtcd();
      await formCluster(lab, { settings: SETTINGS });
    }, LONG.timeout);
    afterAll(() => lab.close());

    it("passes between two nodes that do not meet, and is encrypted", LONG, async () => {
      await untilConsensus(lab, "alpha", ["etcd /systole/quorum/shop"]);
      await lab.systole("bravo", "disable", "spare");
      await lab.inject({ kind: "power-off", node: "bravo" });
      await writeFact(lab, "alpha", "only-alpha");
      await lab.inject({ kind: "power-off", node: "alpha" });
      await lab.inject({ kind: "start", node: "bravo" });
      expect(await confirmedFact(lab, "bravo")).toBe("only-alpha");
      await lab.inject({ kind: "start", node: "alpha" });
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
      for (const name of TWO) expect(await confirmedFact(lab, name)).toBe("last");
      await expect.poll(() => lab.holdersOf(ADDRESS), PATIENTLY).toHaveLength(1);
      for (const name of TWO)
        expect(await lab.systole(name, "events", "--json")).not.toMatch(/resource\.started.*180\.230/);
      await lab.systole("bravo", "enable", "spare");
      expect(lab.holdersOf(SPARE)).toHaveLength(1);
    });
  });
});
