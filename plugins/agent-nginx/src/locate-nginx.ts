// Finds the binary and the configuration of an nginx resource, and the problems that prevent a start.
import { stat } from "node:fs/promises";
import { isAbsolute, join, resolve } from "node:path";
import { type FailedOperation, type Processes, type ResourceSpec, errorText } from "@systole/sdk";
import type { ProxySetup } from "@systole/sdk/node";
import { type NginxConfiguration, unreadConfiguration, type NginxBuild } from "./configuration.js";
import { type Site, timeout } from "./nginx-state.js";
import { type NginxParameters, readParameters } from "./parameters.js";
import { KnownConfigurations } from "./known-configurations.js";

/** Used if nginx is not installed, because a stop must still look for running processes. */
const NO_BUILD: NginxBuild = {
  binary: "/usr/sbin/nginx",
  prefix: "/usr/share/nginx",
  configFile: "/etc/nginx/nginx.conf",
  pidFile: "/run/nginx.pid",
};

export interface Located extends ProxySetup {
  readonly site: Site;
  readonly parameters: NginxParameters;
  /** Sentences that say why nginx cannot be started. Stop and status work all the same. */
  readonly problems: readonly string[];
}

export async function locate(
  resource: ResourceSpec,
  finder: NginxFinder,
  signal: AbortSignal,
): Promise<Located | FailedOperation> {
  const { parameters, problems } = readParameters(resource);
  const found = await finder.find(parameters.httpd, signal);
  if (!found.found && found.timedOut) return timeout(found.problem);
  const build = found.found ? found.build : NO_BUILD;
  const file = resolve(build.prefix, parameters.configFile ?? build.configFile);
  const binaryProblems = found.found ? [] : [found.problem];
  const read = await configurationAt(file, build, finder.configurations);
  // Without a binary, problems of the configuration do not matter.
  const obstacles = binaryProblems.length > 0 ? binaryProblems : read.problems;
  const { configuration } = read;
  return {
    config: file,
    files: configuration.files,
    directories: configuration.directories,
    listensOn: configuration.addresses,
    notePath: `${configuration.pidFile}.systole`,
    reloadsOnChange: parameters.reloadOnChange,
    isKeptWarm: parameters.warm,
    site: { build, configuration },
    parameters,
    problems: [...problems, ...obstacles],
  };
}

async function configurationAt(
  file: string,
  build: NginxBuild,
  known: KnownConfigurations,
): Promise<{ readonly configuration: NginxConfiguration; readonly problems: readonly string[] }> {
  try {
    const configuration = await known.read(file, build);
    const foreground = foregroundProblem(configuration);
    return { configuration, problems: foreground === undefined ? [] : [foreground] };
  } catch (cause) {
    const problem = `cannot read ${file}: ${errorText(cause)}`;
    return { configuration: unreadConfiguration(file, build), problems: [problem] };
  }
}

function foregroundProblem({ file, daemon, masterProcess }: NginxConfiguration): string | undefined {
  if (!daemon) return `${file} contains "daemon off": remove it, because nginx must run in the background`;
  return masterProcess
    ? undefined
    : `${file} contains "master_process off": remove it, because nginx must run with a master process`;
}

type FoundNginx =
  | { readonly found: true; readonly build: NginxBuild }
  | { readonly found: false; readonly timedOut: boolean; readonly problem: string };

/** Directories that are searched after those in PATH. */
const SEARCH_DIRECTORIES = [
  "/usr/sbin",
  "/usr/bin",
  "/usr/local/nginx/sbin",
  "/usr/local/sbin",
  "/usr/local/bin",
  "/usr/local/openresty/nginx/sbin",
];
const VERSION_TIMEOUT_MS = 10_000;
/** Number of binaries whose defaults are kept. With more, all are read again. */
const MAX_REMEMBERED = 16;
/** While the binary stays, another one earlier in PATH is found after this time. */
const SEARCH_EVERY_MS = 60_000;

/** Finds nginx binaries and reads their built-in defaults, once for each file. */
export class NginxFinder {
  readonly configurations = new KnownConfigurations();
  readonly #processes: Processes;
  readonly #builds = new Map<string, NginxBuild>();
  #searched: { readonly path: string; readonly untilMs: number } | undefined;

  constructor(processes: Processes) {
    this.#processes = processes;
  }

  /** `httpd` is the parameter of the resource. Without it, nginx is searched in PATH and in `SEARCH_DIRECTORIES`. */
  async find(httpd: string | undefined, signal: AbortSignal): Promise<FoundNginx> {
    const binary = httpd === undefined ? await this.#usual() : await executable(httpd);
    if (binary === undefined) {
      const where = httpd ?? `nginx in PATH, ${SEARCH_DIRECTORIES.join(", ")}`;
      const problem = `there is no executable ${where}: install nginx or name its binary with the parameter httpd`;
      return { found: false, timedOut: false, problem };
    }
    const known = this.#builds.get(binary.key);
    if (known !== undefined) return { found: true, build: known };
    const request = { command: binary.path, args: ["-V"], timeoutMs: VERSION_TIMEOUT_MS };
    const result = await this.#processes.run(request, signal);
    if (result.timedOut || result.exitCode !== 0) {
      const problem = `${binary.path} -V ${result.timedOut ? "was ended before it answered" : "failed"}`;
      return { found: false, timedOut: result.timedOut, problem };
    }
    const build = parseBuild(binary.path, result.stdout + result.stderr);
    if (this.#builds.size >= MAX_REMEMBERED) this.#builds.clear();
    this.#builds.set(binary.key, build);
    return { found: true, build };
  }

  async #usual(): Promise<Executable | undefined> {
    const { path = "", untilMs = 0 } = this.#searched ?? {};
    const known = performance.now() < untilMs ? await executable(path) : undefined;
    if (known !== undefined) return known;
    const found = await firstExecutable();
    this.#searched = found && { path: found.path, untilMs: performance.now() + SEARCH_EVERY_MS };
    return found;
  }
}

/** Reads the defaults from the `configure arguments` of `nginx -V`. Those that are missing have nginx's own defaults. */
export function parseBuild(binary: string, output: string): NginxBuild {
  const words = output.match(/(?:'[^']*'|"[^"]*"|[^\s'"])+/g) ?? [];
  const options = words.map((word) => word.replaceAll(/['"]/g, ""));
  const argument = (name: string): string | undefined =>
    options.find((option) => option.startsWith(`--${name}=`))?.slice(name.length + 3);
  const prefix = argument("prefix") || "/usr/local/nginx";
  return {
    binary,
    prefix,
    configFile: resolve(prefix, argument("conf-path") || "conf/nginx.conf"),
    pidFile: resolve(prefix, argument("pid-path") || "logs/nginx.pid"),
  };
}

interface Executable {
  readonly path: string;
  /** Changes when the file changes. */
  readonly key: string;
}

async function firstExecutable(): Promise<Executable | undefined> {
  const inPath = (process.env["PATH"] ?? "").split(":").filter((directory) => isAbsolute(directory));
  for (const directory of [...inPath, ...SEARCH_DIRECTORIES]) {
    const found = await executable(join(directory, "nginx"));
    if (found !== undefined) return found;
  }
  return undefined;
}

async function executable(path: string): Promise<Executable | undefined> {
  try {
    const file = await stat(path);
    if (!isAbsolute(path) || !file.isFile() || (file.mode & 0o111) === 0) return undefined;
    return { path, key: `${path} ${file.ino} ${file.mtimeMs} ${file.size}` };
  } catch {
    return undefined;
  }
}
