// Keeps a package from starting a unit again that it has stopped, when the group has left this node meanwhile. A condition makes systemd skip the start
// for as long as the package manager's process exists, so the package installs without an error, and nothing is left to undo.
import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import type { Systemctl } from "./systemctl.js";

function dropInOf(unit: string): string {
  return `/run/systemd/system/${unit}.d/systole.conf`;
}

/** Never rejects: without the barrier, the daemon stops the unit again a moment later. */
export async function barStarts(
  systemctl: Systemctl,
  units: readonly string[],
  pid: number,
  signal: AbortSignal,
): Promise<void> {
  const text = `# Systole runs this unit on another node.\n[Unit]\nConditionPathExists=!/proc/${pid}\n`;
  const write = async (path: string): Promise<void> => {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, text);
  };
  await Promise.allSettled(units.map(dropInOf).map(write));
  await systemctl.run(["daemon-reload"], signal);
}

export async function allowStarts(
  systemctl: Systemctl,
  units: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const dropIns = units.map(dropInOf).filter((path) => existsSync(path));
  if (dropIns.length === 0) return;
  await Promise.allSettled(dropIns.map((path) => rm(path)));
  await systemctl.run(["daemon-reload"], signal);
}
