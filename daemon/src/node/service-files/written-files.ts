// Tells the files that someone has written from those that a package has brought, or has made while it was installed. In doubt, someone has.
import { createHash } from "node:crypto";
import { buffer } from "node:stream/consumers";
import type { Files } from "@systole/core/files";
import type { Machine } from "../../kit/machine.js";
import { timeLimit } from "../../kit/time.js";
import { ifMissing, piecesOf } from "./file-list.js";

const STATUS = "/var/lib/dpkg/status";
const INFO = "/var/lib/dpkg/info";
const UCF = "/var/lib/ucf/hashfile";
const LOG = "/var/log/dpkg.log";
const RPM_MS = 20_000;

/** The first installation of a package, or the first after a purge. */
interface Installation {
  /** With its architecture, as in `nginx:amd64`. */
  readonly name: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** A path that does not exist counts: someone has deleted it. A directory does not. */
export async function writtenAmong(machine: Machine, paths: readonly string[]): Promise<readonly string[]> {
  if (paths.length === 0) return [];
  const { files } = machine;
  const isInstalled = await installedFiles(files);
  const isShipped = await shippedAmong(machine, paths);
  const isWritten = async (path: string): Promise<boolean> => {
    const info = await files.linkInfo(path).catch(ifMissing);
    if (info?.isFile()) return !((await isShipped(path)) ?? (await isInstalled(path, info.mtimeMs)));
    // A link that a package has brought has the package's time of modification.
    if (info?.isSymbolicLink())
      return !((await isInstalled(path, info.mtimeMs)) || (await isInstalled(path, info.ctimeMs)));
    return !info?.isDirectory();
  };
  const written: string[] = [];
  for (const path of paths) if (await isWritten(path)) written.push(path);
  return written;
}

/** The function tells whether one of these files is as its package has it. Undefined: no package has a digest of it. */
export async function shippedAmong(
  machine: Machine,
  paths: readonly string[],
): Promise<(path: string) => Promise<boolean | undefined>> {
  const { files } = machine;
  const status = await textOf(files, [STATUS]);
  const digests = status ? status + (await textOf(files, [UCF])) : await rpmDigests(machine, paths);
  return async (path) => {
    const digest = createHash(status ? "md5" : "sha256")
      .update(await buffer(piecesOf(files, path)))
      .digest("hex");
    if (digests.includes(` ${path} ${digest}`) || digests.includes(`${digest}  ${path}\n`)) return true;
    return digests.includes(`\n ${path} `) || digests.includes(`  ${path}\n`) ? false : undefined;
  };
}

/** The files that were last changed by the installation of their package. */
export async function installedAmong(
  { files }: Machine,
  paths: readonly string[],
): Promise<readonly string[]> {
  if (paths.length === 0) return [];
  const isInstalled = await installedFiles(files);
  const installed: string[] = [];
  for (const path of paths)
    if (await isInstalled(path, (await files.linkInfo(path).catch(ifMissing))?.ctimeMs ?? 0))
      installed.push(path);
  return installed;
}

/** The function tells whether the package of a file was being installed at that time. */
async function installedFiles(files: Files): Promise<(path: string, atMs: number) => Promise<boolean>> {
  const installations = installationsIn(await textOf(files, [`${LOG}.1`, LOG]));
  // The log has whole seconds, so its own time ends the last installation.
  const { mtimeMs = 0 } = (await files.info(LOG).catch(() => undefined)) ?? {};
  const packages = new Map<string, (path: string) => boolean>();
  return async (path, atMs) => {
    for (const { name, fromMs, toMs } of installations) {
      if (atMs < fromMs || atMs >= toMs || atMs > mtimeMs) continue;
      const has = packages.get(name) ?? (await filesOfPackage(files, name));
      packages.set(name, has);
      if (has(path)) return true;
    }
    return false;
  };
}

/**
 * A package has the files that its list or its scripts name. Its scripts also call programs, such as `a2enmod` and `pg_createcluster`, which
 * write to the directory in /etc that the package is named after.
 */
async function filesOfPackage(files: Files, fullName: string): Promise<(path: string) => boolean> {
  const name = fullName.replace(/:.*/, "");
  const records = [name, fullName].flatMap((one) =>
    ["list", "postinst", "postrm"].map((kind) => `${INFO}/${one}.${kind}`),
  );
  const named = new Set((await textOf(files, records)).match(/\/[^\s"';)]+/g));
  return (path) => {
    const [, directory] = /^\/etc\/([^/.]+)/.exec(path) ?? [];
    return (
      named.has(path) ||
      (directory !== undefined && [directory, `lib${directory}`].some((start) => name.startsWith(start)))
    );
  };
}

/** An upgrade does not count, because it may rewrite a file with edits. An installation counts also while its script runs, or if that has failed. */
function installationsIn(log: string): readonly Installation[] {
  const begun = new Map<string, number>();
  return [
    ...log.matchAll(/^(\S+) (\S+) (?:install (\S+) <none>|status (half-configured|installed) (\S+))/gm),
  ].flatMap(([, day, time, fresh, state, name = ""]) => {
    const [atMs, fromMs] = [Date.parse(`${day}T${time}`), begun.get(name)];
    if (fresh !== undefined) begun.set(fresh, atMs);
    if (state === "installed") begun.delete(name);
    return fromMs === undefined ? [] : { name, fromMs, toMs: atMs + 1000 };
  });
}

/** The text of those that can be read. */
async function textOf(files: Files, paths: readonly string[]): Promise<string> {
  return (await Promise.all(paths.map((path) => files.text(path).catch(() => "")))).join("");
}

function rpmDigests({ processes, clock }: Machine, paths: readonly string[]): Promise<string> {
  const args = ["-qf", "--queryformat=[ %{FILENAMES} %{FILEDIGESTS}\n]", ...paths];
  const run = processes.run(
    { command: "rpm", args, timeoutMs: RPM_MS, maxOutputBytes: 8 * 1_048_576 },
    timeLimit(clock, RPM_MS),
  );
  return run.then(
    ({ stdout }) => stdout,
    () => "",
  );
}
