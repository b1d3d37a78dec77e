// Starts, reloads, drains and ends one nginx. The agent decides when to do so.
import { lstat, readFile } from "node:fs/promises";
import { resolve } from "node:path";
import {
  type Clock,
  type FailedOperation,
  type Logger,
  type OperationResult,
  type Processes,
  pause,
  timeLimit,
} from "@systole/sdk";
import { removeNote, samePath, type SystemdUnits, type UnitInvocation } from "@systole/sdk/node";
import type { NginxConfiguration } from "./configuration.js";
import {
  currentWorkersOf,
  descendantsOf,
  isAbandoned,
  isAlive,
  isAtWork,
  type NginxProcess,
  nginxProcess,
  RETIRING,
} from "./listening-processes.js";
import {
  failed,
  foreignSocketProblem,
  masterByPidFile,
  notHere,
  pidFileText,
  pidsOf,
  rootsOf,
  type Site,
  survey,
  type Survey,
  timeout,
  outputOf,
} from "./nginx-state.js";
import { reportTo } from "./events.js";

type Outcome = Promise<FailedOperation | undefined>;

const UNIT = "nginx.service";
/** Time limits of nginx's own commands, for operations without a time limit. */
const TEST_TIMEOUT_MS = 60_000;
const LAUNCH_TIMEOUT_MS = 60_000;
/** A new master is recognised by its title. This is the time that it may need to set the title. */
const TITLE_WITHIN_MS = 50;
/** `nginx -t` listens for a moment, and the daemon or an operator may run it at any time. So a start waits this long for a port that is taken. */
const TEST_LISTENS_MS = 500;
const LOOK_AGAIN_MS = 20;
/** Number of times that a stop looks again for remaining or new processes. */
const STOP_ROUNDS = 3;
/** How long a stop waits after SIGQUIT, and again after SIGTERM. This is short, because long requests were drained before. */
const GRACE_MS = 100;
/** How long a stop waits for systemd. It ends the processes itself, so it succeeds without an answer too. */
const UNIT_STOP_MS = 5000;

/** Controls the processes of one nginx, and its unit if it has one. */
export class SiteControl {
  readonly #units: SystemdUnits;
  readonly #processes: Processes;
  readonly #log: Logger;
  readonly #clock: Clock;

  constructor(processes: Processes, log: Logger, clock: Clock, units: SystemdUnits) {
    this.#processes = processes;
    this.#log = log;
    this.#clock = clock;
    this.#units = units;
  }

  /** The unit of nginx's package, if it runs this binary with this configuration. */
  async unitOf(site: Site, signal: AbortSignal): Promise<string | undefined> {
    return (await this.#invocationOf(site, signal)) && UNIT;
  }

  async #invocationOf(
    { build, configuration }: Site,
    signal: AbortSignal,
  ): Promise<UnitInvocation | undefined> {
    const invocation = await this.#units.invocationOf(UNIT, signal);
    const [binary, ...args] = invocation.command;
    if (binary === undefined || !samePath(binary, build.binary)) return undefined;
    const file = args.find((_, index) => args[index - 1] === "-c") ?? build.configFile;
    return samePath(resolve(build.prefix, file), configuration.file) ? invocation : undefined;
  }

  /** Tests the configuration, ends the remains of an earlier nginx and starts a new one. Returns undefined when it accepts connections. */
  async bringUp(site: Site, before: Survey, signal: AbortSignal): Outcome {
    const unit = await this.unitOf(site, signal);
    // The unit has a test of its own, so this one is only needed to leave processes alone, or to learn the reason.
    const testsFirst = unit === undefined || before.state !== "stopped";
    const obstacle =
      (testsFirst ? await this.#test(site, signal) : undefined) ??
      (await this.#endLeftovers(site, before, signal));
    if (obstacle !== undefined) return obstacle;
    const failure = await this.#launch(site, unit, signal);
    if (failure === undefined || testsFirst || signal.aborted) return failure;
    return (await this.#test(site, signal)) ?? failure;
  }

  /** Makes nginx load the configuration from disk. Returns undefined on success. After a failure nginx keeps the old configuration. */
  async reload(site: Site, { masters }: Survey, signal: AbortSignal): Outcome {
    const refused = await this.#test(site, signal);
    if (refused !== undefined) return refused;
    const [master] = masters;
    const retired = master && (await replaceWorkers(master, this.#clock, signal));
    if (signal.aborted) return timeout("nginx was still loading its configuration");
    return retired === undefined ? failed("nginx kept its old configuration: see its error log") : undefined;
  }

  /**
   * Waits until requests in progress are finished, for at most `withinMs`. New requests are still served, because the address is still on this node.
   */
  async drain(running: Survey, withinMs: number, signal: AbortSignal): Promise<void> {
    const startedAt = this.#clock.nowMs();
    const retired = await this.retireWorkers(running, timeLimit(withinMs + REPLACES_WITHIN_MS, signal));
    const leftMs = withinMs - (this.#clock.nowMs() - startedAt);
    const left = await survivors(retired, leftMs, this.#clock, signal);
    if (left.length > 0) this.#log.warn("nginx.drain-ended", { withinMs, workersLeft: left.length });
  }

  /** Replaces the workers, and returns the old ones. They close their idle connections at once, and the others after their requests. */
  async retireWorkers({ masters: [master] }: Survey, signal: AbortSignal): Promise<readonly NginxProcess[]> {
    const retired = master && (await replaceWorkers(master, this.#clock, signal));
    if (retired === undefined && !signal.aborted)
      reportTo(this.#log)("nginx.drain-skipped", { why: "its master does not replace its workers" });
    return retired ?? [];
  }

  /** Ends every process of the site, beginning with the signal `first`. Returns undefined when none is left. */
  async end(site: Site, signal: AbortSignal, first: EndingSignal): Outcome {
    const limit = timeLimit(UNIT_STOP_MS, signal);
    const unit = await this.unitOf(site, limit);
    // The unit alone would wait seconds for long requests, and does not know an nginx that was started outside of it.
    const [left] = await Promise.all([
      this.#endAll(site, signal, first),
      unit && this.#units.stop(unit, limit),
    ]);
    return left;
  }

  async #endAll(site: Site, signal: AbortSignal, first: EndingSignal): Outcome {
    let pids = "";
    for (let round = 0; round <= STOP_ROUNDS; round += 1) {
      const roots = await rootsOf(site);
      if (roots.length === 0) {
        await removePidFile(site.configuration);
        await removeUnixSockets(site.configuration);
        return undefined;
      }
      pids = pidsOf(roots);
      // Workers without a master accept nothing after SIGQUIT, so users would wait for the longest request.
      const isOrphaned = first === "SIGQUIT" && roots.every(({ role }) => role === "child");
      const ending = await endProcesses(roots, isOrphaned ? "SIGTERM" : first, this.#clock, signal);
      if (ending.kind === "aborted") return timeout(`nginx (pid ${pids}) was still ending`);
      if (ending.kind === "left") return failed(`nginx processes ${ending.pids.join(", ")} survive SIGKILL`);
    }
    return failed(
      `nginx is started again each time it is ended (last pid: ${pids}); find the program that starts it`,
    );
  }

  /**
   * Returns why `nginx -t` refuses the configuration, or undefined. A missing address is ignored unless nginx `serves` on this node, because another
   * node may have the address now.
   */
  async configurationProblem(site: Site, serves: boolean, signal: AbortSignal): Promise<string | undefined> {
    const refusal = await this.#test(site, signal);
    if (refusal === undefined) return undefined;
    return !serves && /\bbind\(\) to \S+ failed/.test(refusal.reason) ? undefined : refusal.reason;
  }

  /** Tests the configuration with `nginx -t`. This comes first, so that a refused configuration changes nothing. */
  async #test(site: Site, signal: AbortSignal): Outcome {
    const { build, configuration } = site;
    // The test loads modules and opens logs, so it must not have more rights than the service.
    const { asUser = [] } = (await this.#invocationOf(site, signal)) ?? {};
    const [command = "", ...args] = [...asUser, build.binary, "-t", "-q", "-c", configuration.file];
    const test = await this.#processes.run({ command, args, timeoutMs: TEST_TIMEOUT_MS }, signal);
    if (test.timedOut) return timeout(`${build.binary} -t was ended before it answered`);
    return test.exitCode === 0 ? undefined : notHere(outputOf(test));
  }

  /** Ends the remains of an earlier nginx with this configuration. Another program on its sockets is reported, but not ended. */
  async #endLeftovers(site: Site, before: Survey, signal: AbortSignal): Outcome {
    if (before.state === "failed") {
      this.#log.warn("nginx.leftovers-ended", { why: before.reason });
      const ended = await this.end(site, signal, "SIGKILL");
      if (ended !== undefined) return ended;
    }
    await removeUnixSockets(site.configuration);
    let [foreign] = before.foreign;
    const untilMs = this.#clock.nowMs() + TEST_LISTENS_MS;
    while (foreign !== undefined && this.#clock.nowMs() < untilMs && !signal.aborted) {
      await pause(this.#clock, LOOK_AGAIN_MS, signal);
      [foreign] = (await survey(site)).foreign;
    }
    return foreign === undefined ? undefined : failed(await foreignSocketProblem(foreign));
  }

  async #launch(site: Site, unit: string | undefined, signal: AbortSignal): Outcome {
    const launch = await (unit === undefined
      ? this.#runBinary(site, signal)
      : this.#units.start(unit, signal));
    if (!launch.ok && launch.kind !== "timeout") {
      const [foreign] = (await survey(site)).foreign;
      const cause = foreign === undefined ? "" : `; ${await foreignSocketProblem(foreign)}`;
      return failed(`${launch.reason}${cause}`);
    }
    const ready = launch.ok ? await waitUntilReady(site, this.#clock, signal) : "aborted";
    if (ready === "ready") return undefined;
    // `undo` would not find a master that has not set its title yet.
    if (ready === "aborted") await pause(this.#clock, TITLE_WITHIN_MS, new AbortController().signal);
    return this.undo(
      site,
      ready === "aborted"
        ? timeout("nginx was not ready in time, and was ended")
        : failed(`${ready.reason}; see the error log of nginx`),
    );
  }

  async #runBinary({ build, configuration }: Site, signal: AbortSignal): Promise<OperationResult> {
    const launch = await this.#processes.run(
      {
        command: build.binary,
        args: ["-c", configuration.file],
        timeoutMs: LAUNCH_TIMEOUT_MS,
        scope: "nginx",
      },
      signal,
    );
    if (launch.timedOut) return timeout("nginx did not start in time");
    return launch.exitCode === 0 ? { ok: true, state: "running" } : failed(outputOf(launch));
  }

  /** Ends a started nginx even after the caller's signal has aborted, because another node may be about to start its own. */
  async undo(site: Site, answer: FailedOperation): Promise<FailedOperation> {
    const left = await this.end(site, new AbortController().signal, "SIGKILL");
    return answer.kind === "timeout" ? answer : (left ?? answer);
  }
}

/** nginx accepts connections about 5 ms after its start, so this interval is short. */
const READY_POLL_MS = 2;
/** Time limit for the master's pid file. The command that starts nginx ends before the master has written it. */
const MASTER_WITHIN_MS = 2000;
const WORKERS_WITHIN_MS = 10_000;

type Readiness = "ready" | "aborted" | { readonly reason: string };

/** Waits until a started nginx serves. A master has opened all its sockets before it writes its pid file and starts workers. */
async function waitUntilReady(site: Site, clock: Clock, signal: AbortSignal): Promise<Readiness> {
  const startedAt = clock.nowMs();
  let master: NginxProcess | undefined;
  while (!signal.aborted) {
    const elapsedMs = clock.nowMs() - startedAt;
    master ??= await masterByPidFile(site);
    if (master === undefined && elapsedMs > MASTER_WITHIN_MS)
      return { reason: `nginx did not start: ${site.configuration.pidFile} names no nginx process` };
    if (master !== undefined && !isAlive(master)) return { reason: "nginx ended right after its start" };
    if (master !== undefined && (await currentWorkersOf(master)).length > 0) return "ready";
    if (elapsedMs > WORKERS_WITHIN_MS) return { reason: "nginx has started no worker" };
    await pause(clock, READY_POLL_MS, signal);
  }
  return "aborted";
}

/** A master that has rested this long with its old workers has refused the configuration, or it hangs. Loading may take any time. */
const REPLACES_WITHIN_MS = 3000;
const REPLACED_POLL_MS = 2;

/**
 * Makes a master replace its workers. New workers serve new requests, the old ones finish theirs. nginx loads a configuration in this way, and a stop
 * uses it to wait for long requests. Returns the old workers, or undefined if the master did not replace them or `signal` aborted.
 */
async function replaceWorkers(
  master: NginxProcess,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly NginxProcess[] | undefined> {
  const before = await currentWorkersOf(master);
  let until = clock.nowMs() + REPLACES_WITHIN_MS;
  try {
    process.kill(master.pid, "SIGHUP");
  } catch {
    return undefined;
  }
  while (!signal.aborted && clock.nowMs() < until) {
    if (before.length > 0 && before.every(isRetiring)) return before;
    if (isAtWork(master)) until = clock.nowMs() + REPLACES_WITHIN_MS;
    await pause(clock, REPLACED_POLL_MS, signal);
  }
  return undefined;
}

function isRetiring(worker: NginxProcess): boolean {
  return !isAlive(worker) || (nginxProcess(worker.pid)?.title.includes(RETIRING) ?? true);
}

/** Time that the kernel may need to remove a process after SIGKILL. */
const KILLED_WITHIN_MS = 2000;
/** An idle nginx ends within 2 ms, so this interval is short. */
const POLL_MS = 1;

type Ending =
  | { readonly kind: "gone" }
  | { readonly kind: "aborted" }
  | { readonly kind: "left"; readonly pids: readonly number[] };

/** SIGQUIT lets requests finish. */
const ENDING_SIGNALS = ["SIGQUIT", "SIGTERM", "SIGKILL"] as const;
type EndingSignal = (typeof ENDING_SIGNALS)[number];

/** Ends `roots` and all their children with the signal `first`, and after `GRACE_MS` with each stronger one. */
async function endProcesses(
  roots: readonly NginxProcess[],
  first: EndingSignal,
  clock: Clock,
  signal: AbortSignal,
): Promise<Ending> {
  let left: readonly NginxProcess[] = roots;
  for (const name of ENDING_SIGNALS.slice(ENDING_SIGNALS.indexOf(first))) {
    if (signal.aborted) return { kind: "aborted" };
    left = distinct([...left, ...(await Promise.all(left.map(descendantsOf))).flat()]);
    // A master forwards SIGQUIT to its workers.
    for (const target of name === "SIGQUIT" ? roots : left) send(target, name);
    left = await survivors(left, name === "SIGKILL" ? KILLED_WITHIN_MS : GRACE_MS, clock, signal);
    if (left.length === 0) return { kind: "gone" };
  }
  return signal.aborted ? { kind: "aborted" } : { kind: "left", pids: left.map(({ pid }) => pid) };
}

/** Waits until all targets have ended, `withinMs` have passed or `signal` aborts. Returns the targets that still run. */
async function survivors(
  targets: readonly NginxProcess[],
  withinMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly NginxProcess[]> {
  const until = clock.nowMs() + withinMs;
  for (;;) {
    const left = targets.filter(isAlive);
    if (left.length === 0 || signal.aborted || clock.nowMs() >= until) return left;
    await pause(clock, POLL_MS, signal);
  }
}

/** Checks first that the process is still the same, because its pid may belong to another process now. */
function send(target: NginxProcess, signal: NodeJS.Signals): void {
  if (!isAlive(target)) return;
  try {
    process.kill(target.pid, signal);
  } catch {
    // The process has just ended, or this user may not signal it. Waiting for its end shows which.
  }
}

function distinct(processes: readonly NginxProcess[]): readonly NginxProcess[] {
  return [...new Map(processes.map((process) => [process.pid, process])).values()];
}

/**
 * Removes the pid file of a killed nginx. Call this only when no process of the configuration is left. A file that does not look like a pid file is
 * kept. So is one that names any nginx, because several configurations may share the path.
 */
async function removePidFile(configuration: NginxConfiguration): Promise<void> {
  const text = await pidFileText(configuration);
  if (text === undefined || !/^\d{0,10}\s*$/.test(text)) return;
  const line = await readFile(`/proc/${text.trim()}/cmdline`, "utf8").catch(() => "");
  if (text.trim() === "" || !line.startsWith("nginx: ")) await removeNote(configuration.pidFile);
}

/** Removes unix sockets that no process has open any more. nginx refuses to start while such a file exists. */
async function removeUnixSockets({ listens }: NginxConfiguration): Promise<void> {
  for (const listen of listens) {
    if (listen.kind !== "unix") continue;
    const isSocket = await lstat(listen.path).then(
      (file) => file.isSocket(),
      () => false,
    );
    if (isSocket && (await isAbandoned(listen.path))) await removeNote(listen.path);
  }
}
