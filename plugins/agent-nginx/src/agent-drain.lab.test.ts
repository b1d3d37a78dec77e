// Tests that a planned stop lets downloads finish within its time limit, and serves new requests meanwhile.
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { get, type IncomingMessage } from "node:http";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { describe, expect, test } from "vitest";
import {
  nginxFixture,
  live,
  mayUseNginx,
  nginxOf,
  page,
  running,
  stopped,
  workersOf,
} from "./testing/nginx-site.js";

const BYTES = 60_000;

const fixture = nginxFixture(new NodeProcesses(), new NodeClock());
const { start, stop, handOver } = fixture;

/** Serves a file at `bytesPerSecond` and begins to download it. Returns a function that resolves to the number of downloaded bytes. */
async function slowDownload(bytesPerSecond: number): Promise<() => Promise<number>> {
  const server = `location = /slow { root ${fixture.site.directory}; limit_rate ${bytesPerSecond}; }`;
  await fixture.site.configure({ server });
  await writeFile(join(fixture.site.directory, "slow"), Buffer.alloc(BYTES));
  expect(await start()).toEqual(running);
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get({ port: fixture.site.port, path: "/slow", agent: false }, resolve).on("error", reject);
  });
  let loaded = 0;
  response.on("data", (chunk: Buffer) => void (loaded += chunk.length));
  const ended = new Promise<void>((resolve) => {
    response.on("error", () => resolve());
    response.on("close", () => resolve());
  });
  return async () => {
    await ended;
    return loaded;
  };
}

describe.runIf(mayUseNginx)("a stop with drain", () => {
  test("waits until a slow download is complete", async () => {
    const download = await slowDownload(40_000);
    const begun = performance.now();
    expect(await stop({ drain: "30s" })).toEqual(stopped);
    expect(performance.now() - begun).toBeLessThan(20_000);
    expect(await download()).toBe(BYTES);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });

  test("does not drain again after a switchover", async () => {
    const download = await slowDownload(2000);
    expect(await handOver()).toEqual(stopped);
    expect(await stop({ drain: "50s" })).toEqual(stopped);
    expect(await download()).toBeLessThan(BYTES);
  });

  test("serves new requests until it ends", async () => {
    const download = await slowDownload(20_000);
    let ended = false;
    const stopping = stop({ drain: "30s" }).finally(() => (ended = true));
    const answers: (string | undefined)[] = [];
    // The last second is left out, because nginx may end then.
    for (let round = 0; round < 8; round += 1) {
      answers.push(await page(fixture.site.port));
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    expect(ended).toBe(false);
    expect(answers).toEqual(Array.from({ length: 8 }, () => "hello\n"));
    expect(await stopping).toEqual(stopped);
    expect(await download()).toBe(BYTES);
  });

  test("ends a download that takes longer than the time limit", async () => {
    const download = await slowDownload(2000);
    const begun = performance.now();
    expect(await stop({ drain: "700ms" })).toEqual(stopped);
    expect(performance.now() - begun).toBeGreaterThanOrEqual(699);
    expect(performance.now() - begun).toBeLessThan(10_000);
    expect(await download()).toBeLessThan(BYTES);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
    expect(fixture.warnings()).toContain('nginx.drain-ended {"withinMs":700,"workersLeft":1}');
  });

  test("does not wait for an idle connection", async () => {
    await start();
    const begun = performance.now();
    expect(await page(fixture.site.port)).toBe("hello\n");
    expect(await stop({ drain: "50s" })).toEqual(stopped);
    expect(performance.now() - begun).toBeLessThan(10_000);
  });

  test("skips draining if that would load a changed configuration", async () => {
    const download = await slowDownload(2000);
    await fixture.site.configure({ server: "location = /edited { return 200 edited; }" });
    const begun = performance.now();
    expect(await stop({ drain: "50s" })).toEqual(stopped);
    expect(performance.now() - begun).toBeLessThan(10_000);
    expect(await download()).toBeLessThan(BYTES);
    expect(fixture.warnings()).toContain("its configuration was changed and not loaded yet");
  });

  test("skips draining if the stop is urgent", async () => {
    const download = await slowDownload(2000);
    const begun = performance.now();
    const resource = fixture.resource({ drain: "50s" });
    expect(await fixture.agent.stop(resource, live(), { urgent: true })).toEqual(stopped);
    expect(performance.now() - begun).toBeLessThan(10_000);
    expect(await download()).toBeLessThan(BYTES);
    expect(fixture.warnings()).toContain("the stop is urgent");
  });

  test("fails with a timeout when it is aborted, and a later stop succeeds", async () => {
    const download = await slowDownload(2000);
    const resource = fixture.resource({ drain: "50s" });
    const result = await fixture.agent.stop(resource, AbortSignal.timeout(300));
    expect(result).toMatchObject({ ok: false, kind: "timeout" });
    expect(await stop()).toEqual(stopped);
    expect(await download()).toBeLessThan(BYTES);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });
});

async function ask(socket: Socket): Promise<Socket> {
  socket.write("GET / HTTP/1.1\r\nHost: test\r\n\r\n");
  await once(socket, "data");
  return socket;
}

describe.runIf(mayUseNginx)("the drain of a switchover", () => {
  const keptConnection = (): Promise<Socket> => ask(connect(fixture.site.port, "127.0.0.1"));

  test("closes kept connections when none is busy any more, and goes on accepting", async () => {
    await start();
    const [idle, busy] = [await keptConnection(), await keptConnection()];
    await handOver();
    const drained = fixture.agent.drain(fixture.resource(), live());
    for (let request = 0; request < 30; request += 1) {
      await new Promise((resolve) => setTimeout(resolve, 50));
      await ask(busy);
    }
    expect([idle.closed, busy.closed]).toEqual([false, false]);
    expect(await drained).toEqual(stopped);
    await expect.poll(() => [idle.closed, busy.closed]).toEqual([true, true]);
    expect(await page(fixture.site.port)).toBe("hello\n");
  });

  test("does not load a configuration that was changed meanwhile", async () => {
    await start();
    const idle = await keptConnection();
    const drained = fixture.agent.drain(fixture.resource(), live());
    await new Promise((resolve) => setTimeout(resolve, 300));
    await ask(idle);
    await fixture.site.configure({ server: "location = / { return 200 edited; }" });
    await drained;
    expect(await page(fixture.site.port)).toBe("hello\n");
    expect(fixture.warnings()).toContain("its configuration was changed and not loaded yet");
    idle.destroy();
  });

  test("is skipped at once if it begins while the configuration is being written", async () => {
    await start();
    await writeFile(fixture.site.file, "");
    expect(await fixture.agent.drain(fixture.resource(), live())).toMatchObject({ ok: false, kind: "error" });
    expect(fixture.warnings()).toContain("its configuration was changed and not loaded yet");
  });

  test("ends when it is aborted, and a new daemon adopts the same processes", async () => {
    await start();
    const workers = await workersOf(fixture.site.directory);
    expect(await fixture.agent.drain(fixture.resource(), AbortSignal.timeout(300))).toMatchObject({
      kind: "timeout",
    });
    expect(await fixture.newAgent().adopt(fixture.resource(), live())).toEqual(running);
    expect(await workersOf(fixture.site.directory)).toEqual(workers);
  });
});
