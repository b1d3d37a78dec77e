// A fence device of heartbeat's STONITH: it runs the program `stonith` or a script, and translates the exit code.
import {
  type ClusterAccess,
  commandLine,
  endingOf,
  type FenceAction,
  type FenceDevice,
  type FenceResult,
  hidingSecrets,
  type Logger,
  type Processes,
  type ProgramRun,
  quotedWords,
  readParameters,
  type ReadParameters,
  runAgentProgram,
  type SecretPlaces,
  type SecretSource,
  errorText,
} from "@systole/sdk";
import { type DeviceConfig, mayUse } from "./stonith-config.js";
import {
  namedValues,
  isExternal,
  lineOfValues,
  MAX_HOSTS,
  MAX_PARAMETER_FILE_CHARACTERS,
  programFor,
  type Programs,
  type Request,
  type StonithType,
  words,
} from "./stonith-programs.js";
import { QUIRKS, type Quirks } from "./stonith-quirks.js";
import { reportTo } from "./events.js";

export interface StonithDeviceInit {
  readonly name: string;
  readonly settings: DeviceConfig;
  /** Undefined if only other nodes may use the device. */
  readonly type: StonithType | undefined;
  readonly programs: Programs;
  readonly places: SecretPlaces;
  readonly processes: Processes;
  readonly cluster: ClusterAccess;
  readonly log: Logger;
}

type Failure = Extract<FenceResult, { readonly ok: false }>;
type Hosts = { readonly ok: true; readonly hosts: readonly string[] } | Failure;

const READABLE_BY_ALL = 0o004;

export class StonithDevice implements FenceDevice {
  private readonly quirks: Quirks;

  constructor(private readonly init: StonithDeviceInit) {
    this.quirks = QUIRKS[init.settings.type] ?? {};
    const { advice } = this.quirks;
    if (advice !== undefined) reportTo(init.log)("fence.advice", { advice });
  }

  async execute(action: FenceAction, node: string, signal: AbortSignal): Promise<FenceResult> {
    if (signal.aborted) return { ok: false, kind: "timeout", reason: "cancelled before it began" };
    const known = await this.hosts(signal);
    if (!known.ok) return known;
    const { settings, name } = this.init;
    // Some device types report success for unknown nodes.
    if (!known.hosts.includes(node))
      return { ok: false, kind: "unknown-node", reason: `${name} does not list ${JSON.stringify(node)}` };
    const run = await this.run({ kind: "fence", action, host: node }, signal);
    if (!run.ran) return run.answer.kind === "timeout" ? this.timedOut(failure(run)) : failure(run);
    const output = quotedWords(run.result);
    if (run.result.exitCode !== null && !isExternal(settings.type))
      return nativeResult(run.result.exitCode, action, output);
    if (run.result.exitCode === 0) return { ok: true };
    return {
      ok: false,
      kind: "error",
      reason: `${settings.type} ${action} ${endingOf(run.result)}${output}`,
    };
  }

  /** STONITH can read the state of the device, but not of a node. */
  async status(): Promise<"unknown"> {
    return "unknown";
  }

  async problem(_node: string, signal: AbortSignal): Promise<string | undefined> {
    const run = await this.run({ kind: "status" }, signal);
    if (!run.ran) return run.answer.reason;
    if (run.result.exitCode === 0) return undefined;
    return `${this.init.settings.type} status ${endingOf(run.result)}${quotedWords(run.result)}`;
  }

  async list(signal: AbortSignal): Promise<readonly string[]> {
    const known = await this.hosts(signal);
    if (!known.ok) throw new Error(known.reason);
    return known.hosts;
  }

  /** Also logs the advice, because the caller ignores an answer that comes after its time limit. */
  private timedOut(failed: Failure): Failure {
    const advice = this.quirks.timeoutAdvice;
    if (advice === undefined) return failed;
    reportTo(this.init.log)("fence.advice", { advice });
    return { ...failed, reason: `${failed.reason}; ${advice}` };
  }

  private async hosts(signal: AbortSignal): Promise<Hosts> {
    const { settings, cluster } = this.init;
    if (!mayUse(settings, cluster.view().node)) return { ok: true, hosts: [] };
    const run = await this.run({ kind: "hosts" }, signal);
    if (!run.ran) return failure(run);
    if (run.result.exitCode === 0) {
      const hosts = [...new Set(words(run.result.stdout))].slice(0, MAX_HOSTS);
      return { ok: true, hosts };
    }
    const reason = `${settings.type} could not list its nodes: it ${endingOf(run.result)}${quotedWords(run.result)}`;
    return { ok: false, kind: "error", reason };
  }

  /** Runs the device's program. Parameters are read for each run, so that a changed password is used at once. */
  private async run(request: Request, signal: AbortSignal): Promise<ProgramRun> {
    const { programs, settings, processes, places } = this.init;
    let read: ReadParameters;
    try {
      read = await readParameters(await this.parameters(), places);
    } catch (cause) {
      const reason = errorText(cause);
      return { ran: false, answer: { ok: false, kind: "error", reason } };
    }
    const { unsafe, forced } = this.quirks;
    if (unsafe !== undefined && request.kind !== "hosts" && read.values[unsafe.acceptedBy] !== "yes") {
      const reason = `${settings.type} cannot be used: ${unsafe.reason}`;
      return { ran: false, answer: { ok: false, kind: "error", reason } };
    }
    const program = programFor(programs, settings.type, { ...read.values, ...forced }, request);
    return runAgentProgram(hidingSecrets(processes, read.secrets), program, signal);
  }

  private async parameters(): Promise<Readonly<Record<string, SecretSource>>> {
    const { settings, type } = this.init;
    const given = settings.parameters ?? (await this.valuesFromFile());
    if (typeof given !== "string") return given;
    const named = namedValues(given, type?.ordered ?? []);
    if (!named.ok) throw new Error(named.reason);
    return named.values;
  }

  /** Reads `configFile`. Like heartbeat, it accepts a file that all users can read, but it logs a warning. */
  private async valuesFromFile(): Promise<string> {
    const { settings, places, log, name } = this.init;
    const file = settings.configFile ?? "";
    const { text, mode } = await places.read(file);
    if ((mode & READABLE_BY_ALL) !== 0)
      log.warn("fence.secrets-exposed", { device: name, file, advice: commandLine`chmod 0600 ${file}` });
    const line = lineOfValues(text.slice(0, MAX_PARAMETER_FILE_CHARACTERS));
    if (line === undefined) throw new Error(`${file} has no line with parameters`);
    return line;
  }
}

/** A missing program is an ordinary error, since fence results have no kind for it. */
function failure({ answer }: Extract<ProgramRun, { readonly ran: false }>): Failure {
  return { ok: false, kind: answer.kind === "timeout" ? "timeout" : "error", reason: answer.reason };
}

const EXIT_CODES: Readonly<Record<number, string>> = {
  1: "wrong configuration",
  2: "login refused",
  3: "wrong parameter",
  4: "unknown node",
  5: "the action failed",
  6: "no answer from the device in time",
  7: "the node is off",
  8: "unexpected error",
};
const BAD_HOST = 4;
const TIMED_OUT = 6;
const IS_OFF = 7;

/** Translates an exit code of the program `stonith`. A node that cannot be reset because it is off has stopped, so `reset` has succeeded. */
export function nativeResult(exitCode: number, action: FenceAction, output: string): FenceResult {
  if (exitCode === 0 || (exitCode === IS_OFF && action !== "on")) return { ok: true };
  const kind = exitCode === BAD_HOST ? "unknown-node" : exitCode === TIMED_OUT ? "timeout" : "error";
  const meaning = EXIT_CODES[exitCode] ?? "unknown error";
  return { ok: false, kind, reason: `stonith exited with ${exitCode} (${meaning})${output}` };
}
