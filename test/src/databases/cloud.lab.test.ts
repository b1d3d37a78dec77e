// PostgreSQL behind an address that a cloud's API moves.
// @module-tag soak
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { FLOATING_IP } from "../clouds/hetzner.js";
import { LabCloud } from "../clouds/lab-cloud.js";
import { hetznerIn } from "../clouds/lab-hetzner.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { monotonicMs } from "../lab-kit/wait.js";
import { NativeLab } from "./native-lab.js";

const LONG_MS = 400_000;

describeInLab("PostgreSQL in a cloud", () => {
  let native: NativeLab;
  let cloud: LabCloud;
  let sinceMs: number;
  const isSafe = async (node: string) => (await native.view(node))?.isFailoverSafe;
  const lacksApi = async (node: string) =>
    new RegExp(`${node}.*would not deliver`).test(
      (await native.lab.run("alpha", "status", "--check")).stdout,
    );

  beforeAll(async () => {
    native = await NativeLab.withMachines();
    cloud = new LabCloud(native.lab);
    const provider = await hetznerIn(cloud);
    await cloud.serve(provider);
    const init = [...provider.init, "--address", FLOATING_IP, "--service", "postgresql"];
    await formCluster(native.lab, { init });
    native.write(FLOATING_IP);
    await native.until("a safe failover", () => isSafe("alpha"));
    await native.writesAgain();
    sinceMs = monotonicMs();
  }, LONG_MS);
  afterAll(() => native.lab.close());

  afterEach(async ({ task }) => {
    await native.writesAgain();
    process.stdout.write(`${task.name}: no write for ${Math.round(native.longestGapMs(sinceMs))} ms\n`);
    expect(await native.lostRows(FLOATING_IP)).toEqual([]);
    sinceMs = monotonicMs();
  }, LONG_MS);

  it(
    "keeps its primary while the API is down, and says that a failover is not safe",
    async () => {
      const { term } = (await native.view("alpha")) ?? {};
      cloud.health = "down";
      expect((await native.lab.run("alpha", "move", "postgresql", "bravo")).code).toBe(1);
      expect((await native.lab.run("alpha", "node", "standby")).code).toBe(1);
      expect(await native.view("alpha")).toMatchObject({ primary: "alpha", term, isFailoverSafe: false });
      expect(await lacksApi("bravo")).toBe(true);
    },
    LONG_MS,
  );

  it(
    "switches over when the API is back",
    async () => {
      cloud.health = "good";
      await native.until("a safe failover", () => isSafe("alpha"));
      // One standby makes it safe, and each asks the API again at its own time.
      await native.until("bravo to reach the API", async () => !(await lacksApi("bravo")));
      await native.lab.systole("alpha", "move", "postgresql", "bravo");
      await native.writesAgain();
      expect(cloud.holderOf(FLOATING_IP)).toBe("bravo");
    },
    LONG_MS,
  );

  it(
    "fails over to the node that reaches the API",
    async () => {
      await native.lab.systole("alpha", "clear", "postgresql");
      await native.until("both standbys", async () =>
        (await native.view("bravo"))?.copies.every(({ mayLead }) => mayLead),
      );
      cloud.cutOff = "alpha";
      await native.lab.power.switchOff("bravo");
      await native.writesAgain();
      expect(cloud.holderOf(FLOATING_IP)).toBe("charlie");
    },
    LONG_MS,
  );
});
