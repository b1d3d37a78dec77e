// Runs programs for resource agents and fence devices (scripts, OCF agents, systemctl), so that all of them report a timeout, a killed program and a
// missing program in the same way.
import {
  SystoleError,
  type OperationResult,
  type Processes,
  type ProcessRequest,
  type ProcessResult,
  errorText,
  isShortage,
} from "@systole/core/ports";

/** Normally the operation's signal ends a program. This is the limit for a signal that never aborts. */
const LONGEST_RUN_MS = 3_600_000;
/** How much of a program's output a reason quotes. */
const LAST_LINES = 5;
const MAX_QUOTED_CHARACTERS = 1000;
/** What dash, bash, BusyBox and the dynamic loader print when they lack process ids, descriptors or memory. */
const SCRIPT_IS_SHORT =
  /: ((Cannot|can't) fork|v?fork: (retry: )?(Resource temporarily|Cannot allocate)|Pipe call failed|pipe error: Too many)|shared object file: (Too many open|Cannot allocate)/;

export type FailedOperation = Extract<OperationResult, { readonly ok: false }>;

/** The program that carries out one operation of an agent. It has no time limit of its own: the operation's signal ends it. */
export type AgentProgram = Omit<ProcessRequest, "timeoutMs">;

/** `ran`: the program ended by itself, with any exit code. Otherwise the operation returns `answer`. */
export type ProgramRun =
  | { readonly ran: true; readonly result: ProcessResult }
  | { readonly ran: false; readonly answer: FailedOperation };

/**
 * Runs a program to its end. When `signal` aborts, its whole process group is killed and the answer is `timeout` with the last lines of its output:
 * the outcome is then unknown, which is not the same as failed. If the program cannot be started, the answer is that of `programNotStarted`. A script
 * that cannot start its own programs has not run either. Never throws.
 */
export async function runAgentProgram(
  processes: Processes,
  program: AgentProgram,
  signal: AbortSignal,
): Promise<ProgramRun> {
  let result: ProcessResult;
  try {
    result = await processes.run({ ...program, timeoutMs: LONGEST_RUN_MS }, signal);
  } catch (cause) {
    return { ran: false, answer: programNotStarted(cause) };
  }
  if (result.exitCode !== 0 && SCRIPT_IS_SHORT.test(result.stderr))
    return { ran: false, answer: shortage(`${program.command} could not run${quotedWords(result)}`) };
  if (!result.timedOut) return { ran: true, result };
  const line = [program.command, ...program.args].join(" ");
  const reason = `${line} was ended after ${Math.round(result.elapsedMs)} ms${quotedWords(result)}`;
  return { ran: false, answer: { ok: false, kind: "timeout", reason } };
}

/** Converts an error of `Processes.run` into an answer: `not-here` for a missing program, `unknown` for a shortage of this machine, and else `error`. */
export function programNotStarted(cause: unknown): FailedOperation {
  const reason = errorText(cause);
  if (isShortage(cause)) return shortage(reason);
  const isMissing =
    cause instanceof SystoleError && cause.code === "PROCESS_SPAWN_FAILED" && !cause.retryable;
  return { ok: false, kind: isMissing ? "not-here" : "error", reason };
}

function shortage(reason: string): FailedOperation {
  return { ok: false, kind: "unknown", reason, isShortage: true };
}

/** Returns the last lines of a program's output, or "". stderr comes last, because it usually names the cause. */
export function lastWords({ stdout, stderr }: Pick<ProcessResult, "stdout" | "stderr">): string {
  const lines = `${stdout}\n${stderr}`.split("\n").map((line) => line.trim());
  const last = lines.filter((line) => line !== "").slice(-LAST_LINES);
  return last.join(" | ").slice(-MAX_QUOTED_CHARACTERS);
}

/** Returns `: ` and the last lines of the output, or "" when there was no output. */
export function quotedWords(result: Pick<ProcessResult, "stdout" | "stderr">): string {
  const output = lastWords(result);
  return output === "" ? "" : `: ${output}`;
}

/** Returns for example `exited with 3` or `was ended by SIGSEGV`. */
export function endingOf({ exitCode, signal }: Pick<ProcessResult, "exitCode" | "signal">): string {
  return exitCode === null ? `was ended by ${signal}` : `exited with ${exitCode}`;
}
