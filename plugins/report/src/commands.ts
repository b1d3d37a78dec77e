// Declares `systole report`.
import { InvalidArgumentError } from "commander";
import {
  answerParent,
  type Commands,
  haDir,
  moment,
  oneNode,
  runDir,
  stateDir,
} from "@systole/daemon/internal";
import type { ReportOptions } from "./report.js";

const AFTER_HELP = `
Run it as root on any node. Nodes that do not answer are named; without a daemon it reports on this machine.

Examples:
  systole report                              the last 72 hours of all nodes
  systole report --from 02:00 --to 04:30      last night's failover
  systole report --mask-key licence --mask 'customer-\\d+'
`;

function addText(text: string, earlier: readonly string[] = []): readonly string[] {
  if (text === "") throw new InvalidArgumentError("It must not be empty.");
  return [...earlier, text];
}

function addPattern(text: string, earlier?: readonly string[]): readonly string[] {
  try {
    return addText(new RegExp(text).source, earlier);
  } catch {
    throw new InvalidArgumentError("Write a regular expression, such as `customer-\\d+`.");
  }
}

export const commands: Commands = (program, terminal, machine) => {
  program
    .command("report")
    .description(
      "write one archive for support: event logs, log files and configuration of all nodes, without secrets",
    )
    .argument("[file]", "name of the new archive; default: systole-report-TIME.tar.gz")
    .addOption(
      moment(
        machine.clock,
        "--from <time>",
        "begin at a time, or so long ago, e.g. 2h; default: 72 hours before the end",
      ),
    )
    .addOption(moment(machine.clock, "--to <time>", "end at a time, or so long ago; default: now"))
    .option("--mask-key <name>", "also mask the values of keys whose name contains this; repeatable", addText)
    .option("--mask <pattern>", "also mask text that matches a regular expression; repeatable", addPattern)
    .addOption(oneNode("report only on this node of the cluster").conflicts("local"))
    .option("--local", "report only on this machine")
    .option("--directory", "write a directory instead of an archive")
    .option("--json", "print the path and the nodes as JSON")
    .addOption(haDir())
    .addOption(stateDir())
    .addOption(runDir())
    .addHelpText("after", AFTER_HELP)
    .action(async (file: string | undefined, options: ReportOptions) =>
      (await import("./report.js")).report(machine, file, options, terminal),
    );
  program.command("collect-report", { hidden: true }).action(async () => {
    const { nodeReport, packReport } = await import("./node-report.js");
    await answerParent(machine, async (request) => packReport(await nodeReport(machine, request)), terminal);
  });
};
