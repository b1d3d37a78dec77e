// Finds out whether dpkg, apt or rpm is at work, from the locks that the kernel lists. It takes no lock itself, because they would fail on that.
import { readFile, stat } from "node:fs/promises";
import { basename } from "node:path";
import type { Processes } from "@systole/core/ports";
import { runAgentProgram } from "../../agent-program.js";

/** apt holds the first also between its runs of dpkg. */
const DPKG_LOCKS = ["/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock"];
const RPM_LOCKS = ["/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock"];
/** The states of a package that dpkg has not finished. */
const UNFINISHED = /^(half-|unpacked|triggers-)/m;

/** The process that has locked the first locked one of the files. Undefined: none is locked. */
export async function lockHolder(files: readonly string[]): Promise<number | undefined> {
  const locks = await readFile("/proc/locks", "utf8").catch(() => "");
  // A line has `PID MAJOR:MINOR:INODE`. The device is not compared, because btrfs and overlayfs show another one to `stat`.
  const lines = locks.matchAll(/ WRITE +(\S+) [\da-f]+:[\da-f]+:(\d+)/g);
  const holders = new Map(lines.map(([, pid, inode]) => [inode, Number(pid)]));
  const found = await Promise.all(files.map((file) => stat(file, { bigint: true }).catch(() => undefined)));
  return found.map((file) => holders.get(String(file?.ino))).find((pid) => pid !== undefined);
}

/** The process id of a package manager that is changing packages. An `apt` that only asks or downloads is not. */
export async function packageManager(processes: Processes, signal: AbortSignal): Promise<number | undefined> {
  const dpkg = await lockHolder(DPKG_LOCKS);
  if (dpkg === undefined) return lockHolder(RPM_LOCKS);
  return UNFINISHED.test(await statesOf([], processes, signal)) ? dpkg : undefined;
}

/** Whether dpkg is unpacking or configuring the very package that has this unit file. False if that cannot be found out. */
export async function isBeingInstalled(
  unitFile: string,
  processes: Processes,
  signal: AbortSignal,
): Promise<boolean> {
  if (unitFile === "" || (await lockHolder(DPKG_LOCKS)) === undefined) return false;
  // dpkg may know the file under /lib or under /usr/lib.
  const owners = await query(["--search", `*/systemd/system/${basename(unitFile)}`], processes, signal);
  const owner = /^(\S+): /m.exec(owners)?.[1];
  return owner !== undefined && (await statesOf([owner], processes, signal)).startsWith("half-");
}

/** One line for each package; for all if none is named. */
function statesOf(packages: readonly string[], processes: Processes, signal: AbortSignal): Promise<string> {
  return query(["--show", "--showformat=${db:Status-Status}\n", ...packages], processes, signal);
}

async function query(args: readonly string[], processes: Processes, signal: AbortSignal): Promise<string> {
  const program = { command: "dpkg-query", args, env: { LC_ALL: "C" }, maxOutputBytes: 1_048_576 };
  const run = await runAgentProgram(processes, program, signal);
  return run.ran ? run.result.stdout : "";
}
