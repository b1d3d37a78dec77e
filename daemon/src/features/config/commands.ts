// Declares `systole config explain` and `systole config show`.
import { type Commands, haDir, ownName } from "../../kit/options.js";
import type { ShowOptions } from "./show-config.js";

const CONFIG_HELP = `
Examples:
  systole config explain                    list every key of systole.yaml
  systole config explain groups.web.prefer  show its meaning, type, default and an example
  systole config explain preset             show the presets, with their times and reasons
  systole config show                       show the values in effect, and where each comes from
`;

export const commands: Commands = (program, terminal) => {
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
    .action(async (key: string, options: { readonly json?: boolean }) =>
      (await import("./explain-key.js")).explainKey(key, options.json === true, terminal),
    );
  config
    .command("show")
    .description("show the values in effect on this node, and where each comes from")
    .addOption(haDir())
    .addOption(ownName())
    .option("--json", "print JSON")
    .action(async (options: ShowOptions) => (await import("./show-config.js")).showConfig(options, terminal));
};
