// The observer's part in a drill: checks that it is safe, measures while the owner causes the fault, moves the groups back, and judges the result.
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "@systole/core/errors";
import { DrillClient, measure, type Serving } from "./drill-client.js";
import { gapText } from "./drill-report.js";
import { changed, type DrillOrder, type Measured } from "./job.js";
import { refusal } from "./job-client.js";
import { ownersIn, untilClear, type LocalDaemon, type Owners } from "./local-daemon.js";
import { absenceObstacles, doctorObstacles, requireNone } from "./safety-checks.js";
import type { Worker } from "./worker.js";

/** How long the client asks before the fault and after the return. */
const CALM_MS = 1500;
const LOOK_EVERY_MS = 100;
/** How long the owner may stay away after the fault. A fenced machine has to boot. */
const RETURN_MS = 10 * 60_000;

export async function observe(worker: Worker, order: DrillOrder): Promise<void> {
  if (worker.job.step !== "check")
    throw refusal(
      `the client on ${order.observer} was interrupted, so nothing was measured; \`systole status\` shows where the groups run`,
    );
  const owners = await check(worker, order);
  const client = await DrillClient.start(order.urls);
  const watching = new AbortController();
  const history = watchGroup(worker.daemon, order.group, watching.signal);
  let problem: string | undefined;
  try {
    await sleep(CALM_MS);
    if (client.attempts.some(({ ok }) => !ok))
      throw refusal(
        `${client.target} fails some requests even without a fault; choose another page with --url`,
      );
    await worker.publish(
      { node: order.owner, step: "prepare" },
      `${order.observer} asks ${client.target} 50 times a second`,
    );
    problem = await awaitReturn(worker, order, owners).catch(errorText);
  } finally {
    await client.stop();
    watching.abort();
  }
  const measured = { url: client.target, ...measure(client.attempts, await history, order) };
  if (client.attempts.at(-1)?.ok !== true)
    problem ??= `${client.target} does not answer after the drill; see \`systole status\``;
  problem ??= shortcomingOf(measured, order);
  const now = ownersIn(await worker.daemon.status())[order.group] ?? "no node";
  const meanwhile = measured.takenOverBy === undefined ? "" : `was served by ${measured.takenOverBy}, and `;
  const change = { state: problem === undefined ? "done" : "failed", problem, measured } as const;
  await worker.finish(changed(worker.job, change, `${order.group} ${meanwhile}runs on ${now} now`));
}

/** Returns where the groups run. */
async function check(worker: Worker, { fault, group, owner, observer }: DrillOrder): Promise<Owners> {
  const { place, daemon, job } = worker;
  await worker.publish({}, `${observer} checks that the cluster can do without ${owner}`);
  requireNone(await doctorObstacles(place, "cluster"), job.ignore);
  const status = await daemon.settled();
  const owners = ownersIn(status);
  if (owners[group] !== owner) throw refusal(`${group} has just left ${owner}; try again`);
  const absence =
    fault === "move" || fault === "stop-service"
      ? ({ how: "standby", groups: [group] } as const)
      : ({ how: "power-off", groups: Object.keys(owners) } as const);
  requireNone(await absenceObstacles(place, status, { node: owner, ...absence }), job.ignore);
  return owners;
}

async function watchGroup(
  daemon: LocalDaemon,
  group: string,
  signal: AbortSignal,
): Promise<readonly Serving[]> {
  const history: Serving[] = [];
  while (!signal.aborted) {
    const node = await daemon.status().then(
      (status) => ownersIn(status)[group],
      () => undefined,
    );
    if (node !== history.at(-1)?.node) history.push({ sinceMs: performance.now(), node });
    await sleep(LOOK_EVERY_MS);
  }
  return history;
}

/** Waits until the owner has undone the fault, and moves the groups back. Returns the problem that the owner reports. */
async function awaitReturn(
  worker: Worker,
  { owner, observer, faultMs }: DrillOrder,
  owners: Owners,
): Promise<string | undefined> {
  await untilClear(async () => {
    const copy = await worker.jobs.copyOn(observer, worker.job.id);
    if (copy?.id === worker.job.id) worker.job = copy;
    const isOver = worker.job.node === observer || worker.job.state !== "running";
    return isOver ? undefined : `${owner} has not come back; check its machine and its daemon`;
  }, faultMs + RETURN_MS);
  await worker.confirm();
  await worker.daemon.restore(owners);
  await sleep(CALM_MS);
  return worker.job.problem;
}

function shortcomingOf({ takenOverBy, fault, back }: Measured, order: DrillOrder): string | undefined {
  const { group, faultMs, maxGapMs = Number.POSITIVE_INFINITY } = order;
  if (takenOverBy === undefined && order.fault !== "stop-service")
    return `no other node answered for ${group} within ${faultMs / 1000} s; see \`systole explain ${group}\`, or give it more time with --for`;
  const gapMs = Math.max(fault.gapMs, back?.gapMs ?? 0);
  return gapMs > maxGapMs
    ? `the gap of ${gapText(gapMs)} is longer than --max-gap ${gapText(maxGapMs)}`
    : undefined;
}
