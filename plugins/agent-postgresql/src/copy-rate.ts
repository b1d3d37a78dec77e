// A new copy fills the queue of a slow link, and every commit then waits in it for its standby. So such a link is measured first.
import { join } from "node:path";
import { pause } from "@systole/sdk";
import type { Installation } from "./installation.js";
import { toPrimary } from "./primary-facts.js";
import type { Layout } from "./room.js";
import type { Route } from "./settings.js";

const TRIAL = { seconds: 2, megabytes: 256, leastDataBytes: 48e6 } as const;
/** @limit Databases: Delay that a new copy may add to each round trip to the primary. Its rate is limited to half of the link. */
const DELAY_MS = 5;
const LEAST_KILOBYTES = 32;

/** The option of pg_basebackup, if one is needed. `wanted`: the parameter `copy-rate`. */
export async function rateOption(
  here: Installation,
  route: Route,
  { bytes: ownBytes, tablespaces }: Layout,
  wanted: string | undefined,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (wanted !== undefined) return wanted === "unlimited" ? [] : [`--max-rate=${Number.parseInt(wanted)}M`];
  if (ownBytes < TRIAL.leastDataBytes && Object.keys(tablespaces).length === 0) return [];
  const roundTripMs = (): Promise<number> =>
    here.network.roundTripMs(route.addresses[0], Number(route.port), signal);
  const idleMs = await roundTripMs();
  const query = `copy (select repeat('x', 65536) from generate_series(1, ${16 * TRIAL.megabytes})) to stdout`;
  const psql = [join(here.paths.programs, "psql"), "-XAtqw", "-d", toPrimary(here, route), "-c", query];
  const counting = here.account.run(
    ["sh", "-c", `timeout ${TRIAL.seconds} "$@" | wc -c`, "sh", ...psql],
    signal,
  );
  const measuring = pause(here.host.clock, 500, signal).then(roundTripMs);
  const [bytes, busyMs] = await Promise.all([counting.then(Number), measuring]);
  const kilobytes = Math.floor(bytes / 1024 / TRIAL.seconds / 2);
  return busyMs - idleMs > DELAY_MS && kilobytes >= LEAST_KILOBYTES ? [`--max-rate=${kilobytes}k`] : [];
}
