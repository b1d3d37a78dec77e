// Declares `systole agents` and its subcommands.
import { Argument, Option } from "commander";
import { type Commands, haDir, parseSeconds } from "../../kit/options.js";
import { untilInterrupted } from "../../kit/until-interrupted.js";
import { AGENT_CLASSES } from "./agent-classes.js";
import type { DescribeOptions, ListOptions } from "./show-agents.js";
import type { TestAgentOptions } from "./test-agent.js";

const DEFAULT_STEP_SECONDS = 60;
const MAX_STEP_SECONDS = 3600;

const AFTER_HELP = `
Examples:
  systole agents list ocf
  systole agents describe ocf:heartbeat:Filesystem
  systole agents test ocf:heartbeat:Dummy state=/tmp/dummy.state
  systole agents test 192.0.2.10/24/eth0
  systole agents test systemd:nginx.service

Write an agent as in haresources. Its parameters follow "::", or are arguments of their own.
`;

export const commands: Commands = (program, terminal, machine) => {
  const agents = program
    .command("agents")
    .description("list, describe and test the resource agents of this machine")
    .helpCommand(false)
    .addHelpText("after", AFTER_HELP);
  agents
    .command("list")
    .description("list the agents that are installed on this machine")
    .addArgument(new Argument("[class]", "list only this class").choices([...AGENT_CLASSES.keys()]))
    .addOption(haDir("directory of heartbeat's resource.d"))
    .option("--json", "print JSON")
    .action(async (wanted: string | undefined, options: ListOptions) =>
      (await import("./show-agents.js")).listAgents(machine, wanted, options, terminal),
    );
  agents
    .command("describe")
    .description("show the parameters of an agent with their defaults, and its actions")
    .argument("<agent>", "e.g. ocf:heartbeat:Filesystem, nginx, lsb:ssh")
    .addOption(haDir("directory of heartbeat's resource.d"))
    .option("--json", "print JSON")
    .action(async (name: string, options: DescribeOptions) =>
      (await import("./show-agents.js")).describeAgent(machine, name, options, terminal),
    );
  agents
    .command("test")
    .description("start and stop a resource on this machine, and check that its agent answers correctly")
    .argument("<agent>", "as in haresources; the resource must not be running")
    .argument("[parameter...]", "e.g. device=/dev/sdb1 directory=/data")
    .addOption(haDir("directory of heartbeat's resource.d"))
    .addOption(
      new Option("--timeout <seconds>", "time limit of each step")
        .default(DEFAULT_STEP_SECONDS)
        .argParser((text) => parseSeconds(text, MAX_STEP_SECONDS)),
    )
    .option("--promote", "start it as one of several instances, and also promote and demote it")
    .option("--contract", "also run every contract test of the SDK for agents")
    .option("--json", "print JSON")
    .action(async (name: string, parameters: readonly string[], options: TestAgentOptions) => {
      const { testAgent } = await import("./test-agent.js");
      return untilInterrupted(machine, (signal) =>
        testAgent(machine, [name, ...parameters], options, terminal, signal),
      );
    });
};
