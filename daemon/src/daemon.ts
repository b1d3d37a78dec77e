// The daemon with these plugins, on Linux.
import type { ProgramPlugins } from "./kit/machine.js";
import type { Terminal } from "./kit/terminal.js";
import { forDaemon, linuxHost } from "./linux/daemon-host.js";
import { linuxMachine } from "./linux/machine.js";
import type { RunOptions } from "./node/parts.js";
import { runNode } from "./node/run.js";

export function runOnLinux(
  plugins: ProgramPlugins,
  options: RunOptions,
  terminal: Terminal,
): Promise<number> {
  return runNode({ machine: forDaemon(linuxMachine(plugins)), host: linuxHost() }, options, terminal);
}
