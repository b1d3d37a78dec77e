// The installed program: its version, and whether a daemon still runs it.
import { readFileSync, statSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { orUndefined } from "./or-undefined.js";

/** The file that runs `systole` in another process. After an upgrade it is newer than this process. */
export const PROGRAM: string = fileURLToPath(new URL("../main.js", import.meta.url));

/** What a daemon was started from. */
export interface Build {
  /** The version of Node.js. */
  readonly runtime: string;
  /** The identity of its program and of its runtime, by path. */
  readonly files: Readonly<Record<string, string>>;
}

/** What a daemon says about its program. Those of 1.0 name no build. */
export interface RunningProgram {
  readonly version: string;
  readonly build?: Build | undefined;
}

/** The version on disk. In a checkout the build writes it to `dist`. A package has it in the manifest, where an update by 1.0 looks for it too. */
export function daemonVersion(): string {
  const text =
    orUndefined(() => readFileSync(new URL("../../dist/version.json", import.meta.url), "utf8")) ??
    readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  const { version } = JSON.parse(text) as { version: string };
  return version;
}

/** Call this when the daemon starts. */
export function currentBuild(
  paths: readonly string[] = [fileURLToPath(new URL("../bundle/run.cjs", import.meta.url)), process.execPath],
): Build {
  return {
    runtime: process.versions.node,
    files: Object.fromEntries(paths.map((path) => [path, identityOf(path) ?? "none"])),
  };
}

/** Why a daemon of this machine does not run what is installed. Undefined: it does, as far as this user can see its files. */
export function whyOutdated({ version, build }: RunningProgram): string | undefined {
  const installed = daemonVersion();
  if (version !== installed)
    return `the daemon runs version ${version}, and version ${installed} is installed`;
  const [replaced] =
    Object.entries(build?.files ?? {}).find(
      ([path, identity]) => (identityOf(path) ?? identity) !== identity,
    ) ?? [];
  return replaced && `${replaced} was replaced after the daemon had started`;
}

/** Changes when a file is replaced or overwritten. A checksum would cost each start a read of 100 MB. */
function identityOf(path: string): string | undefined {
  const file = orUndefined(() => statSync(path, { bigint: true }));
  return file && `${file.ino} ${file.size} ${file.mtimeNs}`;
}
