// Runs `systole` in the process of the test.
import * as cli from "../cli.js";
import { runOnLinux } from "../daemon.js";
import type { Machine } from "../kit/machine.js";
import type { Terminal } from "../kit/terminal.js";
import { machine as real } from "./real-machine.js";
import { recordingTerminal } from "./recording-terminal.js";

const startDaemon: cli.StartDaemon = (...given) => runOnLinux(real.installation, ...given);

export const runCommandLine = (
  machine: Machine,
  args: readonly string[],
  terminal: Terminal,
): Promise<number> => cli.runCommandLine(machine, args, terminal, startDaemon);

export async function systole(
  ...args: readonly string[]
): Promise<{ exitCode: number; out: string; err: string }> {
  const terminal = recordingTerminal();
  const exitCode = await runCommandLine(real, args, terminal);
  return { exitCode, ...terminal.written };
}

/** All commands of the standard plugins. */
export async function allCommands(terminal: Terminal): Promise<ReturnType<typeof cli.makeProgram>> {
  const program = cli.makeProgram(real, terminal, () => undefined, startDaemon);
  await cli.addProgramCommands(real, program, terminal);
  return program;
}
