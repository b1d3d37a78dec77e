// examples/five-node with five real daemons, nginx and addresses. Groups move as its page says when two machines lose their power at once
// and when they return, `systole explain` gives the reason on each node, and requests of operators take effect.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { StatusDocument } from "./daemon-status.js";
import type { ViewFile } from "./host-view.js";
import { describeInLab } from "./in-lab.js";
import { PlacementLab } from "./placement-lab.js";
import { waitFor } from "./wait.js";

const EXAMPLE = fileURLToPath(new URL("../../../examples/five-node/", import.meta.url));
const NODES = {
  alpha: "10.10.180.11",
  bravo: "10.10.180.12",
  charlie: "10.10.180.13",
  delta: "10.10.180.14",
  echo: "10.10.180.15",
};
type Name = keyof typeof NODES;
const ALL = Object.keys(NODES) as Name[];
const NORTH: readonly Name[] = ["alpha", "bravo"];
const WEB = "10.10.180.20";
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
    { path: "/etc/ha.d/systole.yaml", text: example("systole.yaml").replace("preset: lan", "preset: vm") },
    { path: "/etc/ha.d/cluster.key", text: "a-key-of-this-test\n", mode: 0o600 },
    { path: "/etc/nginx/nginx.conf", text: example("nginx.conf") },
    ...["store", "copy", "exporter"].map((name) => ({
      path: `/etc/ha.d/resource.d/${name}`,
      text: service,
      mode: 0o755,
    })),
  ];
}

describeInLab("examples/five-node", () => {
  let lab: PlacementLab<Name>;

  beforeAll(async () => {
    lab = await PlacementLab.open({ nodes: NODES, files: files(), held: [WEB, DB] });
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

  const settled = (expected: string, living: readonly Name[]): Promise<void> =>
    lab.settled(expected, living, places);

  async function shopPage(): Promise<string> {
    const answer = await lab.client.run(["curl", "-si", "-m", "3", `http://${WEB}/`]);
    const served = /^Served-By: (\w+)/im.exec(answer.stdout)?.[1];
    return `${served ?? "no node"}: ${answer.stdout.trim().split("\n").at(-1) ?? ""}`;
  }

  it("every node accepts the file, and each group starts on the first node that it prefers", async () => {
    expect(await lab.systole("alpha", "check")).toContain("is good: 0 errors, 0 warnings");
    await Promise.all(ALL.map((name) => lab.node(name).start()));
    await settled(`db alpha, web delta, copy charlie, metrics ${ALL.join(" ")}`, ALL);
    expect(await shopPage()).toBe("delta: the data is on alpha");
  });

  it("two machines lose their power: their groups move, and `systole explain` gives the reason", async () => {
    await Promise.all(NORTH.map((name) => lab.cutPower(name)));
    const living = ALL.filter((name) => !NORTH.includes(name));
    await settled("db charlie, web delta, copy echo, metrics charlie delta echo", living);
    expect(await shopPage()).toBe("delta: the data is on charlie");
    expect([lab.holdersOf(DB), lab.holdersOf(WEB)]).toEqual([["charlie"], ["delta"]]);
    expect(await lab.systole("charlie", "explain", "db")).toMatch(
      /declares alpha dead[^]*db: alpha was lost; charlie has[^]*has started store/,
    );
    expect(await lab.systole("delta", "explain", "web")).toMatch(
      /stops web: it starts only after db[^]*started nginx/,
    );
  });

  it("the two machines return: groups stay where they are, and the clone runs on every node again", async () => {
    await Promise.all(NORTH.map((name) => lab.restorePower(name)));
    await settled(`db charlie, web delta, copy echo, metrics ${ALL.join(" ")}`, ALL);
    expect(await lab.systole("charlie", "explain", "alpha")).toMatch(/hears alpha, which is active/);
  });

  it("an operator moves a group from any node, and the groups that depend on it follow", async () => {
    expect(await lab.systole("echo", "move", "db", "alpha")).toContain("alpha");
    await settled(`db alpha, web delta, copy echo, metrics ${ALL.join(" ")}`, ALL);
    expect(await shopPage()).toBe("delta: the data is on alpha");
    expect(await lab.systole("alpha", "explain", "db")).toMatch(/an operator moved it to alpha/);
  });

  it("a node in standby gives up its groups, and gets them back when it is online", async () => {
    await lab.systole("echo", "node", "standby", "delta");
    expect(await lab.systole("bravo", "status")).toContain("`systole node online delta` ends that");
    await settled("db alpha, web charlie, copy echo, metrics alpha bravo charlie echo", ALL);
    expect(await shopPage()).toBe("charlie: the data is on alpha");
    await lab.systole("delta", "node", "online", "delta");
    await settled(`db alpha, web delta, copy echo, metrics ${ALL.join(" ")}`, ALL);
  });

  it("a group keeps away from a node from which it is banned, until `systole clear`", async () => {
    await lab.systole("alpha", "ban", "copy");
    await settled(`db alpha, web delta, copy charlie, metrics ${ALL.join(" ")}`, ALL);
    await lab.systole("bravo", "maintenance", "on", "copy");
    await lab.systole("bravo", "maintenance", "off");
    await lab.systole("charlie", "clear");
    await settled(`db alpha, web delta, copy charlie, metrics ${ALL.join(" ")}`, ALL);
    expect(await lab.systole("delta", "status")).not.toContain("ends that");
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
    await settled(`db alpha, web delta, copy charlie, metrics ${ALL.join(" ")}`, ALL);
    expect(others()).toBe(around);
  });
});
