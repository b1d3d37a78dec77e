// Runs a program that is made of plugins: reads the command line of this process, and sets its exit code.
import { runCommandLine, type StartDaemon } from "./cli.js";
import { status } from "./features/status/index.js";
import type { ProgramPlugins } from "./kit/machine.js";
import { register } from "./kit/plugins.js";
import { processTerminal } from "./kit/terminal.js";
import { linuxMachine } from "./linux/machine.js";
import { raisePriority } from "./linux/priority.js";
import { prepareV8 } from "./linux/v8-settings.js";

export type { StartDaemon };

/** A finished command ends after this time, even if a socket or timer was left open. */
const LINGER_MS = 2000;

/** The plugins that these commands need. They only talk to the daemon, or start it, and are quicker without the others. */
async function fewPluginsFor(command: string | undefined): Promise<ProgramPlugins["plugins"] | undefined> {
  switch (command) {
    case "status":
    case "monitor":
      return [register(status)];
    case "move":
    case "standby":
    case "takeover":
      return [register((await import("./features/operate/index.js")).operate)];
    case "run":
    case "--version":
      return [];
    default:
      return undefined;
  }
}

export async function runProgram(
  allPlugins: () => Promise<ProgramPlugins>,
  startDaemon: StartDaemon,
): Promise<void> {
  const args = process.argv.slice(2);
  if (args[0] === "run") {
    // bin/systole has chosen the runtime of the package, but a daemon of a package without one has started this process with its own.
    if (process.execPath !== process.argv[0]) (await import("./linux/execute.js")).execute(process.env);
    raisePriority();
    prepareV8();
    (await import("./linux/inherited-children.js")).reapInheritedChildren();
  }
  const plugins = await fewPluginsFor(args[0]);
  const machine = linuxMachine(plugins ? { plugins, onDemand: {}, implied: [] } : await allPlugins());
  process.exitCode = await runCommandLine(machine, args, processTerminal(), startDaemon);
  setTimeout(() => process.exit(), LINGER_MS).unref();
}
