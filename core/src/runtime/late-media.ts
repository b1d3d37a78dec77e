// Lets a node start although one of its media does not, as long as another does. That medium is started in the background, again and again.
import { type Clock, pause, type Startable, Transport, waitFor } from "../ports/index.js";
import type { LifecyclePart } from "./compose-plugins.js";
import { reachesPeers } from "./framing.js";
import { reasonOf } from "./plugin-call.js";

/** A new daemon must be heard before its peers give up on it, so it waits only this long for each transport. */
const PATIENCE_MS = 200;
const RETRY_MS = 5000;

/** Called every few seconds while a transport of the plugin has not started, and with `undefined` when it has after that. */
export type MediumListener = (plugin: string, problem: string | undefined) => void;

export function withLateMedia(
  parts: readonly LifecyclePart[],
  clock: Clock,
  listener: MediumListener,
): readonly LifecyclePart[] {
  const transports = parts.filter(
    ({ port, part }) => port === Transport.port && reachesPeers(part as Transport),
  );
  if (new Set(transports.map(({ part }) => (part as Transport).medium)).size < 2) return parts;
  /** Of each transport: its first attempt. */
  const attempts: Promise<void>[] = [];
  const late = (one: LifecyclePart): Startable => {
    const stopping = new AbortController();
    return {
      async start(signal) {
        const first = (async () => one.part.start(stopping.signal))();
        attempts.push(first);
        void keepStarting(one, first, { clock, listener, signal: stopping.signal });
        await waitFor(
          first.catch(() => undefined),
          { limitMs: PATIENCE_MS, clock, signal },
        );
        if (one !== transports.at(-1)) return;
        const any = Promise.any(attempts).catch(({ errors: [error] }: AggregateError) =>
          Promise.reject(error),
        );
        await waitFor(any, { signal });
      },
      stop(signal) {
        stopping.abort();
        return one.part.stop(signal);
      },
    };
  };
  return parts.map((one) => (transports.includes(one) ? { ...one, part: late(one) } : one));
}

async function keepStarting(
  { plugin, part }: LifecyclePart,
  first: Promise<void>,
  {
    clock,
    listener,
    signal,
  }: { readonly clock: Clock; readonly listener: MediumListener; readonly signal: AbortSignal },
): Promise<void> {
  let wasLate = false;
  for (let attempt = first; ;) {
    const outcome = attempt.then(
      () => ({ failure: undefined }),
      (error: unknown) => ({ failure: reasonOf(error) }),
    );
    const ended = await waitFor(outcome, { limitMs: wasLate ? RETRY_MS : 5 * PATIENCE_MS, clock, signal });
    if (signal.aborted) return;
    if (ended !== undefined && ended.failure === undefined)
      return wasLate ? listener(plugin, undefined) : undefined;
    wasLate = true;
    listener(
      plugin,
      `its medium ${(part as Transport).medium} has not started: ${ended?.failure ?? "it is still waiting"}`,
    );
    if (ended === undefined) continue;
    await (async () => part.stop(signal))().catch(() => undefined);
    await pause(clock, RETRY_MS, signal);
    if (signal.aborted) return;
    attempt = (async () => part.start(signal))();
  }
}
