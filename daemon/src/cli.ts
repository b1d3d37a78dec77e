// The command line of `systole`: built-in commands, commands of plugins, and programs named `systole-COMMAND`.
import { Command, CommanderError } from "commander";

import { addedHelp, adviceFor, shortHelp } from "./help.js";
import { EXIT_CODES, exitCodeOf } from "./kit/exit-codes.js";
import { runExternalCommand } from "./kit/external-command.js";
import type { Machine, Installation } from "./kit/machine.js";
import { haDir, insecure, ownName, runDir, stateDir, DEFAULT_HA_DIRECTORY } from "./kit/options.js";
import { secretNames } from "./kit/secret-names.js";
import { type Terminal, sanitize } from "./kit/terminal.js";
import type { ReapOptions } from "./node/host/leftover-addresses.js";

import { errorText, errnoOf } from "@systole/core/errors";
import type { RunOptions } from "./node/parts.js";
import { offered } from "./kit/plugins.js";
import { CommandLine } from "./node/ports.js";

const EXAMPLE_COLUMNS = 32;

function afterHelp(installation: Installation): string {
  const examples = [
    { run: "run the daemon in the foreground; SIGTERM stops it cleanly" },
    ...offered(installation, CommandLine)
      .values()
      .map((one) => one.examples ?? {}),
  ];
  const lines = examples
    .flatMap(Object.entries)
    .map(([line, what]) => `  ${`systole ${line}`.padEnd(EXAMPLE_COLUMNS)} ${what}\n`);
  return `
Examples:
${lines.join("")}
"systole help COMMAND" describes a command. Any other command NAME runs the program systole-NAME from PATH.

Exit codes: 0 done · 1 not done, the reason is on stderr · 2 plan: something to do · 4 not permitted ·
  6 the configuration has errors · 7 status --check: no node serves a group · 64 wrong usage · 70 internal error ·
  102 no daemon answers · 108 a daemon runs already · 124 not done in time · 190 status --check: degraded
`;
}

/** Runs the daemon in this process. */
export type StartDaemon = (options: RunOptions, terminal: Terminal) => Promise<number>;

function nodeCommands(
  machine: Machine,
  program: Command,
  terminal: Terminal,
  startDaemon: StartDaemon,
): void {
  program
    .command("run")
    .description("run the daemon in the foreground")
    .addOption(haDir())
    .addOption(stateDir())
    .addOption(runDir())
    .addOption(ownName())
    .addOption(insecure())
    .option("--no-client-api", "do not serve heartbeat's client programs, so that another daemon here can")
    .action((options: RunOptions) => startDaemon(options, terminal));
  program
    .command("reap")
    .description("remove the virtual IPs that a dead daemon has left on this machine")
    .addOption(runDir())
    .action(async (options: ReapOptions) =>
      (await import("./node/host/leftover-addresses.js")).reap(machine, options, terminal),
    );
  program.command("examine-configuration", { hidden: true }).action(async () => {
    // A running daemon must not leave its groups to an installed program that would refuse to start.
    (await import("./kit/supported.js")).expectSupported(machine.system);
    const { examine } = await import("./node/reconfigure/examine.js");
    await (
      await import("./kit/run-systole.js")
    ).answerParent(machine, (request) => examine(machine, request), terminal);
  });
  program
    .command("host-plugin", { hidden: true })
    .action(async () => (await import("./linux/host-plugin.js")).hostPlugin(machine));
}

/** The commands of the node and of the port `CommandLine`. `done` receives the exit code. */
export function makeProgram(
  machine: Machine,
  terminal: Terminal,
  done: (exitCode: number) => void,
  startDaemon: StartDaemon,
): Command {
  class WithExitCode extends Command {
    override createCommand = (name?: string): Command => new WithExitCode(name);
    override action(run: (...args: never[]) => unknown): this {
      return super.action(async (...args: never[]) => done(Number((await run(...args)) ?? EXIT_CODES.ok)));
    }
  }
  const program = new WithExitCode("systole")
    .description("Keeps virtual IPs and services running on one of several machines.")
    .version(machine.installation.version(), "--version", "print the version")
    .helpOption("-h, --help", "show help")
    .helpCommand(false)

    .addHelpText("after", () => afterHelp(machine.installation))
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.out.write(text),
      writeErr: (text) => terminal.err.write(text),
      getOutHasColors: () => terminal.out.hasColours,
      getErrHasColors: () => terminal.err.hasColours,
    });
  nodeCommands(machine, program, terminal, startDaemon);
  for (const { commands } of offered(machine.installation, CommandLine).values())
    commands(program, terminal, machine);
  // Last, or each command would inherit it.
  return program.enablePositionalOptions();
}

/** Whether the command line may concern a command of the port `Command`. */
const needsPlugins = (program: Command, [first]: readonly string[]): boolean =>
  first !== "--version" && (first === "completion" || !program.commands.some((one) => one.name() === first));

/** Adds the commands of the port `Command` that the program has. */
export async function addProgramCommands(
  machine: Machine,
  program: Command,
  terminal: Terminal,
): Promise<void> {
  const { declareCommands } = await import("./plugin-commands.js");
  for (const plugin of machine.installation.plugins) declareCommands(plugin, program, terminal, machine);
}

/** Adds the commands of the plugins in systole.yaml. Returns their summaries by name. */
async function addConfiguredCommands(
  machine: Machine,
  program: Command,
  args: readonly string[],
  terminal: Terminal,
): Promise<readonly (readonly [string, string])[]> {
  const count = program.commands.length;
  const words = args.flatMap((word) => word.split(/(?<=^--ha-dir)=/));
  const haDirectory = words.find((_, at) => words[at - 1] === "--ha-dir") ?? DEFAULT_HA_DIRECTORY;
  if (!machine.files.blocking.exists(haDirectory)) return [];
  await machine.files.open(`${haDirectory}/systole.yaml`, "inspect").then(
    (file) => file.close(),
    (error: unknown) => {
      if (errnoOf(error) === "EACCES")
        program.showHelpAfterError(`(plugin commands need permission to read ${haDirectory}/systole.yaml)`);
    },
  );
  const failed = (reason: string): void =>
    void (args[0] !== "completion" && terminal.err.write(`warning: ${sanitize(reason)}\n`));
  const { importedPlugins } = await import("./node/plugins/configured-plugins.js");
  const { declareCommands } = await import("./plugin-commands.js");
  for (const one of await importedPlugins(machine, haDirectory, failed))
    try {
      declareCommands(one, program, terminal, machine);
    } catch (error) {
      failed(`a command of the plugin ${one.plugin.name} is declared wrongly: ${errorText(error)}`);
    }
  return program.commands.slice(count).map((one) => [one.name(), one.description()]);
}

/** Leaves out what follows an unknown command. With `--help` there, commander would show other help and report success. */
function untilUnknownCommand(command: Command, [word, ...rest]: readonly string[]): readonly string[] {
  if (word === undefined) return [];
  const next = command.commands.find((one) => one.name() === word);
  if (next !== undefined) return [word, ...untilUnknownCommand(next, rest)];
  const needsCommand = command.commands.length > 0 && command.registeredArguments.length === 0;
  return needsCommand && !word.startsWith("-") ? [word] : [word, ...rest];
}

/** Runs one command line, without the program's own name. Never throws; returns the exit code. */
export async function runCommandLine(
  machine: Machine,
  args: readonly string[],
  { out, err }: Terminal,
  startDaemon: StartDaemon,
): Promise<number> {
  const terminal = { out: secretNames(machine).output(out), err: secretNames(machine).output(err) };
  let exitCode: number = EXIT_CODES.ok;
  const program = makeProgram(machine, terminal, (code) => (exitCode = code), startDaemon);
  if (needsPlugins(program, args)) await addProgramCommands(machine, program, terminal);
  const added = needsPlugins(program, args)
    ? await addConfiguredCommands(machine, program, args, terminal)
    : [];
  const names = program.commands.map((command) => command.name());
  if (["", "help", "--help", "-h"].includes(args.join(" "))) {
    terminal[args.length === 0 ? "err" : "out"].write(
      shortHelp(machine, program.description(), names, added),
    );
    return args.length === 0 ? EXIT_CODES.usage : EXIT_CODES.ok;
  }
  program.addHelpText("after", () => addedHelp(machine, names).trimEnd());
  try {
    // `help --all` becomes commander's own help, which ignores other options.
    const words = args[0] === "help" ? [...args.slice(1), "--help"] : args;
    const [name = "", ...rest] = words;
    if (!name.startsWith("-") && !names.includes(name)) {
      const external = await runExternalCommand(machine, name, rest);
      if (external !== undefined) return external;
      const advice = adviceFor(name);
      if (advice !== undefined) program.error(`error: unknown command '${name}'; ${advice}`);
    }
    await program.parseAsync(untilUnknownCommand(program, words), { from: "user" });
    return exitCode;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT_CODES.ok : EXIT_CODES.usage;
    terminal.err.write(`systole: ${errorText(error)}\n`);
    return exitCodeOf(error);
  }
}
