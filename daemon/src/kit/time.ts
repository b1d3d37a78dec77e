// Timers, pauses and time limits on a machine's clock.
import { waitFor as bounded } from "@systole/core/concurrency";
import type { Clock } from "@systole/core/ports";
import type { MachineClock } from "./machine.js";

export type Cancel = () => void;

/** The clock for timers that must not keep the process alive. */
export function background(clock: MachineClock): Clock {
  return clock.background ?? clock;
}

export function after(clock: Clock, ms: number, wake: () => void): Cancel {
  return clock.wakeAt(clock.nowMs() + ms, wake);
}

export function every(clock: Clock, ms: number, wake: () => void): Cancel {
  const tick = (): void => {
    cancel = after(clock, ms, tick);
    wake();
  };
  let cancel = after(clock, ms, tick);
  return () => cancel();
}

/** Resolves after `ms`, or at once when the signal aborts. */
export function pause(clock: Clock, ms: number, signal?: AbortSignal): Promise<undefined> {
  return waitFor(clock, new Promise<never>(() => undefined), { limitMs: ms, signal });
}

/** Asks `holds` every `everyMs`, until it is false or the signal aborts. */
export async function pauseWhile(
  clock: Clock,
  holds: () => boolean,
  everyMs: number,
  signal: AbortSignal,
): Promise<void> {
  while (holds() && !signal.aborted) await pause(clock, everyMs, signal);
}

/** Settles as `work` does, or resolves to undefined after `limitMs` or when `signal` aborts. The work itself is not cancelled. */
export function waitFor<Value>(
  clock: Clock,
  work: Promise<Value>,
  until: { readonly limitMs: number; readonly signal?: AbortSignal | undefined },
): Promise<Value | undefined> {
  return bounded(work, { ...until, clock });
}

/** As `waitFor`, without a time limit. */
export function unlessAborted<Value>(
  work: Promise<Value>,
  signal: AbortSignal | undefined,
): Promise<Value | undefined> {
  return bounded(work, { signal });
}

/** Aborts after `limitMs` with a TimeoutError, or when one of `outer` does. It does not keep the process alive. */
export function timeLimit(clock: Clock, limitMs: number, ...outer: readonly AbortSignal[]): AbortSignal {
  const limit = new AbortController();
  after(background(clock), limitMs, () =>
    limit.abort(new DOMException(`not done within ${limitMs} ms`, "TimeoutError")),
  );
  return outer.length === 0 ? limit.signal : AbortSignal.any([...outer, limit.signal]);
}

/** Runs `work` with a signal as that of `timeLimit`, and resolves to undefined when it aborts. Unlike that signal, it leaves no timer behind. */
export async function within<Value>(
  clock: Clock,
  limitMs: number,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<Value>,
): Promise<Value | undefined> {
  const limit = new AbortController();
  const done = await waitFor(
    background(clock),
    work(limit.signal).then((value) => ({ value })),
    { limitMs, signal },
  );
  if (done === undefined) limit.abort();
  return done?.value;
}
