// Runs the address guard as a process of the daemon: starts it, tells it which addresses to watch, sends it signs of life, and restarts it if it
// ends.
import { type ChildProcess, spawn } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import { fileURLToPath } from "node:url";
import {
  type AddressGuard,
  type AddressGuardView,
  type GuardedAddress,
  type Logger,
  scopedAddress,
} from "@systole/sdk";
import { serviceOf } from "@systole/sdk/node";
import {
  GUARD_LIMITS,
  GUARD_TITLE,
  type GuardOrder,
  type GuardReport,
  LineBuffer,
  monotonicMs,
  orderLine,
  parseReport,
  RELIEF_SIGNAL,
} from "./guard-protocol.js";
import { reportTo } from "../events.js";

/** The built file, even if this module runs from its source. */
const PROGRAM = fileURLToPath(new URL("../../dist/guard/guard-program.js", import.meta.url));

/** Starts the guard program with these arguments. With `apart`, it runs outside of this process's systemd service. Tests replace this function. */
export type StartGuard = (args: readonly string[], apart: boolean) => ChildProcess;

interface GuardProcess {
  readonly child: ChildProcess;
  readonly ended: Promise<void>;
  ready: boolean;
  heardMs: number;
  /** Turns of the event loop in which it was fed, since its last answer. Within one turn its answers are not read. */
  unanswered: number;
  isFed?: boolean;
  /** Orders that leave with the next write. */
  unsent: string;
}

export class ProcessGuard implements AddressGuard {
  readonly #log: Logger;
  readonly #start: StartGuard;
  readonly #held = new Map<string, GuardedAddress>();
  #units: readonly string[] = [];
  #afterMs: number | undefined;
  #watching: GuardProcess | undefined;
  #lastBeatMs: number | undefined;
  #mayCome = false;
  /** The guard processes of earlier daemons, and since when this one relieves them. */
  #former: { readonly pids: readonly number[]; readonly atMs: number } = { pids: [], atMs: 0 };
  #endsMs: readonly number[] = [];
  #restarts = 0;
  /** While no guard process runs: the next one follows only after a long pause. Otherwise the guard counts as starting. */
  #isFailing = false;
  #restart: NodeJS.Timeout | undefined;
  /** Whether to start the guard in a systemd unit of its own. Becomes false if that fails; the guard then runs in the daemon's service. */
  #apart = true;

  constructor(log: Logger, start: StartGuard = startProcess) {
    this.#log = log;
    this.#start = start;
  }

  open(afterMs: number): void {
    if (this.#afterMs !== undefined) return;
    this.#afterMs = afterMs;
    // They get no sign of life yet: the peers count this node's silence until its first status message, and so must the guards.
    this.#former = { pids: guardsHere(), atMs: monotonicMs() };
    this.#begin();
  }

  hold(address: GuardedAddress): void {
    const { address: text, prefixLength, interface: name, hasRules = false, silent = false } = address;
    const marks = { ...(hasRules && { hasRules }), ...(silent && { silent }) };
    const held = { address: text, prefixLength, interface: name, ...marks };
    this.#held.set(scopedAddress(held), held);
    this.#say({ kind: "hold", address: held });
  }

  letGo(address: string): void {
    const held = this.#held.get(address);
    if (held === undefined) return;
    this.#held.delete(address);
    this.#say({ kind: "let-go", address: held });
  }

  holdUnits(names: readonly string[]): void {
    this.#units = names;
    this.#say({ kind: "units", names });
  }

  feed(): void {
    this.#lastBeatMs = monotonicMs();
    this.#signalFormer(RELIEF_SIGNAL);
    const watching = this.#watching;
    if (watching === undefined) return;
    this.#say({ kind: "beat", atMs: this.#lastBeatMs });
    if (watching.isFed !== true) {
      watching.isFed = true;
      watching.unanswered += 1;
      setImmediate(() => (watching.isFed = false));
    }
    const silentMs = this.#lastBeatMs - watching.heardMs;
    const timeoutMs = watching.ready ? GUARD_LIMITS.unansweredMs : GUARD_LIMITS.startMs;
    const isStuck = watching.unanswered >= GUARD_LIMITS.unanswered && silentMs >= timeoutMs;
    const { pid, stdin } = watching.child;
    if (!isStuck && (stdin?.writableLength ?? 0) < GUARD_LIMITS.backlogBytes) return;
    this.#log.error("guard.stands-still", { pid, silentMs: Math.round(silentMs) });
    watching.child.kill("SIGKILL");
  }

  expectSuccessor(mayCome: boolean): void {
    if (this.#mayCome === mayCome) return;
    this.#mayCome = mayCome;
    this.#say({ kind: "successor", mayCome });
  }

  outlives(): boolean {
    return guardsHere().length > 0;
  }

  /** Gives the guards of earlier daemons a sign of life, until they have ended. */
  #signalFormer(signal: NodeJS.Signals): void {
    const { pids, atMs } = this.#former;
    if (pids.length === 0) return;
    const isOver = monotonicMs() - atMs >= 2 * GUARD_LIMITS.reliefMs;
    this.#former = { pids: isOver ? [] : pids.filter((pid) => signalled(pid, signal)), atMs };
  }

  view(): AddressGuardView | undefined {
    if (this.#afterMs === undefined) return undefined;
    const pid = this.#watching?.child.pid;
    const isDown = this.#watching === undefined && this.#isFailing;
    return {
      state: isDown ? "down" : this.#watching?.ready === true ? "watching" : "starting",
      afterMs: this.#afterMs,
      ...(pid !== undefined && { pid }),
      restarts: this.#restarts,
    };
  }

  /** Closes the guard's pipe. The guard then removes the addresses that are still held, and ends. */
  async close(): Promise<void> {
    this.#afterMs = undefined;
    clearTimeout(this.#restart);
    // What this daemon still holds is left to its own guard.
    this.#signalFormer("SIGKILL");
    this.expectSuccessor(false);
    // The daemon has stopped them itself, or leaves them running for maintenance.
    if (this.#units.length > 0) this.holdUnits([]);
    const watching = this.#watching;
    this.#watching = undefined;
    if (watching === undefined) return;
    const { child } = watching;
    flush(watching);
    child.stdin?.end();
    const timer = setTimeout(() => child.kill("SIGKILL"), GUARD_LIMITS.endMs);
    await watching.ended;
    clearTimeout(timer);
  }

  #begin(): void {
    const child = this.#start([String(this.#afterMs)], this.#apart);
    const ended = new Promise<void>((resolve) => {
      // A program that cannot be started emits `error`.
      child.once("error", (error) => {
        this.#log.error("guard.start-failed", { error: error.message });
        resolve();
      });
      // At `exit`, its last report may still be in the pipe.
      child.once("close", () => resolve());
    });
    const watching: GuardProcess = {
      child,
      ended,
      ready: false,
      heardMs: monotonicMs(),
      unanswered: 0,
      unsent: "",
    };
    this.#watching = watching;
    child.stdin?.on("error", () => undefined); // The end of the process is handled by `close`.
    const lines = new LineBuffer();
    child.stdout?.setEncoding("utf8");
    child.stdout?.on("data", (piece: string) => {
      for (const line of lines.take(piece)) this.#heard(watching, parseReport(line));
    });
    void ended.then(() => this.#ended(watching));
    for (const address of this.#held.values()) this.#say({ kind: "hold", address });
    if (this.#lastBeatMs !== undefined) this.#say({ kind: "beat", atMs: this.#lastBeatMs });
    if (this.#units.length > 0) this.#say({ kind: "units", names: this.#units });
    if (this.#mayCome) this.#say({ kind: "successor", mayCome: true });
  }

  #heard(watching: GuardProcess, report: GuardReport | undefined): void {
    watching.heardMs = monotonicMs();
    watching.unanswered = 0;
    if (report?.kind === "ready") {
      watching.ready = true;
      const { pid } = watching.child;
      this.#log.info("guard.started", { pid, afterMs: this.#afterMs, priority: report.priority });
    } else if (report?.kind === "removed") {
      const { addresses, silentMs, failures } = report;
      const fields = { addresses: addresses.join(" "), silentMs };
      if (failures.length === 0) reportTo(this.#log)("guard.removed", fields);
      else this.#log.error("guard.remove-failed", { ...fields, error: failures.join("; ") });
    }
  }

  #ended(watching: GuardProcess): void {
    if (this.#watching !== watching) return;
    this.#watching = undefined;
    this.#apart &&= watching.ready;
    const { pid, exitCode, signalCode } = watching.child;
    const { pauseMs, endsMs, isSlow } = judgeEnd(this.#endsMs, monotonicMs());
    this.#endsMs = endsMs;
    this.#isFailing = isSlow;
    const fields = { pid, code: exitCode, signal: signalCode, againAfterMs: pauseMs };
    if (isSlow) reportTo(this.#log)("guard.failing", fields);
    else this.#log.warn("guard.ended", fields);
    this.#restart = setTimeout(() => {
      this.#restarts += 1;
      this.#begin();
    }, pauseMs);
  }

  /** Orders for many addresses leave in one write, still before the next turn of the event loop, in which the addresses are added. */
  #say(order: GuardOrder): void {
    const watching = this.#watching;
    if (watching === undefined) return;
    const mayWait = order.kind === "hold" || order.kind === "let-go";
    if (mayWait && watching.unsent === "") process.nextTick(() => flush(watching));
    watching.unsent += orderLine(order);
    if (!mayWait) flush(watching);
  }
}

function flush(watching: GuardProcess): void {
  if (watching.unsent !== "") watching.child.stdin?.write(watching.unsent);
  watching.unsent = "";
}

/** The process ids of all address guards in this network namespace. */
function guardsHere(): readonly number[] {
  const here = readlinkSync("/proc/self/ns/net");
  const isGuard = (pid: string): boolean => {
    try {
      const isNamed = readFileSync(`/proc/${pid}/comm`, "utf8").trim() === GUARD_TITLE;
      return isNamed && readlinkSync(`/proc/${pid}/ns/net`) === here;
    } catch {
      return false;
    }
  };
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && isGuard(name))
    .map(Number);
}

/** Returns false if the process has ended. */
function signalled(pid: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}

/** Starts the guard in a session of its own, which shares only the log with this process. */
function startProcess(args: readonly string[], apart: boolean): ChildProcess {
  const words = [...(apart ? toOwnUnit() : []), process.execPath, ...MEMORY_FLAGS, PROGRAM, ...args];
  const [program = process.execPath, ...rest] = words;
  const child = spawn(program, rest, {
    cwd: "/",
    detached: true,
    env: { PATH: process.env["PATH"] ?? "" },
    stdio: ["pipe", "pipe", "inherit"],
  });
  if (child.pid !== undefined) raisePriority(child.pid);
  return child;
}

/** Less than the daemon's priority, because a new daemon must adopt its groups in time. */
const NICE_AT_START = -10;

/** The guard can raise its own priority only when it has loaded. With the kernel's autogroups, a nice value counts only within a session. */
function raisePriority(pid: number): void {
  try {
    setPriority(pid, NICE_AT_START);
    writeFileSync(`/proc/${pid}/autogroup`, String(NICE_AT_START));
  } catch {
    // Not permitted, or the kernel has no autogroups.
  }
}

/** Saves memory: the guard does so little that optimising its code, or more threads, would not pay. */
const MEMORY_FLAGS = [
  "--no-opt",
  "--no-maglev",
  "--no-sparkplug",
  "--max-lazy",
  "--v8-pool-size=0",
  // Otherwise the garbage collector waits in a busy loop for a thread of ordinary priority. With real-time priority that blocks a processor for a second.
  "--single-threaded",
  "--no-warnings",
] as const;

interface GuardRestart {
  readonly pauseMs: number;
  readonly endsMs: readonly number[];
  /** The guard has ended so often that it is restarted at longer intervals. */
  readonly isSlow: boolean;
}

/** Decides how soon a guard that has ended is restarted. `endsMs` are the times at which it has ended before. It is always restarted. */
export function judgeEnd(endsMs: readonly number[], nowMs: number): GuardRestart {
  const recent = [...endsMs.filter((atMs) => nowMs - atMs < GUARD_LIMITS.restartWindowMs), nowMs];
  const isSlow = recent.length > GUARD_LIMITS.restarts;
  return {
    pauseMs: isSlow ? GUARD_LIMITS.slowRestartMs : GUARD_LIMITS.restartMs,
    // More are not needed to see that the limit was exceeded.
    endsMs: recent.slice(-GUARD_LIMITS.restarts - 1),
    isSlow,
  };
}

/**
 * The words to put before a command so that it runs in a systemd unit of its own. Empty if this process is not in a service or is not root. The
 * separate unit is needed because systemd kills all processes in the control group of a service that dies, usually before the guard could remove the
 * addresses.
 */
function toOwnUnit(): readonly string[] {
  if (process.getuid?.() !== 0) return [];
  const service = serviceOf(process.pid);
  if (service === undefined) return [];
  return [
    "systemd-run",
    "--scope",
    "--collect",
    "--quiet",
    `--description=Guard of the virtual IPs of ${service}`,
    // At shutdown systemd then stops the service first, and the guard after it.
    `--property=Before=${service}`,
    "--",
  ];
}
