// Services that the host provides to plugins: time, a log, storage, programs, and the engine's pulse.
import { token, type Token } from "./plugin.js";

/** Time and timers. On a daemon, the kernel's monotonic clock. */
export interface Clock {
  /** Monotonic milliseconds from an arbitrary start, possibly with a fraction. Not affected by changes of the wall clock. */
  nowMs(): number;
  /** Milliseconds since 1970 UTC. For people and for protocols that need it, never for decisions. */
  wallMs(): number;
  /** Calls `wake` once, at or after monotonic `atMs`. Returns a function that cancels it, which may be called more than once. */
  wakeAt(atMs: number, wake: () => void): () => void;
}

export const Clock: Token<Clock> = token<Clock>("clock", 1);

/** A timer with a longer time would fire at once. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/**
 * Returns a signal that aborts after `limitMs` with a TimeoutError, or with the reason of one of `outer` when that aborts. It does not keep the
 * process alive.
 * Unlike `AbortSignal.timeout`, it accepts any limit and follows the fake timers of a test.
 */
export function timeLimit(limitMs: number, ...outer: readonly AbortSignal[]): AbortSignal {
  const limit = new AbortController();
  // `setTimeout` returns a number on platforms where timers do not keep the process alive.
  const timer: { unref?(): unknown } = setTimeout(
    () => {
      limit.abort(new DOMException(`not done within ${limitMs} ms`, "TimeoutError"));
    },
    Math.min(limitMs, LONGEST_TIMER_MS),
  );
  timer.unref?.();
  return outer.length === 0 ? limit.signal : AbortSignal.any([...outer, limit.signal]);
}

/** Fields of a log entry: JSON values with their unit last, such as `silentMs`. Never a key, password or token. */
export type LogFields = Readonly<Record<string, unknown>>;

/** Logs an event with its fields, for example `log.warn("peer.late", { peer, silentMs })`. Never throws and never blocks. */
export interface Logger {
  debug(event: string, fields?: LogFields): void;
  info(event: string, fields?: LogFields): void;
  warn(event: string, fields?: LogFields): void;
  error(event: string, fields?: LogFields): void;
  /** Returns a logger that adds `fields` to every entry. */
  child(fields: LogFields): Logger;
}

export const Logger: Token<Logger> = token<Logger>("logger", 1);

export type WriteLine = (
  level: "debug" | "info" | "warn" | "error",
  event: string,
  fields: LogFields,
) => void;

/** Makes a logger from one function that writes. `bound` is added to the fields of every entry. */
export function loggerOf(write: WriteLine, bound: LogFields = {}): Logger {
  const at = (level: Parameters<WriteLine>[0]) => (event: string, fields?: LogFields) =>
    write(level, event, { ...bound, ...fields });
  return {
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: (fields) => loggerOf(write, { ...bound, ...fields }),
  };
}

/**
 * Stores small values that must survive a restart, such as generation, uuid and epochs. Names are `[a-z0-9-]+`. Throws `STORE_FAILED`, which is
 * retryable where a retry can help.
 */
export interface Store {
  /** The last value written, or undefined. After an interrupted write this is the previous value. */
  read(name: string): Promise<Uint8Array | undefined>;
  /** Replaces the value atomically. Resolves only when the new value would survive a power failure. */
  write(name: string, bytes: Uint8Array): Promise<void>;
  /** Removes the value. A missing one is not an error. */
  remove(name: string): Promise<void>;
  /** Whether `read` may have returned an earlier value than the last one written: after damage, or from a backup. Absent: it never does. */
  isOutdated?(name: string): boolean;
}

export const Store: Token<Store> = token<Store>("store", 1);

export interface ProcessRequest {
  /** An absolute path, or a name that is looked up in PATH. No shell is involved. */
  readonly command: string;
  readonly args: readonly string[];
  /** Added to a minimal environment (PATH, LANG, HOME). */
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** Standard input of the program. Secrets belong here, because other users can see arguments. */
  readonly input?: string;
  /** After this time the whole process group gets SIGTERM, and `killGraceMs` later SIGKILL. */
  readonly timeoutMs: number;
  /** Default 1000. */
  readonly killGraceMs?: number;
  /** Number of bytes kept of stdout and of stderr; the rest is discarded. Default 65536. */
  readonly maxOutputBytes?: number;
  /**
   * For a program that starts a service: the name of its resource. Under systemd the program then gets a scope of its own, so that the service does
   * not share the fate of the daemon's unit.
   */
  readonly scope?: string;
  /** With `scope`: the unit that would run the service without Systole. needrestart then reports the service by that name. */
  readonly insteadOf?: string | undefined;
}

export interface ProcessResult {
  /** The exit code, or null when a signal ended the program. */
  readonly exitCode: number | null;
  readonly signal: string | null;
  readonly stdout: string;
  readonly stderr: string;
  /** `timeoutMs` has passed or the caller has aborted: the result is unknown, which is not the same as failed. */
  readonly timedOut: boolean;
  readonly elapsedMs: number;
}

/**
 * Runs programs for agents and fence devices. Each program runs in its own process group, and reads /dev/null unless there is `input`, which it need
 * not read. A program that leaves a daemon running with open output counts as ended when it exits itself. Throws `PROCESS_SPAWN_FAILED` when the
 * program cannot be started; everything else is a result.
 */
export interface Processes {
  run(request: ProcessRequest, signal: AbortSignal): Promise<ProcessResult>;
  /** Calls `ended` once when any process of this machine has ended, soon if it has already. Returns a function that ends this. Absent: the host cannot. */
  watch?(pid: number, ended: () => void): () => void;
}

export const Processes: Token<Processes> = token<Processes>("processes", 1);

/**
 * Shows that the engine makes progress, for parts that may only continue while it does. It rings each time the engine has sent a status message,
 * which is at least once per keepalive. While the daemon is stopped, hangs or spins, it does not ring, because no timer is involved.
 * A status message for a single node does not count within a quarter of keepalive after a ring.
 */
export interface Pulse {
  /** It rings every `keepaliveMs` at least, and the peers take over when it has not for `deadMs`. Absent: there is no cluster, as in a test. */
  readonly timings?: { readonly keepaliveMs: number; readonly deadMs: number };
  /** Calls `listener` at each ring. The listener must return at once and must not throw. Returns a function that ends this. */
  onPulse(listener: () => void): () => void;
}

export const Pulse: Token<Pulse> = token<Pulse>("pulse", 1);

/** Waits on the cluster's clock. Ends early when the signal aborts. */
export function pause(clock: Clock, forMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      cancel();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const cancel = clock.wakeAt(clock.nowMs() + forMs, end);
    signal.addEventListener("abort", end, { once: true });
  });
}
