// The man pages: commands from their declarations, keys from the schema, everything else from docs/. Needs a build.
import { readFileSync } from "node:fs";
import { findKey } from "../daemon/dist/features/config/explain-key.js";
import { everyKey } from "../daemon/dist/node/config/systole-yaml/schema-keys.js";
import { allCommands } from "../daemon/dist/testkit/command-line.js";
import { machine } from "../daemon/dist/testkit/real-machine.js";
import { escaped, inline, sections, term, verbatim } from "./markdown-to-man.mjs";
import { root } from "./package-tools.mjs";

const page = (name) => readFileSync(`${root}docs/${name}.md`, "utf8");
const code = (text) => `\\fB${escaped(text, true)}\\fR`;

/** The terminal for which the commands write their help. */
function silentTerminal() {
  const written = { text: "" };
  const output = { write: (text) => (written.text += text), hasColours: false };
  return { terminal: { out: output, err: output }, written };
}

/** What `--help` shows below the options of a command: examples and explanations. */
function afterHelp(command) {
  written.text = "";
  command.outputHelp();
  return written.text.slice(command.helpInformation().length).trim();
}

function commandEntry(command) {
  const help = command.createHelp();
  const options = help.visibleOptions(command).filter(({ long }) => long !== "--help");
  const after = afterHelp(command);
  return [
    `.SS ${code(help.commandUsage(command).replace(" [options]", options.length > 0 ? " [options]" : ""))}\n`,
    `${inline(help.commandDescription(command))}\n`,
    ...help
      .visibleArguments(command)
      .filter(({ description }) => description)
      .map((argument) => term(code(help.argumentTerm(argument)), inline(help.argumentDescription(argument)))),
    ...options.map((option) => term(code(help.optionTerm(option)), inline(help.optionDescription(option)))),
    after === "" ? "" : verbatim(after),
  ].join("");
}

/** A command and all below it, in the order of the help. */
function withSubcommands(command) {
  const below = command.createHelp().visibleCommands(command);
  return [command, ...below.flatMap(withSubcommands)];
}

const { terminal, written } = silentTerminal();
const program = await allCommands(terminal);

function commandsPage() {
  const [, ...commands] = withSubcommands(program);
  const usage = ".SH SYNOPSIS\n\\fBsystole\\fR \\fIcommand\\fR [\\fIoptions\\fR]\n";
  const general = `.SH DESCRIPTION\n${inline(program.description())}\n${verbatim(afterHelp(program))}`;
  return `${usage}${general}.SH COMMANDS\n${commands.map((command) => commandEntry(command)).join("")}`;
}

function everyKeyEntry() {
  const entries = everyKey(machine.installation).map((path) => {
    const found = findKey(machine.installation, path);
    const { type, description } = found.key;
    return term(code(path), `${inline(description)}\n.br\nType: ${escaped(type)}`);
  });
  return `.SH EVERY KEY\n${entries.join("")}`;
}

/** The text of each page, by its path below /usr/share/man. */
export function manPages({ version, date }) {
  const pages = [
    [
      "man8/systole.8",
      "SYSTOLE",
      "keeps addresses and services running on one of several machines",
      () => sections(page("reference/daemon")),
    ],
    ["man1/systole.1", "SYSTOLE", "commands for a cluster of Systole", commandsPage],
    [
      "man5/systole.yaml.5",
      "SYSTOLE.YAML",
      "configuration of a Systole cluster",
      () => sections(page("reference/systole-yaml")) + everyKeyEntry(),
    ],
    // heartbeat's package has a page of the same name, and both may be installed.
    [
      "man5/ha.cf.5systole",
      "HA.CF",
      "heartbeat's configuration file, as Systole reads it",
      () => sections(page("reference/ha-cf")),
    ],
  ];
  return new Map(
    pages.map(([path, title, purpose, body]) => {
      const [name, section] = /([^/]+)\.(\w+)$/.exec(path).slice(1);
      const head = `'\\" -*- coding: utf-8 -*-\n.TH ${title} ${section} ${date} "Systole ${version}" Systole\n.ad l\n.nh\n`;
      const others = pages
        .filter(([other]) => other !== path)
        .map(([other]) => /([^/]+)\.(\w+)$/.exec(other))
        .map(([, one, number]) => `${code(one)}(${number})`);
      const more = `.SH SEE ALSO\n${others.join(", ")}\n.PP\nThe whole manual: /usr/share/doc/systole/docs\n`;
      return [path, `${head}.SH NAME\n${name} \\- ${purpose}\n${body()}${more}`];
    }),
  );
}
