// Tests `systole agents`: the list, the descriptions, and the test that starts and stops a resource.
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { runCommandLine } from "../../testkit/command-line.js";
import { readConfig } from "../../node/config/read-config.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal, type RecordingTerminal } from "../../testkit/recording-terminal.js";
import { makeHaDirectory } from "../../testkit/seed-files.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { agentsFor, resourceLines } from "../init/written-files.js";

let haDir = "";
let terminal: RecordingTerminal;

beforeEach(async () => {
  haDir = temporaryDirectory();
  await mkdir(join(haDir, "resource.d"));
  terminal = recordingTerminal();
});

/** Writes a script for heartbeat that keeps its state in a file. `start`, `stop` and `status`: shell commands for these actions. */
async function script(
  name: string,
  { start = "touch $F", stop = "rm -f $F", status = "[ -e $F ] && echo running || echo stopped" } = {},
): Promise<void> {
  const body = `#!/bin/sh\nF=${haDir}/state\ncase $1 in start) ${start} ;; stop) ${stop} ;; status) ${status} ;; esac\n`;
  await writeFile(join(haDir, "resource.d", name), body, { mode: 0o755 });
}
const run = (...args: string[]): Promise<number> =>
  runCommandLine(machine, ["agents", ...args, "--ha-dir", haDir], terminal);

interface AgentReport {
  readonly keepsItsPromises: boolean;
  readonly refused?: string;
  readonly steps: readonly { readonly name: string; readonly kept: boolean; readonly reason: string }[];
}
async function verdictOn(name: string): Promise<readonly [exitCode: number, verdict: AgentReport]> {
  const exitCode = await run("test", `heartbeat:${name}`, "--json", "--timeout", "5");
  return [exitCode, JSON.parse(terminal.written.out) as AgentReport];
}

it("`list` shows the agents by class, or only one class", async () => {
  await script("web");
  expect(await run("list")).toBe(0);
  const text = terminal.written.out;
  const order = ["native", "ocf", "heartbeat  1", "  web\n", "lsb", "systemd"].map((word) =>
    text.indexOf(word),
  );
  expect(order).toEqual(order.toSorted((one, other) => one - other));
  expect(order).not.toContain(-1);
  expect(text.split("\n").filter((line) => line.length > 80)).toEqual([]);
  terminal = recordingTerminal();
  expect(await run("list", "heartbeat", "--json")).toBe(0);
  expect(JSON.parse(terminal.written.out)).toEqual({
    agents: [{ class: "heartbeat", name: "heartbeat:web" }],
  });
});

it("`describe` shows the parameters of a native agent, and reports an agent that does not exist", async () => {
  expect(await run("describe", "IPaddr2")).toBe(0);
  expect(terminal.written.out).toContain("cidr_netmask");
  expect(await run("describe", "heartbeat:nothing")).toBe(1);
  expect(terminal.written.err).toContain('there is no agent for "heartbeat:nothing"');
});

it("`test` starts and stops the resource twice, and leaves nothing running", async () => {
  await script("good");
  const [exitCode, verdict] = await verdictOn("good");
  expect(exitCode).toBe(0);
  expect(verdict.keepsItsPromises).toBe(true);
  expect(verdict.steps.map(({ name }) => name)).toEqual([
    "status",
    "start",
    "status",
    "start again",
    "status",
    "stop",
    "status",
    "stop again",
    "status",
  ]);
  await expect(readFile(join(haDir, "state"))).rejects.toThrow("ENOENT");
});

it("`test` prints each step, and with --contract also the contract tests", async () => {
  await script("good");
  expect(await run("test", "heartbeat:good", "--contract")).toBe(0);
  expect(terminal.written.out).toMatch(/ok {2}start +running +\d+ ms\n/);
  expect(terminal.written.out).toContain("ok  start-twice");
  expect(terminal.written.out).toContain("The agent passes the test.\n");
}, 60_000);

/** A `status` that prints nothing for a stopped resource. */
const TERSE = "[ -e $F ] && echo running";

it.each([
  ["start that does nothing", { start: "true", status: TERSE }, ["status"], "it answers stopped"],
  ["start that fails", { start: "echo no disk >&2; exit 1" }, ["start"], "no disk"],
  ["stop that does nothing", { stop: "true", status: TERSE }, ["status", "status"], "it answers running"],
  ["stop that fails", { stop: "echo busy >&2; exit 1" }, ["stop", "status", "stop again", "status"], "busy"],
])("`test` reports a %s, and still runs all stops", async (_what, commands, failedSteps, reason) => {
  await script("bad", commands);
  const [exitCode, verdict] = await verdictOn("bad");
  expect(exitCode).toBe(1);
  expect(verdict.keepsItsPromises).toBe(false);
  const failed = verdict.steps.filter(({ kept }) => !kept);
  expect(failed.map(({ name }) => name)).toEqual(failedSteps);
  expect(failed[0]?.reason).toContain(reason);
  expect(verdict.steps.at(-2)?.name).toBe("stop again");
});

it("`test --promote` fails for an agent that cannot promote", async () => {
  await script("good");
  expect(await run("test", "heartbeat:good", "--promote", "--json")).toBe(1);
  const { steps } = JSON.parse(terminal.written.out) as AgentReport;
  const failed = steps.filter(({ kept }) => !kept);
  expect(failed).toMatchObject([{ name: "promote", reason: "error: the agent cannot promote resources" }]);
  expect(steps.at(-1)).toMatchObject({ name: "status", kept: true });
});

it("`test` does not touch a resource that is already running", async () => {
  await script("busy", { stop: `touch ${haDir}/was-stopped` });
  await writeFile(join(haDir, "state"), "");
  const [exitCode, verdict] = await verdictOn("busy");
  expect(exitCode).toBe(1);
  expect(verdict.refused).toContain("it answers running");
  expect(verdict.steps).toEqual([]);
  await expect(readFile(join(haDir, "was-stopped"))).rejects.toThrow("ENOENT");
});

it("`test` ends a step at its time limit", async () => {
  await script("hangs", { start: "sleep 60" });
  const exitCode = await run("test", "heartbeat:hangs", "--json", "--timeout", "1");
  const { steps } = JSON.parse(terminal.written.out) as AgentReport;
  expect(exitCode).toBe(1);
  expect(steps[1]).toMatchObject({ name: "start", kept: false, reason: expect.stringContaining("timeout") });
  expect(steps.at(-1)).toMatchObject({ name: "status", kept: true });
});

const LAMP = `import { AgentCatalogue, definePlugin, ResourceAgent } from "@systole/sdk";
let state = "stopped";
const to = (next) => async () => ({ ok: true, state: (state = next ?? state) });
const validate = async ({ parameters }) => (parameters.colour === "red" ? [] : ["no colour"]);
const agent = { supports: { announce: false }, validate, start: to("running"), stop: to("stopped"), status: to() };
const describe = async () => ({ ok: true, description: { title: "Gives light", text: "", parameters: [], actions: [] } });
export default definePlugin({ name: "hall", runtimes: ["node"], register(host) {
  host.provide(ResourceAgent, "lamp", { inject: [], create: () => agent });
  host.provide(AgentCatalogue, "lamp", { inject: [], create: () => ({ list: async () => ["lamp"], describe }) });
} });`;

it("commands and groups know the agent of a plugin, unless a script has its name", async () => {
  haDir = makeHaDirectory({
    haresources: "master lamp plugin:lamp lmap\n",
    "systole.yaml": "plugins: [{ use: ./hall }]\n",
    "hall/package.json": '{ "type": "module", "peerDependencies": { "@systole/sdk": "^1.0.0" } }',
    "hall/index.js": LAMP,
    "resource.d/README": "",
  }).path;
  expect([
    await run("list", "plugin"),
    await run("describe", "lamp"),
    await run("test", "lamp", "colour=red"),
  ]).toEqual([0, 0, 0]);
  expect(terminal.written.out).toMatch(/ {2}lamp\n.*Gives light.*passes the test/s);
  const meanings = async () =>
    (await readConfig(machine, { haDirectory: haDir })).resources.map(({ resolvesTo }) => resolvesTo);
  const written = () => resourceLines(["lamp"], agentsFor(machine, ["lamp"], haDir, ["lamp"]));
  expect(await meanings()).toEqual(["plugin:lamp", "plugin:lamp", null]);
  expect(written()).toBe("resources:\n  lamp: { agent: lamp }\n");
  await script("lamp");
  expect(await meanings()).toEqual([`heartbeat:${haDir}/resource.d/lamp`, "plugin:lamp", null]);
  expect(written()).toContain("lamp: { handover: false }");
}, 60_000);
