// Declares `systole fence` and its subcommands.
import type { Command } from "commander";
import { runDir, timeout, type Commands } from "../../kit/options.js";
import type { OperateOptions } from "../../node/control/operate.js";
import type { AskFenceOptions, SureOptions } from "./ask-fence.js";

const AFTER_HELP = `
Examples:
  systole fence list               show the devices, the nodes that each can fence, and the order of attempts
  systole fence status             show the nodes that must be fenced, and what each fence waits for
  systole fence test cluster1      check that the devices know the node and answer; switches nothing
  systole fence cluster1 --yes     fence the node now, with everything that runs there
  systole fence confirm cluster1 --yes   confirm that you have made sure that the node is off
  systole fence history            show past fences, with the reason and the result of each

docs/guides/fencing.md is the guide.
`;

export const commands: Commands = (program, terminal, machine) => {
  const fence = program
    .command("fence")
    .description("fence a node now; show, test and confirm fencing")
    .argument("[node]", "the node to fence now, as `systole status` shows it")
    .helpCommand(false)
    .option("--yes", "required: everything that runs on the node ends at once")
    .addOption(runDir())
    .addOption(timeout())
    .addHelpText("after", AFTER_HELP)
    .action(async (node: string | undefined, options: OperateOptions & SureOptions) =>
      (await import("./ask-fence.js")).fenceNode(machine, node, options, terminal),
    );
  const question = (name: "list" | "status" | "history", description: string) =>
    fence
      .command(name)
      .description(description)
      .option("--json", "print JSON")
      .addOption(runDir())
      .action(async (_options: AskFenceOptions, command: Command) =>
        (await import("./ask-fence.js")).askFence(
          machine,
          { command: `fence-${name}` },
          command.optsWithGlobals(),
          terminal,
        ),
      );
  question("list", "show the devices, the nodes that each can fence, and the order of attempts");
  question("status", "show the nodes that must be fenced, and what each fence waits for");
  question("history", "show past fences, with the reason and the result of each");
  fence
    .command("test")
    .description("check that the devices of a node know it and report its state; switches nothing")
    .argument("<node>", "as `systole status` shows it")
    .option("--json", "print JSON")
    .addOption(runDir())
    .action(async (node: string, _options: AskFenceOptions, command: Command) =>
      (await import("./ask-fence.js")).askFence(
        machine,
        { command: "fence-test", node },
        command.optsWithGlobals(),
        terminal,
      ),
    );
  fence
    .command("confirm")
    .description("confirm that a node is off, so that its groups can start on other nodes")
    .argument("<node>", "as `systole status` shows it")
    .option("--yes", "required: you have made sure that the node is off")
    .addOption(runDir())
    .addOption(timeout())
    .action(async (node: string, _options: OperateOptions & SureOptions, command: Command) =>
      (await import("./ask-fence.js")).confirmFence(machine, node, command.optsWithGlobals(), terminal),
    );
};
