// Finds how one HAProxy is run, from the parameters of its resource and from its unit, and which files it reads. Without systemd, /etc/default/haproxy
// stands for the unit.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import type { AgentParameter, ResourceSpec } from "@systole/sdk";
import { type ProxySetup, samePath, type UnitInvocation, writersOf } from "@systole/sdk/node";
import {
  filesAt,
  filesNamedIn,
  type Lines,
  linesOf,
  settingOf,
  textOf,
  valuesOf,
  wordsOf,
} from "./configuration.js";

export const DEFAULTS_FILE = "/etc/default/haproxy";
const CONFIG_FILE = "/etc/haproxy/haproxy.cfg";
const PID_FILE = "/run/haproxy.pid";
/** Searched after those in PATH. */
const DIRECTORIES = ["/usr/sbin", "/usr/local/sbin", "/usr/bin", "/usr/local/bin"];

export const PARAMETERS: readonly AgentParameter[] = [
  ["configfile", "absolute path", "The configuration file, or a directory of *.cfg files."],
  ["extraopts", "text", "Further options of HAProxy, such as -f /etc/haproxy/conf.d."],
  ["pidfile", "absolute path", "The pid file."],
  ["binpath", "absolute path", "The HAProxy binary."],
  ["reload", "never or on-change", "With on-change, a status check loads a changed configuration."],
].map(([name = "", type = "", title = ""]) => ({ name, type, title, required: false, text: "" }));

export interface Proxy extends ProxySetup {
  readonly binary: string;
  /** The first `-f`. It tells the processes of this HAProxy from those of others. */
  readonly config: string;
  /** All `-f`, and the operator's other options. */
  readonly options: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The words before a test, which runs Lua scripts and so must not have more rights than the unit. */
  readonly asUser: readonly string[];
  readonly pidFile: string;
  /** The beginning of the paths of the agent's addition to the configuration, and of the command sockets of worker and master. */
  readonly ownStem: string;
  readonly lines: Lines;
  /** The configuration, and the certificates, keys, revocations, maps, lists, scripts and pages that it names. */
  readonly files: readonly string[];
  /** Why it cannot be started. Stop and status work all the same. */
  readonly problems: readonly string[];
}

export async function proxyOf(
  resource: ResourceSpec,
  unit: UnitInvocation,
  defaultsFile: string,
): Promise<Proxy> {
  const { given, problems } = parametersOf(resource);
  const binary = given["binpath"] ?? installedBinary();
  const usual = usualIn(unit, binary) ?? usualBy(variablesIn(await textOf(defaultsFile)));
  const config = given["configfile"] ?? usual.config;
  const isUsual = samePath(config, usual.config);
  const extra = given["extraopts"] === undefined ? [] : wordsOf(given["extraopts"]);
  const addsNothing =
    given["extraopts"] === undefined ||
    (usual.isOfUnit && extra.every((word) => unit.command.includes(word)));
  const options = ["-f", ...wordsOf(config), ...(isUsual && addsNothing ? usual.extra : extra)];
  const sources = await filesAt(valuesOf(options, "-f"), /^[^.].*\.cfg$/);
  const lines = await linesOf(sources);
  const ownPidFile = settingOf(lines, "pidfile") ?? `/run/haproxy-${sha256(config).slice(0, 8)}.pid`;
  if (!existsSync(binary))
    problems.push(`there is no ${binary}: install HAProxy, or name its binary with the parameter binpath`);
  const pidFile = given["pidfile"] ?? (isUsual ? usual.pidFile : ownPidFile);
  return {
    binary,
    config: options[1] ?? config,
    options,
    environment: isUsual ? usual.environment : {},
    asUser: (isUsual && usual.isOfUnit && unit.asUser) || [],
    pidFile,
    // The master reads the addition as root, so no other account must be able to replace it.
    ownStem:
      (await writersOf(dirname(pidFile))).length === 0
        ? pidFile
        : `/run/haproxy-${sha256(pidFile).slice(0, 8)}`,
    notePath: `${pidFile}.systole.state`,
    directories: [pidFile, ...statsSockets({ lines })].map((path) => dirname(path)),
    lines,
    listensOn: lines.flatMap(([keyword, addresses = ""]) => (keyword === "bind" ? addresses.split(",") : [])),
    files: [...new Set([...sources, ...(await filesNamedIn(lines, dirname(CONFIG_FILE)))])],
    reloadsOnChange: given["reload"] === "on-change",
    hasHealthChecks: lines.some((words) => words.includes("check")),
    problems,
  };
}

/** How this machine runs HAProxy by itself. */
interface Usual extends Pick<Proxy, "config" | "environment" | "pidFile"> {
  readonly isOfUnit: boolean;
  /** The options beside the first `-f`, without those for a master process. */
  readonly extra: readonly string[];
}

/** Undefined: there is no unit, or it runs another program. */
function usualIn(
  { command: [program = "", ...args], environment }: UnitInvocation,
  binary: string,
): Usual | undefined {
  const first = args.indexOf("-f");
  const config = args[first + 1];
  if (!samePath(program, binary) || first < 0 || config === undefined) return undefined;
  const isOmitted = (index: number): boolean => index === first || /^-[pS]$/.test(args[index] ?? "");
  const extra = args.filter(
    (word, index) => !/^-(Ws?|D)$/.test(word) && !isOmitted(index) && !isOmitted(index - 1),
  );
  return { isOfUnit: true, config, extra, environment, pidFile: valuesOf(args, "-p")[0] ?? PID_FILE };
}

function usualBy(environment: Proxy["environment"]): Usual {
  const { CONFIG: config = CONFIG_FILE, PIDFILE: pidFile = PID_FILE, EXTRAOPTS: extra = "" } = environment;
  return { isOfUnit: false, config, extra: wordsOf(extra), environment, pidFile };
}

export function ownPath({ ownStem }: Proxy, kind: "cfg" | "sock" | "cli"): string {
  return `${ownStem}.systole.${kind}`;
}

/** The paths of the command sockets in the configuration. `admin`: only those that accept every command. */
export function statsSockets({ lines }: Pick<Proxy, "lines">, level?: "admin"): readonly string[] {
  return lines
    .filter(([first, second]) => first === "stats" && second === "socket")
    .filter((words) => level === undefined || valuesOf(words, "level").includes(level))
    .map(([, , address = ""]) => address.replace(/^unix@/, ""))
    .filter((path) => isAbsolute(path));
}

/** Arguments are `NAME=VALUE`; the first may be the configuration file. */
function parametersOf({ args, parameters }: ResourceSpec): {
  readonly given: Readonly<Record<string, string>>;
  readonly problems: string[];
} {
  const written = args.map((arg, index): readonly [string, string] => {
    const [, name, value = ""] = /^([a-z]+)=(.*)$/s.exec(arg) ?? [];
    return name === undefined && index === 0 ? ["configfile", arg] : [name ?? arg, value];
  });
  const given = Object.fromEntries([...written, ...Object.entries(parameters)]);
  const problems = Object.entries(given).flatMap(([name, value]) => {
    const form = PARAMETERS.find((known) => known.name === name)?.type;
    if (form === undefined)
      return `haproxy has no parameter ${name}; it has ${PARAMETERS.map((known) => known.name).join(", ")}`;
    if (form === "absolute path" && !isAbsolute(value)) return `${name}=${value}: write an absolute path`;
    return name !== "reload" || /^(never|on-change)$/.test(value) ? [] : `${name}=${value}: write ${form}`;
  });
  return { given, problems };
}

/** Reads `NAME=VALUE` lines, as systemd does. */
function variablesIn(text: string): Readonly<Record<string, string>> {
  const entries = text.split("\n").flatMap((line) => {
    const [, name, value = ""] = /^(?:export )?(\w+)=(.*)$/.exec(line.trim()) ?? [];
    return name === undefined ? [] : [[name, wordsOf(value).join(" ")] as const];
  });
  return Object.fromEntries(entries);
}

function installedBinary(): string {
  const inPath = (process.env["PATH"] ?? "").split(":").filter((directory) => isAbsolute(directory));
  const candidates = [...inPath, ...DIRECTORIES].map((directory) => join(directory, "haproxy"));
  return candidates.find((path) => existsSync(path)) ?? "/usr/sbin/haproxy";
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
