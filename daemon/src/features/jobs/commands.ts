// Declares `systole update`, and the hidden command of the worker that daemons start for updates and drills.
import { Option, type Command } from "commander";
import { runDir, stateDir, type Commands } from "../../kit/options.js";
import { addDrillCommands } from "./drill-commands.js";
import { spanOption, ignoreOption, MINUTE_MS, parseNames } from "./job-options.js";
import type { UpdateOptions } from "./update.js";
import type { Place } from "./worker-process.js";

const AFTER_HELP = `
Each node hands its groups over, runs the command as root, reboots if needed, passes \`systole doctor\`, and takes its groups back.
The update stops at the first problem. docs/update.md is the guide.

Examples:
  systole update -- sh -c 'apt-get update && apt-get -y upgrade'
  systole update --reboot always -- true      reboot one node after the other
`;

const ACTIONS = {
  status: "show where the latest update stands",
  follow: "show its progress until it ends or stops",
  continue: "repeat the step at which it has stopped, and go on",
  abandon: "end it where it is, and free the lock",
} as const;

export const commands: Commands = (program, terminal) => {
  const actions = Object.keys(ACTIONS);
  const ofNew = [
    new Option("--reboot <when>", "whether each node reboots after the command")
      .choices(["if-needed", "always", "never"])
      .default("if-needed"),
    new Option("--nodes <names>", "only these nodes, in this order, e.g. bravo,alpha").argParser(parseNames),
    new Option("--local", "only this node").conflicts("nodes"),
    spanOption("--wait <time>", "wait so long for another update or drill, and for absent nodes"),
    spanOption("--command-timeout <time>", "time limit of the command on one node").default(
      60 * MINUTE_MS,
      "1h",
    ),
    spanOption("--reboot-timeout <time>", "time limit of a reboot").default(15 * MINUTE_MS, "15m"),
  ];
  const command = program
    .command("update")
    .description("run a command, such as an upgrade, on one node after the other without an outage")
    .usage("[options] -- <command...>")
    .argument("[command...]", "a program and its arguments");
  for (const option of ofNew) command.addOption(option.conflicts(actions));
  for (const [name, description] of Object.entries(ACTIONS))
    command.addOption(
      new Option(`--${name}`, description).conflicts(actions.filter((other) => other !== name)),
    );
  command
    .addOption(ignoreOption())
    .addOption(runDir())
    .option("--json", "print only the result, as JSON")
    .addHelpText("after", AFTER_HELP)
    .action(async (words: readonly string[], options: UpdateOptions, self: Command) => {
      // Otherwise `systole update status` would take a node out of service to run a program of that name.
      if (words.length > 0 && self.parent?.args.includes("--") !== true)
        self.error("error: write -- before the command; to see an update, use --status");
      const { update } = await import("./update.js");
      return update(words, options, terminal);
    });
  addDrillCommands(program, terminal);
  program
    .command("job-worker", { hidden: true })
    .requiredOption("--node <name>", "name of this node")
    .requiredOption("--ha-dir <dir>", "directory of the configuration files")
    .addOption(stateDir())
    .addOption(runDir())
    .action(async (place: Place) => work(place));
};

async function work(place: Place): Promise<number> {
  const { runWorker } = await import("./worker.js");
  return runWorker(place, async (worker) => {
    const { order } = worker.job;
    if (order.kind === "update") await new (await import("./update-turn.js")).UpdateTurn(worker, order).run();
    else if (order.owner === place.node) await (await import("./faults.js")).causeFault(worker, order);
    else await (await import("./observer.js")).observe(worker, order);
  });
}
