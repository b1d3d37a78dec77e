// Declares `systole plugin` and its subcommands.
import { Argument } from "commander";
import { addOperation, type Commands, haDir, ownName, parseSeconds } from "../../kit/options.js";
import { untilInterrupted } from "../../kit/until-interrupted.js";
import type { AddOptions } from "./add-and-remove.js";
import type { ListPluginsOptions } from "./list-plugins.js";
import type { NewPluginOptions } from "./new-plugin.js";
import type { PackOptions } from "./pack-plugin.js";
import { PLUGIN_KINDS } from "./plugin-kinds.js";
import type { TestPluginOptions } from "./test-plugin.js";
import type { DevelopOptions } from "./develop-plugin.js";

export const commands: Commands = (program, terminal, machine) => {
  const plugin = program
    .command("plugin")
    .description("create, test and pack a plugin; add, remove and list those of the cluster")
    .helpCommand(false);
  plugin
    .command("new")
    .description("write the package of a new plugin, which builds and passes its contract tests")
    .addArgument(
      new Argument("<kind>", "the port that the plugin provides").choices(
        PLUGIN_KINDS.map(({ port }) => port),
      ),
    )
    .argument("<name>", "lower-case words joined by -, e.g. queue-depth")
    .option("--directory <dir>", "directory to write to; default: one with the package's name")
    .action(async (kind: string, name: string, options: NewPluginOptions) =>
      (await import("./new-plugin.js")).newPlugin(machine, kind, name, options, terminal),
    );
  plugin
    .command("link")
    .description("link the SDK of this program into a plugin's package, for its compiler and its tests")
    .argument("[path]", "directory of the package", ".")
    .action(async (path: string) =>
      (await import("../../node/plugins/own-sdk.js")).linkPlugin(machine, path, terminal),
    );
  plugin
    .command("dev")
    .description(
      "run a plugin in a daemon of its own; build it and start again whenever a source file changes",
    )
    .argument("[path]", "directory of the package", ".")
    .option("--two-nodes", "start two daemons, so that a transport has a peer and a fence device a target")
    .option("--inspect", "let a debugger connect at 127.0.0.1:9229, and to a second daemon at port 9230")
    .action(async (path: string, options: DevelopOptions) => {
      const { developPlugin } = await import("./develop-plugin.js");
      return untilInterrupted(machine, (signal) => developPlugin(machine, path, options, terminal, signal));
    });
  addCommandsForPackages(plugin, terminal, machine);
  addCommandsForClusters(plugin, terminal, machine);
  addHiddenCommands(program, terminal, machine);
};

const ADD_HELP = `
The nodes get the file, and do a rolling restart of their daemons while the groups keep running. If the plugin fails on one, all roll back.
A file of a package that the cluster has replaces that version, and keeps its configuration.

Example:
  systole plugin add systole-agent-lamp-0.1.0.tgz --with '{ directory: /run }'
`;

const addCommandsForClusters: Commands = (plugin, terminal, machine) => {
  plugin
    .command("pack")
    .description("build a plugin, and write it with its dependencies into one file for `plugin add`")
    .argument("[path]", "directory of the package", ".")
    .option("--output <file>", "file to write; default: NAME-VERSION.tgz")
    .action(async (path: string, options: PackOptions) =>
      (await import("./pack-plugin.js")).packPlugin(machine, path, options, terminal),
    );
  addOperation(plugin, "add", "install or upgrade a packed plugin on every node")
    .argument("<file>", "file of `plugin pack`")
    .option("--with <yaml>", "configuration of the plugin")
    .option("--yes", "ask no questions")
    .addHelpText("after", ADD_HELP)
    .action(async (file: string, options: AddOptions) =>
      (await import("./add-and-remove.js")).addPlugin(machine, file, options, terminal),
    );
  addOperation(plugin, "remove", "remove a plugin from the configuration of every node")
    .argument("<name>", "as `plugin list` or `plugins` of systole.yaml has it")
    .option("--yes", "ask no questions")
    .action(async (name: string, options: AddOptions) =>
      (await import("./add-and-remove.js")).removePlugin(machine, name, options, terminal),
    );
};

/** The daemon runs these as subprocesses. */
const addHiddenCommands: Commands = (program, terminal, machine) => {
  const answer = async (work: (input: never) => Promise<unknown>): Promise<void> =>
    (await import("../../kit/run-systole.js")).answerParent(machine, work, terminal);
  program
    .command("plugin-archive", { hidden: true })
    .action(async () => answer(async (work) => (await import("./archive.js")).doArchiveWork(machine, work)));
  program.command("describe-plugin", { hidden: true }).action(async () => {
    await answer(async (code) =>
      (await import("../../node/plugins/hosting/description.js")).describe(machine, code),
    );
    // The plugin may have left timers.
    machine.process.exitSoon();
  });
};

/** The subcommands that work on the package of a plugin, or on the configuration. */
const addCommandsForPackages: Commands = (plugin, terminal, machine) => {
  plugin
    .command("test")
    .description("run the contract tests of every port that a built package provides")
    .argument("<path>", "directory of the package")
    .option(
      "--timeout <seconds>",
      "time limit of each case; default: `timeoutMs` of the subject, or 60",
      (text) => parseSeconds(text, 3600),
    )
    .option("--json", "print JSON")
    .action(async (path: string, options: TestPluginOptions) =>
      (await import("./test-plugin.js")).testPlugin(machine, path, options, terminal),
    );
  plugin
    .command("list")
    .description("show the plugins that the configuration loads, their directories, and what they provide")
    .addOption(haDir())
    .addOption(ownName())
    .option("--json", "print JSON")
    .action(async (options: ListPluginsOptions) =>
      (await import("./list-plugins.js")).listPlugins(machine, options, terminal),
    );
};
