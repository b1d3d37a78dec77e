// Finds the configuration and the data of any unit: from its properties, its package, the paths that its configuration mentions, and its processes.
import type { Stats } from "node:fs";
import { lstat, readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname, extname, join } from "node:path";
import { type Processes, runAgentProgram, type ServiceNeeds } from "@systole/sdk";
import { readRegularFile, type SystemdUnits, type Writer, writersOf } from "@systole/sdk/node";
import type { Package, Packages } from "./packages.js";
import {
  configurationOf,
  isCertificate,
  isConfiguration,
  mayBeData,
  pathsIn,
  stemOf,
  wordsIn,
  isOfInstance,
  valuesIn,
  isBeside,
} from "./path-rules.js";
import { filesUsedBy, type UsedFile } from "./open-files.js";
import { certificateStoresIn } from "./certificate-stores.js";

/** Bounds of the search for mentioned paths. */
const MAX_READ = { files: 2000, bytes: 1_048_576, entries: 256 } as const;

/** The number of the user and the group that own nothing. */
const NOBODY = 65_534;

const PROPERTIES = [
  "Id",
  "FragmentPath",
  "EnvironmentFiles",
  "Environment",
  "ExecStart",
  "ExecStartPre",
  "User",
  "ConfigurationDirectory",
  "StateDirectory",
  "ReadWritePaths",
  "WorkingDirectory",
  "ControlGroup",
] as const;
type Unit = Readonly<Record<(typeof PROPERTIES)[number], string>>;

const nothing = (): undefined => undefined;
const statOf = (path: string): Promise<Stats | undefined> => stat(path).catch(nothing);
const namesIn = async (path: string): Promise<readonly string[]> =>
  (await readdir(path).catch(nothing)) ?? [];
const below = (directory: string, list: string): readonly string[] =>
  list.match(/(?<=^| )[^\s:]+/g)?.map((name) => join(directory, name)) ?? [];

/** The files that systemd reads for a unit and an operator may write, whether they exist or not. */
export function unitFiles(unit: Pick<Unit, "Id" | "FragmentPath" | "EnvironmentFiles">): readonly string[] {
  const dropIns = [unit.Id, unit.Id.replace(/@[^@]*\./, "@.")].map((name) => `/etc/systemd/system/${name}.d`);
  const variables = pathsIn(unit.EnvironmentFiles).filter((path) => isConfiguration(path) || mayBeData(path));
  return [...[unit.FragmentPath].filter(isConfiguration), ...dropIns, ...variables];
}

export async function needsOf(
  name: string,
  {
    units,
    packages,
    processes,
  }: { readonly units: SystemdUnits; readonly packages: Packages; readonly processes: Processes },
  signal: AbortSignal,
  runsOnce: boolean,
): Promise<ServiceNeeds> {
  const names = [name, ...(await units.partsOf(name, signal)), ...servicesBehind(name)];
  const shown = await units.systemctl.show(names, PROPERTIES, signal);
  if (!shown.ok) throw new Error(shown.answer.reason);
  const [configuration, data, written] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const { mayName, refused } = authority(processes, signal);
  for (const unit of shown.value.filter(({ FragmentPath }) => FragmentPath !== "")) {
    const own = basename(unit.Id, extname(unit.Id)).split("@")[0] ?? "";
    const { command, environment } = await units.invocationOf(unit.Id, signal);
    const from = await packages.ofUnit(unit.FragmentPath, signal);
    const values = [...command.slice(1), ...Object.values(environment)].map(withQuotedPath);
    const given = pathsIn([...values, unit.ExecStartPre].join("\n"));
    const ofUnit = pathsIn([unit.Environment, unit.ExecStart, unit.ExecStartPre].join("\n"));
    const named: string[] = [];
    for (const path of given.filter(isConfiguration))
      if (await mayName(ofUnit.includes(path) ? [] : pathsIn(unit.EnvironmentFiles), path)) named.push(path);
    const used = await filesUsedBy(unit.ControlGroup);
    const words = from === undefined ? new Set([own]) : wordsIn([from.name, own, unit.User]);
    const common = [
      ...below("/etc", unit.ConfigurationDirectory),
      ...(await namedAfter(own)),
      ...(from === undefined ? [] : configurationOf(from, [own])),
    ];
    const instance = /@([^@]+)\./.exec(name)?.[1];
    const ofInstance = instance === undefined ? [] : await filesOfInstance(common, instance, words, mayName);
    const known = [
      ...unitFiles(unit),
      ...(ofInstance.length === 0 ? common : ofInstance),
      ...(instance === undefined ? await ownDirectories(from, words, named, packages, signal) : []),
      ...named.filter((path) => !ofInstance.some((one) => one.startsWith(`${path}/`))),
      ...(await packages.unowned(
        await readBy(used, instance === undefined ? unit.WorkingDirectory : "", mayName),
        signal,
      )),
    ];
    const { files, others } = await withMentioned(known, (paths) => packages.unowned(paths, signal), mayName);
    for (const path of files) configuration.add(path);
    for (const path of [...writtenBy(used), ...writableBy(unit)]) written.add(path);
    for (const path of [...writtenBy(used), ...(await dataOf(unit, words, [...given, ...others]))])
      data.add(path);
    // Each copy of a clone renews its own certificates. Mentioned directories are not searched, because another account may have named them.
    for (const directory of runsOnce ? await dataOf(unit, words, []) : [])
      for (const path of await certificateStoresIn(directory)) configuration.add(path);
  }

  const withheld = await packages.unowned([...refused], signal);
  const installed = await installedAmong([...data.difference(written)]);
  return { configuration: [...configuration], data: [...data], installed, withheld };
}

async function namedAfter(program: string): Promise<readonly string[]> {
  const beside = (await namesIn("/etc")).filter((one) => isBeside(one, program));
  return [program, `${program}.conf`, ...beside, `default/${program}`, `sysconfig/${program}`].map(
    (one) => `/etc/${one}`,
  );
}

/** A directory of another package is not the service's. One that the script of a package has made has no package. */
async function ownDirectories(
  from: Package | undefined,
  words: ReadonlySet<string>,
  named: readonly string[],
  packages: Packages,
  signal: AbortSignal,
): Promise<readonly string[]> {
  // The directory with the settings of an operator's own unit may also have those of others.
  if (from === undefined) return directoriesOf(words, []);
  const found = await directoriesOf(words, named);
  const listed = found.filter(
    (path) => from.paths.includes(path) && !from.paths.some((one) => dirname(one) === path),
  );
  return [...listed, ...(await packages.unowned(found, signal))];
}

/** The directories in /etc that are named after the service, in any case, or that have a file of its command line. */
export async function directoriesOf(
  words: ReadonlySet<string>,
  named: readonly string[],
  etc = "/etc",
): Promise<readonly string[]> {
  const parents = named.filter((path) => !isCertificate(path)).map(dirname);
  return (await readdir(etc, { withFileTypes: true }))
    .filter(
      (one) =>
        one.isDirectory() && (words.has(one.name.toLowerCase()) || parents.includes(join(etc, one.name))),
    )
    .map(({ name }) => join(etc, name));
}

/** The settings that processes use, and those in their working directory, which they may have read and closed. */
async function readBy(
  used: readonly UsedFile[],
  workingDirectory: string,
  mayName: MayName,
): Promise<readonly string[]> {
  const sources = new Map(
    used.flatMap(({ path, isWritten, process }) => (isWritten ? [] : [[path, process]])),
  );
  for (const directory of pathsIn(workingDirectory).filter(mayBeData))
    for (const name of (await namesIn(directory)).slice(0, MAX_READ.entries))
      sources.set(join(directory, name), directory);
  const found: string[] = [];
  for (const [path, source] of sources)
    if (isConfiguration(path) && (await statOf(path)) !== undefined && (await mayName([source], path)))
      found.push(path);
  return found;
}

/** The files of an instance: those in `common` that have its name, and the files that they mention by relative paths. Empty: none has its name. */
export async function filesOfInstance(
  common: readonly string[],
  instance: string,
  words: ReadonlySet<string>,
  mayName: MayName,
): Promise<readonly string[]> {
  const inside = async (paths: readonly string[]): Promise<readonly string[]> =>
    (await Promise.all(paths.map(async (path) => (await namesIn(path)).map((name) => join(path, name)))))
      .flat()
      .slice(0, MAX_READ.files);
  const first = await inside([...new Set(common)]);
  // PostgreSQL's instance 15-main is the directory 15/main.
  const named = [...common.map((path) => `${path}-${instance}`), ...first, ...(await inside(first))].filter(
    (path) => isOfInstance(path, instance, words) || path.endsWith(`/${instance.replace("-", "/")}`),
  );
  const found: string[] = [];
  for (const path of named.filter((one) => !named.some((other) => dirname(other) === one))) {
    if ((await statOf(path)) === undefined) continue;
    found.push(path);
    const text = isCertificate(path) ? "" : ((await readRegularFile(path, MAX_READ.bytes)) ?? "");
    for (const beside of valuesIn(text)
      .slice(0, MAX_READ.files)
      .map((value) => join(dirname(path), value)))
      if ((await statOf(beside)) !== undefined && (await mayName([path], beside))) found.push(beside);
  }
  return [...new Set(found)];
}

/** A blank in an argument or in the value of a variable may be a part of its path. */
function withQuotedPath(value: string): string {
  return value.replace(/^([\w.-]+=)?(\/.*)/, '$1"$2"');
}

/** What a socket unit starts for its clients: the service of the same name, or an instance of such a template for each. */
function servicesBehind(name: string): readonly string[] {
  const [, stem] = /^([^@]+)\.socket$/.exec(name) ?? [];
  return stem === undefined ? [] : [`${stem}.service`, `${stem}@any.service`];
}

/** Whether `path` may be copied because the files `sources` name it. */
type MayName = (sources: readonly string[], path: string) => Promise<boolean>;

/** Root copies what is named. So an account that can change a source may name only what it can write, and certificates and keys that it can read. */
export function authority(
  processes: Processes,
  signal: AbortSignal,
): { mayName: MayName; refused: ReadonlySet<string> } {
  const refused = new Set<string>();
  const outputOf = async (command: string, ...args: readonly string[]): Promise<string | undefined> => {
    const run = await runAgentProgram(processes, { command, args }, signal);
    return run.ran && run.result.exitCode === 0 ? run.result.stdout.trim() : undefined;
  };
  const mayUse = async ({ uid = NOBODY, gid = NOBODY }: Writer, path: string): Promise<boolean> => {
    const groups = [gid, ...((await outputOf("id", "-G", String(uid)))?.split(" ") ?? [])];
    const ids = [`--reuid=${uid}`, `--regid=${gid}`, `--groups=${groups.join()}`];
    const test = ["test", "-O", path, "-o", isCertificate(path) ? "-r" : "-w", path];
    return (await outputOf("setpriv", ...ids, "--", ...test)) !== undefined;
  };
  const mayName: MayName = async (sources, path) => {
    for (const source of sources)
      for (const writer of await writersOf(source)) {
        if (await mayUse(writer, path)) continue;
        refused.add(path);
        return false;
      }
    return true;
  };
  return { mayName, refused };
}

/**
 * Adds the configuration that these files mention, and what that mentions. Files of packages, such as /etc/mime.types, are on every node already.
 * `others`: the mentioned paths that are no configuration.
 */
export async function withMentioned(
  known: readonly string[],
  unowned: (paths: readonly string[]) => Promise<readonly string[]>,
  mayName: MayName,
  isWanted = isConfiguration,
): Promise<{ files: readonly string[]; others: readonly string[] }> {
  const [files, seen, read] = [[...known], new Set(known), new Set<string>()];
  for (let fresh = known; fresh.length > 0; files.push(...fresh)) {
    const found: string[] = [];
    for (const [source, path] of await mentionedIn(fresh, read)) {
      if (!isWanted(path)) seen.add(path);
      // A table may have a compiled form beside it, as /etc/aliases has.
      for (const one of seen.has(path) ? [] : [path, `${path}.db`])
        if (!read.has(one) && (await statOf(one)) !== undefined && (await mayName([source], one))) {
          seen.add(path);
          found.push(one);
        }
    }
    fresh = await unowned(found);
  }
  return { files, others: [...seen].filter((path) => !isWanted(path) && !known.includes(path)) };
}

/** A link mentions its target. Scripts are not read: they mention much that they only look for. */
async function mentionedIn(
  paths: readonly string[],
  read: Set<string>,
): Promise<readonly (readonly [source: string, path: string])[]> {
  const [queue, found] = [[...paths], [] as (readonly [string, string])[][]];
  for (const path of queue) {
    if (read.has(path) || read.size === MAX_READ.files) continue;
    read.add(path);
    const info = await lstat(path).catch(nothing);
    if (info?.isDirectory() === true) queue.push(...(await namesIn(path)).map((name) => join(path, name)));
    if (info?.isSymbolicLink() === true) found.push([[path, await realpath(path).catch(() => path)]]);
    if (info?.isFile() !== true) continue;
    const text = (await readRegularFile(path, MAX_READ.bytes)) ?? "";
    if (!/^#!|\0|-----BEGIN /.test(text)) found.push(pathsIn(text).map((one) => [path, one]));
  }
  return found.flat();
}

async function dataOf(
  unit: Unit,
  words: ReadonlySet<string>,
  mentioned: readonly string[],
): Promise<readonly string[]> {
  const data = [...below("/var/lib", unit.StateDirectory)];
  for (const path of [...mentioned, ...writableBy(unit)])
    if (mayBeData(path) && (await statOf(path))?.isDirectory() === true) data.push(path);
  for (const path of pathsIn(unit.WorkingDirectory)) if ((await statOf(path))?.uid) data.push(path);
  for (const parent of ["/var/lib", "/var/spool", "/srv"])
    for (const name of await namesIn(parent))
      if ((words.has(name) || words.has(stemOf(name))) && (await isInUse(join(parent, name))))
        data.push(join(parent, name));
  return data.filter(mayBeData);
}

function writableBy({ ReadWritePaths }: Unit): readonly string[] {
  return pathsIn(ReadWritePaths.replaceAll(/(?<=^| )[-+]+/g, ""));
}

/** The directories in the places for programs and pages, /opt and /var/www, in which root owns everything. */
async function installedAmong(directories: readonly string[]): Promise<readonly string[]> {
  const isOfRoot = async (queue: string[]): Promise<boolean> => {
    for (const path of queue) {
      const info = await lstat(path).catch(nothing);
      if (info?.uid) return false;
      const names = info?.isDirectory() === true ? await namesIn(path) : [];
      queue.push(...names.slice(0, MAX_READ.files - queue.length).map((name) => join(path, name)));
    }
    return true;
  };
  const found: string[] = [];
  for (const path of directories)
    if (/^\/(?:opt|var\/www)(?:\/|$)/.test(path) && (await isOfRoot([path]))) found.push(path);
  return found;
}

/** False for a directory with nothing but directories of root, in which the scripts of a package keep their notes. */
async function isInUse(directory: string): Promise<boolean> {
  const names = (await namesIn(directory)).slice(0, MAX_READ.entries);
  const found = await Promise.all([".", ...names].map((name) => statOf(join(directory, name))));
  return found.some((one) => one !== undefined && (one.isFile() || one.uid !== 0 || one.gid !== 0));
}

/** The directories of the files that are open for writing. */
function writtenBy(used: readonly UsedFile[]): readonly string[] {
  return used
    .filter(({ path, isWritten }) => isWritten && mayBeData(path) && !/log/i.test(basename(dirname(path))))
    .map(({ path }) => (mayBeData(dirname(path)) ? dirname(path) : path));
}
