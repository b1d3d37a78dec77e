// A cluster loses its active node, gets it back, and moves a group for an operator. `systole explain` on the other node shows cause and
// effect, `systole events` follows it all, and a restart of the daemon loses nothing.
import { afterAll, beforeAll, expect, it } from "vitest";
import { CLUSTER_ADDRESS } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, PATIENCE_MS, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { waitFor } from "../lab-kit/wait.js";

describeInLab("systole explain", () => {
  let lab: Lab;
  const followed: string[] = [];
  let endFollowing: () => void;

  beforeAll(async () => {
    lab = await openPair({ variant: { deadtimeSeconds: 3, initdeadSeconds: 6 } });
    await lab.start();
    await settledOn(lab, "master");
    await joined(lab, "cluster1");
    endFollowing = follow();
  });
  afterAll(async () => {
    endFollowing();
    await lab.close();
  });

  /** Runs `systole events --follow` on cluster1 and collects the names of the events. Returns a function that ends it. */
  function follow(): () => void {
    const since = new Date().toISOString();
    const command = [
      process.execPath,
      LAUNCHER,
      "events",
      "--follow",
      "--since",
      since,
      "--node",
      "cluster1",
      "--json",
    ];
    const child = lab.node("cluster1").host.spawn(command, ["ignore", "pipe", "ignore"]);
    let text = "";
    child.stdout?.on("data", (bytes: Buffer) => {
      text += bytes.toString();
      const lines = text.split("\n");
      text = lines.pop() ?? "";
      followed.push(...lines.map((line) => (JSON.parse(line) as { name: string }).name));
    });
    return () => child.kill("SIGKILL");
  }

  const explain = (name: string, ...more: readonly string[]): Promise<string> =>
    lab.systole("cluster1", "explain", name, ...more);
  async function explains(name: string, chain: RegExp): Promise<void> {
    let text = "";
    const isExplained = async (): Promise<boolean> => {
      text = await explain(name);
      return chain.test(text.replaceAll(/\s+/g, " "));
    };
    await waitFor(`a story like ${String(chain)}`, isExplained, {
      timeoutMs: PATIENCE_MS,
      everyMs: 200,
      describe: () => text,
    });
  }

  it("shows how the active node's death led to a takeover, and how long the group was not served", async () => {
    await lab.inject({ kind: "power-off", node: "master" });
    await lab.until("cluster1 to serve", () => lab.holders.now().join() === "cluster1");
    await explains(
      CLUSTER_ADDRESS,
      /master is heard for the last time[^]*cluster1 declares master dead[^]*cluster1 claims 10\.10\.180\.220\S*: master is dead[^]*has started nginx \(\d+\.\d\ds\)[^]*was not served for \d+\.\d\ds, as seen by cluster1/,
    );
    expect(await explain("nginx")).toContain("This shows only what cluster1 saw");
    expect(await explain("master")).toContain("claims 10.10.180.220");
    await lab.until("the follower to have heard it", () => followed.includes("resource.started"));
    expect(followed.indexOf("node.changed")).toBeLessThan(followed.indexOf("group.claimed"));
    expect(followed.indexOf("group.claimed")).toBeLessThan(followed.indexOf("resource.started"));
  });

  it("shows the same history after the daemon has restarted, and why the group returned to its home node", async () => {
    const moment = new Date().toISOString();
    await lab.inject({ kind: "start", node: "master" });
    await settledOn(lab, "master");
    await explains("nginx", /gives 10\.10\.180\.220\S* to master[^]*started on master[^]*has stopped nginx/);
    await lab.node("cluster1").stop();
    expect(await explain("nginx", "--at", moment)).toMatch(
      /started on cluster1[^]*declares master dead[^]*has started nginx/,
    );
    await lab.node("cluster1").start();
    await settledOn(lab, "master");
    await lab.until(
      "the follower to have found the new daemon",
      () => followed.lastIndexOf("daemon.configured") > followed.indexOf("daemon.stopped"),
    );
  });

  it("shows that an operator moved a group and restarted a resource", async () => {
    await joined(lab, "cluster1");
    expect(await lab.systole("cluster1", "move", "nginx", "cluster1")).toContain("runs on cluster1");
    await explains(
      "nginx",
      /receives an operator's command: move \S+ cluster1[^]*claims 10\.10\.180\.220[^]*has started nginx/,
    );
    expect(JSON.parse(await lab.systole("cluster1", "restart", "nginx", "--json"))).toMatchObject({
      ok: true,
      reason: "nginx was restarted",
    });
    await explains(
      "nginx",
      /command: restart nginx[^]*restarts nginx[^]*has stopped nginx[^]*has started nginx/,
    );
    expect(lab.holders.now()).toEqual(["cluster1"]);
  });
});
