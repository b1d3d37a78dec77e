// Raises the scheduling priority of the daemon's threads, so that it sends and processes heartbeats in time on a busy machine. Programs that the
// daemon starts run with ordinary priority.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import type { Logger } from "@systole/core/ports";
import { loadKoffi } from "./koffi.js";

type Policy = "ordinary" | "real-time";

const NICE = -15;
/** With a shorter deadtime the daemon needs real-time priority. */
const REAL_TIME_BELOW_MS = 500;
/** Lower than that of the address guard, which must be able to remove the addresses of a daemon in a busy loop. */
const REAL_TIME_PRIORITY = 3;
const SCHED_OTHER = 0;
const SCHED_RR = 2;
const SCHED_RESET_ON_FORK = 0x40000000;

/** Called first, because a daemon that starts late cannot adopt its groups. Only root may do it; others run with ordinary priority. */
export function raisePriority(): void {
  setNice(NICE);
  raiseSessionPriority();
}

function setNice(nice: number, thread = 0): void {
  try {
    setPriority(thread, nice);
  } catch {
    // Not permitted.
  }
}

/** Called before the daemon starts any program, when its deadtime is known. Never throws. `schedule` returns whether the kernel permits it. */
export function keepPriority(
  deadMs: number,
  log: Logger,
  schedule: (policy: Policy) => boolean = scheduleThreads,
): void {
  if (deadMs < REAL_TIME_BELOW_MS) {
    if (schedule("real-time")) return log.info("daemon.real-time", { priority: REAL_TIME_PRIORITY });
    const advice = "start it as root, or use a deadtime of 500 ms or more";
    log.warn("daemon.not-real-time", { deadMs, advice });
  }
  // Otherwise all programs would inherit the daemon's priority.
  if (!schedule("ordinary")) setNice(0);
}

/** With the kernel's autogroups, a nice value counts only within a session. A session that the daemon does not lead belongs to someone's shell. */
function raiseSessionPriority(): void {
  try {
    const stat = readFileSync("/proc/self/stat", "latin1");
    const [, , , session] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    if (session === String(process.pid)) writeFileSync("/proc/self/autogroup", String(NICE));
  } catch {
    // Not permitted, or the kernel has no autogroups.
  }
}

/**
 * The kernel limits a real-time thread that never sleeps to 95 % of a processor. The other threads collect garbage and start programs for this one,
 * so they get a higher priority than ordinary programs too.
 */
function scheduleThreads(policy: Policy): boolean {
  const prototype = "int sched_setscheduler(int thread, int policy, const int *parameters)";
  const call = loadKoffi().load("libc.so.6").func(prototype) as (...words: unknown[]) => number;
  const schedule = (thread: number, kind: number, priority: number): boolean =>
    call(thread, kind | SCHED_RESET_ON_FORK, new Int32Array([priority])) === 0;
  for (const thread of readdirSync("/proc/self/task").map(Number))
    if (thread !== process.pid && schedule(thread, SCHED_OTHER, 0)) setNice(NICE, thread);
  return policy === "real-time" ? schedule(0, SCHED_RR, REAL_TIME_PRIORITY) : schedule(0, SCHED_OTHER, 0);
}
