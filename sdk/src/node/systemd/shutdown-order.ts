// Makes systemd leave a unit running at shutdown until the daemon has handed it over and stopped it.
//
// A drop-in with `Before=` would need a reload of systemd, and would also hold the daemon back at boot. So a transient unit that runs nothing
// stands between the two: it is ordered after the unit and before the daemon, and systemd stops in the reverse order.
import { createHash } from "node:crypto";
import type { Processes } from "@systole/core/ports";
import { quotedWords, runAgentProgram } from "../../agent-program.js";
import { orderAfter } from "./dependencies.js";
import type { Systemctl } from "./systemctl.js";
import { readUnit } from "./unit-state.js";

/** A name may be as long as systemd allows, and contain an `@`. */
function orderUnitOf(unit: string): string {
  const hash = createHash("sha256").update(unit).digest("hex").slice(0, 8);
  return `systole-order-${unit.replaceAll(/[^\w.-]/g, "_").slice(0, 100)}-${hash}.service`;
}

/** Whether a job for the unit would wait for the end of the daemon, as at shutdown. */
export async function waitsForDaemon(
  systemctl: Systemctl,
  unit: string,
  signal: AbortSignal,
): Promise<boolean> {
  const shown = await systemctl.show([orderUnitOf(unit)], ["Job"], signal);
  return shown.ok && shown.value.some(({ Job }) => Job !== "");
}

/** Why the unit cannot be ordered before `service`. Trying would make a cycle, which systemd breaks by leaving out some stop. */
export async function orderProblem(
  systemctl: Systemctl,
  unit: string,
  service: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const line = await orderAfter(systemctl, unit, service, signal);
  return (
    line && `at shutdown systemd stops ${unit} before it can be handed over; remove \`${line}\` from the unit`
  );
}

/** Orders those units before `service` that are not yet. Returns the problems. */
export async function orderBefore(
  { systemctl, processes }: { readonly systemctl: Systemctl; readonly processes: Processes },
  units: readonly string[],
  service: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const shown = await systemctl.show(units.map(orderUnitOf), ["LoadState"], signal);
  if (!shown.ok) return [shown.answer.reason];
  const order = async (unit: string): Promise<string | undefined> => {
    const read = await readUnit(systemctl, unit, signal);
    if (!read.ok) return read.answer.reason;
    const properties = [
      `Description=Keeps ${unit} running until ${service} has stopped it`,
      ...read.value.map(({ Id }) => `After=${Id.replaceAll("\\", "\\\\")}`),
      `Before=${service} shutdown.target`,
      "Conflicts=shutdown.target",
      // A scope never comes back.
      ...(unit.endsWith(".scope") ? [`BindsTo=${unit}`] : []),
      "DefaultDependencies=no",
      "Type=oneshot",
      "RemainAfterExit=yes",
    ].map((property) => `--property=${property}`);
    const args = ["--quiet", "--collect", "--no-block", `--unit=${orderUnitOf(unit)}`, ...properties, "true"];
    const run = await runAgentProgram(processes, { command: "systemd-run", args }, signal);
    if (!run.ran) return run.answer.reason;
    return run.result.exitCode === 0
      ? undefined
      : `systemd-run cannot order ${unit}${quotedWords(run.result)}`;
  };
  const problems: (string | undefined)[] = [];
  for (const unit of units.filter((_, index) => shown.value[index]?.LoadState === "not-found"))
    problems.push((await orderProblem(systemctl, unit, service, signal)) ?? (await order(unit)));
  return problems.filter((problem) => problem !== undefined);
}
