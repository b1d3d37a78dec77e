// Finds the command that a service of systemd runs.
import { readFile } from "node:fs/promises";
import { type Systemctl, wordsOf } from "./systemctl.js";

/** How a unit starts its program. */
export interface UnitInvocation {
  /** The words of `ExecStart`, with its variables expanded. Empty if the unit cannot be started. */
  readonly command: readonly string[];
  /** From `Environment` and `EnvironmentFile`. */
  readonly environment: Readonly<Record<string, string>>;
}

export const NO_INVOCATION: UnitInvocation = { command: [], environment: {} };

export async function invocationOf(
  systemctl: Systemctl,
  name: string,
  signal: AbortSignal,
): Promise<UnitInvocation> {
  const shown = await systemctl.show(
    [name],
    ["LoadState", "ExecStart", "Environment", "EnvironmentFiles"],
    signal,
  );
  const unit = shown.ok ? shown.value[0] : undefined;
  if (unit?.LoadState !== "loaded") return NO_INVOCATION;
  const assignments = [...wordsOf(unit.Environment)];
  for (const path of wordsOf(unit.EnvironmentFiles).filter((word) => word.startsWith("/")))
    assignments.push(...(await readFile(path, "utf8").catch(() => "")).split("\n"));
  const environment = Object.fromEntries(
    assignments.flatMap((assignment) => {
      const [, variable, value = ""] = /^(\w+)=(.*)$/.exec(assignment.trim()) ?? [];
      return variable === undefined ? [] : [[variable, value.replace(/^(["'])(.*)\1$/, "$2")] as const];
    }),
  );
  const line = /argv\[\]=(.*?) ; ignore_errors=/.exec(unit.ExecStart)?.[1] ?? "";
  const expanded = line.replaceAll(/\$\{?(\w+)\}?/g, (_, variable: string) => environment[variable] ?? "");
  return { command: expanded.match(/[^\s"']+/g) ?? [], environment };
}
