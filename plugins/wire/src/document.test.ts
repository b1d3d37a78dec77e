// Runs the examples in docs/internals/wire.md, and compares their output. `sniff` needs root; without it that test is skipped, except with CI=true.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, it, test } from "vitest";
import { runCommandLine } from "../../../daemon/src/testkit/command-line.js";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { recordingTerminal } from "../../../daemon/src/testkit/recording-terminal.js";
import { goldenScenario, isRoot, makeGoldenDirectory, WireNamespace } from "./testing/fixtures.js";

const page = readFileSync(new URL("../../../docs/internals/wire.md", import.meta.url), "utf8");
const examples = [...page.matchAll(/```console\n\$ systole (.*)\n([\s\S]*?)```/g)].map(
  ([, command = "", output = ""]) => ({ args: command.split(" "), output }),
);
const golden = makeGoldenDirectory(goldenScenario("md5-bcast"));
afterAll(() => golden.remove());

/** Replaces the names of files by paths of the captured packets. */
const located = (args: readonly string[]): string[] =>
  args.map((word) => (/\.bin$|^authkeys$/.test(word) ? join(golden.path, word) : word));
/** The examples of one command. */
const example = (command: string) => examples.filter(({ args }) => args[1] === command);

it("has one example of each command", () => {
  expect([example("decode").length, example("sniff").length, examples.length]).toEqual([1, 1, 2]);
});

it("shows the output of `decode`", async () => {
  for (const { args, output } of example("decode")) {
    const terminal = recordingTerminal();
    expect(await runCommandLine(machine, located(args), terminal)).toBe(0);
    expect(terminal.written.out.replaceAll(`${golden.path}/`, "")).toBe(output);
  }
});

test.runIf(isRoot)("shows the output of `sniff`, except for times and ports", async () => {
  const namespace = new WireNamespace();
  try {
    for (const { output } of example("sniff")) {
      const options = { authkeys: join(golden.path, "authkeys"), port: 694, count: 3 };
      const { exitCode, terminal } = await namespace.sniff(options, () => {
        for (const payload of golden.payloads.slice(0, 3)) namespace.send(payload);
      });
      const withoutTimes = (text: string) =>
        text.replaceAll(/^\d\d:\d\d:\d\d\.\d{3}/gm, "TIME").replaceAll(/127\.0\.0\.1:\d{4,}/g, "HERE");
      expect(exitCode).toBe(0);
      expect(withoutTimes(terminal.written.err + terminal.written.out)).toBe(withoutTimes(output));
    }
  } finally {
    namespace.remove();
  }
});
