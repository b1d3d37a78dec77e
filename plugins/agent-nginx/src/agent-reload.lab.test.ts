// Tests that a changed configuration is noticed, and loaded only if the resource requires it and nginx accepts it.
import { mkdir, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { describe, expect, test } from "vitest";
import {
  nginxFixture,
  freePort,
  live,
  mayUseNginx,
  nginxOf,
  page,
  running,
  stopped,
} from "./testing/nginx-site.js";

const fixture = nginxFixture(new NodeProcesses(), new NodeClock());
const { start, stop, status } = fixture;
const ON_CHANGE = { reload: "on-change" };

/** Writes the text of the page into an included file. */
async function writePage(text: string): Promise<void> {
  await mkdir(join(fixture.site.directory, "conf.d"), { recursive: true });
  await writeFile(join(fixture.site.directory, "conf.d", "page.conf"), `return 200 ${text};`);
}

async function startWithPage(text: string): Promise<void> {
  await writePage(text);
  await fixture.site.configure({ server: "include conf.d/*.conf;" });
  expect(await start()).toEqual(running);
  expect(await page(fixture.site.port)).toBe(text);
}

describe.runIf(mayUseNginx)("a configuration that changed on disk", () => {
  test("is reported once, and not loaded without reload=on-change", async () => {
    await startWithPage("one");
    expect(await status()).toEqual(running);
    expect(fixture.log.of("nginx.configuration-changed")).toHaveLength(0);
    await writePage("two");
    for (let round = 0; round < 3; round += 1) expect(await status()).toEqual(running);
    expect(fixture.log.of("nginx.configuration-changed")).toHaveLength(1);
    expect(await page(fixture.site.port)).toBe("one");
  });

  test("makes nginx outdated until it is loaded, or changed back", async () => {
    const isOutdated = () => fixture.newAgent().isOutdated(fixture.resource(), live());
    await startWithPage("one");
    expect(await isOutdated()).toBe(false);
    // Longer than the unit of a process's start time.
    await sleep(50);
    await writePage("two");
    expect(await isOutdated()).toBe(true);
    await writePage("one");
    expect(await isOutdated()).toBe(false);
    await writePage("three");
    process.kill(await fixture.site.masterPid(), "SIGHUP");
    await expect.poll(isOutdated).toBe(false);
  });

  test("is loaded with reload=on-change, by the same master", async () => {
    await startWithPage("one");
    const master = await fixture.site.masterPid();
    await writePage("two");
    expect(await status(ON_CHANGE)).toEqual(running);
    expect(await page(fixture.site.port)).toBe("two");
    expect(await fixture.site.masterPid()).toBe(master);
    expect(await status(ON_CHANGE)).toEqual(running);
    expect(fixture.log.of("nginx.reloaded")).toHaveLength(1);
  });

  test("is noticed after a restart of the daemon", async () => {
    await startWithPage("one");
    await writePage("two");
    expect(await fixture.newAgent().status(fixture.resource(ON_CHANGE), live())).toEqual(running);
    expect(await page(fixture.site.port)).toBe("two");
    expect(fixture.log.of("nginx.reloaded")).toHaveLength(1);
  });

  test("includes files that the configuration names, such as certificates", async () => {
    await fixture.site.configure({ http: "ssl_password_file passwords;" });
    await writeFile(join(fixture.site.directory, "passwords"), "one\n");
    await start();
    await writeFile(join(fixture.site.directory, "passwords"), "two\n");
    await status();
    expect(fixture.log.of("nginx.configuration-changed")).toHaveLength(1);
  });

  test("is reported with nginx's message and not loaded while it is broken, and loaded when it is repaired", async () => {
    await startWithPage("one");
    const processes = await nginxOf(fixture.site.directory);
    await writePage("two; nonsense on");
    for (let round = 0; round < 3; round += 1) expect(await status(ON_CHANGE)).toEqual(running);
    expect(fixture.log.of("nginx.reload-refused")).toHaveLength(1);
    expect(fixture.warnings()).toMatch(/unknown directive \\"nonsense\\" in .*page\.conf:1/);
    expect(await page(fixture.site.port)).toBe("one");
    expect(await nginxOf(fixture.site.directory)).toEqual(expect.arrayContaining([...processes]));
    await writePage("three");
    expect(await status(ON_CHANGE)).toEqual(running);
    expect(await page(fixture.site.port)).toBe("three");
  });

  test("is refused if nginx would run in the foreground", async () => {
    await startWithPage("one");
    await fixture.site.configure({ main: "daemon off;" });
    expect(await status(ON_CHANGE)).toEqual(running);
    expect(fixture.warnings()).toMatch(/nginx\.reload-refused .*daemon off/);
    expect(await page(fixture.site.port)).toBe("one");
  });

  test("is refused if nginx cannot open its sockets", async () => {
    await startWithPage("one");
    const taken = await freePort();
    const otherServer = createServer();
    await new Promise<void>((resolve) => otherServer.listen(taken, "127.0.0.1", resolve));
    try {
      await fixture.site.configure({
        listen: `listen 127.0.0.1:${fixture.site.port}; listen 127.0.0.1:${taken};`,
        server: "return 200 two;",
      });
      expect(await status(ON_CHANGE)).toEqual(running);
      expect(fixture.warnings()).toMatch(/nginx\.reload-refused .*see its error log/);
      expect(await page(fixture.site.port)).toBe("one");
    } finally {
      await new Promise((resolve) => otherServer.close(resolve));
    }
    expect(await stop()).toEqual(stopped);
  });
});
