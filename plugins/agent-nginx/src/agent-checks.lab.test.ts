// Tests that the checks find an nginx that runs but does not work, and that they do so in time.
import { truncate, writeFile } from "node:fs/promises";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { join } from "node:path";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { describe, expect, test } from "vitest";
import {
  nginxFixture,
  failedBecause,
  freePort,
  live,
  mayUseNginx,
  nginxOf,
  reasonOf,
  running,
  stopped,
} from "./testing/nginx-site.js";

const fixture = nginxFixture(new NodeProcesses(), new NodeClock());
const { start, stop, status } = fixture;
const url = (path: string): string => `http://127.0.0.1:${fixture.site.port}${path}`;
/** Opens a server that accepts connections and never answers. */
async function openSilentServer(): Promise<{ readonly port: number; close(): Promise<void> }> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => void sockets.add(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    port: (server.address() as AddressInfo).port,
    async close() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

describe.runIf(mayUseNginx)("check", () => {
  test("passes for a page with the expected status and text", async () => {
    const parameters = { check: url("/health"), "expect-status": "200", "expect-body": "hello" };
    expect(await start(parameters)).toEqual(running);
    expect(await status(parameters)).toEqual(running);
    expect(await fixture.agent.validate(fixture.resource(parameters), live())).toEqual([]);
  });

  test.each([
    [{ "expect-body": "goodbye" }, 'answered 200 without "goodbye"'],
    [{ "expect-status": "204,3xx" }, "answered 200"],
  ])("fails if the page does not match %o", async (expected, why) => {
    await start();
    expect(await status({ check: url("/"), ...expected })).toEqual(failedBecause(why));
  });

  test("fails for an error page and for a closed connection", async () => {
    const server = "location /broken { return 503; } location /mute { return 444; }";
    await fixture.site.configure({ server });
    await start();
    expect(await status({ check: url("/broken") })).toEqual(failedBecause("/broken answered 503"));
    expect(await status({ check: url("/mute") })).toEqual(failedBecause("/mute failed: socket hang up"));
  });

  test("sends a host name to nginx's own address, and does not resolve it", async () => {
    const http = `server { listen 127.0.0.1:${fixture.site.port}; server_name www.systole.example; return 200 named; }`;
    await fixture.site.configure({ http, listen: `listen 127.0.0.1:${fixture.site.port} default_server;` });
    await start();
    const check = `http://www.systole.example:${fixture.site.port}/`;
    expect(await status({ check, "expect-body": "named" })).toEqual(running);
    expect(await status({ check: url("/"), "expect-body": "named" })).toEqual(failedBecause("without"));
  });

  test("does not read an endless body to its end", async () => {
    const server = `location /zeros { root ${fixture.site.directory}; } location /first { return 200 "x"; }`;
    await fixture.site.configure({ server });
    await writeFile(`${fixture.site.directory}/zeros`, "begin");
    await truncate(`${fixture.site.directory}/zeros`, 4_000_000_000);
    await start();
    const parameters = { check: url("/zeros"), "expect-body": "begin", "check-timeout": "10s" };
    expect(await status(parameters)).toEqual(running);
  });

  test("fails for an address on which nginx does not listen, which validate reports before the start", async () => {
    const elsewhere = await freePort();
    const parameters = { check: `http://127.0.0.1:${elsewhere}/`, "stub-status": "http://192.0.2.1/" };
    const at = `nginx does not listen there, but on 127.0.0.1 port ${fixture.site.port}`;
    expect(await fixture.agent.validate(fixture.resource(parameters), live())).toEqual([
      `check=http://127.0.0.1:${elsewhere}/: ${at}`,
      `stub-status=http://192.0.2.1/: ${at}`,
    ]);
    await start();
    expect(await status(parameters)).toEqual(failedBecause("nginx does not listen there"));
  });

  test("must pass before a start succeeds, and a start that fails leaves no process", async () => {
    const parameters = { check: url("/"), "expect-body": "goodbye" };
    const result = await fixture.agent.start(fixture.resource(parameters), AbortSignal.timeout(1500));
    expect(reasonOf(result)).toMatch(/^timeout: .*answered 200 without "goodbye"/);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });

  test("makes a start replace an nginx that runs but does not answer", async () => {
    await start();
    const before = await fixture.site.masterPid();
    await fixture.freeze();
    expect(await start({ check: url("/"), "check-timeout": "200ms" })).toEqual(running);
    expect(await fixture.site.masterPid()).not.toBe(before);
  });
});

describe.runIf(mayUseNginx)("a deadlocked nginx", () => {
  test("has failed when the check does not answer in time", async () => {
    const silent = await openSilentServer();
    try {
      await fixture.site.configure({
        server: `location /stuck { proxy_pass http://127.0.0.1:${silent.port}; }`,
      });
      await start();
      const begun = performance.now();
      expect(await status({ check: url("/stuck"), "check-timeout": "300ms" })).toEqual(
        failedBecause("/stuck did not answer within 300 ms"),
      );
      expect(performance.now() - begun).toBeGreaterThanOrEqual(299);
    } finally {
      await silent.close();
    }
  });

  test("has failed without any check if a signal has stopped it", async () => {
    await start();
    const frozen = await fixture.freeze();
    expect(await status()).toEqual(failedBecause("are stopped by a signal (SIGSTOP)"));
    for (const pid of frozen) process.kill(pid, "SIGCONT");
    await expect.poll(() => status()).toEqual(running);
    await fixture.freeze();
    expect(await stop()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });
});

describe.runIf(mayUseNginx)("stub_status", () => {
  test("must answer with its page", async () => {
    await fixture.site.configure({ server: "location = /nginx_status { stub_status; }" });
    await start();
    expect(await status({ "stub-status": url("/nginx_status") })).toEqual(running);
    expect(await status({ "stub-status": url("/") })).toEqual(
      failedBecause("answered 200, but not with the page of stub_status"),
    );
  });

  test("shows dropped connections, which are logged", async () => {
    const server = `location = /nginx_status { stub_status; }
      location = /slow { root ${fixture.site.directory}; limit_rate 1k; }`;
    await writeFile(join(fixture.site.directory, "slow"), "x".repeat(100_000));
    await fixture.site.configure({ server, workers: 1, connections: 12 });
    const parameters = { "stub-status": url("/nginx_status"), "check-timeout": "5s" };
    await start();
    expect(await status(parameters)).toEqual(running);
    const clients: Socket[] = [];
    for (let count = 0; count < 20; count += 1) {
      const client = connect(fixture.site.port, "127.0.0.1").on("error", () => {});
      clients.push(client);
      client.write("GET /slow HTTP/1.0\r\n\r\n");
      // Each client is served or dropped, because nginx has only 12 connections.
      await new Promise<void>((resolve) => {
        client.once("data", () => resolve()).once("close", () => resolve());
      });
    }
    for (const client of clients) client.destroy();
    const reportsDropped = async (): Promise<boolean> =>
      (await status(parameters)).ok && fixture.warnings().includes("dropped");
    await expect.poll(reportsDropped, { timeout: 10_000 }).toBe(true);
    expect(fixture.warnings()).toContain('nginx.connections-dropped {"dropped":');
  });
});
