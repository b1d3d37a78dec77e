// Translates the output and exit code of a script's `status` into a state. Like heartbeat, it reads the text on stdout. Unclear output is taken for
// stopped where possible, because one more `start` does no harm, while a stopped service that is taken for running is an outage.
import type { ProcessResult, ResourceState } from "@systole/sdk";

export type StatusAnswer = Pick<ProcessResult, "stdout" | "stderr" | "exitCode">;

export interface ScriptStatus {
  readonly state: ResourceState;
  /** False when text and exit code contradict each other, or when they are not clear. */
  readonly sure: boolean;
}

/** Returns the state that a finished `status` reports. */
export type StatusRule = (answer: StatusAnswer) => ScriptStatus;

/** The rule of class `heartbeat`. It ignores the exit code, because scripts in resource.d never agreed on codes. */
export const heartbeatConvention: StatusRule = (answer) => verdictFromText(answer) ?? unsure("stopped");

/**
 * The rule of class `lsb`. Where the text is not clear, LSB's exit codes decide: 0 is running, 3 is stopped, 1 and 2 are dead with a pid file or a lock
 * file left.
 */
export const lsbConvention: StatusRule = (answer) => {
  const { exitCode } = answer;
  const fromText = verdictFromText(answer);
  if (fromText !== undefined)
    return fromText.state === "running" && exitCode === 3 ? unsure("stopped") : fromText;
  if (exitCode === 0) return unsure("running");
  if (exitCode === 3) return { state: "stopped", sure: true };
  return unsure(exitCode === 1 || exitCode === 2 ? "failed" : "stopped");
};

/** Only this many characters of each line are read. */
const LINE_CHARACTERS = 500;

/** The pattern by which heartbeat recognises a running service. */
const RUNNING = /[Rr]unning|OK/;
const NOT_RUNNING = /not .*running/i;
/** Texts such as `no running copy`, `isn't running` and `running: 0`, which heartbeat takes for running. */
const RUNNING_DENIED =
  /\b(?:no|none|nothing|never|isn't|aren't|without)\b.*running|running[^:=]*[:=][ \t]*(?:no|none|false|0)?[ \t]*$/i;
/** A word for stopped at the end of a line, or before `but` or a parenthesis. */
const DOWN =
  /(?<!\d )\b(?:stopped|dead|inactive|unused|down|offline|not (?:up|active|alive|started|loaded|online))\b(?= but |\W*$| \()/i;
/** The script does not support `status` and prints its usage. */
const USAGE =
  /\bstart *[|,/] *stop\b|^\W*usage\b|\b(?:unknown|invalid|unrecogni[sz]ed|unsupported) (?:action|argument|command|operation|option|parameter)/i;

function verdictFromText({ stdout, stderr, exitCode }: StatusAnswer): ScriptStatus | undefined {
  const lines = linesOf(stdout);
  const ofUnit = verdictOfUnit(lines);
  if (ofUnit !== undefined) return ofUnit;
  const matches = (pattern: RegExp): boolean => lines.some((line) => pattern.test(line));
  if (matches(USAGE) || linesOf(stderr).some((line) => USAGE.test(line))) return unsure("stopped");
  if (matches(NOT_RUNNING)) return { state: "stopped", sure: true };
  if (matches(RUNNING_DENIED)) return unsure("stopped");
  if (matches(RUNNING)) return { state: "running", sure: exitCode === 0 && !isStoppedToHeartbeat(lines) };
  return matches(DOWN) ? { state: "stopped", sure: true } : undefined;
}

/** The output of `systemctl status` ends with lines of the service's log, which may say anything. */
function verdictOfUnit(lines: readonly string[]): ScriptStatus | undefined {
  if (!lines.some((line) => /^ +Loaded: /.test(line))) return undefined;
  const states = lines.flatMap((line) => /^ +Active: (\w+)/.exec(line)?.[1] ?? []);
  if (states.length === 0) return undefined;
  if (states.every((state) => state === "inactive" || state === "failed"))
    return { state: "stopped", sure: true };
  const runs = states.every((state) => state === "active" || state === "reloading");
  return runs ? { state: "running", sure: true } : unsure("failed");
}

function linesOf(output: string): readonly string[] {
  // oxlint-disable-next-line no-control-regex -- removes colour codes, which may stand between `not` and `running`
  const text = output.replaceAll(/\u001B\[[\d;]*m/g, "");
  return text.split("\n").map((line) => line.slice(0, LINE_CHARACTERS));
}

/** heartbeat also reports stopped when `not` stands in one line and `running` in a later one. */
function isStoppedToHeartbeat(lines: readonly string[]): boolean {
  const from = lines.findIndex((line) => /not /i.test(line));
  return from !== -1 && lines.slice(from + 1).some((line) => /running/i.test(line));
}

function unsure(state: ResourceState): ScriptStatus {
  return { state, sure: false };
}
