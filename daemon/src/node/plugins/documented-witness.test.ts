// Checks the configuration and the command line in witness/README.md and in its example.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { runCommandLine } from "../../testkit/command-line.js";
import { composedQuorums } from "../../testkit/documented-plugins.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";

const textOf = (path: string): string =>
  readFileSync(new URL(`../../../../${path}`, import.meta.url), "utf8");
const page = textOf("witness/README.md");
const EXAMPLES = [
  /```yaml\n([\s\S]*?)```/.exec(textOf("plugins/quorum-witness/README.md"))?.[1] ?? "",
  textOf("examples/serverless-witness/systole.yaml"),
];

describe("the documentation of the witness", () => {
  it.each(EXAMPLES)("has a valid configuration: %s", async (text) => {
    expect(await composedQuorums(text)).toEqual({ quorum: ["witness"], problems: [] });
  });

  it("names only existing options of the command", async () => {
    const terminal = recordingTerminal();
    await runCommandLine(machine, ["witness", "--help"], terminal);
    const commands =
      [...page.matchAll(/^systole witness .*$/gm)].join(" ") + page.slice(page.indexOf("## The program"));
    const options = new Set(commands.match(/--[a-z][a-z-]+/g));
    expect(options.size).toBeGreaterThan(4);
    expect([...options].filter((option) => !terminal.written.out.includes(option))).toEqual([]);
  });
});
