// docs/reference/commands.md is made from the declarations of the commands. `npx vitest run commands-page --update` writes it.
import type { Command, Option } from "commander";
import { expect, it } from "vitest";
import { recordingTerminal } from "./testkit/recording-terminal.js";
import { allCommands } from "./testkit/command-line.js";

const program = await allCommands(recordingTerminal());
const help = program.createHelp();
/** An option that so many commands have is described once. */
const COMMON = 4;

const below = (command: Command): Command[] =>
  help.visibleCommands(command).flatMap((one) => (one.name() === "help" ? [] : [one, ...below(one)]));
const optionsOf = (command: Command) => help.visibleOptions(command).filter(({ long }) => long !== "--help");
const text = (words: string) =>
  words.replaceAll(/`[^`]*`|[<*]/g, (part) => (part.length > 1 ? part : `\\${part}`));
const item = (option: Option) => `- \`${option.flags}\`: ${text(help.optionDescription(option))}\n`;

it("docs/reference/commands.md has every command and option", async () => {
  const commands = below(program);
  const items = commands.flatMap(optionsOf).map(item);
  const common = new Set(items.filter((one) => items.filter((other) => other === one).length >= COMMON));
  const entry = (command: Command): string => {
    const usage = help
      .commandUsage(command)
      .replace(/\n.*/s, "")
      .replace(" [options]", "")
      .replace(" [command]", "");
    const [first = "", ...rest] = text(command.description());
    const shared = optionsOf(command).filter((option) => common.has(item(option)));
    const also = shared.length === 0 ? "" : ` Takes ${shared.map(({ long }) => `\`${long}\``).join(", ")}.`;
    const own = [
      ...help
        .visibleArguments(command)
        .filter(({ description }) => description)
        .map((argument) => `- \`${argument.name()}\`: ${text(help.argumentDescription(argument))}\n`),
      ...optionsOf(command)
        .map(item)
        .filter((one) => !common.has(one)),
    ].join("");
    const level = command.parent === program ? "##" : "###";
    return `${level} \`${usage}\`\n\n${first.toUpperCase()}${rest.join("")}.${also}\n${own && `\n${own}`}`;
  };
  await expect(`# Commands

This page is generated from the source. \`systole COMMAND --help\` and \`man systole\` also have examples. All commands have the same
[exit codes](daemon.md#exit-codes), and many take these options:

${[...common].join("")}
${commands.map(entry).join("\n")}`).toMatchFileSnapshot("../../docs/reference/commands.md");
});
