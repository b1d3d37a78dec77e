// Finds services that run a program which an upgrade has replaced. A package restarts only its own unit, not what an agent has started.
import { readdir, readFile, readlink } from "node:fs/promises";
import type { Finding } from "@systole/core/ports";

/** The scope of a resource, or the daemon's service, in which release 1.0.0 has started them. */
const OURS = /\/systole(-[^/]+\.scope|\.service)(\/|$)/m;
/** `daemon-outdated` tells of the daemon's own runtime. */
const REPLACED = /^(?!.*\/node )(.+) \(deleted\)$/;

export async function replacedPrograms(): Promise<readonly Finding[]> {
  const programs = new Set<string>();
  for (const pid of (await readdir("/proc")).filter((name) => /^\d+$/.test(name))) {
    const program = REPLACED.exec(await readlink(`/proc/${pid}/exe`).catch(() => ""))?.[1];
    if (program !== undefined && OURS.test(await readFile(`/proc/${pid}/cgroup`, "utf8").catch(() => "")))
      programs.add(program);
  }
  return [...programs].map((program) => ({
    level: "degraded",
    name: "program-replaced",
    about: [program],
    text: `${program} was replaced on disk, and a resource still runs the old one`,
    matters: "the update, which may close a security hole, is not in effect",
    advice: "run `systole node standby` and then `systole node online` on this node",
  }));
}
