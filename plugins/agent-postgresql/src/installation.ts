// Where one database has its files and programs on this machine, and how those programs are run.
import { open, readFile } from "node:fs/promises";
import { isAbsolute, join, resolve } from "node:path";
import {
  type AgentParameter,
  type Clock,
  didYouMean,
  endingOf,
  type Logger,
  pause,
  type Processes,
  type ProcessRequest,
  quotedWords,
  type ResourceSpec,
} from "@systole/sdk";
import { replaceFile } from "@systole/sdk/node";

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

/** For programs that only read a file or ask a question. */
const PROGRAM_MS = 60_000;
const POLL_MS = { least: 8, most: 250 } as const;

type Options = Partial<Pick<ProcessRequest, "env" | "input" | "timeoutMs" | "scope">>;

export class Installation {
  private account: { readonly uid: number; readonly gid: number } | undefined;

  constructor(
    readonly paths: Paths,
    readonly host: Host,
  ) {}

  async owner(signal: AbortSignal): Promise<{ readonly uid: number; readonly gid: number }> {
    if (this.account !== undefined) return this.account;
    const { user } = this.paths;
    const entry = await this.asRoot(["getent", "passwd", user], signal).catch(() => "");
    const [, , uid, gid] = entry.split(":");
    if (gid === undefined) throw new Error(`there is no account ${user}; install PostgreSQL`);
    return (this.account = { uid: Number(uid), gid: Number(gid) });
  }

  /** The words that run a command as the owner of the data. */
  async wordsOf(command: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    const { uid, gid } = await this.owner(signal);
    return ["setpriv", `--reuid=${uid}`, `--regid=${gid}`, "--init-groups", "--", ...command];
  }

  /** Runs one of PostgreSQL's programs, with messages in English. Returns its output, and rejects if it fails. */
  program(
    [name = "", ...args]: readonly string[],
    signal: AbortSignal,
    options: Options = {},
  ): Promise<string> {
    return this.asOwner([join(this.paths.programs, name), ...args], signal, {
      ...options,
      env: { LC_ALL: "C", ...options.env },
    });
  }

  async asOwner(command: readonly string[], signal: AbortSignal, options: Options = {}): Promise<string> {
    const env = { HOME: this.paths.work, ...options.env };
    return this.asRoot(await this.wordsOf(command, signal), signal, { ...options, env }, command[0]);
  }

  async asRoot(
    [command = "", ...args]: readonly string[],
    signal: AbortSignal,
    options: Options = {},
    name = command,
  ): Promise<string> {
    const result = await this.host.processes.run(
      { command, args, cwd: "/", timeoutMs: PROGRAM_MS, ...options },
      signal,
    );
    if (result.exitCode === 0) return result.stdout.trim();
    throw new Error(
      `${name.replace(/^.*\//, "")} ${result.timedOut ? "has not ended in time" : endingOf(result)}${quotedWords(result)}`,
    );
  }

  /** Leaves a file alone that has this text, so that a full disk does not matter. Returns whether it has changed. */
  async write(path: string, text: string, signal: AbortSignal, mode = 0o600): Promise<boolean> {
    if ((await textOf(path)) === text) return false;
    await replaceFile(path, text, { mode, owner: await this.owner(signal) });
    return true;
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

/** Undefined: the file cannot be read. */
export function textOf(path: string): Promise<string | undefined> {
  return readFile(path, "utf8").catch(() => undefined);
}

/** The last `bytes` of a file. Empty: it cannot be opened. */
export async function endOf(path: string, bytes: number): Promise<string> {
  const file = await open(path).catch(() => undefined);
  if (file === undefined) return "";
  try {
    const start = Math.max(0, (await file.stat()).size - bytes);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(bytes), 0, bytes, start);
    return buffer.toString("utf8", 0, bytesRead);
  } finally {
    await file.close();
  }
}
