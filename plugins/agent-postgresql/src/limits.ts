// The settings that must not be lower on a standby than on its primary, such as max_connections.
//
// A standby starts with at least the values in its control file, and keeps them when it is promoted. So only a primary that starts as one can lower
// them, and no standby has tried the new values before.
import type { Settings } from "./contract.js";
import { controlData } from "./data-directory.js";
import type { Installation } from "./installation.js";
import type { Postmaster } from "./postmaster.js";
import { configured, serverFile } from "./settings.js";

/** Their labels in the control file. */
const LABELS: Settings = {
  max_connections: "max_connections setting",
  max_worker_processes: "max_worker_processes setting",
  max_wal_senders: "max_wal_senders setting",
  max_prepared_transactions: "max_prepared_xacts setting",
  max_locks_per_transaction: "max_locks_per_xact setting",
};

export const isLimit = (name: string): boolean => name in LABELS;

/** The limits in the control file that are above `valueOf`, or else above the configured ones. */
export async function higherLimits(
  here: Installation,
  signal: AbortSignal,
  valueOf = (name: string): Promise<string | undefined> =>
    configured(here, name, signal, serverFile(here.paths)),
): Promise<Settings> {
  const entries = Object.entries(LABELS);
  const [control, ...values] = await Promise.all([
    controlData(here, signal),
    ...entries.map(([name]) => valueOf(name)),
  ]);
  return Object.fromEntries(
    entries
      .map(([name, label]) => [name, control[label] ?? ""] as const)
      .filter(([, value], index) => Number(value) > Number(values[index])),
  );
}

/** The names of the limits with which the server was started in place of those that are configured now. */
export async function overriddenLimits(
  here: Installation,
  { args }: Postmaster,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const raised = Object.keys(LABELS).filter((name) => args.some((word) => word.startsWith(`--${name}=`)));
  // Files that cannot be read are reported as the primary's trouble, or as what a standby lacks.
  const values = await Promise.all(
    raised.map((name) => configured(here, name, signal, serverFile(here.paths)).catch(() => undefined)),
  );
  return raised.filter((name, index) => !args.includes(`--${name}=${values[index]}`));
}
