// Declares `systole join`, `invite` and `leave`, and `systole node replace`, `delete` and `add`.
import { type Command, Option } from "commander";
import {
  addOperation,
  collect,
  type Commands,
  haDir,
  ownName,
  parseSpan,
  runDir,
  stateDir,
} from "../../kit/options.js";
import { operate, type OperateOptions } from "../../node/control/operate.js";
import type { DeleteOptions, InviteOptions, ReplaceOptions } from "./edit-members.js";
import type { JoinOptions } from "./join.js";
import type { LeaveOptions } from "./leave.js";

const JOIN_HELP = `
\`systole init\` and \`systole invite\` print the whole line. The nodes need UDP port 694, and the inviting one also TCP port 694.
A join that fails leaves the cluster and this machine as they were, and its token stays valid. On a node of that cluster it changes nothing.

Examples:
  systole join 192.0.2.11 TOKEN
  systole join 192.0.2.11 --token-file /run/token --wait 10m --json     for Ansible and cloud-init
`;

const LEAVE_HELP = `
The groups go to other nodes, and one of those deletes this node. Then the units that Systole has disabled are enabled and started, the files
that it has replaced come back, and the cluster's configuration, keys and state are deleted here.
Run it again after an interruption, and on a machine that \`systole node delete\` has removed.
`;

const ACCEPT_LOSS = [
  "--accept-loss",
  "continue even if no other node has the last commits of a database",
] as const;

const members = () => import("./edit-members.js");

function withTokenOptions(command: Command): Command {
  return command
    .addOption(
      new Option("--for <time>", "how long a token is valid, at most 1d; default: 15m").argParser(parseSpan),
    )
    .option(
      "--token-file <file>",
      "use these tokens, one in each line, instead of making one; - is standard input",
    )
    .option("--json", "print ok, changed, reason, address and token as JSON")
    .addOption(runDir());
}

export const commands: Commands = (program, terminal, machine) => {
  program
    .command("join")
    .description("make this machine a node of a running cluster")
    .argument(
      "<address>",
      "of the node that has made the token; ADDRESS:PORT if the cluster has another port",
    )
    .argument("[token]", "without it, it is asked for, or read from standard input")
    .option("--token-file <file>", "read the token from this file")
    .addOption(
      new Option("--wait <time>", "try for this long while the node does not know the token yet").argParser(
        parseSpan,
      ),
    )
    .addOption(ownName())
    .option(
      "--address <address>",
      "address of this machine for the other nodes; repeat for each network",
      collect,
    )
    .option("--keep-files", "keep this machine's version of the files under `sync`")
    .option("--replace-files", "replace files of the service that someone has written on this machine")
    .option("--stop-services", "stop a service that runs with data on this machine")
    .option("--replace-data", "let the cluster's database replace one that has been used on this machine")
    .option("--yes", "ask no questions")
    .option("--force", "move the configuration of another cluster aside")
    .option("--json", "print ok, changed and reason as JSON")
    .addOption(haDir())
    .addOption(stateDir())
    .addOption(runDir())
    .addHelpText("after", JOIN_HELP)
    .action(async (address: string, token: string | undefined, options: JoinOptions) =>
      (await import("./join.js")).joinCluster(machine, address, token, options, terminal),
    );
  withTokenOptions(program.command("invite"))
    .description("make a token, and print the line with which one more machine joins")
    .option("--unless-joined <node>", "make none if the cluster has the key of this node already")
    .option("--revoke", "end all tokens of this node instead")
    .action(async (options: InviteOptions) => (await members()).invite(machine, options, terminal));
  addOperation(
    program,
    "leave",
    "hand over the groups, leave the cluster, and restore this machine to how it was before",
  )
    .option("--keep-files", "keep the cluster's version of the files that `sync` lists")
    .option("--force", "leave even if groups stop, the cluster cannot be told, or this is its last node")
    .option("--yes", "ask no questions")
    .addOption(haDir())
    .addOption(stateDir())
    .addHelpText("after", LEAVE_HELP)
    .action(async (options: LeaveOptions) => (await import("./leave.js")).leave(machine, options, terminal));
  nodeCommands(
    program.commands.find((command) => command.name() === "node") ?? program.command("node"),
    terminal,
    machine,
  );
};

const nodeCommands: Commands = (node, terminal, machine) => {
  withTokenOptions(node.command("replace"))
    .description(
      "revoke the key of an offline node, and print the line with which a new machine joins under its name",
    )
    .argument("<node>", "as `systole status` shows it")
    .option(...ACCEPT_LOSS)
    .action(async (name: string, options: ReplaceOptions) =>
      (await members()).replaceNode(machine, name, options, terminal),
    );
  addOperation(node, "delete", "stop nodes for good, and remove them with their keys")
    .argument("<node...>", "names as `systole status` shows them")
    .option("--force", "continue without a majority; only for machines that you know to be off for good")
    .option(...ACCEPT_LOSS)
    .option("--yes", "ask no questions")
    .action(async (names: readonly string[], options: DeleteOptions) =>
      (await members()).deleteNodes(machine, names, options, terminal),
    );
  addOperation(node, "add", "add nodes whose files you copy yourself; `systole invite` needs no copies")
    .argument("<name...>", "what `uname -n` prints on the new node; with unicast links NAME=ADDRESS")
    .action((written: readonly string[], options: OperateOptions) => {
      const { names: nodes, addresses } = namesAndAddresses(written);
      return operate(
        machine,
        { command: "node", edit: { kind: "add", nodes }, addresses },
        options,
        terminal,
      );
    });
};

type Addresses = Readonly<Record<string, string[]>>;

/** `delta=192.0.2.14`; with several networks `delta=192.0.2.14,198.51.100.14`. */
function namesAndAddresses(nodes: readonly string[]): {
  readonly names: string[];
  readonly addresses: Addresses;
} {
  const parts = nodes.map((node) => /^([^=]*)(?:=(.*))?$/s.exec(node) ?? []);
  return {
    names: parts.map(([, name = ""]) => name),
    addresses: Object.fromEntries(
      parts.flatMap(([, name = "", list]) =>
        list === undefined ? [] : [[name.toLowerCase(), list.split(",").filter((one) => one !== "")]],
      ),
    ),
  };
}
