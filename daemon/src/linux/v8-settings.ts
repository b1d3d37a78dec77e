// Sets V8, the JavaScript engine, to save memory while the daemon is idle, and to save time while it is busy.

/** Node's own modules that every daemon uses. */
const BUILT_IN = ["assert", "cluster", "crypto", "dns", "fs/promises", "perf_hooks", "timers/promises", "vm"];

/** The last flag has no effect after the start, but `--optimize-for-size` changes it, and `resetV8` must restore all flags. */
const OLD_AS_USUAL = "--heap-growing-percent=0 --no-optimize-for-size --max-semi-space-size=0";
/** The heap for new objects stays small, and the optimising compiler does not run. Together they would take 10 MB. */
const IDLE = `--semi-space-growth-factor=1 --max-optimized-bytecode-size=0 ${OLD_AS_USUAL}`;
/** With a small heap, a daemon that starts 250 groups spends a third of its time collecting garbage. */
const BUSY = `--max-optimized-bytecode-size=61440 ${OLD_AS_USUAL}`;
const GROWTH_OF_MANY = 8;
/** With few resources, each half of the heap for new objects grows only to this size. V8's own limit is 32 MB, and can be set only before its start. */
const YOUNG_BYTES_OF_FEW = 8 * 1024 * 1024;
/**
 * With many resources the code stays optimised for the next takeover. Their monitors leave old objects, which are collected when that heap has grown
 * by a quarter, instead of to four times its size.
 */
const MANY_AT_REST =
  "--semi-space-growth-factor=1 --max-optimized-bytecode-size=61440 --heap-growing-percent=25";
/**
 * The daemon must not wait for V8's other threads, which have no real-time priority. It would do so in every collection of young objects, and the
 * task that marks old objects would wait for them in a busy loop, which keeps them from that processor. Without the task, allocations drive the marking.
 */
const COLLECT_ALONE = "--no-parallel-scavenge --no-incremental-marking-task";

/** The daemon is busy if it has worked for this share of an interval. */
const BUSY_SHARE = 0.15;
const INTERVAL_MS = 1000;
const MANY_RESOURCES = 100;
/** The same share for a daemon with many resources, for which a round of monitors takes more than `BUSY_SHARE`. */
const BUSY_SHARE_OF_MANY = 0.6;
/** For so many intervals after its work, such a daemon has V8 return memory. That begins within 8 s then, and otherwise only after 100 s. */
const SHRINKING_INTERVALS = 20;
/** Events that may be followed at once by an operation for each resource. */
const BEFORE_WORK: ReadonlySet<string> = new Set(["node.changed", "group.claimed", "group.handover"]);

let hasMany = false;
/** Sets the flags after an interval with this share of work. Undefined: they are left alone, as in tests. */
let adapt: ((share: number) => void) | undefined;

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
  let [flags, calmIntervals] = [IDLE, 0];
  adapt = (share) => {
    calmIntervals = share >= (hasMany ? BUSY_SHARE_OF_MANY : BUSY_SHARE) ? 0 : calmIntervals + 1;
    const wanted = flagsAfter(calmIntervals);
    if (wanted !== flags) setFlags(wanted);
    flags = wanted;
  };
  noteResources(resources);
  let before: ReturnType<typeof performance.eventLoopUtilization> | undefined;
  setInterval(() => {
    const share = before === undefined ? 0 : performance.eventLoopUtilization(before).utilization;
    before = performance.eventLoopUtilization();
    adapt?.(share);
  }, INTERVAL_MS).unref();
}

function flagsAfter(calmIntervals: number): string {
  if (calmIntervals === 0)
    return `--semi-space-growth-factor=${hasMany ? GROWTH_OF_MANY : growthOfFew()} ${BUSY}`;
  if (!hasMany) return IDLE;
  // Not all the time, because V8 would then interrupt a takeover for a whole collection instead of growing the heap.
  return `${MANY_AT_REST} --${calmIntervals > SHRINKING_INTERVALS ? "no-" : ""}optimize-for-size`;
}

function growthOfFew(): number {
  const spaces = process.getBuiltinModule("node:v8").getHeapSpaceStatistics();
  const young = spaces.find(({ space_name: name }) => name === "new_space");
  const bytes = young === undefined ? Infinity : young.space_used_size + young.space_available_size;
  return Math.max(1, Math.floor(YOUNG_BYTES_OF_FEW / bytes));
}

/** Call this after each change of the configuration. */
export function noteResources(resources: number): void {
  hasMany = resources >= MANY_RESOURCES;
  if (hasMany) adapt?.(1);
}

/** A daemon with many resources counts as busy before a takeover, because that is over before an interval has ended. */
export function noteEvent(name: string): void {
  if (hasMany && BEFORE_WORK.has(name)) adapt?.(1);
}

/** Returns to the flags with which a daemon starts. V8 accepts saved code only with the flags that were set when it was saved. */
export function resetV8(): void {
  setFlags(IDLE);
}
