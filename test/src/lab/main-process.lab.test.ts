// The end of a service's main process is noticed without a monitor, whichever process that is by now.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { CLUSTER_ADDRESS } from "../lab-kit/cluster-files.js";
import { haproxyFile, startBackEnd } from "../lab-kit/haproxy.js";
import { type HostProcess, sendSignal } from "../lab-kit/host.js";
import { describeInLab, joined, PATIENCE_MS, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";

const PATIENTLY = { timeout: PATIENCE_MS, interval: 50 };
const RARELY = { path: "/etc/ha.d/systole.yaml", text: "defaults: { monitor: { every: 1h } }\n" };

/** Shell commands that replace the main process, as for a new binary. */
const UPGRADES = {
  nginx: `old=$(cat /run/nginx.pid); kill -USR2 $old
for _ in $(seq 200); do [ -s /run/nginx.pid.oldbin -a -s /run/nginx.pid ] && break; sleep 0.05; done; kill -QUIT $old`,
  haproxy: "haproxy -W -D -f /etc/haproxy/haproxy.cfg -p /run/haproxy.pid -sf $(cat /run/haproxy.pid)",
};

for (const service of ["nginx", "haproxy"] as const)
  describeInLab(`the main process of ${service}`, () => {
    let lab: Lab;

    function mains(): readonly HostProcess[] {
      const all = lab
        .node("master")
        .host.processes()
        .filter(({ program, state }) => program === service && state !== "Z");
      return all.filter(({ parentPid }) => !all.some(({ pid }) => pid === parentPid));
    }
    const pids = (): readonly number[] => mains().map(({ pid }) => pid);
    const count = (event: string): number => lab.node("master").logTail(1000).split(` ${event} `).length - 1;

    async function isRestartedAfterKill(): Promise<boolean> {
      const before = count("resource.recovered");
      for (const pid of pids()) sendSignal(pid, "SIGKILL");
      await expect.poll(() => count("resource.recovered"), PATIENTLY).toBeGreaterThan(before);
      await settledOn(lab, "master");
      await lab.systole("master", "cleanup");
      return count("resource.recovered") === before + 1;
    }

    beforeAll(async () => {
      lab = await openPair({
        variant: {
          resources: `${CLUSTER_ADDRESS}/24/eth0:0 ${service}`,
          deadtimeSeconds: 5,
          initdeadSeconds: 10,
        },
        files: { master: [RARELY, haproxyFile("master")], cluster1: [RARELY, haproxyFile("cluster1")] },
      });
      if (service === "haproxy") await startBackEnd(lab.client);
      await Promise.all(lab.nodes.map((node) => node.start()));
      await settledOn(lab, "master");
    });
    afterAll(() => lab.close());

    it("is watched after a start, and after a restart", async () => {
      expect(await isRestartedAfterKill()).toBe(true);
      expect(await isRestartedAfterKill()).toBe(true);
    });

    it("may be replaced by an upgrade, and its successor is watched", async () => {
      const [[old], failures] = [pids(), count("resource.failed")];
      await lab.node("master").host.must(["sh", "-c", UPGRADES[service]]);
      await expect.poll(pids, PATIENTLY).not.toContain(old);
      await settledOn(lab, "master");
      expect(count("resource.failed")).toBe(failures);
      expect(await isRestartedAfterKill()).toBe(true);
    });

    it("is watched by the next daemon", async () => {
      await lab.systole("master", "restart-daemon");
      await joined(lab, "master");
      expect(await isRestartedAfterKill()).toBe(true);
    });

    it("may end by a restart that an operator asks for", async () => {
      const failures = count("resource.failed");
      await lab.systole("master", "restart", service);
      await settledOn(lab, "master");
      expect(count("resource.failed")).toBe(failures);
      expect(await isRestartedAfterKill()).toBe(true);
    });
  });
