// Declares `systole config` and its subcommands.
import type { Installation } from "../../kit/machine.js";
import { addOperation, type Commands, haDir, ownName, runDir } from "../../kit/options.js";
import { jsonText, sanitize } from "../../kit/terminal.js";
import type { HistoryOptions } from "./history.js";
import type { RollbackOptions } from "./rollback.js";
import type { ShowOptions } from "./show-config.js";

const CONFIG_HELP = `
Examples:
  systole config explain                    list every key of systole.yaml
  systole config explain groups.web.prefer  show its meaning, type, default and an example
  systole config explain preset             show the presets, with their times and reasons
  systole config show                       show the values in effect, and where each comes from
  systole config history                    list the changes, with their authors and times
  systole config rollback                   revert the last change on every node
`;

const CHANGE = "as `systole config history` lists it; default: the last one";

const keyCommands: Commands = (config, terminal, machine) => {
  const withPluginKeys = async (haDirectory: string): Promise<Installation> => {
    const { importedPlugins } = await import("../../node/plugins/configured-plugins.js");
    const added = await importedPlugins(machine, haDirectory, (reason) =>
      terminal.err.write(`warning: ${sanitize(reason)}\n`),
    );
    return { ...machine.installation, plugins: [...machine.installation.plugins, ...added] };
  };
  config
    .command("explain")
    .description("show what a key of systole.yaml means")
    .argument("[key]", "path of the key, such as timings.deadtime; default: every key", "")
    .option("--json", "print JSON")
    .addOption(haDir())
    .action(async (key: string, options: { readonly json?: boolean; readonly haDir: string }) =>
      (await import("./explain-key.js")).explainKey(
        await withPluginKeys(options.haDir),
        key,
        options.json === true,
        terminal,
      ),
    );
  config
    .command("schema")
    .description("print the JSON Schema of systole.yaml, with the keys of its plugins")
    .addOption(haDir())
    .action(async (options: { readonly haDir: string }) =>
      terminal.out.write(
        jsonText(
          (await import("./json-schemas.js")).systoleYamlJsonSchema(await withPluginKeys(options.haDir)),
        ),
      ),
    );
};

export const commands: Commands = (program, terminal, machine) => {
  const config = program
    .command("config")
    .description("explain keys of systole.yaml, show their values and their history, and revert changes")
    .helpCommand(false)
    .addHelpText("after", CONFIG_HELP);
  keyCommands(config, terminal, machine);
  config
    .command("show")
    .description("show the values in effect on this node, and where each comes from")
    .addOption(haDir())
    .addOption(ownName())
    .option("--json", "print JSON")
    .action(async (options: ShowOptions) =>
      (await import("./show-config.js")).showConfig(machine, options, terminal),
    );
  config
    .command("history")
    .description("list the changes of the configuration: who made them, when, and of which settings")
    .option("--json", "print JSON")
    .addOption(runDir())
    .action(async (options: HistoryOptions) =>
      (await import("./history.js")).history(machine, options, terminal),
    );
  config
    .command("diff")
    .description("show the values before and after a change")
    .argument("[change]", CHANGE)
    .option("--json", "print JSON")
    .addOption(runDir())
    .action(async (id: string | undefined, options: HistoryOptions) =>
      (await import("./history.js")).diff(machine, id, options, terminal),
    );
  addOperation(config, "rollback", "revert a change and all later ones on every node")
    .argument("[change]", CHANGE)
    .option(
      "--force",
      "continue even if a secret file is gone, or deadtime is too short for a new daemon to adopt the groups",
    )
    .action(async (id: string | undefined, options: RollbackOptions) =>
      (await import("./rollback.js")).rollback(machine, id, options, terminal),
    );
};
