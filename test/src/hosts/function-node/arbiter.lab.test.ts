// An arbiter joins a cluster of `init` and `join` from the folder that `systole arbiter init` writes, and stays a member through faults and changes.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { HolderLog } from "../../lab-kit/address-holders.js";
import { resultOf, startWitness } from "../../lab-kit/cluster-commands.js";
import { editConfiguration, joinCluster } from "../../lab-kit/init-and-join.js";
import { Lab } from "../../lab-kit/lab.js";
import { WEB } from "../../lab-kit/machine-files.js";
import { monotonicMs } from "../../lab-kit/wait.js";
import { workerdMissing } from "../workerd.js";
import { addArbiter, type Cloud, type DeployedArbiter } from "./deployed-arbiter.js";

const ADDRESS = WEB.replace(/\/.*/, "");
const PAIR = ["alpha", "bravo"];
const hasWorkerd = workerdMissing() === undefined || process.env["CI"] === "true";

let lab: Lab;
let arbiter: DeployedArbiter;
let holders: HolderLog;

function open(cloud: Cloud, prepare?: () => Promise<void>): void {
  beforeAll(async () => {
    lab = await Lab.open({ members: PAIR });
    holders = lab.watch(ADDRESS, 20);
    await prepare?.();
    arbiter = await addArbiter(lab, cloud);
  }, 300_000);
  afterAll(() => lab.close());
}

/** `systole status` reports no problem on any of these nodes, and the arbiter votes. */
async function healthy(names: readonly string[] = PAIR): Promise<void> {
  for (const name of names)
    await lab.until(`${name} to be healthy`, async () => {
      const { stable, alerts, agreement } = (await lab.status(name, { peers: true })) ?? {};
      return stable === true && alerts?.length === 0 && agreement?.voters.includes("arbiter");
    });
  await lab.until("exit code 0", async () => (await lab.run(names[0] ?? "", "status", "--check")).code === 0);
  expect(holders.timeWith((count) => count > 1, 0, monotonicMs())).toBe(0);
}

const heldBy = (name: string): Promise<unknown> =>
  lab.until(`${name} to have the address`, () => holders.now().join() === name);
const pairBy = (): readonly string[] => (holders.now()[0] === "alpha" ? PAIR : PAIR.toReversed());

function faults(): void {
  it("joins while the group keeps running, and the cluster has no problem", async () => {
    await healthy();
    expect(holders.timeWith((count) => count === 0, monotonicMs() - 3000, monotonicMs())).toBe(0);
    expect((await lab.status("bravo"))?.nodes.at(-1)).toMatchObject({ kind: "arbiter", frames: "sealed" });
  });

  it("lets the other node take over from an isolated one, and record a change", async () => {
    const [node = "", other = ""] = pairBy();
    await lab.inject({ kind: "isolate", node });
    await heldBy(other);
    expect((await lab.run(other, "move", "web", other)).code).toBe(0);
    await lab.inject({ kind: "mend" });
    await healthy();
    await lab.systole(node, "clear", "web");
  });

  it(
    "is missed but not needed while both nodes run, and goes on from its state",
    { tags: "soak" },
    async () => {
      const before = holders.now();
      arbiter.isDown = true;
      const isMissed = async (): Promise<boolean | undefined> =>
        (await lab.status("alpha"))?.nodes.some(({ name, state }) => name === "arbiter" && state === "dead");
      await lab.until("the arbiter to be missed", isMissed);
      expect((await lab.status("alpha"))?.alerts?.map(({ name }) => name)).toEqual(["arbiter-silent"]);
      await arbiter.restart();
      arbiter.isDown = false;
      await healthy();
      expect(holders.now()).toEqual(before);
    },
  );
}

describe("on Lambda", { timeout: 180_000 }, () => {
  open("lambda");
  faults();
});

describe("beside a witness", { timeout: 180_000, tags: "soak" }, () => {
  open("lambda", async () => {
    const { url, key } = await startWitness(lab, 10);
    const added = await resultOf(lab.node("alpha"), ["witness", "add", url, "--cluster", "shop"], key);
    expect(added).toMatchObject({ code: 0 });
  });
  faults();

  it("leaves its vote to the witness when it is deleted, and its key on no node", async () => {
    const keyFiles = async (): Promise<number> => {
      const lists = await Promise.all(PAIR.map((name) => lab.node(name).host.must(["ls", "/etc/ha.d"])));
      return lists.filter((list) => /arbiter-\w+\.key/.test(list)).length;
    };
    expect(await keyFiles()).toBe(2);
    await lab.systole("alpha", "node", "delete", "arbiter");
    await lab.until("the key to be deleted", async () => (await keyFiles()) === 0);
    await lab.until("the witness to vote", async () => {
      const { voters = [] } = (await lab.status("alpha"))?.agreement ?? {};
      return voters.length === 3 && !voters.includes("arbiter");
    });
  });
});

describe.runIf(hasWorkerd)("on Workers", { timeout: 300_000 }, () => {
  open("workers");
  faults();

  it("needs no deployment for other groups, timings and keys", { tags: "soak" }, async () => {
    editConfiguration(
      lab.node("bravo"),
      `groups: { web: { resources: [${WEB}] }, mail: { resources: [10.10.180.77/24] } }`,
    );
    await lab.systole("bravo", "apply");
    editConfiguration(lab.node("bravo"), "timings: { deadtime: 6s }");
    await lab.systole("bravo", "apply");
    await lab.systole("alpha", "keys", "rotate", "--all");
    await healthy();
    const [node = "", other = ""] = pairBy();
    await lab.inject({ kind: "power-off", node });
    await heldBy(other);
    expect((await lab.status(other))?.isolation?.rule).toBe("in-part");
    await lab.start([node]);
    await healthy();
  });

  it("is passed over by commands for all nodes", { tags: "soak" }, async () => {
    await lab.systole("alpha", "restart-daemon");
    await lab.systole("alpha", "update", "--", "true");
    const { stdout } = await lab.run("alpha", "doctor", "--json");
    expect(stdout).toContain("bravo");
    expect(stdout).not.toContain("arbiter");
    await healthy();
  });

  it("takes part in a simulation", { tags: "soak" }, async () => {
    const printed = await lab.systole("alpha", "simulate", "--cut", "alpha,bravo", "--json");
    const { acts } = JSON.parse(printed) as { acts: { groups: { servedBy: string[]; twiceMs: number }[] }[] };
    expect(acts[0]?.groups[0]).toMatchObject({ twiceMs: 0, servedBy: [expect.any(String)] });
  });

  it("hears a machine that joins later, and can be deleted", { tags: "soak" }, async () => {
    await joinCluster(lab, "charlie", "bravo");
    await healthy(lab.names);
    expect(await lab.systole("charlie", "node", "delete", "arbiter")).toContain("delete the function");
    await lab.settled("alpha bravo charlie", lab.names, ({ agreement, alerts = [] }) =>
      [...(agreement?.voters ?? []), ...alerts.map(({ text }) => text)].join(" "),
    );
  });
});
