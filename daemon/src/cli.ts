// The command line of `systole`. Declares the small commands itself; larger features declare theirs in `*-commands.ts`.
import { Argument, Command, CommanderError, Option } from "commander";
import { addAgentsCommands } from "./features/agents/commands.js";
import { addAlertsCommands } from "./features/alerts/commands.js";
import { addChangeCommands } from "./features/apply/commands.js";
import type { CheckOptions } from "./features/check/check.js";
import type { CompletionOptions } from "./features/completion/completion.js";
import type { ShowOptions } from "./features/config/show-config.js";
import type { ConvertOptions } from "./features/convert/convert.js";
import { addDoctorCommand } from "./features/doctor/commands.js";
import { addExplainCommands } from "./features/explain/commands.js";
import { addFenceCommands } from "./features/fence/commands.js";
import type { InitOptions } from "./features/init/init.js";
import { addUpdateCommands } from "./features/jobs/commands.js";
import { addDrillCommands } from "./features/jobs/drill-commands.js";
import { addKeysCommands } from "./features/keys/commands.js";
import { addAttributeCommands } from "./features/operate/attributes.js";
import { addNodeCommands, addOperatorCommands } from "./features/operate/commands.js";
import { addPluginCommands } from "./features/plugin/commands.js";
import { addReportCommand } from "./features/report/commands.js";
import { addSimulateCommands } from "./features/simulate/commands.js";
import { addSyncCommands } from "./features/sync/commands.js";
import { addWebCommand } from "./features/web/commands.js";
import { addWireCommands } from "./features/wire/commands.js";
import type { WitnessKeyOptions, WitnessOptions } from "./features/witness/witness.js";
import { EXIT_CODES, exitCodeOf } from "./kit/exit-codes.js";
import { runDir, stateDir } from "./kit/options.js";
import type { Terminal } from "./kit/terminal.js";
import { daemonVersion } from "./kit/version.js";
import type { ReapOptions } from "./node/host/leftover-addresses.js";
import type { RunOptions } from "./node/run.js";

const AFTER_HELP = `
Examples:
  systole init                     write a first configuration; asks for what it needs
  systole convert                  write systole.yaml from the files of heartbeat, keepalived or Pacemaker
  systole check                    check the configuration, and show what each resource resolves to
  systole config explain KEY       show what a key of systole.yaml means
  systole simulate --kill NODE     show what the cluster would do if a node failed
  systole run                      run the daemon in the foreground; SIGTERM stops it cleanly
  systole status                   show problems first, then nodes, groups, and why each group is where it is
  systole status --check           show only the problems, with an exit code for scripts
  systole doctor                   show what will go wrong at the next failover
  systole explain web              show which events brought a group where it is
  systole events --follow          show events as they happen
  systole report                   write one archive of all nodes for support
  systole monitor                  show a live view of the cluster
  systole plan new.yaml            show what a changed file would do; \`systole apply\` applies it
  systole move web                 move one group to another node
  systole restart nginx            restart one resource where it runs
  systole ban web bravo            keep a group off a node until \`systole clear web\`
  systole disable web              stop a group, and those that need it, until \`systole enable web\`
  systole standby                  move all groups of this node to other nodes
  systole node add third           add a node to the cluster
  systole fence list               show the fence devices, and the nodes that each can switch off
  systole keys status              show the keys that seal messages between nodes
  systole web                      answer health checks and Prometheus
  systole witness --help           run a third vote for a cluster of two nodes
  systole agents list              show the resource agents of this machine
  systole wire sniff eth0          show the cluster's messages on an interface

Exit codes: 0 done · 1 not done, the reason is on stderr · 2 plan: something to do · 4 not permitted ·
  6 the configuration has errors · 7 status --check: no node serves a group · 64 wrong usage · 70 internal error ·
  102 no daemon answers · 108 a daemon runs already · 124 not done in time · 190 status --check: degraded
`;

const COMPLETION_HELP = `
Names of nodes, groups and resources come from the daemon on this machine. If none runs, only commands and options are completed.

Examples:
  source <(systole completion bash)          in ~/.bashrc
  source <(systole completion zsh)           in ~/.zshrc, after compinit
  systole completion fish | source           in ~/.config/fish/config.fish
`;

const haDir = () => new Option("--ha-dir <dir>", "directory of the configuration files").default("/etc/ha.d");
const node = () => new Option("--node <name>", "name of this node, if `uname -n` prints another");
const insecure = () =>
  new Option("--insecure", "accept method crc in authkeys, which protects against no attacker");

/** The shells that `systole completion` has a script for. */
export const SHELLS = ["bash", "zsh", "fish"] as const;
export type Shell = (typeof SHELLS)[number];

/** Receives the exit code of a command. */
type Done = (exitCode: number) => void;

function addDaemonCommands(program: Command, terminal: Terminal, done: Done): void {
  program
    .command("run")
    .description("run the daemon in the foreground")
    .addOption(haDir())
    .addOption(stateDir())
    .addOption(runDir())
    .addOption(node())
    .addOption(insecure())
    .option("--no-client-api", "do not serve heartbeat's client programs, so that another daemon here can")
    .action(async (options: RunOptions) => {
      const { run } = await import("./node/run.js");
      done(await run(options, terminal));
    });
  program
    .command("check")
    .description("check the configuration and show every problem at once")
    .addOption(haDir())
    .addOption(node())
    .addOption(insecure())
    .option("--json", "print JSON")
    .action(async (options: CheckOptions) => {
      const { check } = await import("./features/check/check.js");
      done(await check(options, terminal));
    });
  program
    .command("reap")
    .description("remove the cluster addresses that a dead daemon has left on this machine")
    .addOption(runDir())
    .action(async (options: ReapOptions) => {
      const { reap } = await import("./node/host/leftover-addresses.js");
      done(await reap(options, terminal));
    });
}

/** heartbeat's commands parse their arguments themselves. */
function addCompatCommand(program: Command, terminal: Terminal, done: Done): void {
  program
    .enablePositionalOptions()
    .command("compat")
    .description("run one of heartbeat's commands: cl_status, hb_standby, hb_takeover, hb_addnode …")
    .argument("<command>")
    .argument("[arguments...]")
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (name: string, args: readonly string[]) => {
      const { compat } = await import("./features/compat/old-commands.js");
      done(await compat(name, args, terminal));
    });
}

function addCompletionCommand(program: Command, terminal: Terminal, done: Done): void {
  program
    .command("completion")
    .description("print the script that lets Tab complete systole commands in a shell")
    .addArgument(new Argument("<shell>", "the shell to complete in").choices(SHELLS))
    .addOption(new Option("--line <text>", "print the completions of this command line").hideHelp())
    .addHelpText("after", COMPLETION_HELP)
    .action(async (shell: Shell, options: CompletionOptions) => {
      const { completion } = await import("./features/completion/completion.js");
      done(await completion(shell, options, program, terminal));
    });
}

const INIT_HELP = `
Examples without questions:
  systole init --yes --node bravo --address 192.0.2.10 --service nginx     this machine and bravo; finds out the rest
  systole init --yes --cluster web --node alpha=192.0.2.11 --node bravo=192.0.2.12 \\
    --interface eth0 --address 192.0.2.10/24 --service nginx
`;

const collect = (value: string, earlier: readonly string[] = []): readonly string[] => [...earlier, value];

function addInitCommand(program: Command, terminal: Terminal, done: Done): void {
  program
    .command("init")
    .description("write a first systole.yaml and its key; asks for what the options leave open")
    .addOption(new Option("--ha-dir <dir>", "directory to write to").default("/etc/ha.d"))
    .option("--cluster <name>", "name of the cluster")
    .option(
      "--node <name=address>",
      "a node, this one first; repeat for each node. One other node is added to this one",
      collect,
    )
    .option("--interface <name>", "interface that carries the cluster's messages and addresses")
    .option(
      "--address <address/prefix>",
      "address that the cluster keeps on one of its nodes; repeatable",
      collect,
    )
    .option("--service <name>", "service that runs with the address, such as nginx; repeatable", collect)
    .option("--preset <name>", "how soon a silent node counts as dead: lan, vm, cloud, wan")
    .option(
      "--ping <address>",
      "host that shows whether a node reaches the network; the gateway unless given",
    )
    .option("--yes", "ask no questions; fail if an answer is missing")
    .option("--force", "replace an existing systole.yaml; an existing key is kept")
    .addHelpText("after", INIT_HELP)
    .action(async (options: InitOptions) => {
      const { init } = await import("./features/init/init.js");
      done(await init(options, terminal));
    });
}

const CONFIG_HELP = `
Examples:
  systole config explain                    list every key of systole.yaml
  systole config explain groups.web.prefer  show its meaning, type, default and an example
  systole config explain preset             show the presets, with their times and reasons
  systole config show                       show the values in effect, and where each comes from
`;

function addConfigCommands(program: Command, terminal: Terminal, done: Done): void {
  const config = program
    .command("config")
    .description("explain keys of systole.yaml, and show the values in effect on this node")
    .helpCommand(false)
    .addHelpText("after", CONFIG_HELP);
  config
    .command("explain")
    .description("show what a key of systole.yaml means")
    .argument("[key]", "path of the key, such as timings.deadtime; every key unless given", "")
    .option("--json", "print JSON")
    .action(async (key: string, options: { readonly json?: boolean }) => {
      const { explainKey } = await import("./features/config/explain-key.js");
      done(explainKey(key, options.json === true, terminal));
    });
  config
    .command("show")
    .description("show the values in effect on this node, and where each comes from")
    .addOption(new Option("--ha-dir <dir>", "directory of the configuration files").default("/etc/ha.d"))
    .option("--node <name>", "name of this node, if `uname -n` prints another")
    .option("--json", "print JSON")
    .action(async (options: ShowOptions) => {
      const { showConfig } = await import("./features/config/show-config.js");
      done(await showConfig(options, terminal));
    });
}

function addConvertCommand(program: Command, terminal: Terminal, done: Done): void {
  program
    .command("convert")
    .usage("[options]\n       systole convert [options] <files...>")
    .description("convert a configuration of heartbeat, keepalived or Pacemaker to systole.yaml")
    .argument(
      "[files...]",
      "keepalived.conf of each node; or cib.xml, the output of `pcs config` or of `crm configure show`, and corosync.conf. Without files: heartbeat's, in --ha-dir",
    )
    .option(
      "--nodes <list>",
      "with files: the nodes as NAME or NAME=ADDRESS, with commas, in the order of their keepalived.conf",
    )
    .option("--interface <list>", "with files: the interface of each network between the nodes, with commas")
    .addOption(new Option("--ha-dir <dir>", "directory of the configuration files").default("/etc/ha.d"))
    .option("--node <name>", "name of the node that the files belong to, if not this machine")
    .option("--to-heartbeat", "convert systole.yaml to ha.cf, haresources and authkeys")
    .option("--out <dir>", "directory to write to; without it, the main file is printed")
    .option("--force", "replace existing files")
    .action(async (files: string[], options: ConvertOptions) => {
      const { convert, convertFiles } = await import("./features/convert/convert.js");
      done(files.length === 0 ? convert(options, terminal) : await convertFiles(files, options, terminal));
    });
}

const WITNESS_HELP = `
The witness needs a secret, from which it derives the keys of all clusters. Make one with \`openssl rand -hex 32\`, and keep it in a
file that only its user can read, or in the variable SYSTOLE_WITNESS_SECRET. Do not copy it to the nodes.

Examples:
  systole witness key web --secret-file /etc/systole/witness.secret
      print the key of the cluster web; each of its nodes needs it in a file
  systole witness --listen 127.0.0.1:8470 --store /var/lib/systole-witness --secret-file /etc/systole/witness.secret
      run behind a proxy that terminates TLS
  systole witness --listen 0.0.0.0:8470 --store … --secret-file … --tls-cert cert.pem --tls-key key.pem
      run with TLS of its own

docs/witness.md is the guide. It also shows how to run the witness as a function in a cloud.
`;

const secretFile = () =>
  new Option("--secret-file <file>", "file with the secret, if it is not in SYSTOLE_WITNESS_SECRET");

/** Adds `witness` and `witness key` */
function addWitnessCommands(program: Command, terminal: Terminal, done: Done): void {
  const witness = program
    .command("witness")
    .description("run a witness: it decides which of two nodes may serve when they cannot hear each other")
    .helpCommand(false)
    .option("--listen <host:port>", "address and port to listen on; required")
    .option("--store <dir>", "directory that keeps leases across restarts; required")
    .addOption(secretFile())
    .option(
      "--longest-lease <seconds>",
      "longest lease to grant; also the wait after the store was lost",
      "60",
    )
    .option("--tls-cert <file>", "certificate with its chain, in PEM")
    .option("--tls-key <file>", "key of the certificate, in PEM")
    .addHelpText("after", WITNESS_HELP)
    .action(async (options: WitnessOptions) => {
      const { runWitness } = await import("./features/witness/witness.js");
      done(await runWitness(options, terminal));
    });
  witness
    .command("key")
    .description("print the key that the nodes of a cluster need")
    .argument("<cluster>", "the name that quorum-witness has on every node: letters, digits, _ . and -")
    .addOption(secretFile())
    .action(async (cluster: string, _options: WitnessKeyOptions, command: Command) => {
      const { printKey } = await import("./features/witness/witness.js");
      done(await printKey(cluster, command.optsWithGlobals(), terminal));
    });
}

/** The declared commands. `done` receives the exit code. `first`: the first word of the command line; the daemon starts earlier without all others. */
export function makeProgram(terminal: Terminal, done: Done, first?: string): Command {
  const program = new Command("systole")
    .description("Keeps addresses and services running on one of several machines.")
    .version(daemonVersion(), "--version", "print the version")
    .helpOption("-h, --help", "show help")
    .helpCommand(false)
    .addHelpText("after", AFTER_HELP)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.out.write(text),
      writeErr: (text) => terminal.err.write(text),
      getOutHasColors: () => terminal.out.hasColours,
      getErrHasColors: () => terminal.err.hasColours,
    });
  addDaemonCommands(program, terminal, done);
  if (first === "run") return program;
  addOperatorCommands(program, terminal, done);
  addChangeCommands(program, terminal, done);
  addExplainCommands(program, terminal, done);
  addDoctorCommand(program, terminal, done);
  addReportCommand(program, terminal, done);
  addSyncCommands(program, terminal, done);
  addUpdateCommands(program, terminal, done);
  addDrillCommands(program, terminal, done);
  addInitCommand(program, terminal, done);
  addConfigCommands(program, terminal, done);
  addConvertCommand(program, terminal, done);
  addKeysCommands(program, terminal, done);
  addNodeCommands(program, terminal, done);
  addAttributeCommands(program, terminal, done);
  addFenceCommands(program, terminal, done);
  addAlertsCommands(program, terminal, done);
  addCompatCommand(program, terminal, done);
  addAgentsCommands(program, terminal, done);
  addSimulateCommands(program, terminal, done);
  addWireCommands(program, terminal, done);
  addPluginCommands(program, terminal, done);
  addWitnessCommands(program, terminal, done);
  addWebCommand(program, terminal, done);
  addCompletionCommand(program, terminal, done);
  return program;
}

/** Runs one command line, without the program's own name. Never throws; returns the exit code. */
export async function runCommandLine(args: readonly string[], terminal: Terminal): Promise<number> {
  let exitCode: number = EXIT_CODES.ok;
  const program = makeProgram(terminal, (code) => (exitCode = code), args[0]);
  if (args.length === 0) {
    terminal.err.write(program.helpInformation() + AFTER_HELP);
    return EXIT_CODES.usage;
  }
  try {
    await program.parseAsync([...args], { from: "user" });
    return exitCode;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT_CODES.ok : EXIT_CODES.usage;
    terminal.err.write(`systole: ${error instanceof Error ? error.message : String(error)}\n`);
    return exitCodeOf(error);
  }
}
