// Declares `systole update`, and the hidden command of the worker of jobs.
import { parseDuration } from "@systole/core/durations";
import { Option, type Command } from "commander";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { runDir, stateDir, type Commands } from "../../kit/options.js";
import type { UpdateOptions } from "./update.js";
import type { Place } from "./worker-process.js";
import { addExclusive, addShared, parseNames, spanOption } from "./job-options.js";

const UPDATE_HELP = `
Each node hands its groups over, runs the command as root, reboots if needed, passes \`systole doctor\`, and takes its groups back.
The update stops at the first problem. docs/guides/maintenance.md is the guide.

Examples:
  systole update -- sh -c 'apt-get update && apt-get -y upgrade'
  systole update --reboot always -- true      reboot one node at a time
`;

export const commands: Commands = (program, terminal, machine) => {
  addUpdate(program, terminal, machine);
  program
    .command("job-worker", { hidden: true })
    .requiredOption("--node <name>", "name of this node")
    .requiredOption("--ha-dir <dir>", "directory of the configuration files")
    .addOption(stateDir())
    .addOption(runDir())
    .action(async (place: Place) => {
      // Loaded now, because the operator's command may replace the files of this program before a daemon of another version answers.
      await import("../../node/control/checked-response.js");
      const { localHost } = await import("./local-host.js");
      await (await import("./perform-job.js")).performJob(localHost(machine, place));
      return EXIT_CODES.ok;
    });
};

const addUpdate: Commands = (program, terminal, machine) => {
  const actions = [
    new Option("--status", "show where the latest update stands"),
    new Option("--follow", "show its progress until it ends or stops"),
    new Option("--continue", "repeat the step at which it has stopped, and go on"),
    new Option("--abandon", "end it where it is, and free the lock"),
  ];
  const limit = (flags: string, description: string, usual: string): Option =>
    spanOption(flags, description).default(parseDuration(usual), usual);
  const ofNew = [
    new Option("--reboot <when>", "whether each node reboots after the command")
      .choices(["if-needed", "always", "never"])
      .default("if-needed"),
    new Option("--nodes <names>", "only these nodes, in this order, e.g. bravo,alpha").argParser(parseNames),
    new Option("--local", "only this node").conflicts("nodes"),
    spanOption("--wait <time>", "wait this long for another update or drill, and for absent nodes"),
    limit("--command-timeout <time>", "time limit of the command on one node", "1h"),
    limit("--reboot-timeout <time>", "time limit of a reboot", "15m"),
  ];
  const command = program
    .command("update")
    .description("run a command, such as an upgrade, on one node at a time, without an outage")
    .usage("[options] -- <command...>")
    .argument("[command...]", "a program and its arguments");
  for (const option of ofNew) command.addOption(option.conflicts(actions.map((one) => one.name())));
  addExclusive(command, actions);
  addShared(command)
    .addHelpText("after", UPDATE_HELP)
    .action(async (words: readonly string[], options: UpdateOptions, self: Command) => {
      // Otherwise `systole update status` would take a node out of service to run a program of that name.
      if (words.length > 0 && self.parent?.args.includes("--") !== true)
        self.error("error: write -- before the command; to see an update, use --status");
      const { update } = await import("./update.js");
      return update(machine, words, options, terminal);
    });
};
