// Tests, starts, reloads, renews and ends one HAProxy. The agent decides when. Each step returns its failure, or undefined.
import { mkdir, readFile } from "node:fs/promises";
import {
  type Clock,
  endingOf,
  type FailedOperation,
  type Processes,
  runAgentProgram,
  pause,
  timeLimit,
} from "@systole/sdk";
import {
  isAlive,
  type RunningProcess,
  readNote,
  removeNote,
  replaceFile,
  samePath,
  serviceOf,
  type SystemdUnits,
} from "@systole/sdk/node";
import { answerTo, connected, frontendsAt } from "./command-socket.js";
import { valuesOf } from "./configuration.js";
import { ownPath, type Proxy, statsSockets } from "./proxy.js";
import { listenersOf, pidsOf, processesOf, type Running, survey, type Survey } from "./survey.js";

type Outcome = Promise<FailedOperation | undefined>;

export const UNIT = "haproxy.service";
/** How long a stop waits for systemd. It ends the processes itself, so it succeeds without an answer too. */
const UNIT_STOP_MS = 5000;
const POLL_MS = 10;
/** An HAProxy ends within a few milliseconds. */
const ENDED_POLL_MS = 1;
/** Time limit for a new worker to listen, after a start or a reload. */
const LISTENS_WITHIN_MS = 10_000;
/** Time between SIGTERM and SIGKILL, and time that the kernel may need after SIGKILL. */
const GRACE_MS = 200;
const KILLED_WITHIN_MS = 2000;
/** How long the old worker of a renewal only adds `Connection: close` to its answers. Then it closes connections that are still idle. */
const BUSY_FOR_MS = 1000;
const MAX_REASON_CHARACTERS = 1000;
const NEVER = new AbortController().signal;

const ABORTED: FailedOperation = {
  ok: false,
  kind: "timeout",
  reason: "HAProxy did not finish in time",
};
const failed = (reason: string): FailedOperation => ({ ok: false, kind: "error", reason });

export class Control {
  constructor(
    private readonly processes: Processes,
    private readonly clock: Clock,
    readonly units: SystemdUnits,
  ) {}

  /** The unit of HAProxy's package, if it runs this binary with all the options of the resource. */
  async unitOf(
    { binary, config, options, pidFile }: Proxy,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const [program, ...args] = await this.units.commandOf(UNIT, signal);
    const isSame =
      samePath(program ?? "", binary) &&
      samePath(valuesOf(args, "-f")[0] ?? "", config) &&
      samePath(valuesOf(args, "-p")[0] ?? pidFile, pidFile);
    return isSame && options.slice(2).every((option) => args.includes(option)) ? UNIT : undefined;
  }

  /** Runs `haproxy -c`, which needs none of the addresses in the configuration. Some sections and options are valid only with a master. */
  async test(proxy: Proxy, signal: AbortSignal): Outcome {
    if (proxy.problems.length > 0) return { ok: false, kind: "not-here", reason: proxy.problems.join("; ") };
    const refusal = await this.run(
      proxy,
      [...proxy.asUser, proxy.binary, "-W", "-c", ...proxy.options],
      signal,
    );
    return refusal?.kind === "error" ? { ...refusal, kind: "not-here" } : refusal;
  }

  /** Ends the remains of an earlier HAProxy, and starts a new one. Leaves nothing after a failure, because another node may start its own. */
  async start(proxy: Proxy, signal: AbortSignal): Outcome {
    // The test takes as long as the start. It comes first only if a refusal must leave processes alone.
    const [unit, remains] = await Promise.all([this.unitOf(proxy, signal), processesOf(proxy)]);
    const testsFirst = proxy.problems.length > 0 || remains.length > 0;
    if (testsFirst) {
      const obstacle = (await this.test(proxy, signal)) ?? (await this.end(proxy, signal, 0));
      if (obstacle !== undefined) return obstacle;
    } else await removeFiles(proxy);
    const failure =
      (await (unit === undefined ? this.launch(proxy, [], signal) : this.startUnit(unit, signal))) ??
      (await this.newWorker(proxy, undefined, signal));
    if (failure === undefined) return undefined;
    await this.end(proxy, NEVER, 0);
    return (testsFirst ? undefined : await this.test(proxy, signal)) ?? failure;
  }

  /** Loads the files on disk, as an operator would. After a failure HAProxy goes on with the old ones. */
  async reload(proxy: Proxy, before: Running, signal: AbortSignal): Outcome {
    const refusal = await this.test(proxy, signal);
    if (refusal !== undefined) return refusal;
    const { master, worker } = before;
    const sockets = await listenersOf(worker);
    const failure = await (master === undefined
      ? this.launch(proxy, ["-sf", `${worker.pid}`], signal)
      : reloadMaster(master, this.clock, signal));
    // A new worker may have some ports while it still waits for another. The old one closes its own only when the new one has all.
    const hasRetired = async (): Promise<boolean> => !(await listenersOf(worker)).isSupersetOf(sockets);
    return failure ?? this.newWorker(proxy, before, signal, hasRetired);
  }

  /**
   * Ends kept connections between two requests, while a second HAProxy takes the listening sockets and the new connections.
   *
   * A reload would close at once each connection that waits for its next request, which may be on its way. `shutdown frontend` leaves those alone, and
   * adds `Connection: close` to the next answer. A reload must do where there is no command socket.
   */
  async renew(proxy: Proxy, before: Running, isIdle: boolean, signal: AbortSignal): Outcome {
    const { worker, master } = before;
    const hasOwnSocket = worker.args.includes(ownPath(proxy, "cfg"));
    const path = hasOwnSocket ? ownPath(proxy, "sock") : statsSockets(proxy, "admin")[0];
    if (path === undefined) return this.reload(proxy, before, signal);
    if (worker.args.includes("-Ws"))
      return isIdle ? this.renewInUnit(proxy, before, path, signal) : this.reload(proxy, before, signal);
    const frontends = await frontendsAt(path, signal);
    // Opened now, because the path will lead to the new worker.
    const old = await connected(path, signal);
    try {
      const failure =
        (await this.launch(proxy, hasOwnSocket ? ["-x", path] : [], signal)) ??
        (await this.newWorker(proxy, before, signal));
      // Even an aborted launch may have left a new worker.
      if (!isReplaced(await survey(proxy), before)) return failure;
      old.write(shutdownOf(frontends));
      await pause(this.clock, BUSY_FOR_MS, signal);
      send(master ?? worker, "SIGUSR1");
      return undefined;
    } finally {
      old.destroy();
    }
  }

  /** systemd allows no second master. So only an HAProxy that gets no new connections can close its frontends, which the reload opens again. */
  private async renewInUnit(proxy: Proxy, before: Running, path: string, signal: AbortSignal): Outcome {
    const frontends = await frontendsAt(path, signal);
    const socket = await connected(path, signal);
    socket.write(shutdownOf(frontends));
    await pause(this.clock, BUSY_FOR_MS, signal);
    socket.destroy();
    const failure = await this.reload(proxy, before, timeLimit(LISTENS_WITHIN_MS));
    // Without its frontends it must not be taken for one that could serve again.
    if (failure !== undefined) await this.end(proxy, NEVER);
    return failure;
  }

  /** Ends every process, also old workers, and removes their files. */
  async end(proxy: Proxy, signal: AbortSignal, graceMs = GRACE_MS): Outcome {
    // systemd would start its HAProxy again.
    const limit = timeLimit(UNIT_STOP_MS, signal);
    const unit = watchingUnit(await processesOf(proxy)) ?? (await this.unitOf(proxy, limit));
    const [left] = await Promise.all([
      this.endAll(proxy, signal, graceMs),
      unit && this.units.stop(unit, limit),
    ]);
    return left;
  }

  private async endAll(proxy: Proxy, signal: AbortSignal, graceMs: number): Outcome {
    const beganMs = this.clock.nowMs();
    for (;;) {
      const processes = await processesOf(proxy);
      if (processes.length === 0) break;
      if (signal.aborted) return ABORTED;
      const elapsedMs = this.clock.nowMs() - beganMs;
      if (elapsedMs > graceMs + KILLED_WITHIN_MS)
        return failed(`the processes ${pidsOf(processes)} of HAProxy survive SIGKILL, or are started again`);
      for (const one of processes) send(one, elapsedMs < graceMs ? "SIGTERM" : "SIGKILL");
      // A process that is ending has no command line any more, but may still have its sockets.
      do await pause(this.clock, ENDED_POLL_MS, signal);
      while (
        !signal.aborted &&
        processes.some(isAlive) &&
        this.clock.nowMs() < beganMs + elapsedMs + GRACE_MS
      );
    }
    await removeFiles(proxy);
    return undefined;
  }

  private async startUnit(unit: string, signal: AbortSignal): Outcome {
    const started = await this.units.start(unit, signal);
    return started.ok ? undefined : started;
  }

  private async launch(proxy: Proxy, further: readonly string[], signal: AbortSignal): Outcome {
    const { options, pidFile } = proxy;
    // After a boot, only HAProxy's init script or systemd would create /run/haproxy.
    for (const path of proxy.directories) await mkdir(path, { recursive: true });
    const addition = ownPath(proxy, "cfg");
    const socket = `stats socket "${ownPath(proxy, "sock")}" mode 600 level admin expose-fd listeners`;
    const master = options.includes("-S") ? [] : ["-S", `${ownPath(proxy, "cli")},mode,600`];
    // On a full disk HAProxy starts without the agent's command sockets.
    const own = await replaceFile(addition, `global\n  ${socket}\n`, { mode: 0o644, durable: false }).then(
      () => ["-f", addition, ...master],
      () => [],
    );
    return this.run(
      proxy,
      [proxy.binary, "-W", "-D", ...options, ...own, "-p", pidFile, ...further],
      signal,
      {
        scope: "haproxy",
      },
    );
  }

  private async newWorker(
    proxy: Proxy,
    before: Running | undefined,
    signal: AbortSignal,
    isDone = async (): Promise<boolean> => true,
  ): Outcome {
    const untilMs = this.clock.nowMs() + LISTENS_WITHIN_MS;
    for (;;) {
      const now = await survey(proxy);
      if (isReplaced(now, before) && (await isDone())) return undefined;
      if (signal.aborted) return ABORTED;
      if (now.state === "stopped") return failed("HAProxy ended right after its start: see its log");
      if (this.clock.nowMs() > untilMs) return failed("no new worker of HAProxy listens: see its log");
      await pause(this.clock, POLL_MS, signal);
    }
  }

  private async run(
    { environment }: Proxy,
    [command = "", ...args]: readonly string[],
    signal: AbortSignal,
    scope: { readonly scope?: string } = {},
  ): Outcome {
    const run = await runAgentProgram(this.processes, { command, args, env: environment, ...scope }, signal);
    if (!run.ran) return run.answer;
    if (run.result.exitCode === 0) return undefined;
    return failed(
      `haproxy ${endingOf(run.result)}: ${causeIn(`${run.result.stderr}\n${run.result.stdout}`)}`,
    );
  }
}

/** The first alert names the cause. */
function causeIn(output: string): string {
  const lines = output.trim().split("\n");
  const alerts = lines.flatMap((line) => /^\[ALERT\][^:]*: (.*)/.exec(line)?.[1] ?? []);
  return (alerts.length > 0 ? alerts : lines).join(" | ").slice(0, MAX_REASON_CHARACTERS);
}

/** Returns when the master has loaded its files or refused them. One without a command socket gets a signal, and tells nothing. */
async function reloadMaster(master: RunningProcess, clock: Clock, signal: AbortSignal): Outcome {
  const paths = valuesOf(master.args, "-S").map((address) => /^(?:unix@)?(\/[^,]*)/.exec(address)?.[1]);
  const path = paths.find((one) => one !== undefined);
  const ask = async (command: string): Promise<string | undefined> =>
    path && answerTo(command, path, signal).catch(() => undefined);
  const answer = await ask("reload");
  if (signal.aborted) return ABORTED;
  if (answer === undefined) return void send(master, "SIGUSR2");
  if (answer.startsWith("Success=0")) return failed(`HAProxy kept its old configuration: ${causeIn(answer)}`);
  // Before 2.7 the result is only in the list of processes, which the master gives when it is back.
  let list = answer;
  while (list === "" && isAlive(master) && !signal.aborted) {
    await pause(clock, POLL_MS, signal);
    list = (await ask("show proc")) ?? "";
  }
  return /\[failed: [1-9]/.test(list) ? failed("HAProxy kept its old configuration: see its log") : undefined;
}

function isReplaced(now: Survey, before: Running | undefined): boolean {
  return now.state === "running" && now.worker.pid !== before?.worker.pid;
}

/** The unit that runs these processes with `-Ws`, if there is one. */
function watchingUnit(processes: readonly RunningProcess[]): string | undefined {
  const watched = processes.find(({ args }) => args.includes("-Ws"));
  const unit = watched && serviceOf(watched.pid);
  return unit?.startsWith("haproxy") === true ? unit : undefined;
}

function shutdownOf(frontends: readonly string[]): string {
  return `${frontends.map((name) => `shutdown frontend ${name}`).join(";")}\n`;
}

function send(target: RunningProcess, signal: NodeJS.Signals): void {
  try {
    if (isAlive(target)) process.kill(target.pid, signal);
  } catch {
    // The process has just ended, or this user may not signal it. The next survey shows which.
  }
}

/** A pid file that names a running process stays, because it belongs to another HAProxy. */
async function removeFiles(proxy: Proxy): Promise<void> {
  const pid = await readNote(proxy.pidFile);
  const command = await readFile(`/proc/${Number(pid)}/cmdline`, "utf8").catch(() => "");
  const own = (["cfg", "sock", "cli"] as const).map((kind) => ownPath(proxy, kind));
  const isStale = /^\d+\s*$/.test(pid) && !command.includes("haproxy");
  for (const path of isStale ? [proxy.pidFile, ...own] : own) await removeNote(path);
}
