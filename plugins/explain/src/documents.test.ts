// Tests that the examples, commands and exit codes in the manual match the program.
import { globSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { runCommandLine, systole } from "../../../daemon/src/testkit/command-line.js";
import { EXIT_CODES } from "../../../daemon/src/kit/exit-codes.js";
import { entryOf } from "../../../daemon/src/node/journal/journal-entry.js";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { recordingTerminal } from "../../../daemon/src/testkit/recording-terminal.js";
import { SHELLS } from "../../../daemon/src/features/completion/commands.js";
import { SCRIPTS } from "../../../daemon/src/features/completion/completion.js";

const ROOT = new URL("../../../", import.meta.url);
const textOf = (path: string): string => readFileSync(new URL(path, ROOT), "utf8");
const troubleshooting = textOf("docs/guides/troubleshooting.md");
const operating = textOf("docs/guides/maintenance.md") + textOf("docs/guides/change-the-configuration.md");
const reference = textOf("docs/reference/daemon.md");

it("quotes golden files exactly", () => {
  const quoted = [
    ...`${troubleshooting}${operating}`.matchAll(/<!-- golden: (\S+) -->\n```text\n([^]*?)```/g),
  ];
  expect(quoted.map(([, path]) => path)).toEqual([
    "daemon/golden/status/outage.txt",
    "plugins/explain/golden/fenced.txt",
  ]);
  for (const [, path = "", text] of quoted) expect(text).toBe(textOf(path));
});

it("shows a valid journal entry", () => {
  const [, line = ""] = /```json\n(.*)\n```/.exec(reference) ?? [];
  expect(entryOf(line)?.fields["silentMs"]).toBe(1000);
});

it("lists every exit code", () => {
  const rows = [...reference.matchAll(/^\| (\d+) \| (\w+) \|/gm)].map(([, code, name]) => [
    name,
    Number(code),
  ]);
  expect(Object.fromEntries(rows)).toEqual(EXIT_CODES);
});

it("shows only valid command lines in all tutorials, guides and recipes", async () => {
  const pages = globSync("docs/{tutorials,guides,recipes}/*.md", { cwd: ROOT }).map(textOf);
  const lines = pages
    .flatMap((page) => [...page.matchAll(/```sh\n([^]*?)```/g)].flatMap(([, text = ""]) => text.split("\n")))
    .flatMap((line) => /^ *systole (.*?)(?: (?:#|--|\||&&|>) .*)?$/.exec(line)?.[1] ?? []);
  expect(lines.length).toBeGreaterThan(100);
  for (const line of new Set(lines)) {
    const words = [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(([, quoted, bare]) => quoted ?? bare ?? "");
    // With `--help` a command does nothing, but still refuses an invalid option.
    const { exitCode } = await systole(...words, "--help");
    expect([line, exitCode]).toEqual([line, 0]);
  }
});

it("names only existing commands, which have the options that the text promises", async () => {
  const named = [...operating.matchAll(/`systole ([a-z ]+)/g)].map(([, words = ""]) =>
    words.trim().split(" "),
  );
  expect(named.length).toBeGreaterThan(7);
  for (const words of named) {
    const terminal = recordingTerminal();
    expect(await runCommandLine(machine, [...words, "--help"], terminal)).toBe(0);
    const [, command = "nothing"] = /^Usage: systole ([a-z ]+)/.exec(terminal.written.out) ?? [];
    // An argument, e.g. `all`, follows the name of the command.
    expect(`${words.join(" ")} `).toContain(command);
    // Commands that only read have no timeout, and `init` and `update` have limits of their own.
    const untimed = [
      "status",
      "events",
      "monitor",
      "plan",
      "explain",
      "doctor",
      "check",
      "list",
      "init",
      "update",
    ];
    const options = words.some((word) => untimed.includes(word)) ? ["--json"] : ["--timeout", "--json"];
    for (const option of options) expect(terminal.written.out).toContain(option);
  }
});

it("explains in each completion script how to install it", () => {
  for (const shell of SHELLS) expect(SCRIPTS[shell]).toContain(`systole completion ${shell}`);
});
