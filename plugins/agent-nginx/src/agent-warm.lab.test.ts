// Tests that a warm nginx counts as stopped until it is started for the group.
import { readFile, rm, writeFile } from "node:fs/promises";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { describe, expect, test } from "vitest";
import {
  nginxFixture,
  live,
  mayUseNginx,
  nginxOf,
  page,
  reasonOf,
  running,
  stopped,
  workersOf,
} from "./testing/nginx-site.js";

const fixture = nginxFixture(new NodeProcesses(), new NodeClock());
const { start, stop, status, warm, handOver } = fixture;
const WARM = { warm: "true" };
/** Starts nginx without the agent, as an administrator or the system would. */
async function launchByHand(): Promise<void> {
  const request = { command: "nginx", args: ["-c", fixture.site.file], timeoutMs: 10_000 };
  await new NodeProcesses().run(request, live());
  await workersOf(fixture.site.directory);
}

async function killAll(): Promise<void> {
  await workersOf(fixture.site.directory);
  for (const pid of await nginxOf(fixture.site.directory)) process.kill(pid, "SIGKILL");
  while ((await nginxOf(fixture.site.directory)).length > 0)
    await new Promise((resolve) => setTimeout(resolve, 2));
}

describe.runIf(mayUseNginx)("warm", () => {
  test("starts nginx, which counts as stopped until a start takes it over without a new process", async () => {
    expect(await warm(WARM)).toEqual({ ...stopped, idle: true });
    await workersOf(fixture.site.directory);
    const processes = await nginxOf(fixture.site.directory);
    expect(processes).toHaveLength(3);
    expect(await status(WARM)).toEqual(stopped);
    expect(await warm(WARM)).toEqual({ ...stopped, idle: true });
    expect(await start(WARM)).toEqual(running);
    expect(await status(WARM)).toEqual(running);
    expect(await nginxOf(fixture.site.directory)).toEqual(processes);
  });

  test("is ended by stop, and can be repeated after it", async () => {
    await warm(WARM);
    expect(await stop(WARM)).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
    await start(WARM);
    expect(await stop(WARM)).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
    expect(await warm(WARM)).toEqual({ ...stopped, idle: true });
    expect(await status(WARM)).toEqual(stopped);
  });

  test("leads to the same states after a restart of the daemon", async () => {
    await warm(WARM);
    expect(await fixture.newAgent().status(fixture.resource(WARM), live())).toEqual(stopped);
    await fixture.newAgent().start(fixture.resource(WARM), live());
    expect(await fixture.newAgent().status(fixture.resource(WARM), live())).toEqual(running);
  });

  test("accepts an nginx that was started at boot", async () => {
    await launchByHand();
    const processes = await nginxOf(fixture.site.directory);
    expect(await status(WARM)).toEqual(stopped);
    expect(await warm(WARM)).toEqual({ ...stopped, idle: true });
    expect(await start(WARM)).toEqual(running);
    expect(await nginxOf(fixture.site.directory)).toEqual(expect.arrayContaining(processes));
  });

  test("does not apply to an nginx that served before a crash and was started again, except after a reboot", async () => {
    await start(WARM);
    await killAll();
    expect(await status(WARM)).toEqual(stopped);
    await launchByHand();
    expect(await status(WARM)).toEqual(running);
    const record = `${fixture.site.pidFile}.systole`;
    const [, ...rest] = (await readFile(record, "utf8")).split("\n");
    await writeFile(record, ["another boot", ...rest].join("\n"));
    expect(await status(WARM)).toEqual(stopped);
  });

  test("after a crash starts an nginx that counts as stopped", async () => {
    await start(WARM);
    await killAll();
    expect(await warm(WARM)).toEqual({ ...stopped, idle: true });
    expect(await status(WARM)).toEqual(stopped);
    expect(await workersOf(fixture.site.directory)).toHaveLength(2);
  });

  test("is followed by a start that loads a changed configuration, unless it is broken", async () => {
    await fixture.site.configure({ server: "return 200 one;" });
    await warm(WARM);
    await fixture.site.configure({ server: "return 200 two;" });
    expect(await start(WARM)).toEqual(running);
    expect(await page(fixture.site.port)).toBe("two");
    await stop(WARM);
    await warm(WARM);
    await fixture.site.configure({ server: "nonsense;" });
    expect(await start(WARM)).toEqual(running);
    expect(fixture.warnings()).toMatch(/nginx\.reload-refused .*unknown directive/);
    expect(await page(fixture.site.port)).toBe("two");
  });

  test("replaces an nginx that does not react", async () => {
    await warm(WARM);
    const frozen = await fixture.freeze();
    expect(await status(WARM)).toEqual(stopped);
    expect(await warm(WARM)).toEqual({ ...stopped, idle: true });
    expect((await nginxOf(fixture.site.directory)).filter((pid) => frozen.includes(pid))).toEqual([]);
    expect(await page(fixture.site.port)).toBe("hello\n");
  });

  test("does nothing without the parameter", async () => {
    expect(await warm()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });

  test("is refused if nginx listens on an address that only the active node has", async () => {
    await fixture.site.configure({ listen: `listen 192.0.2.80:${fixture.site.port};` });
    const advice =
      /^nginx listens on 192\.0\.2\.80:\d+, which is not on this node while it stands by: .*net\.ipv4\.ip_nonlocal_bind=1/;
    const [problem] = await fixture.agent.validate(fixture.resource(WARM), live());
    expect(problem).toMatch(advice);
    expect(reasonOf(await warm(WARM)).replace("not-here: ", "")).toMatch(advice);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });

  test("fails if its record cannot be written", async () => {
    await rm(fixture.site.directory, { recursive: true });
    expect(await warm(WARM)).toMatchObject({ ok: false });
    expect(await status(WARM)).toEqual(stopped);
  });
});

describe.runIf(mayUseNginx)("a switchover", () => {
  test("starts nginx before the group, which then takes it over without a new process", async () => {
    expect(await handOver()).toEqual(stopped);
    await workersOf(fixture.site.directory);
    const processes = await nginxOf(fixture.site.directory);
    expect(processes).toHaveLength(3);
    expect(await status()).toEqual({ ...stopped, idle: true });
    expect(await start()).toEqual(running);
    expect(await status()).toEqual(running);
    expect(await nginxOf(fixture.site.directory)).toEqual(processes);
  });

  test("leaves an nginx running that served, and it still answers until it is stopped", async () => {
    await start();
    expect(await handOver()).toEqual(stopped);
    expect(await status()).toEqual({ ...stopped, idle: true });
    expect(await page(fixture.site.port)).toBe("hello\n");
    expect(await stop()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
    expect(await start()).toEqual(running);
  });
});
