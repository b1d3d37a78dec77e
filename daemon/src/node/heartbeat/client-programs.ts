// Runs the programs that ha.cf lists with `respawn` and `failfast`, for as long as the node takes part, by heartbeat's rules.
import type { ClientProgram } from "@systole/core";
import type { Clock, Logger } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";

// The rules for restarting a program that has exited.

/** A program that exits sooner than this has had a short run. */
const SHORT_RUN_MS = 30_000;
/** Pause before the next start after a short run. */
const SHORT_RUN_PAUSE_MS = 1000;
/** After more consecutive short runs than this, the program is not restarted. */
export const MAX_SHORT_RUNS = 10;
/** A program that exits with this code is not restarted. */
const DONE_EXIT_CODE = 100;

/** How a program ended: by its exit code, or by a signal. */
interface ClientExit {
  readonly code: number | null;
  readonly signal: string | null;
}

type RestartDecision =
  | { readonly kind: "restart"; readonly pauseMs: number; readonly shortRuns: number }
  | { readonly kind: "done" }
  | { readonly kind: "too-fast"; readonly shortRuns: number };

/** `shortRuns`: how many runs in a row were short before this one. */
export function judgeExit(exit: ClientExit, ranMs: number, shortRuns: number): RestartDecision {
  if (exit.code === DONE_EXIT_CODE) return { kind: "done" };
  if (ranMs >= SHORT_RUN_MS) return { kind: "restart", pauseMs: 0, shortRuns: 0 };
  const now = shortRuns + 1;
  if (now > MAX_SHORT_RUNS) return { kind: "too-fast", shortRuns: now };
  return { kind: "restart", pauseMs: SHORT_RUN_PAUSE_MS, shortRuns: now };
}

/** Whether the node must stop when a `failfast` program ends like this. */
export function isFatal(exit: ClientExit): boolean {
  return exit.signal !== null || (exit.code !== 0 && exit.code !== DONE_EXIT_CODE);
}

export interface SupervisorInit {
  readonly clients: readonly ClientProgram[];
  readonly environment: Readonly<Record<string, string>>;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called at most once, when a `failfast` program has failed and the node must stop. `reason` is a sentence. */
  readonly fatal: (reason: string) => void;
  /** How long a program may take to end after SIGTERM. Default 10000. */
  readonly killAfterMs?: number;
  /** Tests replace it. */
  readonly startProcess?: typeof startClient;
}

interface Client {
  readonly program: ClientProgram;
  shortRuns: number;
  running: ClientProcess | undefined;
  cancelPause: (() => void) | undefined;
}

const KILL_AFTER_MS = 10_000;

export class ClientSupervisor {
  private readonly clients: readonly Client[];
  private starting: Promise<void> = Promise.resolve();
  private isLeaving = false;
  private isFatal = false;

  constructor(
    private readonly machine: Machine,
    private readonly init: SupervisorInit,
  ) {
    this.clients = init.clients.map((program) => ({
      program,
      shortRuns: 0,
      running: undefined,
      cancelPause: undefined,
    }));
  }

  /** Starts them in order. What fails is logged and follows the same rules as a program that ends. */
  start(): void {
    for (const client of this.clients) this.startLater(client);
  }

  /** The node is about to leave the cluster: programs that end are not started again. */
  leaving(): void {
    this.isLeaving = true;
    for (const client of this.clients) client.cancelPause?.();
  }

  /** Resolves when all have ended, one after the other in the reverse order. */
  async stop(): Promise<void> {
    this.leaving();
    await this.starting;
    for (const { program, running } of this.clients.toReversed()) {
      if (running !== undefined) await this.end(program, running);
    }
  }

  // One at a time, so that they start in the order of the file.
  private startLater(client: Client): void {
    this.starting = this.starting.then(() => this.startOne(client));
  }

  private async startOne(client: Client): Promise<void> {
    if (this.isLeaving) return;
    const { program } = client;
    const begunMs = this.init.clock.nowMs();
    try {
      const running = await (this.init.startProcess ?? startClient)(
        this.machine,
        program,
        this.init.environment,
      );
      client.running = running;
      this.init.log.info("client.started", {
        command: program.command,
        user: program.user,
        pid: running.pid,
      });
      void running.exited.then((exit) => this.ended(client, exit, begunMs));
    } catch (error) {
      this.init.log.error("client.start-failed", { command: program.command, user: program.user, error });
      this.ended(client, { code: 1, signal: null }, begunMs);
    }
  }

  private ended(client: Client, exit: ClientExit, begunMs: number): void {
    client.running = undefined;
    if (this.isLeaving) return;
    const { program } = client;
    const { log, clock } = this.init;
    log.warn("client.ended", { command: program.command, ...exit });
    if (program.kind === "failfast" && isFatal(exit)) return this.giveUp(program, exit);
    const verdict = judgeExit(exit, clock.nowMs() - begunMs, client.shortRuns);
    switch (verdict.kind) {
      case "done":
        return log.info("client.done", {
          command: program.command,
          advice: "it asked not to be started again",
        });
      case "too-fast":
        return log.error("client.respawning-too-fast", {
          command: program.command,
          shortRuns: verdict.shortRuns,
          advice: "it stays down; see why it ends, and restart the node",
        });
      case "restart":
        client.shortRuns = verdict.shortRuns;
        client.cancelPause = clock.wakeAt(clock.nowMs() + verdict.pauseMs, () => this.startLater(client));
    }
  }

  private giveUp(program: ClientProgram, { code, signal }: ClientExit): void {
    if (this.isFatal) return;
    this.isFatal = true;
    const how = signal === null ? `exited with ${code}` : `was ended by ${signal}`;
    const reason = `the failfast program ${program.program} ${how}: this node gives its groups away and stops`;
    this.init.log.error("client.failfast", { command: program.command, reason });
    this.init.fatal(reason);
  }

  private async end(program: ClientProgram, running: ClientProcess): Promise<void> {
    const { clock, log } = this.init;
    running.signal("SIGTERM");
    const cancelKill = clock.wakeAt(clock.nowMs() + (this.init.killAfterMs ?? KILL_AFTER_MS), () => {
      log.warn("client.killed", { command: program.command, advice: "it did not end after SIGTERM" });
      running.signal("SIGKILL");
    });
    const exit = await running.exited;
    cancelKill();
    // Kills the processes that the program has started and left behind.
    running.signal("SIGKILL");
    log.info("client.stopped", { command: program.command, ...exit });
  }
}

const SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const LOOKUP_TIMEOUT_MS = 5000;
/** Switches to another user and its groups, and then executes the program. */
const SETPRIV = "/usr/bin/setpriv";

interface ClientProcess {
  readonly pid: number;
  /** Resolves when the program itself has ended. */
  readonly exited: Promise<ClientExit>;
  /** Signals the whole process group. It is no error if the group has exited. */
  signal(name: "SIGTERM" | "SIGKILL"): void;
}

/**
 * Starts a program in a process group of its own, as its user, without standard input and output. Rejects when it cannot be started: no such user,
 * too many processes.
 */
export async function startClient(
  machine: Machine,
  client: ClientProgram,
  environment: Readonly<Record<string, string>>,
): Promise<ClientProcess> {
  const [command, args] = await commandLine(machine, client);
  const child = machine.processes.start(command, args, {
    cwd: "/",
    env: { PATH: SEARCH_PATH, LANG: "C", ...environment },
    detached: true,
    stdio: ["ignore", "ignore", "ignore"],
  });
  const exited = new Promise<ClientExit>((resolve) =>
    child.once("exit", (code, signal) => resolve({ code, signal })),
  );
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("spawn", () => {
      const { pid } = child;
      if (pid === undefined) return reject(new Error("the kernel gave it no process id"));
      resolve({ pid, exited, signal: (name) => signalGroup(machine, pid, name) });
    });
  });
}

async function commandLine(
  machine: Machine,
  { user, command }: ClientProgram,
): Promise<readonly [string, readonly string[]]> {
  const shell = ["/bin/sh", "-c", `exec ${command}`] as const;

  if (user === machine.process.userName() || user === String(machine.process.uid))
    return [shell[0], shell.slice(1)];
  await machine.files.checkAccess(SETPRIV, "execute");
  return [
    SETPRIV,
    [`--reuid=${user}`, `--regid=${await primaryGroup(machine, user)}`, "--init-groups", "--", ...shell],
  ];
}

async function primaryGroup(machine: Machine, user: string): Promise<string> {
  const lookup = machine.processes.run(
    { command: "getent", args: ["passwd", user], timeoutMs: LOOKUP_TIMEOUT_MS },
    new AbortController().signal,
  );
  const gid = (await lookup.catch(() => undefined))?.stdout.split(":")[3];
  if (gid === undefined) throw new Error(`there is no user ${user} on this machine`);
  return gid;
}

function signalGroup(machine: Machine, pid: number, name: "SIGTERM" | "SIGKILL"): void {
  try {
    machine.processes.signal(-pid, name);
  } catch {
    // It has ended already.
  }
}
