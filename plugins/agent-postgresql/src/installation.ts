// Where one database has its files and programs on this machine, and how those programs are run.
import { isAbsolute, join, resolve } from "node:path";
import {
  type AgentParameter,
  type Clock,
  didYouMean,
  type Logger,
  pause,
  type Processes,
  type ResourceSpec,
} from "@systole/sdk";
import { Account, type RunOptions } from "./account.js";
import { Network } from "./network.js";

const parameter = (name: string, title: string, more: Partial<AgentParameter> = {}): AgentParameter => ({
  name,
  required: false,
  type: "string",
  title,
  text: "",
  ...more,
});

export const PARAMETERS: readonly AgentParameter[] = [
  parameter("cluster", "The version and name of a cluster of Debian or Ubuntu, such as 15/main", {
    text: "It gives the defaults of data, config, programs and log.",
  }),
  parameter("data", "The data directory"),
  parameter("config", "The directory of postgresql.conf", { default: "the data directory" }),
  parameter("programs", "The directory of postgres, pg_rewind and the other programs"),
  parameter("log", "The file that gets the server's output", { default: "DATA.systole/server.log" }),
  parameter("user", "The account that runs the server", { default: "postgres" }),
  parameter("copy-rate", "The most that a new copy takes of the link, such as 20MB, for each second", {
    text: "`unlimited` turns the limit off. Without the parameter, a copy gets half of a link that it would congest.",
    reloadable: true,
  }),
  parameter("password", "The password for replication, as { file: PATH }", { required: true }),
];

export interface Host {
  readonly processes: Processes;
  readonly log: Logger;
  readonly clock: Clock;
}

export interface Paths {
  /** `15/main`. Undefined: it is not one of Debian's clusters. */
  readonly cluster: string | undefined;
  readonly data: string;
  readonly config: string;
  readonly programs: string;
  readonly log: string;
  /** For the agent's own files. */
  readonly work: string;
  readonly user: string;
  readonly passwordFile: string;
}

/** Throws what is wrong with the parameters. */
export function pathsOf({
  parameters,
  parameterFiles = {},
}: Pick<ResourceSpec, "parameters" | "parameterFiles">): Paths {
  const names = PARAMETERS.map(({ name }) => name);
  const unknown = Object.keys({ ...parameters, ...parameterFiles }).find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`there is no parameter ${unknown}${didYouMean(unknown, names)}`);
  const { cluster, user = "postgres" } = parameters;
  const [, version, name] = /^(\d+)\/([\w.-]+)$/.exec(cluster ?? "") ?? [];
  if (cluster !== undefined && version === undefined)
    throw new Error(`cluster must be a version and a name, such as 15/main, not "${cluster}"`);
  if (!/^(?:unlimited|[1-9]\d{0,2}MB)$/.test(parameters["copy-rate"] ?? "unlimited"))
    throw new Error("copy-rate must be from 1MB to 999MB, or unlimited");
  const path = (key: string, ofDebian: string, otherwise?: string): string => {
    const value = parameters[key] ?? (cluster === undefined ? otherwise : ofDebian);
    if (value === undefined) throw new Error(`the parameter ${key} is missing; write it, or cluster`);
    if (!isAbsolute(value)) throw new Error(`${key} must be an absolute path, not "${value}"`);
    return resolve(value);
  };
  const data = path("data", `/var/lib/postgresql/${cluster}`);
  const { password: passwordFile } = parameterFiles;
  if (passwordFile === undefined)
    throw new Error("password must name a file, as in `password: { file: postgresql.password }`");
  return {
    cluster,
    data,
    config: path("config", `/etc/postgresql/${cluster}`, data),
    programs: path("programs", `/usr/lib/postgresql/${version}/bin`),
    log: path("log", `/var/log/postgresql/postgresql-${version}-${name}.log`, `${data}.systole/server.log`),
    work: `${data}.systole`,
    user,
    passwordFile,
  };
}

const POLL_MS = { least: 8, most: 250 } as const;

export class Installation {
  readonly account: Account;
  /** Programs run only through `account`. */
  readonly host: Omit<Host, "processes">;
  readonly network: Network;
  private major: number | undefined;

  constructor(
    readonly paths: Paths,
    { processes, ...host }: Host,
  ) {
    this.account = new Account(paths.user, paths.work, processes);
    this.host = host;
    this.network = new Network(host.clock);
  }

  /** Runs one of PostgreSQL's programs. */
  program(
    [name = "", ...args]: readonly string[],
    signal: AbortSignal,
    options?: RunOptions,
  ): Promise<string> {
    return this.account.run([join(this.paths.programs, name), ...args], signal, options);
  }

  /** The major version of the programs. */
  async version(signal: AbortSignal): Promise<number> {
    return (this.major ??= Number(
      /\) (\d+)/.exec(await this.program(["postgres", "--version"], signal))?.[1],
    ));
  }

  /** Asks ever less often. Resolves to false after `withinMs`, and rejects when the signal aborts. */
  async until(
    holds: () => boolean | Promise<boolean>,
    signal: AbortSignal,
    withinMs = Infinity,
  ): Promise<boolean> {
    const { clock } = this.host;
    for (const sinceMs = clock.nowMs(); !(await holds()); signal.throwIfAborted()) {
      const waitedMs = clock.nowMs() - sinceMs;
      if (waitedMs >= withinMs) return false;
      await pause(clock, Math.min(Math.max(waitedMs / 20, POLL_MS.least), POLL_MS.most), signal);
    }
    return true;
  }
}
