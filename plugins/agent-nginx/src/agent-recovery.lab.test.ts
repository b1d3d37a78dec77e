// Tests an nginx whose master was killed, and that processes of another nginx are ignored.
import { writeFile } from "node:fs/promises";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { describe, expect, test } from "vitest";
import {
  nginxFixture,
  failedBecause,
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
const { start, stop, status, orphanWorkers } = fixture;

describe.runIf(mayUseNginx)("after kill -9 of the master", () => {
  test("status is failed with the reason, and stop ends the workers", async () => {
    await start();
    const orphans = await orphanWorkers();
    expect(orphans).toHaveLength(2);
    expect(await status()).toEqual(failedBecause(`its workers ${orphans.join(", ")} hold its sockets`));
    expect(await stop()).toEqual(stopped);
    expect(await nginxOf(fixture.site.directory)).toEqual([]);
  });

  test("start ends the old workers and serves again", async () => {
    await start();
    const orphans = await orphanWorkers();
    expect(await start()).toEqual(running);
    const now = await nginxOf(fixture.site.directory);
    expect(now).toHaveLength(3);
    expect(now.filter((pid) => orphans.includes(pid))).toEqual([]);
    expect(await page(fixture.site.port)).toBe("hello\n");
  });

  test("workers of another nginx on the same port are not ended", async () => {
    const other = await openSite();
    try {
      await other.configure({ listen: `listen 127.0.0.1:${fixture.site.port};` });
      await fixture.agent.start(other.resource, live());
      expect(await status()).toEqual(stopped);
      expect(await stop()).toEqual(stopped);
      expect(reasonOf(await start())).toMatch(/^error: 127\.0\.0\.1 port \d+ is held by nginx: /);
      expect(await page(fixture.site.port)).toBe("hello\n");
    } finally {
      await other.close();
    }
  });
});

// Creating a network namespace requires root. CI must have it; a developer's machine may lack it.
const mayUnshare = process.getuid?.() === 0 || process.env["CI"] === "true";

describe.runIf(mayUnshare && mayUseNginx)("in another network namespace", () => {
  test("an nginx with the same files is ignored, is not stopped, and does not prevent a start", async () => {
    await fixture.site.configure({ listen: `listen ${fixture.site.port};` });
    const launch = await new NodeProcesses().run(
      { command: "unshare", args: ["--net", "nginx", "-c", fixture.site.file], timeoutMs: 10_000 },
      live(),
    );
    expect(launch).toMatchObject({ exitCode: 0 });
    const elsewhere = await nginxOf(fixture.site.directory);
    expect(elsewhere.length).toBeGreaterThan(0);
    expect(await status()).toEqual(stopped);
    expect(await stop()).toEqual(stopped);
    expect(await start()).toEqual(running);
    expect(await page(fixture.site.port)).toBe("hello\n");
    expect(await stop()).toEqual(stopped);
    expect(await page(fixture.site.port)).toBeUndefined();
    expect(await nginxOf(fixture.site.directory)).toEqual(expect.arrayContaining(elsewhere));
  });
});

test.runIf(mayUseNginx)("workers that hold only a socket of UDP are found without their master", async () => {
  const { directory, file, pidFile, port } = fixture.site;
  await writeFile(
    file,
    `load_module /usr/lib/nginx/modules/ngx_stream_module.so; pid ${pidFile}; error_log ${directory}/error.log;
    worker_processes 2; events {} stream { server { listen 127.0.0.1:${port} udp; return hello; } }`,
  );
  expect([await start(), await status()]).toEqual([running, running]);
  await orphanWorkers();
  expect(await status()).toEqual(failedBecause("hold its sockets"));
  expect(await stop()).toEqual(stopped);
  expect(await nginxOf(fixture.site.directory)).toEqual([]);
});
