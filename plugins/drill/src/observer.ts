// The observer's part in a drill.
//
//   step    the observer                                                  next
//   check   makes sure that the drill is safe, and starts the client      prepare, on the owner
//   return  moves the groups back, stops the client, and judges the gap   done, failed
//
// Invariant: one worker performs both steps, because the measurement is in its memory. Its successor fails the drill.
import { advised } from "@systole/core/command-lines";
import { durationText } from "@systole/core/durations";
import { errorText } from "@systole/core/errors";
import {
  type DrillOrder,
  type Measured,
  ownersIn,
  refusal,
  requireNone,
} from "@systole/daemon/internal/host";
import type { StatusDocument, Steps, Transition, Worker } from "@systole/daemon/internal";
import { measure, type Serving, startClient } from "./drill-client.js";
import { gapText } from "./drill-report.js";

/** How long the client asks before the fault and after the return. */
const BASELINE_MS = 1500;
const POLL_MS = 100;
/** How long the owner may stay away after the fault. A fenced machine has to boot. */
const RETURN_MS = 10 * 60_000;

export function observerSteps(worker: Worker, order: DrillOrder): Steps {
  const interrupted = `the client on ${order.observer} was interrupted, so nothing was measured; \`systole status\` shows where the groups run`;
  return {
    check: async () => observe(worker, order, await check(worker, order)),
    return: () => Promise.reject(refusal(interrupted)),
  };
}

/** Returns the status before the fault. */
async function check(worker: Worker, { fault, group, owner, observer }: DrillOrder): Promise<StatusDocument> {
  const { host, job } = worker;
  await worker.publish({ line: `${observer} checks that the cluster can do without ${owner}` });
  requireNone(await host.doctor("cluster"), job.ignore);
  const status = await worker.settled();
  const owners = ownersIn(status);
  if (owners[group] !== owner) throw refusal(`${group} has just left ${owner}; try again`);
  const how = fault === "move" || fault === "stop-service" ? "standby" : "lost";
  const groups = how === "standby" ? [group] : Object.keys(owners);
  requireNone(await host.forecast({ how, name: owner }, groups), job.ignore);
  return status;
}

async function observe(worker: Worker, order: DrillOrder, before: StatusDocument): Promise<Transition> {
  const client = await startClient(worker.machine, order.urls);
  const { target: url, attempts } = client;
  const watching = new AbortController();
  const watched = watchGroup(worker, order, watching.signal);
  const takeover = order.watchdog && timeTakeover(worker, order, watching.signal);
  let problem: string | undefined;
  try {
    await worker.jobs.pause(BASELINE_MS);
    if (attempts.some(({ ok }) => !ok))
      throw refusal(`${url} fails some requests even without a fault; choose another page with --url`);
    const line = `${order.observer} asks ${url} 50 times a second`;
    await worker.publish({ node: order.owner, step: "prepare", line });
    problem = await awaitReturn(worker, order, before).catch(errorText);
  } finally {
    await client.stop();
    watching.abort();
  }
  const reset = worker.job.reset && { ...worker.job.reset, takeoverAfterMs: await takeover };
  const { history, doubt } = await watched;
  const measured = { url, ...measure(attempts, history, order), reset };
  if (attempts.at(-1)?.ok !== true)
    problem ??= `${url} does not answer after the drill; see \`systole status\``;
  if (doubt !== undefined)
    problem ??= `${order.observer} took ${order.group} over, but clients may not have reached it (${doubt}); fix the cause, and try again`;
  problem ??= shortcomingOf(measured, order);
  const now = ownersIn(await worker.status())[order.group] ?? "no node";
  const meanwhile = measured.takenOverBy === undefined ? "" : `was served by ${measured.takenOverBy}, and `;
  const line = `${order.group} ${meanwhile}runs on ${now} now`;
  return { state: problem === undefined ? "done" : "failed", problem, measured, line };
}

/** `doubt`: why an address was last in doubt on the observer. The client cannot notice that, because its requests do not leave the machine then. */
async function watchGroup(
  worker: Worker,
  { group, observer }: DrillOrder,
  signal: AbortSignal,
): Promise<{ history: readonly Serving[]; doubt: string | undefined }> {
  const history: Serving[] = [];
  let doubt: string | undefined;
  while (!signal.aborted) {
    const status = await worker.status().catch(() => undefined);
    const node = status && ownersIn(status)[group];
    if (node !== history.at(-1)?.node) history.push({ sinceMs: worker.jobs.clock.nowMs(), node });
    const { resources = [] } = status?.groups.find(({ key }) => key === group) ?? {};
    if (node === observer)
      doubt = resources.find(({ agent, inDoubt }) => agent === "ipaddr" && inDoubt)?.reason ?? doubt;
    await worker.jobs.pause(POLL_MS);
  }
  return { history, doubt };
}

/** The time from the announcement of the fault until another node begins to start the group. */
async function timeTakeover(
  worker: Worker,
  { group, owner }: DrillOrder,
  signal: AbortSignal,
): Promise<number | undefined> {
  const { clock } = worker.jobs;
  let announcedMs: number | undefined;
  while (!signal.aborted) {
    if (worker.job.step === "fault") announcedMs ??= clock.nowMs();
    const status = await worker.status().catch(() => undefined);
    const node = status?.groups.find(({ key }) => key === group)?.owner ?? owner;
    if (node !== owner && announcedMs !== undefined) return Math.round(clock.nowMs() - announcedMs);
    await worker.jobs.pause(POLL_MS);
  }
  return undefined;
}

/** Waits until the owner has undone the fault, and moves the groups back. Returns the problem that the owner reports. */
async function awaitReturn(
  worker: Worker,
  order: DrillOrder,
  before: StatusDocument,
): Promise<string | undefined> {
  const { owner, observer, faultMs } = order;
  await worker.retry(async () => {
    const copy = await worker.jobs.copyOn(observer, worker.job.id);
    if (copy?.id === worker.job.id) worker.job = copy;
    const isOver = worker.job.node === observer || worker.job.state !== "running";
    return isOver ? undefined : `${owner} has not come back; check its machine and its daemon`;
  }, faultMs + RETURN_MS);
  await worker.replicate();
  await worker.replicated(before.replication);
  await worker.restore(ownersIn(before));
  await worker.replicated(before.replication);
  await worker.jobs.pause(BASELINE_MS);
  return worker.job.problem;
}

function shortcomingOf({ takenOverBy, fault, back, reset }: Measured, order: DrillOrder): string | undefined {
  const { group, owner, faultMs, watchdog, maxGapMs = Number.POSITIVE_INFINITY } = order;
  const { afterMs = 0, takeoverAfterMs = Number.POSITIVE_INFINITY } = reset ?? {};
  if (watchdog?.resetMs !== undefined && takeoverAfterMs <= afterMs)
    return `another node started ${group} before ${owner} was reset, so it ran on both; see \`systole fence history\``;
  if (takenOverBy === undefined && reset?.happened === true)
    return `no other node answered for ${group} before ${owner} was back from its reset; if it boots faster than its peers wait, delay its boot for the drill`;
  if (takenOverBy === undefined && order.fault !== "stop-service")
    return `no other node answered for ${group} within ${durationText(faultMs)}; see ${advised`systole explain ${group}`}, give it more time with --for, or name its port with --url`;
  const gapMs = Math.max(fault.gapMs, back?.gapMs ?? 0);
  return gapMs > maxGapMs
    ? `the gap of ${gapText(gapMs)} is longer than --max-gap ${gapText(maxGapMs)}`
    : undefined;
}
