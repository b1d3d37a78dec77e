// Random faults under concurrent writers. No acknowledged row may be lost, no forecast may be wrong, and the cluster must become whole again without an operator.
// A seed divides all kinds of rounds between the clusters.
// @module-tag soak
import { expect, it, onTestFinished } from "vitest";
import { Dice } from "../lab-kit/dice.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { THREE, TWO } from "../lab-kit/machine-files.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { ask } from "./database.js";
import { DISK, NativeLab } from "./native-lab.js";
import { type Fault, faultDuringRewind, OTHERS, SURVIVABLE } from "./random-faults.js";
import { SEED } from "../seeds.js";

const FAULTS = { ...SURVIVABLE, ...OTHERS };

/** By then a fault has had its effects, and a failover has ended. */
const NOTICED_MS = 20_000;

const CLUSTERS = (["debian", "conda-forge"] as const).flatMap((build) => [
  { name: `three nodes with ${build}`, build, nodes: THREE },
  { name: `two nodes and a witness with ${build}`, build, nodes: TWO, hasWitness: true },
]);

describeInLab("PostgreSQL under random faults", () => {
  it.each(CLUSTERS)("loses no row on $name", { timeout: 1_200_000 }, async (cluster) => {
    const dice = new Dice(SEED, cluster.name);
    const native = await NativeLab.open(cluster);
    const { lab } = native;
    onTestFinished(() => lab.close());
    native.write();
    native.write();
    // This one also finds a deposed primary.
    native.write(...lab.nodes.map(({ address }) => address));
    await native.writesAgain();

    const begin = async (kind: string) => {
      const machine = (dice.isHead() ? native.primary() : undefined) ?? dice.one(lab.nodes);
      const what = `${kind} on ${machine.name}${machine === native.primary() ? ", the primary" : ""}`;
      return { what, mend: await (FAULTS[kind] as Fault)(native, machine, dice) };
    };
    const single = async (kind: string) => {
      const fault = await begin(kind);
      await pause(1000 + dice.number(7000));
      if (kind in SURVIVABLE) await native.writesAgain();
      return [fault];
    };
    const twoInARow = async () => {
      const first = await begin(dice.one(Object.keys(SURVIVABLE)));
      await pause(dice.number(dice.one([500, 8000])));
      const second = await begin(
        dice.one(
          Object.keys(FAULTS).filter(
            (kind) => !/move|standby|maintenance|ban|replaced|stopped|long/.test(kind),
          ),
        ),
      );
      await pause(dice.number(8000));
      return [first, second];
    };
    const withForecast = async () => {
      const first = await begin(dice.one(Object.keys(FAULTS)));
      await pause(NOTICED_MS);
      const primary = native.primary();
      const view = primary && (await native.view(primary.name, { peers: true }));
      if (primary === undefined || view?.primary !== primary.name) return [first];
      const what = `power off on ${primary.name}, with the forecast: ${view.why ?? "safe"}`;
      console.log(`${first.what}, then ${what}`);
      const mend = await (FAULTS["power off"] as Fault)(native, primary, dice);
      const sinceMs = monotonicMs() + 1000;
      await (view.isFailoverSafe ? native.writesAgain() : pause(NOTICED_MS));
      const isServed = native.acknowledged.some(({ atMs }) => atMs > sinceMs);
      expect(isServed).toBe(view.isFailoverSafe);
      return [first, { what, mend }];
    };
    const rounds = [
      ...Array.from({ length: 8 }, () => withForecast),
      ...Object.keys(FAULTS).map((kind) => () => single(kind)),
      ...Array.from({ length: 6 }, () => twoInARow),
      ...Array.from({ length: 3 }, () => async () => [await faultDuringRewind(native, dice)]),
    ];

    let count = 0;
    const isOwn = (_: unknown, index: number) => CLUSTERS[index % CLUSTERS.length] === cluster;
    for (const round of new Dice(SEED, "rounds").shuffled(rounds).filter(isOwn)) {
      const sinceMs = monotonicMs();
      const faults = await round();
      const what = `round ${(count += 1)}: ${faults.map((one) => one.what).join(", then ")}`;
      console.log(what);
      // A command that ends a move needs the others to be mended first.
      for (const { mend } of faults.toReversed()) await mend();
      await native.whole();
      await native.writesAgain();
      expect(await native.until("the rows", () => native.lostRows().catch(() => undefined))).toEqual([]);
      console.log(
        `  longest wait ${Math.round(native.longestGapMs(sinceMs))} ms, whole after ${Math.round(monotonicMs() - sinceMs)} ms`,
      );
      for (const machine of lab.nodes) await ask(machine, `rm -rf ${DISK}/*.kept-* ${DISK}/*/*.kept-*`);
    }
    const times = (event: string) =>
      lab.nodes.flatMap((one) => one.logTail(1e6).match(new RegExp(` ${event} `, "g")) ?? []).length;
    console.log(
      `${cluster.name}: ${count} rounds, ${native.acknowledged.length} rows, ${times("replica.elected")} elections, ${times("replica.rewound")} rewinds, ${times("replica.copied")} copies`,
    );
  });
});
