// Test fixture: runs a real nginx with its own configuration in a temporary directory, on a free port of the loopback interface, and an agent for it.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdtemp, readdir, readFile, readlink, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Clock, OperationResult, Processes, ResourceSpec } from "@systole/sdk";
import { RecordingLogger } from "@systole/sdk/testkit";
import { afterEach, beforeEach, expect } from "vitest";
import { NginxAgent } from "../nginx-agent.js";

const SEARCH_PATH = `${process.env["PATH"]}:/usr/sbin:/usr/local/sbin`;

/** Additions to a configuration that serves a page with the text `hello`. */
export interface SiteOptions {
  /** `listen` directives. Default: the site's port on 127.0.0.1. */
  readonly listen?: string;
  readonly main?: string;
  readonly http?: string;
  readonly server?: string;
  /** Number of worker processes. Default 2. */
  readonly workers?: number;
  /** Connections of each worker. Default 64. */
  readonly connections?: number;
}

export interface NginxSite {
  readonly directory: string;
  readonly file: string;
  readonly pidFile: string;
  readonly port: number;
  readonly resource: ResourceSpec;
  configure(options?: SiteOptions): Promise<void>;
  masterPid(): Promise<number>;
  /** Kills all processes of the site and removes its directory. */
  close(): Promise<void>;
}

/** Whether nginx is installed, from any package. CI must have it; a developer's machine may lack it. */
export const mayUseNginx =
  process.env["CI"] === "true" || spawnSync("nginx", ["-v"], { env: { PATH: SEARCH_PATH } }).status === 0;

let lastPort = 18_000 + (process.pid % 130) * 100;

/** Returns a port below the range from which the kernel takes ports for clients. Each test process uses a range of its own. */
export async function freePort(host = "127.0.0.1"): Promise<number> {
  for (;;) {
    lastPort += 1;
    const server = createServer();
    const free = await new Promise<boolean>((resolve) => {
      server.once("error", () => resolve(false));
      server.listen(lastPort, host, () => resolve(true));
    });
    if (!free) continue;
    await new Promise((resolve) => server.close(resolve));
    return lastPort;
  }
}

export async function openSite(): Promise<NginxSite> {
  const directory = await mkdtemp(join(tmpdir(), "systole-nginx-"));
  const file = join(directory, "nginx.conf");
  const pidFile = join(directory, "nginx.pid");
  const port = await freePort();
  const site: NginxSite = {
    directory,
    file,
    pidFile,
    port,
    resource: { name: `nginx::${file}`, args: [file], parameters: {} },
    configure: (options = {}) => writeFile(file, configurationText(directory, port, options)),
    masterPid: async () => Number(await readFile(pidFile, "utf8")),
    async close() {
      // The master may start another worker before it is killed.
      for (let pids = await nginxOf(directory); pids.length > 0; pids = await nginxOf(directory)) {
        for (const pid of pids) killQuietly(pid);
        await new Promise((resolve) => setTimeout(resolve, 5));
      }
      await rm(directory, { recursive: true, force: true });
    },
  };
  await site.configure();
  return site;
}

function configurationText(directory: string, port: number, options: SiteOptions): string {
  const { listen = `listen 127.0.0.1:${port};`, main = "", http = "", server = "" } = options;
  const { workers = 2, connections = 64 } = options;
  const user = process.getuid?.() === 0 ? "user root;" : "";
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${directory}/${name};`)
    .join(" ");
  return `${user} pid ${directory}/nginx.pid; error_log ${directory}/error.log; worker_processes ${workers}; ${main}
events { worker_connections ${connections}; }
http { access_log off; ${temporary} ${http}
  server { ${listen} ${server} location / { return 200 "hello\\n"; } }
}
`;
}

/** Returns every nginx process, master or worker, that has the error log of this directory open. The agent finds them in another way. */
export async function nginxOf(directory: string): Promise<number[]> {
  const found: number[] = [];
  for (const pid of await readdir("/proc")) {
    if (!/^\d+$/.test(pid) || !isNginx(pid)) continue;
    const descriptors = await readdir(`/proc/${pid}/fd`).catch(() => []);
    for (const descriptor of descriptors) {
      const target = await readlink(`/proc/${pid}/fd/${descriptor}`).catch(() => "");
      if (target.replace(" (deleted)", "") === `${directory}/error.log`) {
        found.push(Number(pid));
        break;
      }
    }
  }
  return found;
}

function isNginx(pid: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/comm`, "utf8").startsWith("nginx");
  } catch {
    return false;
  }
}

/** Waits for the two workers. A new worker has its master's title until it runs for the first time. */
export async function workersOf(directory: string): Promise<readonly number[]> {
  for (;;) {
    const workers: number[] = [];
    for (const pid of await nginxOf(directory)) {
      const title = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
      if (title.startsWith("nginx: worker process")) workers.push(pid);
    }
    if (workers.length === 2) return workers;
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

function killQuietly(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has already ended.
  }
}

/** Returns the page, or undefined if no process serves it. */
export async function page(port: number, host = "127.0.0.1"): Promise<string | undefined> {
  try {
    const answer = await fetch(`http://${host}:${port}/`, { headers: { connection: "close" } });
    return await answer.text();
  } catch {
    return undefined;
  }
}

type Operation = (parameters?: Readonly<Record<string, string>>) => Promise<OperationResult>;

interface NginxFixture {
  readonly site: NginxSite;
  readonly agent: NginxAgent;
  readonly log: RecordingLogger;
  readonly start: Operation;
  readonly stop: Operation;
  readonly status: Operation;
  readonly warm: Operation;
  /** `warm` for a switchover. */
  readonly handOver: Operation;
  /** Returns the site's resource with these parameters. */
  resource(parameters?: Readonly<Record<string, string>>): ResourceSpec;
  /** Creates another agent, as after a restart of the daemon. */
  newAgent(): NginxAgent;
  /** Returns all warnings as one text, for example `nginx.drain-skipped {"why":…}`. */
  warnings(): string;
  /** Kills the master. Its workers continue to run and keep the port. */
  orphanWorkers(): Promise<readonly number[]>;
  /** Stops all processes with SIGSTOP, and waits until they are stopped. */
  freeze(): Promise<readonly number[]>;
}

export const live = (): AbortSignal => new AbortController().signal;
export const running: OperationResult = { ok: true, state: "running", pid: expect.any(Number) };
/** Matches a failed state whose reason contains this text. */
export const failedBecause = (reason: string): unknown => ({
  ok: true,
  state: "failed",
  reason: expect.stringContaining(reason) as unknown,
});
export const stopped: OperationResult = { ok: true, state: "stopped" };
export const reasonOf = (result: OperationResult): string =>
  result.ok ? "" : `${result.kind}: ${result.reason}`;

/** Opens a site before each test of the file and closes it after the test. */
export function nginxFixture(processes: Processes, clock: Clock): NginxFixture {
  let site: NginxSite;
  let agent: NginxAgent;
  let log: RecordingLogger;
  const newAgent = (): NginxAgent => new NginxAgent(processes, log, clock);
  const resource: NginxFixture["resource"] = (parameters = {}) => ({ ...site.resource, parameters });

  beforeEach(async () => {
    log = new RecordingLogger();
    site = await openSite();
    agent = newAgent();
  });
  afterEach(() => site.close());

  return {
    get site() {
      return site;
    },
    get agent() {
      return agent;
    },
    get log() {
      return log;
    },
    start: (parameters) => agent.start(resource(parameters), live()),
    stop: (parameters) => agent.stop(resource(parameters), live()),
    status: (parameters) => agent.status(resource(parameters), live()),
    warm: (parameters) => agent.warm(resource(parameters), live()),
    handOver: (parameters) => agent.warm(resource(parameters), live(), { handover: true }),
    resource,
    newAgent,
    warnings: () =>
      log.entries
        .filter(({ level }) => level === "warn")
        .map(({ event, fields }) => `${event} ${JSON.stringify(fields)}`)
        .join("\n"),
    orphanWorkers: async () => {
      await workersOf(site.directory);
      const master = await site.masterPid();
      process.kill(master, "SIGKILL");
      while ((await nginxOf(site.directory)).includes(master))
        await new Promise((resolve) => setTimeout(resolve, 2));
      return nginxOf(site.directory);
    },
    freeze: async () => {
      await workersOf(site.directory);
      const all = await nginxOf(site.directory);
      for (const pid of all) process.kill(pid, "SIGSTOP");
      for (const pid of all)
        while (!/\) T /.test(await readFile(`/proc/${pid}/stat`, "utf8")))
          await new Promise((resolve) => setTimeout(resolve, 2));
      return all;
    },
  };
}
