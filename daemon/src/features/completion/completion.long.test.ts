// Tests the completion of commands and options, also in the real shells that are installed.
import { execFile } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { runCommandLine } from "../../testkit/command-line.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";

const run = promisify(execFile);

/** The completions of a command line. */
async function completionsOf(line: string): Promise<readonly string[]> {
  const terminal = recordingTerminal();
  expect(await runCommandLine(machine, ["completion", "zsh", "--line", line], terminal)).toBe(0);
  expect(terminal.written.err).toBe("");
  return terminal.written.out.split("\n").filter((word) => word !== "");
}

describe("the completions of a command line", () => {
  it("are commands, subcommands and choices of arguments", async () => {
    expect(await completionsOf("systole mo")).toEqual(["monitor", "move"]);
    expect(await completionsOf("systole node st")).toEqual(["standby"]);
    expect(await completionsOf("systole standby ")).toEqual(["all", "local", "foreign"]);
    expect(await completionsOf("systole completion z")).toEqual(["zsh"]);
    expect(await completionsOf("systole standby all ")).toEqual([]);
    expect(await completionsOf("systole ")).toContain("explain");
    expect(await completionsOf("systole nothing ")).toEqual([]);
    expect(await completionsOf("")).toContain("explain");
  });

  it("are options, but not their values", async () => {
    expect(await completionsOf("systole explain --s")).toEqual(["--since", "--state-dir"]);
    expect(await completionsOf("systole move --timeout ")).toEqual([]);
    expect(await completionsOf("systole run --ha-dir ")).toEqual([]);
    expect(await completionsOf("systole node --he")).toEqual(["--help"]);
  });
});

describe("the completion script", () => {
  let bin: string;
  let environment: NodeJS.ProcessEnv;
  beforeAll(() => {
    bin = mkdtempSync(join(tmpdir(), "systole-completion-"));
    const launcher = fileURLToPath(new URL("../../../../bin/systole", import.meta.url));
    writeFileSync(join(bin, "systole"), `#!/bin/sh\nexec "${process.execPath}" "${launcher}" "$@"\n`);
    chmodSync(join(bin, "systole"), 0o755);
    environment = { ...process.env, PATH: `${bin}:${process.env["PATH"] ?? ""}`, HOME: bin };
  });
  afterAll(() => rmSync(bin, { recursive: true }));

  async function isInstalled(shell: string): Promise<boolean> {
    return await run(shell, ["-c", "exit 0"]).then(
      () => true,
      () => false,
    );
  }
  async function ask(shell: string, args: readonly string[], script: string): Promise<string> {
    return (await run(shell, [...args, "-c", script], { env: environment, timeout: 15_000 })).stdout;
  }

  it("works in bash", async () => {
    const script = `source <(systole completion bash)
      complete -p systole
      COMP_LINE="systole node st rest"; COMP_POINT=15; _systole; printf '%s\\n' "$\{COMPREPLY[@]}"`;
    const out = await ask("bash", ["--norc"], script);
    expect(out.split("\n")).toEqual(["complete -o default -F _systole systole", "standby", ""]);
  });

  it("works in zsh", async (context) => {
    if (!(await isInstalled("zsh"))) return context.skip("zsh is not installed");
    const script = `zmodload zsh/zpty; zpty shell zsh -f -i
      zpty -w shell 'PS1=; autoload -Uz compinit; compinit -u -D; source <(systole completion zsh); print rea\\dy'
      zpty -r shell seen '*ready*'; zpty -w -n shell $'systole node stan\\t'
      zpty -r shell seen '*standby*' && print -r -- done; zpty -d shell`;
    expect(await ask("zsh", ["-f"], script)).toContain("done");
  });

  it("works in fish", async (context) => {
    if (!(await isInstalled("fish"))) return context.skip("fish is not installed");
    const script = "systole completion fish | source; complete -C 'systole node st'";
    expect((await ask("fish", ["--no-config"], script)).split("\n")).toEqual(["standby", ""]);
  });
});
