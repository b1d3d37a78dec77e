// examples/five-node with five real daemons, nginx and addresses. Groups move as its page says when two machines lose their power at once
// and when they return, `systole explain` gives the reason on each node, and requests of operators take effect.
// The nodes get the example's file, because that file is what is tested.
// @module-tag soak
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import type { StatusDocument } from "../lab-kit/daemon-status.js";
import { explained, expectInOrder, stepsOf } from "../lab-kit/explained.js";
import type { ViewFile } from "../lab-kit/host-view.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { yamlFiles, FIVE, WEB } from "../lab-kit/machine-files.js";
import { waitFor } from "../lab-kit/wait.js";

const EXAMPLE = fileURLToPath(new URL("../../../examples/five-node/", import.meta.url));
const NORTH: readonly string[] = ["alpha", "bravo"];
const DB = "10.10.180.30";
/** Five daemons and all their services, on a busy machine. */
const PATIENCE_MS = 60_000;
/** Longer than a monitor takes to notice that a service has ended. */
const UNWATCHED_MS = 12_000;

function example(name: string): string {
  return readFileSync(`${EXAMPLE}${name}`, "utf8");
}

function files(): readonly ViewFile[] {
  const service = example("service");
  return [
    // Five nodes share the processors of this machine, so a node that is silent for a moment is not dead.
    ...yamlFiles(example("systole.yaml").replace("preset: lan", "preset: vm")),
    { path: "/etc/nginx/nginx.conf", text: example("nginx.conf") },
    ...["store", "copy", "exporter"].map((name) => ({
      path: `/etc/ha.d/resource.d/${name}`,
      text: service,
      mode: 0o755,
    })),
  ];
}

describeInLab("examples/five-node", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await Lab.withFiles({ nodes: FIVE, files: files() });
  });
  afterAll(() => lab.close());

  /** `db alpha, web delta, …`, as one node sees it; `metrics` with every node that runs it. */
  function places({ groups }: StatusDocument): string {
    const keys = [...new Set(groups.map(({ key }) => key.replace(/@.*/, "")))];
    return keys
      .map((key) => {
        const own = groups.filter((group) => group.key === key || group.key.startsWith(`${key}@`));
        const running = own.filter(({ owner, resources }) => owner !== null && resources.every(({ state }) => state === "started")); // prettier-ignore
        return [key, ...running.map(({ owner }) => owner)].join(" ");
      })
      .join(", ");
  }

  const settled = (expected: string, living: readonly string[]): Promise<void> =>
    lab.settled(expected, living, places);

  async function shopPage(): Promise<string> {
    const answer = await lab.client.run(["curl", "-si", "-m", "3", `http://${WEB}/`]);
    const served = /^Served-By: (\w+)/im.exec(answer.stdout)?.[1];
    return `${served ?? "no node"}: ${answer.stdout.trim().split("\n").at(-1) ?? ""}`;
  }

  it("every node accepts the file, and each group starts on the first node that it prefers", async () => {
    expect(await resultOf(lab.node("alpha"), ["check"])).toMatchObject({ code: 0, ok: true, problems: [] });
    await lab.start();
    await settled(`db alpha, web delta, copy charlie, metrics ${FIVE.join(" ")}`, FIVE);
    expect(await shopPage()).toBe("delta: the data is on alpha");
  });

  it("two machines lose their power: their groups move, and `systole explain` gives the reason", async () => {
    await Promise.all(NORTH.map((name) => lab.inject({ kind: "power-off", node: name })));
    const living = FIVE.filter((name) => !NORTH.includes(name));
    await settled("db charlie, web delta, copy echo, metrics charlie delta echo", living);
    expect(await shopPage()).toBe("delta: the data is on charlie");
    expect([lab.holdersOf(DB), lab.holdersOf(WEB)]).toEqual([["charlie"], ["delta"]]);
    expectInOrder(
      await explained(lab, "charlie", "db"),
      { event: "node.changed", node: "alpha", to: "dead" },
      { group: "db", cause: "node-lost", about: expect.arrayContaining(["alpha", "charlie"]) },
      { event: "resource.started", resource: "store" },
    );
    expectInOrder(
      await explained(lab, "delta", "web"),
      { group: "web", state: "stopping", cause: "start-order", about: expect.arrayContaining(["db"]) },
      { event: "resource.started", resource: "nginx" },
    );
  });

  it("the two machines return: groups stay where they are, and the clone runs on every node again", async () => {
    await Promise.all(NORTH.map((name) => lab.inject({ kind: "start", node: name })));
    await settled(`db charlie, web delta, copy echo, metrics ${FIVE.join(" ")}`, FIVE);
    expect(stepsOf(await explained(lab, "charlie", "alpha"))).toContainEqual(
      expect.objectContaining({ event: "node.changed", node: "alpha", to: "active" }),
    );
  });

  it("an operator moves a group from any node, and the groups that depend on it follow", async () => {
    expect(await resultOf(lab.node("echo"), ["move", "db", "alpha"])).toMatchObject({
      code: 0,
      reason: expect.stringContaining("alpha"),
    });
    await settled(`db alpha, web delta, copy echo, metrics ${FIVE.join(" ")}`, FIVE);
    expect(await shopPage()).toBe("delta: the data is on alpha");
    expectInOrder(await explained(lab, "alpha", "db"), { group: "db", owner: "alpha", cause: "operator" });
  });

  it("a node in standby gives up its groups, and gets them back when it is online", async () => {
    await lab.systole("echo", "node", "standby", "delta");
    expect((await lab.status("bravo"))?.alerts).toContainEqual(
      expect.objectContaining({
        name: "node-standby",
        about: ["delta"],
        advice: expect.stringContaining("`systole node online delta`"),
      }),
    );
    await settled("db alpha, web charlie, copy echo, metrics alpha bravo charlie echo", FIVE);
    expect(await shopPage()).toBe("charlie: the data is on alpha");
    await lab.systole("delta", "node", "online", "delta");
    await settled(`db alpha, web delta, copy echo, metrics ${FIVE.join(" ")}`, FIVE);
  });

  it("a group keeps away from a node from which it is banned, until `systole clear`", async () => {
    await lab.systole("alpha", "ban", "copy");
    await settled(`db alpha, web delta, copy charlie, metrics ${FIVE.join(" ")}`, FIVE);
    await lab.systole("bravo", "maintenance", "on", "copy");
    await lab.systole("bravo", "maintenance", "off");
    await lab.systole("charlie", "clear");
    await settled(`db alpha, web delta, copy charlie, metrics ${FIVE.join(" ")}`, FIVE);
    const { modes, maintenance, wishes, disabled = [] } = (await lab.status("delta"))?.record ?? {};
    expect([modes, maintenance, wishes, disabled]).toEqual([{}, [], [], []]);
  });

  it("a service that fails in maintenance is restarted on the same node when the maintenance ends", async () => {
    const copy = (): string => lab.node("charlie").read("/run/copy.pid").trim();
    const others = (): string =>
      ["store", "exporter"].map((one) => lab.node("alpha").read(`/run/${one}.pid`)).join();
    const [before, around] = [copy(), others()];
    await lab.systole("bravo", "maintenance", "on");
    await lab.node("charlie").host.must(["kill", "-9", before]);
    await new Promise((resolve) => setTimeout(resolve, UNWATCHED_MS));
    expect([copy(), others()]).toEqual([before, around]);
    await lab.systole("echo", "maintenance", "off");
    await waitFor("copy to run again", () => copy() !== before, { timeoutMs: PATIENCE_MS, everyMs: 50 });
    await settled(`db alpha, web delta, copy charlie, metrics ${FIVE.join(" ")}`, FIVE);
    expect(others()).toBe(around);
  });
});
