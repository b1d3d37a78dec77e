// Which jobs of `npm test` and `npm run verify` run at the same time.
import { setImmediate as turn } from "node:timers/promises";
import { expect, it } from "vitest";

const { Pool } = await import(new URL("../../../scripts/tests/pool.mjs", import.meta.url).href);
const { slownessOf } = await import(new URL("../../../scripts/tests/run-jobs.mjs", import.meta.url).href);

/** Adds jobs, written as NAME:SECONDS:WEIGHT, to a pool of two cores. One without a weight only computes. */
function poolOf(jobs: string) {
  const [pool, ends] = [new Pool(2), new Map<string | undefined, (value?: unknown) => void>()];
  for (const [name, seconds, weight] of jobs.split(" ").map((job) => job.split(":"))) {
    const entry = {
      name,
      seconds: Number(seconds),
      weight: Number(weight ?? 1),
      computes: weight === undefined,
      excludesLabs: name?.startsWith("qemu"),
    };
    void pool.run(entry, () => new Promise((end) => ends.set(name, end)));
  }
  return async (...ended: string[]) => {
    for (const name of ended) ends.get(name)?.();
    await turn();
    return [...pool.running].map(({ name }) => name).join(" ");
  };
}

it("starts the longest labs that fit into their share, and fills the rest with a job that computes", async () => {
  const runningAfter = poolOf("short:1:0.2 sim:5 lives:9 heavy:8:1.2 long:9:0.9 light:7:0.5");
  expect(await runningAfter()).toBe("long light lives");
  expect(await runningAfter("long", "lives")).toBe("light short sim");
  expect(await runningAfter("light", "short")).toBe("sim heavy");
});

it("gives each core a job that computes when the labs have ended", async () => {
  expect(await poolOf("one:3 two:2 three:1")()).toBe("one two");
});

it("starts nothing beside a lab that needs the whole machine", async () => {
  const runningAfter = poolOf("busy:9:Infinity lab:1:0.2 sim:5");
  expect(await runningAfter()).toBe("busy");
  expect(await runningAfter("busy")).toBe("lab sim");
});

it("begins with the virtual machines, one at a time, and lets only a job that computes run beside them", async () => {
  const runningAfter = poolOf("long:9:0.2 qemu1:5:0.3 qemu2:4:0.3 lives:3 sim:2");
  expect(await runningAfter()).toBe("qemu1 lives");
  expect(await runningAfter("qemu1", "lives")).toBe("qemu2 sim");
  expect(await runningAfter("qemu2")).toBe("sim long");
});

it("takes a machine for as much slower as its jobs have needed more processor time, and never for faster", () => {
  const jobs = [{ name: "lint" }, { name: "a new job" }];
  const after = (cpuSeconds?: number, state = "green") => slownessOf(jobs, () => ({ cpuSeconds, state }));
  expect(after(2000, "red")).toBe(1);
  expect([after(undefined), after(0.01), after(2000) / after(1000)]).toEqual([1, 1, 2]);
});
