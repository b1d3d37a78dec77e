// Declares `systole explain` and `systole events`.
import type { Clock } from "@systole/core/ports";
import {
  type Commands,
  moment,
  oneNode,
  runDir,
  stateDir,
  STOP_OR_HANGUP,
  untilInterrupted,
} from "@systole/daemon/internal";
import type { EventsOptions } from "./events.js";
import type { ExplainOptions } from "./explain.js";

const EXPLAIN_HELP = `
Examples:
  systole explain web              show why the group is where it is, and what happened
  systole explain bravo            show what happened to that node, and the consequences
  systole explain web --at 03:12   show the state at that time
  systole explain web --since 2d   show everything that happened to it in two days
  systole explain web --journal /tmp/bravo/journal   read a copy of a dead node's journal as well

docs/guides/troubleshooting.md is the guide.
`;

const onlyJournal = () => oneNode("read only the event log of this node of the cluster");
const since = (clock: Clock) => moment(clock, "--since <time>", "begin at a time, or so long ago, e.g. 1h");

export const commands: Commands = (program, terminal, machine) => {
  program
    .command("explain")
    .description(
      "show why a group is where it is, or what happened to a node, from the event logs of all nodes",
    )
    .argument("<group-or-resource-or-node>", "a group, one of its resources, or a node")
    .addOption(
      moment(
        machine.clock,
        "--at <time>",
        'show the state at that time, e.g. 10:02 or "2026-11-25 10:02:11"',
      ),
    )
    .addOption(since(machine.clock))
    .option("--journal <dir...>", "also read these copies of other nodes' event log directories")
    .option("--json", "print JSON")
    .addOption(onlyJournal())
    .addOption(stateDir())
    .addOption(runDir())
    .addHelpText("after", EXPLAIN_HELP)
    .action(async (name: string, options: ExplainOptions) =>
      (await import("./explain.js")).explain(machine, name, options, terminal),
    );
  program
    .command("events")
    .description("show the events of all nodes; with --follow also new ones")
    .addOption(since(machine.clock))
    .option("--follow", "show new events until Ctrl-C, even across restarts of the daemon")
    .option("--json", "print one JSON object a line")
    .addOption(onlyJournal())
    .addOption(stateDir())
    .addOption(runDir())
    .action(async (options: EventsOptions) => {
      const { events } = await import("./events.js");
      return untilInterrupted(
        machine,
        (signal) => events(machine, options, terminal, signal),
        STOP_OR_HANGUP,
      );
    });
};
