// Tests start, stop and status with a real nginx: a start succeeds only when nginx serves, and a stop leaves no process.
import { spawn } from "node:child_process";
import { chmod, readdir, rm, writeFile } from "node:fs/promises";
import { createServer, connect } from "node:net";
import { join } from "node:path";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { RecordingLogger } from "@systole/sdk/testkit";
import { describe, expect, test } from "vitest";
import { NginxAgent } from "./nginx-agent.js";
import {
  nginxFixture,
  freePort,
  live,
  mayUseNginx,
  nginxOf,
  openSite,
  page,
  reasonOf,
  running,
  stopped,
} from "./testing/nginx-site.js";

const fixture = nginxFixture(new NodeProcesses(), new NodeClock());
const { start, stop, status, newAgent, orphanWorkers } = fixture;

describe.runIf(mayUseNginx)("start", () => {
  test("succeeds when the page is served, and a second start keeps the same master", async () => {
    expect(await start()).toEqual(running);
    expect(await page(fixture.site.port)).toBe("hello\n");
    const master = await fixture.site.masterPid();
    expect(await newAgent().start(fixture.site.resource, live())).toEqual(running);
    expect(await fixture.site.masterPid()).toBe(master);
    expect(await nginxOf(fixture.site.directory)).toHaveLength(3);
  });

  test("finds a running nginx without its pid file", async () => {
    await start();
    const processes = await nginxOf(fixture.site.directory);
    await rm(fixture.site.pidFile);
    expect(await start()).toEqual(running);
    expect(await nginxOf(fixture.site.directory)).toEqual(processes);
    expect(await stop()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });

  test("fails on this node only for a broken configuration, with nginx's own message", async () => {
    await fixture.site.configure({ main: "worker_proceses 2;" });
    expect(reasonOf(await start())).toMatch(
      /^not-here: .*unknown directive "worker_proceses" in .*nginx\.conf:1/,
    );
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });

  test("fails on this node only for a missing configuration, a missing binary, or an nginx in the foreground", async () => {
    await fixture.site.configure({ main: "daemon off;" });
    expect(reasonOf(await start())).toMatch(/^not-here: .*contains "daemon off": remove it/);
    await fixture.site.configure({ main: "master_process off;" });
    expect(reasonOf(await start())).toMatch(/^not-here: .*"master_process off"/);
    await rm(fixture.site.file);
    expect(reasonOf(await start())).toMatch(/^not-here: cannot read .*ENOENT/);
    const resource = { ...fixture.site.resource, parameters: { httpd: "/no/such/nginx" } };
    expect(reasonOf(await fixture.agent.start(resource, live()))).toMatch(
      /^not-here: there is no executable \/no\/such/,
    );
    expect(await fixture.agent.stop(resource, live())).toEqual(stopped);
    expect(await fixture.agent.status(resource, live())).toEqual(stopped);
    expect(await fixture.agent.validate(resource, live())).toHaveLength(1);
  });

  test("fails on this node only for an address that is not on it, which stop and status ignore", async () => {
    await fixture.site.configure({ listen: `listen 192.0.2.80:${fixture.site.port};` });
    expect(reasonOf(await start())).toMatch(/^not-here: .*192\.0\.2\.80.*Cannot assign requested address/);
    expect(await stop()).toEqual(stopped);
    expect(await status()).toEqual(stopped);
  });

  test("names another program on its port, and does not end it", async () => {
    const otherServer = createServer();
    await new Promise<void>((resolve) => otherServer.listen(fixture.site.port, "0.0.0.0", resolve));
    const reason = reasonOf(await start());
    expect(reason).toMatch(
      new RegExp(`^error: 0\\.0\\.0\\.0 port ${fixture.site.port} is held by .* \\(pid ${process.pid}\\)`),
    );
    expect(otherServer.listening).toBe(true);
    await new Promise((resolve) => otherServer.close(resolve));
    expect(await start()).toEqual(running);
  });

  test("starts although `nginx -t` has its port at that moment", async () => {
    const test = createServer();
    await new Promise<void>((resolve) => test.listen(fixture.site.port, "127.0.0.1", resolve));
    // The agent pauses only when it has seen the socket.
    const clock = new NodeClock();
    const wakeAt = clock.wakeAt.bind(clock);
    clock.wakeAt = (...wish) => (test.close(), wakeAt(...wish));
    const agent = new NginxAgent(new NodeProcesses(), new RecordingLogger(), clock);
    expect(await agent.start(fixture.site.resource, live())).toEqual(running);
  });

  test("is checked by validate, which names what would prevent nginx from starting again", async () => {
    await start();
    const problems = (): Promise<readonly string[]> => fixture.agent.validate(fixture.site.resource, live());
    expect(await problems()).toEqual([]);
    await fixture.site.configure({ listen: `listen 192.0.2.80:${fixture.site.port};` });
    expect(await problems()).toEqual([expect.stringContaining("Cannot assign requested address")]);
    const otherServer = createServer();
    const port = await freePort();
    await new Promise<void>((resolve) => otherServer.listen(port, "127.0.0.1", resolve));
    await fixture.site.configure({ listen: `listen 127.0.0.1:${port};` });
    expect(await problems()).toEqual([expect.stringContaining(`127.0.0.1 port ${port} is held by`)]);
    await stop();
    expect(await problems()).toEqual([]);
    await new Promise((resolve) => otherServer.close(resolve));
  });

  test("opens every kind of socket: wildcard, IPv6, unix, a range of ports, a host name", async () => {
    const [second, third] = [await freePort(), await freePort("::1")];
    const socket = join(fixture.site.directory, "web.sock");
    const listen = `listen ${fixture.site.port} default_server; listen [::1]:${third}; listen localhost:${second}-${second}; listen unix:${socket};`;
    await fixture.site.configure({ listen });
    expect(await start()).toEqual(running);
    expect(await page(second, "localhost")).toBe("hello\n");
    expect(await page(third, "[::1]")).toBe("hello\n");
    await orphanWorkers();
    // The killed master left its unix socket behind.
    expect(await readdir(fixture.site.directory)).toContain("web.sock");
    expect(await start()).toEqual(running);
    expect(await stop()).toEqual(stopped);
    expect(await readdir(fixture.site.directory)).not.toContain("web.sock");
  });

  test("leaves no process when it is aborted at any moment", async () => {
    for (let delayMs = 0; delayMs < 30; delayMs += 3) {
      const abort = new AbortController();
      setTimeout(() => abort.abort(), delayMs);
      const result = await fixture.agent.start(fixture.site.resource, abort.signal);
      if (result.ok) await stop();
      expect(reasonOf(result)).toMatch(/^$|^timeout: /);
      expect(await nginxOf(fixture.site.directory), `aborted after ${delayMs} ms`).toEqual([]);
    }
  });

  test("fails when the master ends at once", async () => {
    const httpd = join(fixture.site.directory, "nginx");
    const script = `#!/bin/sh\ncase "$*" in -V) nginx -V;; *-t*) exit 0;; *) exit 0;; esac\n`;
    await writeFile(httpd, script);
    await chmod(httpd, 0o755);
    const resource = { ...fixture.site.resource, parameters: { httpd } };
    expect(reasonOf(await fixture.agent.start(resource, live()))).toMatch(/^error: nginx did not start: /);
  });
});

describe.runIf(mayUseNginx)("stop", () => {
  test("ends the master and its workers, and removes the pid file", async () => {
    await start();
    expect(await stop()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
    expect(await readdir(fixture.site.directory)).not.toContain("nginx.pid");
    expect(await page(fixture.site.port)).toBeUndefined();
  });

  test("does not wait for a client that does not finish its request", async () => {
    await start();
    const client = connect(fixture.site.port, "127.0.0.1");
    client.on("error", () => {});
    await new Promise<void>((resolve) => client.once("connect", resolve));
    client.write("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n");
    expect(await stop()).toEqual(stopped);
    client.destroy();
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });

  test("kills a master that does not react, and its workers", async () => {
    await start();
    for (const pid of await nginxOf(fixture.site.directory)) process.kill(pid, "SIGSTOP");
    expect(await stop()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
    expect(await readdir(fixture.site.directory)).not.toContain("nginx.pid");
  });

  test("works with a broken or missing configuration", async () => {
    await start();
    await writeFile(fixture.site.file, "events { nonsense");
    expect(await status()).toEqual(running);
    expect(await stop()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
    await fixture.site.configure();
    await start();
    await rm(fixture.site.file);
    expect(await stop()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });

  test("does not end another nginx, nor a process that now has the old master's pid", async () => {
    const other = await openSite();
    const bystander = spawn("sleep", ["600"]);
    try {
      await fixture.agent.start(other.resource, live());
      for (const pid of [await other.masterPid(), bystander.pid]) {
        await writeFile(fixture.site.pidFile, `${pid}\n`);
        expect(await status()).toEqual(stopped);
        expect(await stop()).toEqual(stopped);
        expect(await start()).toEqual(running);
        expect(await stop()).toEqual(stopped);
      }
      expect(await page(other.port)).toBe("hello\n");
      expect(bystander.exitCode ?? bystander.signalCode).toBeNull();
    } finally {
      bystander.kill("SIGKILL");
      await other.close();
    }
  });
});

describe.runIf(mayUseNginx)("status", () => {
  test("is running although an edited configuration has not been loaded yet", async () => {
    await start();
    await fixture.site.configure({ listen: `listen 127.0.0.1:${await freePort()};` });
    expect(await status()).toEqual(running);
    expect(await stop()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });
});
