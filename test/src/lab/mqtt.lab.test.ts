// An MQTT broker as the second medium: losing one of the two moves nothing, losing both moves the group. Forged messages at the broker move
// nothing either.
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { GATEWAY, NODE_NAMES, nodeFiles, type NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, PATIENCE_MS, runNamedAct, settledOn, statusOf } from "../lab-kit/in-lab.js";
import { HAS_BROKER, LabBroker } from "../lab-kit/lab-broker.js";
import type { Lab } from "../lab-kit/lab.js";
import { bothSee } from "../lab-kit/mixed-pair.js";
import { openPair } from "../lab-kit/pair.js";
import { monotonicMs, pause, waitFor } from "../lab-kit/wait.js";

const STRANGER = fileURLToPath(new URL("../../dist/lab-kit/broker-stranger.js", import.meta.url));
const BROKER = `mqtt:${GATEWAY}`;
const DEAD_MS = 1000;

const haCf = (node: NodeName): string =>
  `${nodeFiles(node, { autoFailback: "off" }).haCf}cluster lab\nmqtt mqtt://${GATEWAY}\n`;

describe.skipIf(!HAS_BROKER)("with mosquitto", () => {
  describeInLab("two nodes with a network and an MQTT broker", () => {
    let lab: Lab;
    let broker: LabBroker;
    let sinceMs = 0;
    const loggedBefore = { master: 0, cluster1: 0 };
    const logOf = (node: NodeName): string => lab.node(node).read("/var/log/daemon.log");

    beforeAll(async () => {
      const files = (node: NodeName) => [{ path: "/etc/ha.d/ha.cf", text: haCf(node) }];
      lab = await openPair({ files: { master: files("master"), cluster1: files("cluster1") } });
      broker = new LabBroker(lab.gateway, lab.directory);
      await broker.start();
      expect((await runNamedAct(lab, "cold-start")).reason).toBeUndefined();
      for (const node of NODE_NAMES) await joined(lab, node);
    });

    beforeEach(() => {
      sinceMs = monotonicMs();
      for (const node of NODE_NAMES) loggedBefore[node] = logOf(node).length;
    });

    /** By `systole status`. */
    const both = (link: string, state: string) => bothSee(lab, `active ${state}`, () => link);

    /** By the logs, which is cheaper than a command for each sample. */
    async function bothLogged(link: string, state: "up" | "dead"): Promise<void> {
      const pattern = new RegExp(`link\\.changed .*link=${link.replaceAll(".", "\\.")} to=(\\w+)`, "g");
      const lastOf = (node: NodeName): string | undefined => [...logOf(node).matchAll(pattern)].at(-1)?.[1];
      await waitFor(`${link} to be ${state}`, () => NODE_NAMES.every((node) => lastOf(node) === state), {
        timeoutMs: PATIENCE_MS,
        everyMs: 20,
      });
    }

    /** What went wrong since the test began: lost answers, a moved address, a node declared dead. */
    function problems(): readonly string[] {
      const gapMs = lab.answers.longestGap(sinceMs, monotonicMs());
      const givenUp = NODE_NAMES.filter((name) =>
        /node\.changed.* to=dead/.test(logOf(name).slice(loggedBefore[name])),
      );
      return [
        ...(lab.answers.since(sinceMs).length > 10 ? [] : ["the client has sent too few requests"]),
        ...(gapMs < DEAD_MS / 2 ? [] : [`no answer for ${gapMs} ms`]),
        ...(lab.holders.unchangedSinceMs() < sinceMs ? [] : ["the address moved"]),
        ...givenUp.map((name) => `${name} declared its peer dead`),
      ];
    }

    it("hear each other over both media", async () => {
      expect([await both("eth0", "up"), await both(BROKER, "up")]).toEqual(["active up", "active up"]);
    });

    it("move nothing when the broker is killed, and use it again when it is back", async () => {
      await broker.kill();
      await bothLogged(BROKER, "dead");
      await pause(DEAD_MS);
      await broker.start();
      await bothLogged(BROKER, "up");
      expect(problems()).toEqual([]);
    });

    it("move nothing when the broker stalls", async () => {
      broker.freeze();
      await bothLogged(BROKER, "dead");
      broker.thaw();
      await bothLogged(BROKER, "up");
      expect(problems()).toEqual([]);
    });

    it("get the broker's message about a crash at once, but declare the node dead only after deadtime", async () => {
      await bothLogged(BROKER, "up");
      const said = (event: RegExp) =>
        waitFor(String(event), () => event.test(logOf("master").slice(loggedBefore.master)), {
          timeoutMs: PATIENCE_MS,
          everyMs: 2,
        });
      const killedMs = monotonicMs();
      await lab.node("cluster1").killHard();
      await said(/link\.hinted/);
      const hintedMs = monotonicMs();
      await said(/node\.changed.* to=dead/);
      const deadMs = monotonicMs();
      expect(hintedMs).toBeLessThan(deadMs);
      // Some keepalives may have passed since the last message; the broker's message has not shortened the rest.
      expect(deadMs - killedMs).toBeGreaterThan(DEAD_MS / 2);
      expect(lab.holders.now()).toEqual(["master"]);
      await lab.node("cluster1").start();
      for (const node of NODE_NAMES) await joined(lab, node);
      const figures = `the will after ${Math.round(hintedMs - killedMs)} ms, the death after ${Math.round(deadMs - killedMs)} ms of deadtime ${DEAD_MS} ms`;
      process.stdout.write(`a killed daemon, as the other node hears of it through the broker: ${figures}\n`);
    });

    it("move nothing when the network between them fails, even while a stranger publishes forged messages", async () => {
      await lab.inject({ kind: "cut", left: "master", right: "cluster1" });
      await bothLogged("eth0", "dead");
      const topics = NODE_NAMES.map((node) => `systole/lab/${node}`);
      const stranger = lab.gateway.spawn(
        [process.execPath, STRANGER, GATEWAY, ...topics],
        ["ignore", "pipe", "inherit"],
      );
      if (stranger.stdout !== null) await once(stranger.stdout, "data");
      await pause(2 * DEAD_MS);
      const refused = (await statusOf(lab, "master")).counters.framesRefused;
      for (const one of lab.gateway.processes().filter(({ commandLine }) => commandLine.includes(STRANGER)))
        process.kill(one.pid);
      expect(logOf("master").slice(loggedBefore.master)).toContain("link.hinted");
      // Not signed, so refused before they are read.
      expect(Object.values(refused).reduce((sum, count) => sum + count, 0)).toBeGreaterThan(10);
      await both(BROKER, "up");
      expect(problems()).toEqual([]);
      await lab.inject({ kind: "mend" });
      // By status: the stranger's messages have used up the log's rate limit.
      await both("eth0", "up");
      expect(problems()).toEqual([]);
    });

    it("move the group when both media fail", async () => {
      await lab.inject({ kind: "isolate", node: "master" });
      expect(await settledOn(lab, "cluster1")).toBe("cluster1");
      await lab.inject({ kind: "mend" });
      for (const node of NODE_NAMES) await joined(lab, node);
      expect(lab.holders.now()).toEqual(["cluster1"]);
    });

    afterAll(() => lab.close());
  });
});
