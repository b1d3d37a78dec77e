// Services that fail on a healthy node: restarted on the same node, or taken over by the other one. With LAB_FIGURES=FILE the gaps that
// clients saw are written there, as rows of a table.
import { appendFileSync } from "node:fs";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { activeNode, runAct, type ActResult } from "../lab-kit/acts.js";
import { nginxConf } from "../lab-kit/cluster-files.js";
import { sendSignal, type HostProcess } from "../lab-kit/host.js";
import { describeInLab, PATIENCE_MS, settledOn, statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import { waitFor } from "../lab-kit/wait.js";

/** Monitored often, to keep the tests short; everything else has its default. */
const SYSTOLE_YAML = {
  path: "/etc/ha.d/systole.yaml",
  text: "defaults:\n  monitor: { every: 500ms }\n  timeouts: { monitor: 2s }\n",
};
const NGINX_CONF = "/etc/nginx/nginx.conf";
/** Takes the port as soon as it is free, and answers no request. It gets its name at its first attempt, because nginx restarts faster than Node.js starts. */
const INTRUDER = `
const { createServer } = require("node:net");
const wait = () => ((process.title = "intruder"), setTimeout(take, 1));
const take = () => createServer((socket) => socket.destroy()).on("error", wait).listen(80, "0.0.0.0");
take();`;

describeInLab("a service that fails", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openPair({ files: [SYSTOLE_YAML] });
    await lab.start();
    await settledOn(lab, "master");
  });

  const nginx = (): HostProcess[] => lab.node("master").nginx();

  const endNginx = (): void => {
    for (const { pid } of nginx()) sendSignal(pid, "SIGKILL");
  };

  /** How often the group has failed on master, as cluster1 sees it. */
  async function failures(): Promise<number> {
    const { groups } = await statusOf(lab, "cluster1");
    return groups[0]?.failures?.find(({ node }) => node === "master")?.count ?? 0;
  }

  const isCounted = async (): Promise<boolean> => (await failures()) > 0;

  /** Causes a failure on master. Resolves when cluster1 counts it and `expected` serves. */
  async function fail(
    title: string,
    expected: "master" | "cluster1",
    perform: () => void | Promise<void>,
  ): Promise<ActResult> {
    expect(activeNode(lab)).toBe("master");
    const act = {
      id: "harm",
      title,
      expected: () => expected,
      perform: async () => {
        await perform();
        await waitFor("the failure to be noticed", isCounted, {
          timeoutMs: PATIENCE_MS,
          everyMs: 50,
          describe: () => lab.node("master").logTail(),
        });
      },
    };
    const result = await runAct(lab, act, { timeoutMs: PATIENCE_MS });
    const file = process.env.LAB_FIGURES;
    if (file !== undefined)
      appendFileSync(file, `| ${title} | ${expected} | ${String(result.longestGapMs)} |\n`);
    return result;
  }

  it("every process of nginx frozen: restarted on the same node", async () => {
    const result = await fail("nginx deadlocked (SIGSTOP)", "master", () => {
      for (const { pid } of nginx()) sendSignal(pid, "SIGSTOP");
    });
    expect(result.reason).toBeUndefined();
  });

  it("a restart fails because of a broken configuration: the other node serves", async () => {
    const result = await fail("a broken configuration, then a kill", "cluster1", () => {
      lab.node("master").write([{ path: NGINX_CONF, text: "events {}\nhttp { serve }\n" }]);
      endNginx();
    });
    expect(result.reason).toBeUndefined();
    lab.node("master").write([{ path: NGINX_CONF, text: nginxConf() }]);
  });

  it("no space left for nginx's files: the other node serves", async () => {
    const { host } = lab.node("master");
    // The only inode is the directory itself.
    const mount = ["mount", "-t", "tmpfs", "-o", "size=4k,nr_inodes=1", "none", "/var/log/nginx"];
    const result = await fail("a full disk, then a kill", "cluster1", async () => {
      await host.must(mount);
      endNginx();
    });
    expect(result.reason).toBeUndefined();
    await host.must(["umount", "/var/log/nginx"]);
  });

  it("the port taken by another program: the other node serves", async () => {
    const { host } = lab.node("master");
    const intruder = host.spawn([process.execPath, "-e", INTRUDER], "ignore");
    try {
      await waitFor("the intruder to lie in wait", () => host.processes().some(isIntruder), {
        timeoutMs: 10_000,
      });
      const result = await fail("the port taken by another program", "cluster1", endNginx);
      expect(host.processes().filter(isIntruder)).toHaveLength(1);
      expect(result.reason).toBeUndefined();
    } finally {
      for (const { pid } of host.processes().filter(isIntruder)) sendSignal(pid, "SIGKILL");
      intruder.kill("SIGKILL");
    }
  });

  /** Cleans up the failures, as operators do after a repair, and moves the group home. */
  afterEach(async () => {
    await lab.systole("cluster1", "cleanup");
    await waitFor("the failures to be forgotten", async () => (await failures()) === 0, {
      timeoutMs: PATIENCE_MS,
      everyMs: 50,
    });
    // A group that an obstacle has kept away is already on its way, so there may be no holder just now.
    await lab.systole("master", "takeover");
    await settledOn(lab, "master");
  });

  afterAll(() => lab.close());
});

function isIntruder({ commandLine }: HostProcess): boolean {
  return commandLine.startsWith("intruder");
}
