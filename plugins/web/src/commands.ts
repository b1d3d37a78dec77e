// Declares `systole web`, with `enable` and `disable`.
import { type Command, Option } from "commander";
import type { Machine, Terminal } from "@systole/daemon/internal/host";
import {
  addOperation,
  collect,
  type Commands,
  runDir,
  untilInterrupted,
  wholeNumber,
} from "@systole/daemon/internal";
import type { DisableOptions, EnableOptions } from "./enable.js";
import type { WebOptions } from "./web.js";

const HELP = `
Examples:
  systole web enable                                     set the web UI up on every node, and print its link
  systole web                                            answer programs of this machine at http://127.0.0.1:9664
  systole web --listen :9664 --web-config web.yml        answer other hosts too, which need a password or a certificate
  systole web --web-config web.yml --operator alice      let the user alice act on the web UI
  systole web --probe http://:9665                       let load balancers ask for /group/NAME, and nothing else
  curl http://127.0.0.1:9664/group/web                   200 if this node serves the group web, otherwise 503

plugins/web/README.md lists the addresses and the metrics.
`;

const ENABLE_HELP = `
What no option names stays as it is, so a second run only prints the link again.

Examples:
  systole web enable --actions                     a web UI on which the user admin can move groups
  systole web enable --user prometheus             one more user, who may only read
  systole web enable --cert web.crt --key web.key  use your own certificate, or its successor
`;

function setupCommands(machine: Machine, parent: Command, terminal: Terminal): void {
  const ofMade = (flags: string, description: string): Option =>
    new Option(flags, description).conflicts("cert");
  addOperation(parent, "enable", "serve the web UI on every node, with TLS and a login, and print its link")
    .option("--user <name>", "user to add or change; default: the first one, or admin")
    .option("--actions", "let the user move and restart groups")
    .option("--no-actions", "let the user only read")
    .addOption(
      new Option("--new-password", "generate another password, and print it").conflicts("passwordFile"),
    )
    .option(
      "--password-file <file>",
      "take the password from this file; - asks for it, or reads standard input",
    )
    .option("--cert <file>", "your own certificate, followed by its chain")
    .option("--key <file>", "its private key")
    .addOption(ofMade("--new-certificate", "make another certificate, for the present nodes and addresses"))
    .addOption(
      ofMade("--name <host>", "further name in the certificate that is made; repeatable").argParser(collect),
    )
    .option("--port <number>", "port of the web UI; at first 9664", wholeNumber(1024, 65_535))
    .option("--probe <url>", "port for load balancers, as for `systole web`; repeatable", collect)
    .option("--yes", "ask no questions")
    .addHelpText("after", ENABLE_HELP)
    .action(async (options: EnableOptions) =>
      (await import("./enable.js")).enable(machine, options, terminal),
    );
  addOperation(parent, "disable", "stop the web UI on every node, and delete its certificate and logins")
    .option("--user <name>", "only delete this user")
    .option("--yes", "ask no questions")
    .action(async (options: DisableOptions) =>
      (await import("./enable.js")).disable(machine, options, terminal),
    );
}

export const commands: Commands = (program, terminal, machine) => {
  const command = program
    .command("web")
    .enablePositionalOptions()
    .description("serve the web UI, health checks and metrics over HTTP")
    .option("--listen <address:port>", "where to listen", "127.0.0.1:9664")
    .option("--web-config <file>", "Prometheus' web configuration file, with certificates and passwords")
    .option("--allow-host <name...>", "a name by which clients call this server, besides that of the machine")
    .option(
      "--operator <user...>",
      "a user who may move and restart groups on the web UI; without it, the web UI only reads",
    )
    .option(
      "--probe <url...>",
      "a port that tells every host, without a password, whether this node serves a group: http://:PORT, https://:PORT or tcp://:PORT/GROUP",
    )
    .addOption(runDir())
    .addHelpText("after", HELP)
    .action(async (options: WebOptions) => {
      const { web } = await import("./web.js");
      return untilInterrupted(machine, (signal) => web(machine, options, terminal, signal));
    });
  setupCommands(machine, command, terminal);
};
