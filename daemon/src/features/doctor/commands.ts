// Declares `systole doctor`.
import { Option, type Command } from "commander";
import { oneNode, runDir, stateDir } from "../../kit/options.js";
import type { Terminal } from "../../kit/terminal.js";
import type { DoctorOptions } from "./doctor.js";

const AFTER_HELP = `
Run it as root on any node. It examines all nodes, and changes nothing.
Exit codes are those of \`systole status --check\`: 0 nothing found, 190 something found, 7 a group is not served.
`;

/** `done` receives the exit code. */
export function addDoctorCommand(
  program: Command,
  terminal: Terminal,
  done: (exitCode: number) => void,
): void {
  program
    .command("doctor")
    .description("show what will go wrong at the next failover, on all nodes")
    .addOption(new Option("--ha-dir <dir>", "directory of the configuration files").default("/etc/ha.d"))
    .addOption(oneNode("examine only this node of the cluster"))
    .addOption(
      new Option(
        "--compare <path...>",
        "also compare these files or directories between the nodes",
      ).conflicts("node"),
    )
    .addOption(stateDir())
    .addOption(runDir())
    .option("--json", "print JSON")
    .addHelpText("after", AFTER_HELP)
    .action(async (options: DoctorOptions) => {
      const { doctor } = await import("./doctor.js");
      done(await doctor(options, terminal));
    });
  program.command("examine-node", { hidden: true }).action(async () => {
    const { examineNode } = await import("./examine-node.js");
    const { answerDaemon } = await import("../../node/peers/node-subprocess.js");
    await answerDaemon(examineNode, terminal);
  });
}
