// What a daemon at rest asks of its machine. A feature that adds a poll exceeds these numbers.
import { expect, it } from "vitest";
import { daemons } from "./in-test.js";
import type { SimulatedProcess } from "./machine/process.js";

const MINUTES = 5;
/** Of the serving node, and of its warm standby. About 20 timers are of pauses that end just before a heartbeat, or with it, as their phase has it. */
const EACH_MINUTE = [
  { timers: 212, files: 208, processes: 1 },
  { timers: 241, files: 250, processes: 1 },
];

it("a resting daemon stays within its timers, file operations and processes, and still copies an edit within seconds", async () => {
  const cluster = await daemons(3);
  const { alpha, bravo } = cluster;
  await cluster.pass(180_000);
  const counts = [alpha, bravo].map((one) => {
    const count = { timers: 0, files: 0, processes: 0 };
    const { clock, files, processes } = (one.systemd.mainProcess("systole.service") as SimulatedProcess)
      .ports;
    const counted =
      (kind: keyof typeof count, call: Function) =>
      (...args: unknown[]) => ((count[kind] += 1 / MINUTES), call(...args));
    const { wakeAt } = clock;
    clock.wakeAt = (atMs, wake) => wakeAt(atMs, counted("timers", wake));
    for (const [kind, port] of [
      ["files", files],
      ["files", files.blocking],
      ["processes", processes],
    ] as const)
      for (const [name, call] of Object.entries(port))
        if (typeof call === "function") Reflect.set(port, name, counted(kind, call));
    return count;
  });
  await cluster.pass(MINUTES * 60_000);
  for (const [at, count] of counts.entries())
    for (const kind of ["timers", "files", "processes"] as const)
      expect(Math.round(count[kind]), `${kind} of node ${at}`).toBeLessThanOrEqual(
        EACH_MINUTE[at]?.[kind] ?? 0,
      );
  alpha.write("/etc/nginx/new/site.conf", "new");
  await cluster.pass(3000);
  expect(bravo.read("/etc/nginx/new/site.conf")).toBe("new");
});
