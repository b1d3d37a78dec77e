// Finds the command that a service of systemd runs.
import { readFile } from "node:fs/promises";
import { type Systemctl, wordsOf } from "./systemctl.js";

/** The words of `ExecStart`, with its variables expanded. Empty if the unit cannot be started. */
export async function commandOf(
  systemctl: Systemctl,
  name: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const shown = await systemctl.show(
    [name],
    ["LoadState", "ExecStart", "Environment", "EnvironmentFiles"],
    signal,
  );
  const unit = shown.ok ? shown.value[0] : undefined;
  if (unit?.LoadState !== "loaded") return [];
  const assignments = [...wordsOf(unit.Environment)];
  for (const path of wordsOf(unit.EnvironmentFiles).filter((word) => word.startsWith("/")))
    assignments.push(...(await readFile(path, "utf8").catch(() => "")).split("\n"));
  const valueOf = (variable: string): string =>
    assignments.findLast((line) => line.trim().startsWith(`${variable}=`))?.replace(/^[^=]*=/, "") ?? "";
  const line = /argv\[\]=(.*?) ; ignore_errors=/.exec(unit.ExecStart)?.[1] ?? "";
  return (
    line.replaceAll(/\$\{?(\w+)\}?/g, (_, variable: string) => valueOf(variable)).match(/[^\s"']+/g) ?? []
  );
}
