// Finds the command that a service of systemd runs.
import { readRegularFile } from "@systole/core/files";
import { type Systemctl, wordsOf } from "./systemctl.js";

const MAX_FILE_BYTES = 16_777_216;

/** How a unit starts its program. */
export interface UnitInvocation {
  /** The words of `ExecStart`, with its variables expanded. Empty if the unit cannot be started. */
  readonly command: readonly string[];
  /** From `Environment` and `EnvironmentFile`. */
  readonly environment: Readonly<Record<string, string>>;
  /** Put before another command, these words run it as the unit's user, with its groups and capabilities. Absent: that would change nothing. */
  readonly asUser?: readonly string[];
}

const OF_USER = ["User", "Group", "SupplementaryGroups", "AmbientCapabilities", "DynamicUser"] as const;
const AS_USER = `user=$1 group=\${2:-$(id -g "$1")} groups=$(echo $(id -G "$1") $3 | tr ' ' ,) capabilities=$4; shift 4
exec setpriv --reuid="$user" --regid="$group" --groups="$groups" --inh-caps="$capabilities" --ambient-caps="$capabilities" -- "$@"`;

export const NO_INVOCATION: UnitInvocation = { command: [], environment: {} };

export async function invocationOf(
  systemctl: Systemctl,
  name: string,
  signal: AbortSignal,
): Promise<UnitInvocation> {
  const shown = await systemctl.show(
    [name],
    ["LoadState", "ExecStart", "Environment", "EnvironmentFiles", ...OF_USER],
    signal,
  );
  const unit = shown.ok ? shown.value[0] : undefined;
  if (unit?.LoadState !== "loaded") return NO_INVOCATION;
  const assignments = [...wordsOf(unit.Environment)];
  for (const path of wordsOf(unit.EnvironmentFiles).filter((word) => word.startsWith("/")))
    assignments.push(...((await readRegularFile(path, MAX_FILE_BYTES)) ?? "").split("\n"));
  const environment = Object.fromEntries(
    assignments.flatMap((assignment) => {
      const [, variable, value = ""] = /^(\w+)=(.*)$/.exec(assignment.trim()) ?? [];
      return variable === undefined ? [] : [[variable, value.replace(/^(["'])(.*)\1$/, "$2")] as const];
    }),
  );
  const line = /argv\[\]=(.*?) ; ignore_errors=/.exec(unit.ExecStart)?.[1] ?? "";
  const expanded = line.replaceAll(/\$\{?(\w+)\}?/g, (_, variable: string) => environment[variable] ?? "");
  return { command: expanded.match(/[^\s"']+/g) ?? [], environment, ...userOf(unit) };
}

/** A dynamic user does not exist while its unit is stopped, and owns no configuration. */
function userOf(unit: Readonly<Record<(typeof OF_USER)[number], string>>): Pick<UnitInvocation, "asUser"> {
  if (["", "0", "root"].includes(unit.User) || unit.DynamicUser === "yes" || process.getuid?.() !== 0)
    return {};
  const capabilities = [
    "-all",
    ...wordsOf(unit.AmbientCapabilities).map((name) => name.replace("cap_", "+")),
  ];
  return {
    asUser: ["sh", "-c", AS_USER, "sh", unit.User, unit.Group, unit.SupplementaryGroups, capabilities.join()],
  };
}
