// Declares `systole doctor`.
import { Option } from "commander";
import { oneNode, runDir, stateDir, type Commands, haDir } from "../../kit/options.js";
import type { DoctorOptions } from "./doctor.js";

const AFTER_HELP = `
Run it as root on any node. It examines all nodes, and changes nothing.
Its warnings follow the checklist in docs/guides/production.md, and change no exit code.
Exit codes are those of \`systole status --check\`: 0 nothing found, 190 something found, 7 a group is not served.
`;

export const commands: Commands = (program, terminal, machine) => {
  program
    .command("doctor")
    .description("show what will go wrong at the next failover, on all nodes")
    .addOption(haDir())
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
    .action(async (options: DoctorOptions) =>
      (await import("./doctor.js")).doctor(machine, options, terminal),
    );
  program.command("examine-node", { hidden: true }).action(async () => {
    const { examineNode } = await import("./examine-node.js");
    const { answerParent } = await import("../../kit/run-systole.js");
    await answerParent(machine, (one) => examineNode(machine, one), terminal);
  });
};
