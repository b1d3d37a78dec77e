// Sets V8, the JavaScript engine, to save memory while the daemon is idle, and to save time while it is busy.

/** Node's own modules that every daemon uses. */
const BUILT_IN = ["assert", "cluster", "crypto", "dns", "fs/promises", "perf_hooks", "timers/promises", "vm"];

/** The heap for new objects stays small, and the optimising compiler does not run. Together they would take 10 MB. */
const IDLE = "--semi-space-growth-factor=1 --max-optimized-bytecode-size=0";
/** With a small heap, a daemon that starts 250 groups spends a third of its time collecting garbage. */
const BUSY = "--semi-space-growth-factor=8 --max-optimized-bytecode-size=61440";
/**
 * The daemon must not wait for V8's other threads, which have no real-time priority. It would do so in every collection of young objects, and the
 * task that marks old objects would wait for them in a busy loop, which keeps them from that processor. Without the task, allocations drive the marking.
 */
const COLLECT_ALONE = "--no-parallel-scavenge --no-incremental-marking-task";

/** The daemon is busy if it has worked for this share of an interval. */
const BUSY_SHARE = 0.15;
const INTERVAL_MS = 1000;
/** A daemon with this many resources always counts as busy, because a takeover is over before an interval has ended. */
const MANY_RESOURCES = 100;

function setFlags(flags: string): void {
  process.getBuiltinModule("node:v8").setFlagsFromString(flags);
}

/** Call this before the daemon's code is loaded. */
export function prepareV8(): void {
  // After a change of V8's flags, Node must compile its own modules instead of using the compiled code that it contains.
  for (const name of BUILT_IN) process.getBuiltinModule(name);
  setFlags(`${IDLE} ${COLLECT_ALONE}`);
}

/** The first interval does not count, because it contains the start. */
export function adaptV8ToLoad(resources: number): void {
  if (resources >= MANY_RESOURCES) return setFlags(BUSY);
  let flags = IDLE;
  let before: ReturnType<typeof performance.eventLoopUtilization> | undefined;
  setInterval(() => {
    const share = before === undefined ? 0 : performance.eventLoopUtilization(before).utilization;
    before = performance.eventLoopUtilization();
    const wanted = share >= BUSY_SHARE ? BUSY : IDLE;
    if (wanted !== flags) setFlags(wanted);
    flags = wanted;
  }, INTERVAL_MS).unref();
}

/** Returns to the flags with which a daemon starts. V8 accepts saved code only with the flags that were set when it was saved. */
export function resetV8(): void {
  setFlags(IDLE);
}
