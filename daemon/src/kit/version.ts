// The installed program: its version, and whether a daemon still runs it.
import { fileURLToPath } from "node:url";
import type { Installation } from "./machine.js";

/** What a daemon was started from. */
export interface Build {
  /** The version of Node.js. */
  readonly runtime: string;
  /** The identity of its program and of its runtime, by path. */
  readonly files: Readonly<Record<string, string>>;
}

/** What a daemon says about its program. */
export interface RunningProgram {
  readonly version: string;
  readonly build?: Build | undefined;
}

/** Call this when the daemon starts. */
export function currentBuild(
  installation: Installation,
  paths: readonly string[] = [
    installation.program ?? fileURLToPath(new URL("../bundle/run.cjs", import.meta.url)),
    installation.runtime.path,
  ],
): Build {
  return {
    runtime: installation.runtime.version,
    files: Object.fromEntries(paths.map((path) => [path, installation.identityOf(path) ?? "none"])),
  };
}

/** Why a daemon of this machine does not run what is installed. Undefined: it does, as far as this user can see its files. */
export function whyOutdated(
  installation: Installation,
  { version, build }: RunningProgram,
): string | undefined {
  const installed = installation.version();
  if (version !== installed)
    return `the daemon runs version ${version}, and version ${installed} is installed`;
  const [replaced] =
    Object.entries(build?.files ?? {}).find(
      ([path, identity]) => (installation.identityOf(path) ?? identity) !== identity,
    ) ?? [];
  return replaced && `${replaced} was replaced after the daemon had started`;
}
