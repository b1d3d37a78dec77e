// Finds out whether dpkg, apt or rpm is at work, from the locks that the kernel lists. It takes no lock itself, because they would fail on that.
import { readFile, stat } from "node:fs/promises";
import { basename } from "node:path";
import type { Processes } from "@systole/core/ports";
import { runAgentProgram } from "../../agent-program.js";

const LOCK_FILES = [
  "/var/lib/dpkg/lock",
  // apt holds this one also between its runs of dpkg.
  "/var/lib/dpkg/lock-frontend",
  "/var/lib/rpm/.rpm.lock",
  "/usr/lib/sysimage/rpm/.rpm.lock",
];

export async function isPackageManagerAtWork(files: readonly string[] = LOCK_FILES): Promise<boolean> {
  const locks = await readFile("/proc/locks", "utf8").catch(() => "");
  // A line has `MAJOR:MINOR:INODE`. The device is not compared, because btrfs and overlayfs show another one to `stat`.
  const locked = new Set(locks.match(/(?<= WRITE +\S+ [\da-f]+:[\da-f]+:)\d+/g));
  const found = await Promise.all(files.map((file) => stat(file, { bigint: true }).catch(() => undefined)));
  return found.some((file) => locked.has(String(file?.ino)));
}

/** Whether dpkg is unpacking or configuring the very package that has this unit file. False if that cannot be found out. */
export async function isBeingInstalled(
  unitFile: string,
  processes: Processes,
  signal: AbortSignal,
): Promise<boolean> {
  if (unitFile === "" || !(await isPackageManagerAtWork())) return false;
  const query = async (...args: readonly string[]): Promise<string> => {
    const run = await runAgentProgram(
      processes,
      { command: "dpkg-query", args, env: { LC_ALL: "C" } },
      signal,
    );
    return run.ran ? run.result.stdout : "";
  };
  // dpkg may know the file under /lib or under /usr/lib.
  const owner = /^(\S+): /m.exec(await query("--search", `*/systemd/system/${basename(unitFile)}`))?.[1];
  return (
    owner !== undefined &&
    (await query("--show", "--showformat=${db:Status-Status}", owner)).startsWith("half-")
  );
}
