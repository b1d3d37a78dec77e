// Removes the addresses that a killed daemon has left on this machine: before a daemon serves, and by `systole reap`, which systemd runs as
// ExecStopPost, and which also stops the guarded units. Only addresses with Systole's own tag are touched; the kernel keeps the tag since Linux 5.18.
import { composePlugins, hostService } from "@systole/core";
import {
  Clock,
  Logger,
  Network,
  Processes,
  scopedAddress,
  SystoleError,
  type HeldAddress,
  errorText,
} from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { silent } from "../../kit/logger.js";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";
import { timeLimit } from "../../kit/time.js";
import { probeSocket } from "../control/control-client.js";
import { controlSocketPath } from "../control/run-directory.js";
import { loadPlugin } from "../plugins/load-plugins.js";
import { guardedUnitsIn } from "./guarded-units.js";

const NETWORK_PLUGIN = "net-linux";

interface Cleared {
  readonly removed: readonly HeldAddress[];
  /** Addresses that could not be removed, with the reason. */
  readonly left: readonly { readonly held: HeldAddress; readonly reason: string }[];
}

/** Must not be called while a daemon runs. Throws `NETWORK_UNSUPPORTED` where addresses cannot be read. */
export async function removeLeftovers(network: Network): Promise<Cleared> {
  const removed: HeldAddress[] = [];
  const left: { held: HeldAddress; reason: string }[] = [];
  const own = (await network.addresses.list()).filter(({ owner }) => owner === "systole");
  // Concurrently, so that the network plugin can remove them in one batch.
  await Promise.all(
    own.map(async (held) => {
      try {
        if ((await network.addresses.remove(held)) === "removed") removed.push(held);
      } catch (error) {
        left.push({ held, reason: errorText(error) });
      }
    }),
  );
  await removeHandovers(network);
  return { removed, left };
}

/**
 * Removes silent addresses of switchovers that a dead daemon did not complete, and the rules of all addresses that this host does not have. Where
 * that fails, the rules stay, and the address stays silent.
 */
async function removeHandovers({ addresses, handover }: Network): Promise<void> {
  if (handover === undefined) return;
  try {
    const known = await handover.known();
    const held = known.length === 0 ? [] : await addresses.list();
    const silenced = new Set(known.filter((one) => one.silent).map(({ address }) => address));
    await Promise.all(
      held.filter((one) => silenced.has(scopedAddress(one))).map((one) => addresses.remove(one)),
    );
    const kept = new Set(held.map(scopedAddress).filter((address) => !silenced.has(address)));
    await Promise.all(
      known.filter(({ address }) => !kept.has(address)).map(({ address }) => handover.forget(address)),
    );
  } catch {
    // Nothing depends on it: the address is removed as a resource that should not run, and its rules with it.
  }
}

/** Opens the network plugin without a cluster, and closes it when `use` has finished. */
async function withNetwork<Result>(
  machine: Machine,
  log: Logger,
  use: (network: Network) => Promise<Result>,
): Promise<Result> {
  const loaded = await loadPlugin(machine, { use: NETWORK_PLUGIN });
  if ("problem" in loaded) throw new SystoleError("PLUGIN_MISSING", loaded.problem);
  const composed = await composePlugins({
    runtime: "node",
    plugins: [{ plugin: loaded.plugin }],
    required: [{ port: Network }],
    services: {},
    hostServices: [
      hostService(Clock, machine.clock),
      hostService(Logger, log),
      hostService(Processes, machine.processes),
    ],
  });
  await composed.start(new AbortController().signal);
  try {
    return await use(composed.get(Network));
  } finally {
    await composed.stop(new AbortController().signal);
  }
}

/** Called before the cluster starts. An address that cannot be removed is stopped later by the cluster, as every resource that should not run. */
export async function clearLeftovers(machine: Machine, log: Logger): Promise<void> {
  try {
    const { removed, left } = await withNetwork(machine, log, removeLeftovers);
    const fieldsOf = ({ address, interface: name }: HeldAddress) => ({ address, interface: name });
    for (const fields of summarize(removed.map(fieldsOf))) log.warn("address.leftover-removed", fields);
    for (const fields of summarize(left.map(({ held, reason }) => ({ ...fieldsOf(held), reason }))))
      log.error("address.leftover-stays", fields);
  } catch (error) {
    log.error("address.leftovers-unknown", { error });
  }
}

const MAX_LINES = 5;

/** The last line stands for all further addresses. */
function summarize<Fields extends object>(lines: readonly Fields[]): readonly Fields[] {
  const more = lines.length - MAX_LINES;
  return lines
    .slice(0, MAX_LINES)
    .map((one, at) => (more > 0 && at === MAX_LINES - 1 ? { ...one, more } : one));
}

/** Short enough for the default deadtime. */
const UNIT_GRACE_MS = 1000;
const UNIT_STOP_MS = 10_000;

async function stopUnits({ processes, clock }: Machine, names: readonly string[]): Promise<void> {
  if (names.length === 0) return;
  const { SystemdUnits } = await import("@systole/sdk/node");
  const [units, signal] = [new SystemdUnits(processes, clock, silent), timeLimit(clock, UNIT_STOP_MS)];
  await Promise.all(names.map((name) => units.stop(name, signal, { killAfterMs: UNIT_GRACE_MS })));
}

export interface ReapOptions {
  readonly runDir: string;
}

/** Resolves to the exit code. Removes nothing while a daemon runs. */
export async function reap(machine: Machine, { runDir }: ReapOptions, terminal: Terminal): Promise<number> {
  const path = controlSocketPath(runDir);
  const found = await probeSocket(machine, path);
  if (found.kind === "alive") {
    const pid = found.pid === undefined ? "" : `, pid ${found.pid}`;
    terminal.err.write(
      `systole reap: no virtual IP was removed, because a daemon runs at ${path}${pid}; \`systole stop\` stops it.\n`,
    );
    return EXIT_CODES.alreadyRunning;
  }
  const { removed, left } = await withNetwork(machine, silent, async (host) => {
    // The guard removes them in time, unless a new daemon adopts them before.
    if (host.guard?.outlives?.() === true) return { removed: [], left: [] };
    const cleared = await removeLeftovers(host);
    await stopUnits(machine, guardedUnitsIn(machine.files, runDir));
    return cleared;
  });
  for (const { address, prefixLength, interface: name } of removed)
    terminal.out.write(`removed ${address}/${prefixLength} from ${name}\n`);
  for (const { held, reason } of left)
    terminal.err.write(
      `systole reap: ${held.address}/${held.prefixLength} stays on ${held.interface}: ${reason}\n`,
    );
  return left.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error;
}
