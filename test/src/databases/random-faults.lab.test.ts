// Random faults under concurrent writers. No acknowledged row may be lost, and the cluster must become whole again without an operator.
// DATABASE_MINUTES sets the length of each run, and DATABASE_SEED repeats the choices of one.
import { expect, it, onTestFinished } from "vitest";
import { Dice, seedOfRun } from "../lab-kit/dice.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { THREE, TWO } from "../lab-kit/machine-files.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { ask } from "./database.js";
import { DISK, NativeLab } from "./native-lab.js";
import { type Fault, faultDuringRewind, OTHERS, SURVIVABLE } from "./random-faults.js";

const RUN_MS = Number(process.env["DATABASE_MINUTES"] ?? 3) * 60_000;
const FAULTS = { ...SURVIVABLE, ...OTHERS };

const CLUSTERS = (["debian", "conda-forge"] as const).flatMap((build) => [
  { name: `three nodes with ${build}`, build, nodes: THREE },
  { name: `two nodes and a witness with ${build}`, build, nodes: TWO, hasWitness: true },
]);

describeInLab("PostgreSQL under random faults", () => {
  it.each(CLUSTERS)("loses no row on $name", { timeout: RUN_MS + 600_000 }, async (cluster) => {
    const seed = seedOfRun("DATABASE_SEED");
    const dice = new Dice(seed, cluster.name);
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
        dice.one(Object.keys(FAULTS).filter((kind) => !/move|replaced|stopped|long/.test(kind))),
      );
      await pause(dice.number(8000));
      return [first, second];
    };
    const rounds = [
      ...Object.keys(FAULTS).map((kind) => () => single(kind)),
      ...Array.from({ length: 6 }, () => twoInARow),
      ...Array.from({ length: 3 }, () => async () => [await faultDuringRewind(native, dice)]),
    ];

    let count = 0;
    for (const untilMs = monotonicMs() + RUN_MS; monotonicMs() < untilMs;)
      for (const round of dice.shuffled(rounds)) {
        const sinceMs = monotonicMs();
        if (sinceMs > untilMs) break;
        const faults = await round();
        const what = `seed ${seed}, round ${(count += 1)}: ${faults.map((one) => one.what).join(", then ")}`;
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
