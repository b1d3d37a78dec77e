// Watches the services that `init` or `add` has taken over. systemd calls many units active before they have read their files, and a service that was
// found running may not know the cluster's address yet.
import type { ClusterModel } from "@systole/core";
import type { Machine } from "../../kit/machine.js";
import { type Terminal, sanitize } from "../../kit/terminal.js";
import { pause } from "../../kit/time.js";
import { writtenGroup, runsEverywhere } from "../../node/config/written-groups.js";
import { ownStatus } from "../../node/control/control-client.js";
import { requestOperation } from "../../node/control/operate.js";
import { managedIn, type ManagedResource } from "../../node/plugins/standalone-setup.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { runsWithOlderFiles } from "../../node/service-files/losses.js";
import { reachabilityOf } from "../../node/peers/reachability.js";

/** A service that has run for so long has accepted its files. */
const SETTLED_MS = 3500;
/** A service may fail once, for example with the files that it had before the first copy. */
const ROUNDS = 3;
const RESTART_SECONDS = 300;

/** `names`: the new resources of `group`. Returns why one of them does not stay up. */
export async function firstStartProblem(
  machine: Machine,
  {
    model,
    group,
    names,
    runDir,
  }: { model: ClusterModel; group: string; names?: readonly string[]; runDir: string },
  terminal: Terminal,
): Promise<string | undefined> {
  // An agent that can hand over or replicate returns from a start only when its service answers.
  const services = (await managedIn(machine, model)).filter(
    ({ agent: { unit, supports }, spec, group: key }) =>
      writtenGroup(model, key) === group &&
      names?.includes(spec.name) !== false &&
      unit !== undefined &&
      !supports.handover &&
      !supports.replication,
  );
  if (services.length === 0) return undefined;
  const reachability = reachabilityOf(machine);
  let problem = await lastingFailure(machine, runDir, services);
  for (const one of services) {
    if (problem !== undefined || (await reachability?.whyNotListening(machine, runDir, group)) === undefined)
      break;
    if (!(await runsWithOlderFiles(machine, one))) continue;
    const { name } = one.spec;
    terminal.out.write(
      `restarting ${name}, which has not loaded its files and does not listen on the virtual IP\n`,
    );
    const { ok, reason } = await requestOperation(
      machine,
      { command: "restart", name },
      { runDir, timeout: RESTART_SECONDS },
      terminal,
    );
    problem = ok ? await lastingFailure(machine, runDir, services) : reason;
  }
  if (problem !== undefined) return problem + bindAdvice(model, group);
  const warning = await reachability?.whyNotListening(machine, runDir, group);
  if (warning !== undefined) terminal.err.write(`${sanitize(warning)}\n`);
  return undefined;
}

/** Follows the reason of a failed start. */
export function bindAdvice(model: ClusterModel, group: string): string {
  return runsEverywhere(model, group)
    ? "; with --everywhere a service starts without the virtual IP, so if its configuration uses that, set net.ipv4.ip_nonlocal_bind=1 on all nodes"
    : "";
}

async function lastingFailure(
  machine: Machine,
  runDir: string,
  services: readonly ManagedResource[],
): Promise<string | undefined> {
  const failed = async (): Promise<StatusDocument["groups"]> =>
    (await ownStatus(machine, runDir, { peers: true })).status.groups.filter(
      ({ key, copyOf = key, failures = [] }) =>
        failures.length > 0 && services.some(({ group }) => group === copyOf),
    );
  const countsOf = (groups: StatusDocument["groups"]): string =>
    groups.flatMap(({ failures = [] }) => failures.map(({ count }) => count)).join();
  let last = await failed();
  for (let round = 0; round < ROUNDS; round += 1) {
    const before = countsOf(last);
    await pause(machine.clock, SETTLED_MS);
    last = await failed();
    if (countsOf(last) === before && last.every(({ state }) => state === "started")) return undefined;
  }
  const reasons = last.flatMap(({ key, failures = [] }) =>
    failures.map(({ node, count, reason = `${key} failed ${count} times` }) => `on ${node}, ${reason}`),
  );
  return reasons.length === 0 ? undefined : `a service does not stay up: ${reasons.join("; ")}`;
}
