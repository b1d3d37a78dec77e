// In-memory versions of the services that the daemon supplies to plugins, for tests: cluster, confirmations, pulse, watchdog, store, programs and
// log.
import {
  type Clock,
  type ClusterAccess,
  type ClusterHappening,
  type ClusterSituation,
  type Confirmations,
  type LogFields,
  type Logger,
  type Message,
  type NodeProblems,
  type OperatorRequest,
  type Processes,
  type ProcessRequest,
  type ProcessResult,
  type Pulse,
  type SelfReset,
  type Store,
  SystoleError,
} from "@systole/core/ports";

const EMPTY_CLUSTER: ClusterSituation = {
  node: "master",
  nodes: [],
  groups: [],
  stable: true,
  why: "nothing is configured",
};

/** A cluster for companions. A test sets `situation`, causes events with `happen`, and reads messages and requests. */
export class MemoryClusterAccess implements ClusterAccess {
  situation: ClusterSituation = EMPTY_CLUSTER;
  /** The result of `request`. */
  answer: { readonly ok: boolean; readonly reason: string } = { ok: true, reason: "done" };
  readonly sent: { readonly message: Message; readonly to: string | undefined }[] = [];
  readonly requested: OperatorRequest[] = [];
  readonly #listeners = new Set<(happening: ClusterHappening) => void>();

  /** Number of active watches. Should be 0 when everything is stopped. */
  get watchers(): number {
    return this.#listeners.size;
  }

  /** Reports an event to all listeners. */
  happen(happening: ClusterHappening): void {
    for (const listener of this.#listeners) listener(happening);
  }

  view(): ClusterSituation {
    return this.situation;
  }

  watch(listener: (happening: ClusterHappening) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  send(message: Message, to?: string): void {
    this.sent.push({ message, to });
  }

  async request(request: OperatorRequest): Promise<{ readonly ok: boolean; readonly reason: string }> {
    this.requested.push(request);
    return this.answer;
  }
}

export class MemoryNodeProblems implements NodeProblems {
  /** The last sentence about each subject. */
  readonly reported = new Map<string, string>();

  report(subject: string, sentence: string | undefined): void {
    if (sentence === undefined) this.reported.delete(subject);
    else this.reported.set(subject, sentence);
  }
}

type Answer = (confirmed: boolean) => void;

/** Plays the operator who is asked to confirm that a node is off. A test reads the open questions and answers them. */
export class MemoryConfirmations implements Confirmations {
  readonly #open = new Map<string, Set<Answer>>();

  /** Nodes with an open question, in the order of the questions. Should be empty when everything is stopped. */
  get asked(): readonly string[] {
    return [...this.#open.keys()];
  }

  /** Answers all open questions about `node`. Returns false if there are none. */
  answer(node: string, confirmed: boolean): boolean {
    const waiting = this.#open.get(node);
    for (const answer of waiting ?? []) answer(confirmed);
    return waiting !== undefined;
  }

  ask(node: string, signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return Promise.resolve(false);
    return new Promise((resolve) => {
      const waiting = this.#open.get(node) ?? new Set<Answer>();
      this.#open.set(node, waiting);
      const answer: Answer = (confirmed) => {
        signal.removeEventListener("abort", refuse);
        waiting.delete(answer);
        if (waiting.size === 0) this.#open.delete(node);
        resolve(confirmed);
      };
      const refuse = (): void => answer(false);
      waiting.add(answer);
      signal.addEventListener("abort", refuse, { once: true });
    });
  }
}

/** The pulse of the engine, which a test rings with `beat`. */
export class MemoryPulse implements Pulse {
  readonly #listeners = new Set<() => void>();

  /** Number of listeners. Should be 0 when everything is stopped. */
  get listeners(): number {
    return this.#listeners.size;
  }

  beat(): void {
    for (const listener of this.#listeners) listener();
  }

  onPulse(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}

/** The watchdog of the machine. A test reads for which reasons its feeding was stopped. */
export class MemorySelfReset implements SelfReset {
  /** Time after which the watchdog resets the machine when it is no longer fed. Undefined, which is the default: there is no watchdog. */
  resetsWithinMs: number | undefined;
  /** Reasons given to `stopFeeding`, in order. */
  readonly reasons: string[] = [];

  stopFeeding(reason: string): number | undefined {
    if (this.resetsWithinMs !== undefined) this.reasons.push(reason);
    return this.resetsWithinMs;
  }
}

const NAME = /^[a-z0-9-]+$/;

/** A store in memory. To test a restart, pass the `disk` of the first store to a second one. */
export class MemoryStore implements Store {
  readonly disk: Map<string, Uint8Array>;
  readonly #failures: string[] = [];

  constructor(disk: Map<string, Uint8Array> = new Map()) {
    this.disk = disk;
  }

  /** The next call throws `STORE_FAILED` and changes nothing. */
  failNext(reason = "disk full"): void {
    this.#failures.push(reason);
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    this.#checkCall(name);
    return this.disk.get(name)?.slice();
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    this.#checkCall(name);
    this.disk.set(name, bytes.slice());
  }

  async remove(name: string): Promise<void> {
    this.#checkCall(name);
    this.disk.delete(name);
  }

  /** Throws for an invalid name, and the error that a test has prepared with `failNext`. */
  #checkCall(name: string): void {
    if (!NAME.test(name))
      throw new SystoleError(
        "STORE_FAILED",
        `"${name}" is not a valid name for a stored value; use only a-z, 0-9 and "-".`,
      );
    const reason = this.#failures.shift();
    if (reason !== undefined) throw new SystoleError("STORE_FAILED", reason, { retryable: true });
  }
}

/** The result of a program. Missing fields mean exit code 0 and no output. */
export type ProgramOutcome = Partial<Pick<ProcessResult, "exitCode" | "signal" | "stdout" | "stderr">>;

/**
 * Plays a program. A promise that never resolves is a program that hangs. `ended` aborts when the program is killed, by its time limit or the caller.
 */
export type Program = (
  request: ProcessRequest,
  ended: AbortSignal,
) => ProgramOutcome | Promise<ProgramOutcome>;

/** Runs functions of the test instead of programs. Time limits use the clock that is passed to the constructor. */
export class MemoryProcesses implements Processes {
  /** All programs that were run, in order. */
  readonly requests: ProcessRequest[] = [];
  readonly #programs = new Map<string, Program>();
  readonly #clock: Clock;
  #running = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Number of running programs. Should be 0 when everything is stopped. */
  get running(): number {
    return this.#running;
  }

  /** Installs a program. Commands without a program throw `PROCESS_SPAWN_FAILED`, like programs that are not installed. */
  install(command: string, program: Program): this {
    this.#programs.set(command, program);
    return this;
  }

  async run(request: ProcessRequest, signal: AbortSignal): Promise<ProcessResult> {
    const beganMs = this.#clock.nowMs();
    const result = (outcome: ProgramOutcome, timedOut: boolean): ProcessResult => ({
      exitCode: timedOut || outcome.signal !== undefined ? null : 0,
      signal: timedOut ? "SIGTERM" : null,
      stdout: "",
      stderr: "",
      ...outcome,
      timedOut,
      elapsedMs: this.#clock.nowMs() - beganMs,
    });
    if (signal.aborted) return result({ signal: null }, true);
    const program = this.#programs.get(request.command);
    if (program === undefined)
      throw new SystoleError("PROCESS_SPAWN_FAILED", `cannot start ${request.command}: no such program`);
    this.requests.push(request);
    this.#running += 1;
    try {
      return await this.#within(request, signal, program, result);
    } finally {
      this.#running -= 1;
    }
  }

  async #within(
    request: ProcessRequest,
    signal: AbortSignal,
    program: Program,
    result: (outcome: ProgramOutcome, timedOut: boolean) => ProcessResult,
  ): Promise<ProcessResult> {
    const ending = new AbortController();
    const end = (): void => ending.abort();
    const overdue = new Promise<ProcessResult>((resolve) => {
      ending.signal.addEventListener("abort", () => resolve(result({}, true)), { once: true });
    });
    signal.addEventListener("abort", end, { once: true });
    const cancel = this.#clock.wakeAt(this.#clock.nowMs() + request.timeoutMs, end);
    try {
      const ended = Promise.resolve(program(request, ending.signal)).then((outcome) =>
        result(outcome, false),
      );
      return await Promise.race([ended, overdue]);
    } finally {
      cancel();
      signal.removeEventListener("abort", end);
    }
  }
}

export type LogLevel = "debug" | "info" | "warn" | "error";

export interface LogEntry {
  readonly level: LogLevel;
  readonly event: string;
  readonly fields: LogFields;
}

/** A logger for tests, which keeps its last `limit` entries. Loggers made by `child` write into the same list. */
export class RecordingLogger implements Logger {
  readonly #entries: LogEntry[];
  readonly #fields: LogFields;
  readonly #limit: number;

  constructor(
    limit = 10_000,
    shared: { readonly entries: LogEntry[]; readonly fields: LogFields } = { entries: [], fields: {} },
  ) {
    this.#limit = limit;
    this.#entries = shared.entries;
    this.#fields = shared.fields;
  }

  get entries(): readonly LogEntry[] {
    return this.#entries;
  }

  /** Entries with this event name. */
  of(event: string): readonly LogEntry[] {
    return this.#entries.filter((entry) => entry.event === event);
  }

  debug(event: string, fields?: LogFields): void {
    this.#write("debug", event, fields);
  }

  info(event: string, fields?: LogFields): void {
    this.#write("info", event, fields);
  }

  warn(event: string, fields?: LogFields): void {
    this.#write("warn", event, fields);
  }

  error(event: string, fields?: LogFields): void {
    this.#write("error", event, fields);
  }

  child(fields: LogFields): RecordingLogger {
    return new RecordingLogger(this.#limit, {
      entries: this.#entries,
      fields: { ...this.#fields, ...fields },
    });
  }

  #write(level: LogLevel, event: string, fields: LogFields = {}): void {
    this.#entries.push({ level, event, fields: { ...this.#fields, ...fields } });
    if (this.#entries.length > this.#limit) this.#entries.shift();
  }
}
