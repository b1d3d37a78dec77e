// Declares `systole alerts` and `systole alerts test`.
import { Option, type Command } from "commander";
import type { Terminal } from "../../kit/terminal.js";
import { untilInterrupted } from "../../kit/until-interrupted.js";
import type { TestAlertsOptions } from "./test-alerts.js";

const AFTER_HELP = `
systole.yaml lists the programs, webhooks and mail addresses below \`alerts\`. docs/alerts.md is the guide.

Examples:
  systole alerts test              send a test to each, and show what it answers
  systole config explain alerts    show the keys
`;

/** `done` receives the exit code. */
export function addAlertsCommands(
  program: Command,
  terminal: Terminal,
  done: (exitCode: number) => void,
): void {
  program
    .command("alerts")
    .description("try the programs, webhooks and mail addresses that are told of events")
    .helpCommand(false)
    .addHelpText("after", AFTER_HELP)
    .command("test")
    .description("send a harmless alert to each receiver, and show what it answers; the daemon need not run")
    .addOption(new Option("--ha-dir <dir>", "directory of the configuration files").default("/etc/ha.d"))
    .addOption(new Option("--node <name>", "name of this node, if `uname -n` prints another"))
    .action(async (options: TestAlertsOptions) => {
      const { testAlerts } = await import("./test-alerts.js");
      done(await untilInterrupted((signal) => testAlerts(options, terminal, signal)));
    });
}
