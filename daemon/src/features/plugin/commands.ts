// Declares `systole plugin` and its subcommands.
import { Argument } from "commander";
import { type Commands, haDir, ownName, parseSeconds } from "../../kit/options.js";
import { untilInterrupted } from "../../kit/until-interrupted.js";
import type { ListPluginsOptions } from "./list-plugins.js";
import type { NewPluginOptions } from "./new-plugin.js";
import { PLUGIN_KINDS } from "./plugin-kinds.js";
import type { TestPluginOptions } from "./test-plugin.js";

export const commands: Commands = (program, terminal) => {
  const plugin = program
    .command("plugin")
    .description("create a plugin, test it, and list the plugins in use")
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
    .option("--directory <dir>", "directory to write to; unless given, one with the package's name")
    .action(async (kind: string, name: string, options: NewPluginOptions) =>
      (await import("./new-plugin.js")).newPlugin(kind, name, options, terminal),
    );
  plugin
    .command("link")
    .description("link the SDK of this program into a plugin's package, for its compiler and its tests")
    .argument("[path]", "directory of the package", ".")
    .action(async (path: string) =>
      (await import("../../node/plugins/own-sdk.js")).linkPlugin(path, terminal),
    );
  plugin
    .command("dev")
    .description(
      "run a plugin in a daemon of its own; build it and start again whenever a source file changes",
    )
    .argument("[path]", "directory of the package", ".")
    .action(async (path: string) => {
      const { developPlugin } = await import("./develop-plugin.js");
      return untilInterrupted((signal) => developPlugin(path, terminal, signal));
    });
  addCommandsForPackages(plugin, terminal);
};

/** The subcommands that work on the package of a plugin, or on the configuration. */
const addCommandsForPackages: Commands = (plugin, terminal) => {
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
      (await import("./test-plugin.js")).testPlugin(path, options, terminal),
    );
  plugin
    .command("list")
    .description("show the plugins that the configuration loads, their directories, and what they provide")
    .addOption(haDir())
    .addOption(ownName())
    .option("--json", "print JSON")
    .action(async (options: ListPluginsOptions) =>
      (await import("./list-plugins.js")).listPlugins(options, terminal),
    );
};
