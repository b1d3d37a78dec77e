// The owner's part in a drill: it causes the fault and undoes it, without the operator's terminal or another node.
//
//   step     the owner                       next
//   prepare  announces the fault             fault
//   fault    causes the fault and undoes it  return, on the observer
//
// Invariant: only the worker that has announced the fault causes it, and every worker in the step `fault` undoes it.
import { durationText } from "@systole/core/durations";
import { errorText } from "@systole/core/errors";
import {
  type DrillOrder,
  orUndefined,
  ownersIn,
  refusal,
  replicationOf,
  SETTLE_MS,
  STEP_MS,
  unitOf,
} from "@systole/daemon/internal/host";
import { ResetWatch } from "./reset-watch.js";
import type { Steps, Worker } from "@systole/daemon/internal";
import { faultsOn, stopResource } from "./machine-faults.js";

interface Fault {
  /** Follows the name of the node. */
  readonly text: string;
  /** Resolves when the fault has lasted long enough. One that silences the node leaves that to `watch`. */
  readonly cause: (watch: ResetWatch) => Promise<void>;
  /** Idempotent. Also called without `cause`, by the successor of a worker that was killed or fenced. */
  readonly undo: () => Promise<void>;
}

/** Time for a standby to be promoted, and for the client to see its answers. */
const TAKEOVER_MS = 5000;

const FAULTS = {
  move,
  "kill-daemon": killDaemon,
  "freeze-daemon": freezeDaemon,
  "cut-link": cutLink,
  "stop-service": stopService,
} as const;

export function faultSteps(worker: Worker, order: DrillOrder): Steps {
  const { owner, observer, faultMs, watchdog } = order;
  const fault = FAULTS[order.fault](order, worker);
  const watch = new ResetWatch(worker, order);
  let hasAnnounced = false;
  return {
    async prepare() {
      await watch.prepare();
      hasAnnounced = true;
      const line = `${owner} ${fault.text}${watchdog === undefined ? "" : `; ${watchdog.forecast}`}`;
      return { step: "fault", withinMs: faultMs + STEP_MS, line };
    },
    async fault() {
      const problems: string[] = [];
      const note = (error: unknown): void => void problems.push(`${owner}: ${errorText(error)}`);
      if (hasAnnounced) await fault.cause(watch).catch(note);
      // The observer sees the result of every other fault: another node answers.
      else if (order.fault === "stop-service")
        note("the drill was interrupted, so it has not seen the service recover; try again");
      await worker.cleanUp(fault.undo).catch(note);
      const { reset, problem } = await watch.outcome();
      if (problem !== undefined) note(problem);
      const line = `${owner} ${hasAnnounced ? "has ended the fault" : "is back after a restart"}`;
      return { node: observer, step: "return", problem: problems.join("\n") || undefined, reset, line };
    },
  };
}

function move({ group, faultMs }: DrillOrder, worker: Worker): Fault {
  const hasRecord = async (): Promise<boolean> => (await worker.status()).record !== undefined;
  return {
    text: `hands ${group} over`,
    async cause() {
      const expiry = (await hasRecord()) && { forMs: faultMs + 2 * SETTLE_MS };
      await worker.host.operate({ command: "move", group, ...expiry });
      if (ownersIn(await worker.status())[group] === undefined)
        throw refusal(`no other node has started ${group}`);
      await Promise.all([worker.jobs.pause(faultMs), worker.settled()]);
    },
    async undo() {
      if (await hasRecord()) await worker.host.operate({ command: "clear", group });
    },
  };
}

/** Cuts every interface: a node that lost only its peers could still reach its ping node and its users, and both sides would serve. */
function cutLink({ faultMs }: DrillOrder, { host }: Worker): Fault {
  return {
    text: `drops all its network traffic for ${durationText(faultMs)}`,
    cause: (watch) =>
      faultsOn(host.machine)
        .cutLinks(faultMs)
        .then(() => watch.wait()),
    undo: () => faultsOn(host.machine).restoreLinks(),
  };
}

function killDaemon({ faultMs }: DrillOrder, worker: Worker): Fault {
  const text = `kills its daemon, and keeps it down for ${durationText(faultMs)}`;
  return { text, ...signalDaemon("SIGKILL", faultMs, worker) };
}

function freezeDaemon({ faultMs }: DrillOrder, worker: Worker): Fault {
  return { text: "freezes its daemon", ...signalDaemon("SIGSTOP", faultMs, worker) };
}

function signalDaemon(signal: "SIGKILL" | "SIGSTOP", faultMs: number, { host }: Worker): Omit<Fault, "text"> {
  let unit: string | undefined;
  let start: (() => Promise<void>) | undefined;
  return {
    async cause(watch) {
      const { pid } = await host.daemon();
      if (pid === 1)
        throw refusal(
          "the daemon is the first process of its container, and cannot be killed or frozen from inside",
        );
      unit = await unitOf(host.machine, pid);
      // Otherwise systemd would start the next daemon at once, which adopts the groups, and no node would take over.
      if (unit !== undefined) await faultsOn(host.machine).delayRestart(unit, faultMs);
      else start = await faultsOn(host.machine).starterOf(pid);
      host.machine.processes.signal(pid, signal);
      try {
        await watch.wait();
      } finally {
        // systemd may have killed the frozen daemon.
        if (signal === "SIGSTOP") orUndefined(() => host.machine.processes.signal(pid, "SIGCONT"));
      }
    },
    async undo() {
      const running = await host.daemon().catch(() => undefined);
      unit ??= running && (await unitOf(host.machine, running.pid));
      if (unit !== undefined) await faultsOn(host.machine).resumeUnit(unit);
      else if (running === undefined) await start?.();
    },
  };
}

function stopService({ group, owner, resource = "", faultMs }: DrillOrder, worker: Worker): Fault {
  const { host } = worker;
  // The end of its server counts as no failure, and is noticed at once.
  const isReplicated = async (): Promise<boolean> =>
    replicationOf(resource, await worker.status()) !== undefined;
  const health = async (): Promise<{ failures: number; isServed: boolean }> => {
    const { groups, stable } = await worker.status();
    const found = groups.find(({ key }) => key === group);
    const isServed = stable && found?.resources.every(({ state }) => state === "started") === true;
    return { failures: found?.failures?.find(({ node }) => node === owner)?.count ?? 0, isServed };
  };
  return {
    text: `stops ${resource} without telling its daemon`,
    async cause() {
      const before = await health();
      await stopResource(host.machine, host.place, resource);
      if (await isReplicated()) return worker.jobs.pause(TAKEOVER_MS);
      const late = `the cluster did not start ${resource} again within ${durationText(faultMs)}`;
      await worker.retry(async () => {
        const { failures, isServed } = await health();
        return failures > before.failures && isServed ? undefined : late;
      }, faultMs);
      // Time for the client to see answers of a node that has taken over.
      await worker.jobs.pause(1000);
    },
    async undo() {
      if (await isReplicated()) return;
      const isUnnoticed =
        ownersIn(await worker.settled())[group] === owner && (await health()).failures === 0;
      if (isUnnoticed) await host.operate({ command: "restart", name: resource });
      await host.operate({ command: "cleanup", name: resource });
      // A daemon that dies before the record has the cleanup takes its failures from there again.
      await worker.jobs.pause(1000);
      await worker.settled();
      if ((await health()).failures > 0) await host.operate({ command: "cleanup", name: resource });
    },
  };
}
