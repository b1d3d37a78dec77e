// Starts the file of an agent: with the programs of the cluster in its path, and on request so that it cannot change the files of this machine.
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import {
  type AgentProgram,
  type AgentPrograms,
  type Processes,
  type ProgramRun,
  runAgentProgram,
} from "@systole/sdk";
import { FIXED_PATHS } from "./known-agents.js";

const DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const DISCARD_WRITES = fileURLToPath(new URL("../shell/discard-writes", import.meta.url));
const READY = "systole: writes are discarded";

export interface ScriptServices {
  readonly processes: Processes;
  readonly programs: AgentPrograms;
}

export const NO_PROGRAMS: AgentPrograms = { introduce: () => undefined, offer: (run) => run("/nonexistent") };

/** Never throws. */
export function runScript(
  services: ScriptServices,
  script: AgentProgram,
  signal: AbortSignal,
): Promise<ProgramRun> {
  return runWithPrograms(services, withoutFixedPath(script), signal);
}

/** Like `runScript`, but all that the agent writes to files is discarded. Undefined: this process cannot arrange that, and the agent was not run. */
export async function tryScript(
  services: ScriptServices,
  script: AgentProgram,
  signal: AbortSignal,
): Promise<ProgramRun | undefined> {
  const { command, args } = withoutFixedPath(script);
  const isolated = { ...script, command: DISCARD_WRITES, args: [READY, command, ...args] };
  const run = await runWithPrograms(services, isolated, signal);
  if (!run.ran) {
    const reason = run.answer.reason.replace(`${DISCARD_WRITES} ${READY} `, "").replace(`: ${READY}`, "");
    return { ran: false, answer: { ...run.answer, reason } };
  }
  const { stdout } = run.result;
  if (!stdout.startsWith(READY)) return undefined;
  return { ran: true, result: { ...run.result, stdout: stdout.slice(READY.length + 1) } };
}

function runWithPrograms(
  { processes, programs }: ScriptServices,
  program: AgentProgram,
  signal: AbortSignal,
): Promise<ProgramRun> {
  const run = (directory: string): Promise<ProgramRun> => {
    const path = `${directory}:${program.env?.["PATH"] ?? DEFAULT_PATH}`;
    // Most agents call the programs by their full path. Debian's take nothing else from this directory.
    const env = { ...program.env, PATH: path, HA_SBIN_DIR: directory };
    return runAgentProgram(processes, { ...program, env }, signal);
  };
  return programs.offer(run).catch((cause: unknown) => {
    const reason = `the programs that agents call cannot be offered: ${String(cause)}`;
    return { ran: false, answer: { ok: false, kind: "error", reason } };
  });
}

/** An agent that names one of Pacemaker's programs by a fixed path is read by its shell without the directory. Its file stays as it is. */
function withoutFixedPath(script: AgentProgram): AgentProgram {
  const { command, args } = script;
  const fixed = FIXED_PATHS.get(command.split("/").slice(-2).join(":"));
  if (fixed === undefined) return script;
  const text = `eval "$(sed 's|${fixed}|${basename(fixed)}|' "$0")"`;
  return { ...script, command: "bash", args: ["--norc", "-c", text, command, ...args] };
}
