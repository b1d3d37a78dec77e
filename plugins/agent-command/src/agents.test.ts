// Tests both agents with simulated commands and a clock that the test sets.
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Processes, ResourceSpec } from "@systole/sdk";
import { RecordingLogger } from "@systole/sdk/testkit";
import { expect, it, onTestFinished } from "vitest";
import { CommandAgent } from "./command-agent.js";
import { Shell, StateFiles } from "./shell.js";
import { TrackAgent, type TrackParts } from "./track-agent.js";

const { signal } = new AbortController();
const resourceWith = (parameters: Record<string, string>): ResourceSpec => ({
  name: "a/b",
  args: [],
  parameters,
});

/** Commands in `failing` exit with 1. Each look at the clock takes a second. */
function setUp(): TrackParts & { readonly ran: string[]; readonly failing: Set<string> } {
  const directory = mkdtempSync(join(tmpdir(), "systole-commands-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const ran: string[] = [];
  const failing = new Set(["false"]);
  const processes: Processes = {
    run({ env }) {
      const text = env?.["SYSTOLE_COMMAND"] ?? "";
      ran.push(text);
      return Promise.resolve({
        exitCode: Number(failing.has(text)),
        signal: null,
        stdout: "",
        stderr: "",
        timedOut: false,
        elapsedMs: 0,
      });
    },
  };
  const log = new RecordingLogger();
  let nowMs = 0;
  return {
    ran,
    failing,
    log,
    shell: new Shell(processes, log),
    states: new StateFiles(directory),
    clock: { nowMs: () => (nowMs += 1000), wallMs: () => 0, wakeAt: () => () => undefined },
    links: { list: () => Promise.resolve([]) },
  };
}

it("a command starts and stops once, also across daemons, and its notification may fail", async () => {
  const { shell, states, ran } = setUp();
  const resource = resourceWith({ start: "up", stop: "down", "on-start": "false" });
  for (const action of ["start", "start", "stop", "stop"] as const)
    expect(await new CommandAgent(shell, states)[action](resource, signal)).toMatchObject({ ok: true });
  expect(ran).toEqual(["up", "false", "down"]);
});

it.each(["start", "monitor"])("a command has failed if its %s fails", async (parameter) => {
  const { shell, states } = setUp();
  const agent = new CommandAgent(shell, states);
  const resource = resourceWith({ [parameter]: "false" });
  await agent.start(resource, signal);
  expect(await agent.status(resource, signal)).toMatchObject({ state: "failed" });
});

it.each([
  ["true", "5", "false", 20_005],
  ["false", "5", "false", 20_000],
  ["false", "-5", "false", 19_995],
  ["true", "5", "true", 19_995],
  ["false", "0", "false", -1],
  ["true", "0", "true", -1],
])(
  "the check %s with weight %s and reverse %s scores %i",
  async (command, weight, reverse, promotionScore) => {
    const resource = resourceWith({ "a.command": command, "a.weight": weight, "a.reverse": reverse });
    expect(await new TrackAgent(setUp()).start(resource, signal)).toMatchObject({ promotionScore });
  },
);

it("a check changes after `fall` or `rise` results in a row, and notifies once", async () => {
  const parts = setUp();
  const agent = new TrackAgent(parts);
  const resource = resourceWith({
    "a.command": ".",
    "a.fall": "2",
    "a.rise": "3",
    "on-fault": "F",
    "on-backup": "B",
  });
  await agent.start(resource, signal);
  for (const result of "-+--++++") {
    parts.failing[result === "-" ? "add" : "delete"](".");
    await agent.status(resource, signal);
  }
  expect(parts.ran.join("")).toBe(".B....F...B.");
});

it("a node that has recovered is the last resort until `preempt-delay` is over", async () => {
  let nowMs = 0;
  const parts = setUp();
  const agent = new TrackAgent({ ...parts, clock: { ...parts.clock, nowMs: () => nowMs } });
  const resource = resourceWith({ "a.command": ".", "preempt-delay": "25" });
  const scoreAt = async (seconds: number): Promise<unknown> => {
    nowMs = seconds * 1000;
    return Reflect.get(await agent.start(resource, signal), "promotionScore");
  };
  const scores = [await scoreAt(0)];
  parts.failing.add(".");
  scores.push(await scoreAt(1));
  parts.failing.clear();
  for (const seconds of [2, 26, 27]) scores.push(await scoreAt(seconds));
  expect(scores).toEqual([20_000, -1, 1, 1, 20_000]);
});

it("a check that hangs does not delay the others", async () => {
  const parts = setUp();
  const wakeAt = (_atMs: number, wake: () => void): (() => void) => {
    const timer = setTimeout(wake, 1);
    return () => clearTimeout(timer);
  };
  const agent = new TrackAgent({ ...parts, clock: { ...parts.clock, wakeAt } });
  const resource = resourceWith({ "slow.command": "slow", "fast.command": "fast" });
  await agent.start(resource, signal);
  parts.shell.run = (text) =>
    text === "slow"
      ? new Promise(() => undefined)
      : Promise.resolve({ ok: false, kind: "error", reason: "no" });
  expect(await agent.status(resource, signal)).toMatchObject({ promotionScore: -1 });
});

it("a check can be a request", async () => {
  const server = createServer((_request, response) => response.end("ready"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const tcp = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const port = { "a.tcp": tcp, "a.weight": "1", "a.timeout": "30" };
  const page = { "b.http": `http://${tcp}/`, "b.expect-body": "busy", "b.weight": "-10" };
  const result = await new TrackAgent(setUp()).start(resourceWith({ ...port, ...page }), signal);
  expect(result).toMatchObject({ promotionScore: 19_991 });
});

it("wrong parameters of checks are named", async () => {
  const problems = await new TrackAgent(setUp()).validate(
    resourceWith({ "a.command": "x", "a.wieght": "1" }),
  );
  expect(problems.join("\n")).toMatch(/^a.wieght: .*\n.*promotable/);
});

it("notifications of one queue run in order, also those of different resources", async () => {
  const ended: string[] = [];
  const processes: Processes = {
    async run({ env }) {
      const text = env?.["SYSTOLE_COMMAND"] ?? "";
      await new Promise((resolve) => setTimeout(resolve, text === "master" ? 50 : 0));
      ended.push(text);
      return { exitCode: 0, signal: null, stdout: "", stderr: "", timedOut: false, elapsedMs: 0 };
    },
  };
  const notify = (name: string, queue: string): Promise<void> =>
    new Shell(processes, new RecordingLogger()).notify(
      { name, args: [], parameters: { on: name, queue } },
      "on",
    );
  await Promise.all([notify("master", "one"), notify("backup", "one"), notify("other", "two")]);
  expect(ended).toEqual(["other", "master", "backup"]);
});

it("a failed check is an obstacle, whether it forbids the node or has a weight", async () => {
  const parts = setUp();
  const agent = new TrackAgent(parts);
  const resource = resourceWith({ "a.command": "weighed", "a.weight": "-10", "b.command": "probe" });
  let changes = 0;
  await agent.start(resource, signal);
  agent.watch(() => (changes += 1));
  expect(await agent.obstacle(resource)).toBeUndefined();
  parts.failing.add("probe");
  await agent.status(resource, signal);
  expect(await agent.obstacle(resource)).toBe("the check b fails: the command ended with exit code 1");
  expect(changes).toBe(1);
  parts.failing.add("weighed");
  await agent.status(resource, signal);
  expect(await agent.obstacle(resource)).toMatch(/^the check a fails/);
});
