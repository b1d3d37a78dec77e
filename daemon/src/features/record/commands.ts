// Declares `systole record` and its subcommands.
import { addOperation, type Commands, runDir, timeout } from "../../kit/options.js";
import type { OperateOptions } from "../../node/control/operate.js";

const CONFIRM_SECONDS = 5;

const HELP = `
Examples:
  systole record
      after a command that has exited with 124, on the same node: see whether it took effect
  systole record choose "mode alpha" bravo
      end a conflict with the version that bravo has recorded

The exit code is 124 if the cluster does not confirm the state that is shown.
`;

export const commands: Commands = (program, terminal, machine) => {
  const record = program
    .command("record")
    .description("show the cluster state: its settings, its conflicts, and how the nodes agree on it")
    .helpCommand(false)
    .addHelpText("after", HELP);
  record
    .command("show", { isDefault: true })
    .description("have the voters confirm the cluster state on this node, and show it; the default")
    .addOption(runDir())
    .addOption(timeout().default(CONFIRM_SECONDS))
    .option("--json", "print it as JSON, with the text of the configuration")
    .action(async (options: OperateOptions) =>
      (await import("./record.js")).showRecord(machine, options, terminal),
    );
  addOperation(record, "choose", "end a conflict with one of its two versions")
    .argument("<setting>", "as `systole record` names it")
    .argument("<node>", "the node that has recorded the version; or `kept` or `other`")
    .action(async (setting: string, node: string, options: OperateOptions) =>
      (await import("./record.js")).chooseVersion(machine, setting, node, options, terminal),
    );
};
