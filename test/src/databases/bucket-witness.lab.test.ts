// PostgreSQL on two machines whose third vote is a bucket.
// @module-tag soak
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { parseDocument } from "yaml";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { cutsBetween } from "../lab-kit/faults.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { ENDPOINT, KEYS, startBucket } from "../lab-kit/lab-bucket.js";
import { TWO, YAML_FILE } from "../lab-kit/machine-files.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import type { Machine } from "./database.js";
import { NativeLab } from "./native-lab.js";

const LONG_MS = 400_000;

describeInLab("PostgreSQL on two machines and a bucket", () => {
  let native: NativeLab;
  let sinceMs: number;

  beforeAll(async () => {
    native = await NativeLab.open({ nodes: TWO });
    await startBucket(native.lab);
    const add = ["witness", "add", "s3://votes/db", "--endpoint", ENDPOINT];
    const { code, reason } = await resultOf(native.lab.node("alpha"), add, KEYS.write);
    expect({ code, reason }).toEqual({ code: 0, reason });
    native.write();
    await native.writesAgain();
  }, LONG_MS);
  afterAll(() => native.lab.close());

  afterEach(async ({ task }) => {
    await native.whole();
    await native.writesAgain();
    const figures = `${native.acknowledged.length} rows, no write for ${Math.round(native.longestGapMs(sinceMs))} ms`;
    process.stdout.write(`${task.name}: ${figures}\n`);
    expect(await native.lostRows()).toEqual([]);
  }, LONG_MS);

  async function untilSafe(): Promise<Machine> {
    const primary = await native.whole();
    await native.until("a safe failover", async () => (await native.view(primary.name))?.isFailoverSafe);
    sinceMs = monotonicMs();
    return primary;
  }

  it.each(["primary", "standby", "primary"])(
    "goes on without the %s",
    async (role) => {
      const { power, names } = native.lab;
      const primary = await untilSafe();
      const standby = names.find((name) => name !== primary.name) ?? "";
      const [lost, left] = role === "primary" ? [primary.name, standby] : [standby, primary.name];
      await power.switchOff(lost);
      await native.writesAgain();
      expect(native.primary()?.name).toBe(left);
      await power.switchOn(lost);
    },
    LONG_MS,
  );

  it(
    "has one primary while the machines are cut apart",
    async () => {
      await untilSafe();
      await native.lab.inject(...cutsBetween(TWO));
      await pause(20_000);
      await native.writesAgain();
      const writable = native.lab.nodes.map((one) =>
        native.sql(one, "select not pg_is_in_recovery()").catch(() => "f"),
      );
      expect((await Promise.all(writable)).toSorted()).toEqual(["f", "t"]);
      await native.lab.inject({ kind: "mend" });
    },
    LONG_MS,
  );

  it(
    "lets the witness be removed, although no failover is safe without it",
    async () => {
      const primary = await untilSafe();
      const settings = parseDocument(primary.read(YAML_FILE));
      settings.set("plugins", [
        { use: "agent-postgresql" },
        { use: "quorum-majority", with: { tieBreaker: "lowest", twoNodes: "serve" } },
      ]);
      // Its daemon is replaced first, and then cannot ask the witness, which still votes.
      const standby = native.lab.nodes.find((one) => one !== primary) as Machine;
      standby.write([{ path: YAML_FILE, text: String(settings) }]);
      await native.lab.systole(standby.name, "apply");
      await native.until(
        "a healthy cluster",
        async () => (await native.lab.run(primary.name, "status", "--check")).code === 0,
      );
      expect(await native.view(primary.name)).toMatchObject({
        primary: primary.name,
        hasAutomaticFailover: false,
      });
    },
    LONG_MS,
  );
});
