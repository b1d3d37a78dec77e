// A cluster loses its active node, gets it back, and moves a group for an operator. `systole explain` on the other node shows cause and
// effect, `systole events` follows it all, and a restart of the daemon loses nothing.
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { CLUSTER_ADDRESS } from "../lab-kit/cluster-files.js";
import { explained, expectInOrder, type Explanation, type Step } from "../lab-kit/explained.js";
import { describeInLab, joined, PATIENCE_MS, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import { LAUNCHER } from "../lab-kit/programs.js";

const GROUP = expect.stringContaining(CLUSTER_ADDRESS);
const DEAD = { on: "cluster1", event: "node.changed", node: "master", to: "dead" };
const CLAIMED = { on: "cluster1", event: "group.claimed", group: GROUP, owner: "cluster1" };
const STARTED = { event: "resource.started", resource: "nginx", tookMs: expect.any(Number) };
const STOPPED = { event: "resource.stopped", resource: "nginx" };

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

  const explain = (...args: readonly string[]): Promise<Explanation> => explained(lab, "cluster1", ...args);
  /** Waits until the story has these steps. */
  function explains(name: string, ...steps: readonly Step[]): Promise<Explanation> {
    const look = async (): Promise<Explanation> => {
      const explanation = await explain(name);
      expectInOrder(explanation, ...steps);
      return explanation;
    };
    return vi.waitFor(look, { timeout: PATIENCE_MS, interval: 200 });
  }

  it("shows how the active node's death led to a takeover, and how long the group was not served", async () => {
    await lab.inject({ kind: "power-off", node: "master" });
    await lab.until("cluster1 to serve", () => lab.holders.now().join() === "cluster1");
    const { stories } = await explains(
      CLUSTER_ADDRESS,
      { ...DEAD, silentMs: expect.any(Number) },
      { ...CLAIMED, cause: "node-lost", about: ["master"] },
      STARTED,
    );
    expect(stories.at(-1)?.unserved).toEqual([{ group: GROUP, ms: expect.any(Number) }]);
    expect(await explain("nginx")).toMatchObject({ seenBy: ["cluster1"], notAsked: ["master"] });
    expectInOrder(await explain("master"), CLAIMED);
    await lab.until("the follower to have heard it", () => followed.includes("resource.started"));
    expect(followed.indexOf("node.changed")).toBeLessThan(followed.indexOf("group.claimed"));
    expect(followed.indexOf("group.claimed")).toBeLessThan(followed.indexOf("resource.started"));
  });

  it("shows the same history after the daemon has restarted, and why the group returned to its home node", async () => {
    const moment = new Date().toISOString();
    await lab.inject({ kind: "start", node: "master" });
    await settledOn(lab, "master");
    await explains(
      "nginx",
      { event: "group.claimed", group: GROUP, owner: "master" },
      { owner: "master", state: "started" },
      STOPPED,
    );
    await lab.node("cluster1").stop();
    const then = await explain("nginx", "--at", moment);
    expect(then).toMatchObject({ stands: expect.stringContaining("started on cluster1") });
    expectInOrder(then, DEAD, STARTED);
    await lab.node("cluster1").start();
    await settledOn(lab, "master");
    await lab.until(
      "the follower to have found the new daemon",
      () => followed.lastIndexOf("daemon.configured") > followed.indexOf("daemon.stopped"),
    );
  });

  it("shows that an operator moved a group and restarted a resource", async () => {
    await joined(lab, "cluster1");
    const ask = (...args: readonly string[]) => resultOf(lab.node("cluster1"), args);
    expect(await ask("move", "nginx", "cluster1")).toMatchObject({ code: 0, ok: true });
    expect((await lab.status("cluster1"))?.groups).toMatchObject([{ owner: "cluster1" }]);
    await explains("nginx", { event: "operator.requested", kind: "move", to: "cluster1" }, CLAIMED, STARTED);
    expect(await ask("restart", "nginx")).toMatchObject({ code: 0, ok: true });
    await explains(
      "nginx",
      { event: "operator.requested", kind: "restart", name: "nginx" },
      { event: "group.restarted", resource: "nginx" },
      STOPPED,
      STARTED,
    );
    expect(lab.holders.now()).toEqual(["cluster1"]);
  });
});
