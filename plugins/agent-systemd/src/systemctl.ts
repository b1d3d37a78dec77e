// Runs `systemctl`, parses its output and checks unit names.
import {
  endingOf,
  type FailedOperation,
  type Processes,
  type ProgramRun,
  quotedWords,
  runAgentProgram,
} from "@systole/sdk";

/** Properties of a unit, as `systemctl show` reports them. A missing one is "". */
export interface UnitState {
  /** `loaded`, `not-found`, `masked`, `bad-setting`, `error`. */
  readonly load: string;
  /** `active`, `reloading`, `inactive`, `failed`, `activating`, `deactivating`, `maintenance`, `refreshing`. */
  readonly active: string;
  /** Depends on the type of the unit: `running`, `exited`, `dead`, `auto-restart` … */
  readonly sub: string;
  /** Why a service ended: `success`, `exit-code`, `signal`, `timeout`, `oom-kill`, `start-limit-hit` … */
  readonly result: string;
  /** `enabled`, `disabled`, `static` … */
  readonly file: string;
  readonly description: string;
  readonly path: string;
  readonly loadError: string;
  /** The cgroup with the unit's processes; "" when it has none. */
  readonly controlGroup: string;
  /** "0" or "" when it has no main process. */
  readonly mainPid: string;
}

const PROPERTIES = {
  load: "LoadState",
  active: "ActiveState",
  sub: "SubState",
  result: "Result",
  file: "UnitFileState",
  description: "Description",
  path: "FragmentPath",
  loadError: "LoadError",
  controlGroup: "ControlGroup",
  mainPid: "MainPID",
} as const satisfies Record<keyof UnitState, string>;

export type Answered<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly answer: FailedOperation };

/** Matches the messages of systemctl on a machine where systemd does not run. */
const NO_SYSTEMD =
  /not been booted with systemd|Failed to connect to (system scope )?bus|Failed to connect to system/;

export class Systemctl {
  readonly #program: string;
  readonly #processes: Processes;

  constructor(program: string, processes: Processes) {
    this.#program = program;
    this.#processes = processes;
  }

  async show(unit: string, signal: AbortSignal): Promise<Answered<UnitState>> {
    const names = Object.values(PROPERTIES).join(",");
    const shown = await this.#ask(["show", `--property=${names}`, "--", unit], signal);
    return shown.ok ? { ok: true, value: parseShow(shown.value) } : shown;
  }

  /** The programs and files of variables without which the unit cannot start. Empty if they are in a root directory of its own. */
  async neededFiles(unit: string, signal: AbortSignal): Promise<readonly string[]> {
    const names = "ExecStart,EnvironmentFiles,RootDirectory,RootImage,BindPaths,BindReadOnlyPaths";
    const shown = await this.#ask(["show", `--property=${names}`, "--", unit], signal);
    if (!shown.ok || /^(Root|Bind)\w+=./m.test(shown.value)) return [];
    const needed = shown.value.split("\n").filter((line) => line.includes("ignore_errors=no"));
    // Other units write files in /run when they start.
    return needed.flatMap(
      (line) => /^(?:ExecStart=\{ path|EnvironmentFiles)=(\/(?!run\/)[^\s*]+) [;(]/.exec(line)?.[1] ?? [],
    );
  }

  /** Returns the names of all services that have a unit file, without templates. */
  async services(signal: AbortSignal): Promise<Answered<readonly string[]>> {
    const listed = await this.#ask(["list-unit-files", "--type=service", "--no-legend", "--plain"], signal);
    if (!listed.ok) return listed;
    const names = listed.value.split("\n").map((line) => line.split(/\s+/)[0] ?? "");
    return { ok: true, value: names.filter((name) => name.endsWith(".service") && !name.includes("@.")) };
  }

  /** Resolves when systemd's job has ended. Only `show` tells which state the unit has then. */
  order(verb: "start" | "stop" | "reset-failed", unit: string, signal: AbortSignal): Promise<ProgramRun> {
    return this.#run([verb, "--", unit], signal);
  }

  /** Requests a stop and does not wait for it. After an aborted start it keeps the unit from starting later. */
  stopWithoutWaiting(unit: string, signal: AbortSignal): Promise<ProgramRun> {
    return this.#run(["stop", "--no-block", "--", unit], signal);
  }

  async #ask(args: readonly string[], signal: AbortSignal): Promise<Answered<string>> {
    const run = await this.#run(args, signal);
    if (!run.ran) return { ok: false, answer: run.answer };
    if (run.result.exitCode === 0) return { ok: true, value: run.result.stdout };
    const output = quotedWords(run.result);
    const kind = NO_SYSTEMD.test(output) ? "not-here" : "error";
    return {
      ok: false,
      answer: { ok: false, kind, reason: `systemctl ${args[0]} ${endingOf(run.result)}${output}` },
    };
  }

  #run(args: readonly string[], signal: AbortSignal): Promise<ProgramRun> {
    const [verb = "", ...others] = args;
    return runAgentProgram(
      this.#processes,
      {
        command: this.#program,
        args: [verb, "--no-pager", "--no-ask-password", ...others],
        env: { LC_ALL: "C", SYSTEMD_COLORS: "0" },
        maxOutputBytes: 1_048_576,
      },
      signal,
    );
  }
}

/** Parses lines such as `LoadState=loaded`. */
export function parseShow(text: string): UnitState {
  const values = new Map(
    text.split("\n").map((line) => {
      const split = line.indexOf("=");
      return [line.slice(0, split), line.slice(split + 1)] as const;
    }),
  );
  const entries = Object.entries(PROPERTIES).map(([key, property]) => [key, values.get(property) ?? ""]);
  return Object.fromEntries(entries) as Record<keyof UnitState, string>;
}

const SUFFIX = /\.(service|socket|mount|automount|swap|target|path|timer|slice)$/;
const CHARACTERS = /^[A-Za-z0-9:_.\\@][A-Za-z0-9:_.\\@-]*$/;
const MAX_CHARACTERS = 255;

type UnitName =
  | { readonly ok: true; readonly unit: string }
  | { readonly ok: false; readonly problem: string };

/** Checks a unit name. `nginx` means `nginx.service`. A template needs an instance, such as `openvpn@office`. */
export function unitName(text: string | undefined): UnitName {
  const unit = text === undefined || SUFFIX.test(text) ? text : `${text}.service`;
  if (unit === undefined || !CHARACTERS.test(unit) || unit.length > MAX_CHARACTERS || text === "") {
    return { ok: false, problem: `"${text ?? ""}" is not a unit name: write for example nginx.service` };
  }
  if (/@\.[a-z]+$/.test(unit)) {
    return {
      ok: false,
      problem: `${unit} is a template: add an instance, as in ${unit.replace("@.", "@NAME.")}`,
    };
  }
  return { ok: true, unit };
}
