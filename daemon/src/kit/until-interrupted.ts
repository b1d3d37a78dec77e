// Runs work until Ctrl-C or a signal ends it.
import { setTimeout as sleep } from "node:timers/promises";

const STOP_SIGNALS = ["SIGINT", "SIGTERM"] as const;
/** Includes SIGHUP, which a closed terminal sends. */
export const STOP_OR_HANGUP = [...STOP_SIGNALS, "SIGHUP"] as const;

/** Aborts the signal of `work` at Ctrl-C and SIGTERM, or at other `signals`. */
export async function untilInterrupted<Value>(
  work: (signal: AbortSignal) => Promise<Value>,
  signals: readonly NodeJS.Signals[] = STOP_SIGNALS,
): Promise<Value> {
  const interrupt = new AbortController();
  const stop = (): void => interrupt.abort();
  for (const signal of signals) process.once(signal, stop);
  try {
    return await work(interrupt.signal);
  } finally {
    for (const signal of signals) process.off(signal, stop);
  }
}

/** Resolves after `ms`, or at once when the signal aborts. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return sleep(ms, undefined, { signal }).catch(() => undefined);
}
