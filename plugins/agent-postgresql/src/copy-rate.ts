// A new copy fills the queue of a slow link, and every commit then waits in it for its standby. So such a link is measured first.
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { pause, timeLimit } from "@systole/sdk";
import type { Installation } from "./installation.js";
import { toPrimary } from "./primary-facts.js";
import type { Route } from "./settings.js";

const TRIAL = { seconds: 2, megabytes: 256, leastDataBytes: 48e6 } as const;
/** @limit Databases: Delay that a new copy may add to each round trip to the primary. Its rate is limited to half of the link. */
const DELAY_MS = 5;
const LEAST_KILOBYTES = 32;

/** The option of pg_basebackup, if one is needed. `wanted`: the parameter `copy-rate`. */
export async function rateOption(
  here: Installation,
  route: Route,
  dataBytes: number,
  wanted: string | undefined,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (wanted !== undefined) return wanted === "unlimited" ? [] : [`--max-rate=${Number.parseInt(wanted)}M`];
  if (dataBytes < TRIAL.leastDataBytes) return [];
  const idleMs = await roundTripMs(here, route, signal);
  const query = `copy (select repeat('x', 65536) from generate_series(1, ${16 * TRIAL.megabytes})) to stdout`;
  const psql = [join(here.paths.programs, "psql"), "-XAtqw", "-d", toPrimary(here, route), "-c", query];
  const counting = here.account.run(
    ["sh", "-c", `timeout ${TRIAL.seconds} "$@" | wc -c`, "sh", ...psql],
    signal,
  );
  const measuring = pause(here.host.clock, 500, signal).then(() => roundTripMs(here, route, signal));
  const [bytes, busyMs] = await Promise.all([counting.then(Number), measuring]);
  const kilobytes = Math.floor(bytes / 1024 / TRIAL.seconds / 2);
  return busyMs - idleMs > DELAY_MS && kilobytes >= LEAST_KILOBYTES ? [`--max-rate=${kilobytes}k`] : [];
}

/** The median of several, so that a busy processor is not taken for a full queue. Infinity: the primary does not answer. */
async function roundTripMs(
  { host: { clock } }: Installation,
  { addresses, port }: Route,
  signal: AbortSignal,
): Promise<number> {
  const timesMs: number[] = [];
  while (timesMs.length < 5) {
    const [sinceMs, socket] = [clock.nowMs(), connect(Number(port), addresses[0])];
    const isOpen = await once(socket, "connect", { signal: timeLimit(1000, signal) }).then(
      Boolean,
      () => false,
    );
    socket.destroy();
    timesMs.push(isOpen ? clock.nowMs() - sinceMs : Infinity);
  }
  return timesMs.toSorted((one, other) => one - other)[2] ?? Infinity;
}
