// `systole alerts test` with real programs, among them the agent of plugins/alerts/README.md.
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { recordingTerminal } from "../../../../daemon/src/testkit/recording-terminal.js";
import { temporaryDirectory } from "../../../../daemon/src/testkit/temporary-directory.js";
import { runCommandLine } from "../../../../daemon/src/testkit/command-line.js";
import { machine } from "../../../../daemon/src/testkit/real-machine.js";

const PAGE = readFileSync(new URL("../../../../plugins/alerts/README.md", import.meta.url), "utf8");
const AGENT = /<!-- agent -->\n```sh\n([^]*?)```/.exec(PAGE)?.[1] ?? "";

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});

function program(name: string, text: string): string {
  const path = join(directory, name);
  writeFileSync(path, text);
  chmodSync(path, 0o755);
  return path;
}

async function test(alerts: string) {
  const haDir = temporaryDirectory();
  const cluster =
    "nodes: { master: { address: 127.0.0.1 }, other: { address: 127.0.0.2 } }\nmedia: [{ unicast: { interface: lo } }]\nauthentication: { method: sha1, key: { file: key } }\n";
  writeFileSync(join(haDir, "key"), "0123456789abcdef".repeat(4), { mode: 0o600 });
  writeFileSync(join(haDir, "systole.yaml"), alerts + cluster);
  const terminal = recordingTerminal();
  const code = await runCommandLine(
    machine,
    ["alerts", "test", "--ha-dir", haDir, "--node", "master"],
    terminal,
  );
  return { code, ...terminal.written };
}

it("sends a test to each receiver, and shows what it answers", async () => {
  const agent = program("agent.sh", AGENT);
  const broken = program("broken.sh", "#!/bin/sh\necho no route >&2\nexit 4\n");
  const file = join(directory, "alerts.log");
  const entries = `- { program: ${agent}, recipients: [${file}] }\n- program: ${broken}\n`;
  expect(await test(`alerts:\n${entries}`)).toEqual({
    code: 1,
    out: `sent    ${agent} for ${file}: exited with 0\nfailed  ${broken}: exited with 4: no route\n`,
    err: "",
  });
  expect(readFileSync(file, "utf8")).toMatch(/^[\d:.]+ node master is member\n$/);
});

it("refuses a configuration without alerts, or with errors", async () => {
  expect(await test("")).toMatchObject({ code: 1, err: expect.stringContaining("has no `alerts`") });
  expect(await test("alerts: 1\n")).toMatchObject({ code: 6, err: expect.stringContaining("systole check") });
});
