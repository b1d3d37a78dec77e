// Runs the agent with the real HAProxy on the loopback interface: the contract, reloads by an operator, faults, and a drain under load.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { Agent, createServer, get, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import type { ResourceSpec } from "@systole/sdk";
import { everyProcess, SystemdUnits } from "@systole/sdk/node";
import { contractFor, RecordingLogger, runCase } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { Control } from "./control.js";
import { HaproxyAgent } from "./haproxy-agent.js";
import { proxyOf } from "./proxy.js";
import { type Running, survey } from "./survey.js";

const BINARY = "/usr/sbin/haproxy";
const RUNNING = expect.objectContaining({ ok: true, state: "running" });
const { signal } = new AbortController();

let [directory, config, pidFile, port] = ["", "", "", 0];
let backend: Server;
let log: RecordingLogger;
let agent: HaproxyAgent;
let resource: ResourceSpec;

async function listening(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

function configure(text: string): Promise<void> {
  const lines = [
    `global\n maxconn 500\n nbthread 1\n daemon\n stats socket ${directory}/run/admin.sock level admin`,
    "defaults\n mode http\n timeout connect 5s\n timeout client 30s\n timeout server 30s",
    `listen web\n bind 127.0.0.1:${port}\n server one 127.0.0.1:${(backend.address() as AddressInfo).port}`,
    ` http-request return status 200 content-type text/plain string ${text} if { path / }\n`,
  ];
  return writeFile(config, lines.join("\n"));
}

function page(path = "/", kept: Agent | false = false): Promise<string> {
  return new Promise((resolve) => {
    get({ host: "127.0.0.1", port, path, agent: kept }, (response) => {
      let body = "";
      response.on("data", (chunk) => (body += String(chunk)));
      response.on("close", () => resolve(response.complete ? body : "cut"));
    }).on("error", (error) => resolve(error.message));
  });
}

const newAgent = (clock = new NodeClock()) =>
  new HaproxyAgent(new NodeProcesses(), log, clock, join(directory, "default"));
const processes = () => everyProcess((args) => args[0] === BINARY && args.includes(config));
/** HAProxy empties the file at each reload, and writes the number later. */
const pid = (): Promise<number> =>
  vi.waitUntil(async () => Number(await readFile(pidFile, "utf8").catch(() => "")), { timeout: 30_000 });
const asInitScript = (...more: string[]) =>
  promisify(execFile)(BINARY, ["-f", config, "-D", "-p", pidFile, ...more]);

async function signalAll(name: NodeJS.Signals): Promise<void> {
  // Workers first: they end by themselves without their master.
  for (const one of (await processes()).toReversed()) process.kill(one.pid, name);
}

describe.runIf(existsSync(BINARY))("HAProxy", () => {
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "systole-haproxy-"));
    [config, pidFile] = [join(directory, "haproxy.cfg"), join(directory, "pid")];
    backend = createServer((request, response) => {
      response.write("a");
      setTimeout(() => response.end("b"), request.url === "/slow" ? 1800 : 0);
    });
    await listening(backend);
    const spare = createServer();
    port = await listening(spare);
    spare.close();
    await configure("one");
    await writeFile(join(directory, "default"), `# Defaults\nCONFIG="${config}"\nPIDFILE=${pidFile}\n`);
    log = new RecordingLogger();
    agent = newAgent();
    resource = { name: "haproxy", args: [], parameters: {} };
  });

  afterEach(async () => {
    await agent.stop(resource, signal);
    backend.close().closeAllConnections();
    await rm(directory, { recursive: true });
  });

  const contract = contractFor("resource-agent");
  test.each(contract.cases)("keeps the contract: $id", async (contractCase) => {
    const result = await runCase(contract, contractCase, {
      open: () => ({
        agent,
        resource,
        broken: { name: "broken", args: [join(directory, "missing.cfg")], parameters: {} },
        spoil: () => writeFile(config, "nonsense\n").then(() => config),
        crash: () => signalAll("SIGKILL"),
        probe: async () => (await page()) === "one",
      }),
    });
    expect(JSON.stringify(result)).not.toContain('"outcome":"failed"');
  });

  test("is refused in its own words, also for a file in a further directory", async () => {
    await mkdir(join(directory, "conf.d"));
    await writeFile(join(directory, "conf.d/more.cfg"), "backend more\n nonsense\n");
    const broken = { ...resource, parameters: { extraopts: `-f ${directory}/conf.d` } };
    const reason = expect.stringContaining("more.cfg:2] : unknown keyword 'nonsense'");
    expect(await agent.validate(broken, signal)).toEqual([reason]);
    expect(await agent.start(broken, signal)).toEqual({ ok: false, kind: "not-here", reason });
    expect(await agent.validate({ ...resource, args: ["a.cfg", "warm=true"] }, signal)).toHaveLength(2);
  });

  test("runs during reloads of each kind, and a stop ends the old workers too", async () => {
    await agent.start(resource, signal);
    const reloads = (async () => {
      for (let round = 0; round < 3; round += 1) {
        void page("/slow");
        await once(backend, "request");
        const before = (await processes()).map((one) => one.pid);
        await expect
          .poll(async () => {
            // A master that is still loading ignores the signal.
            process.kill(await pid(), "SIGUSR2");
            return (await processes()).some((one) => !before.includes(one.pid));
          })
          .toBe(true);
      }
      for (let round = 0; round < 5; round += 1) await asInitScript("-sf", String(await pid()));
      return "done";
    })();
    do expect(await agent.status(resource, signal)).toEqual(RUNNING);
    while ((await Promise.race([reloads, "busy"])) === "busy");
    await agent.stop(resource, signal);
    expect(await processes()).toEqual([]);
    expect((await readdir(directory)).filter((name) => name.startsWith("pid"))).toEqual([]);
  });

  test("a reload that cannot open a new port is refused, and the next one succeeds", async () => {
    await agent.start(resource, signal);
    await configure("two");
    await writeFile(config, `listen more\n bind 127.0.0.1:${(backend.address() as AddressInfo).port}\n`, {
      flag: "a",
    });
    const reason = expect.stringContaining("kept its old configuration");
    expect([await agent.reload(resource, signal), await page()]).toMatchObject([
      { ok: false, reason },
      "one",
    ]);
    await configure("three");
    expect([await agent.reload(resource, signal), await page()]).toEqual([RUNNING, "three"]);
  });

  test("has not failed while each look finds another state", async () => {
    await agent.start(resource, signal);
    const [master, clock] = [await pid(), new NodeClock()];
    process.kill(master, "SIGSTOP");
    await expect.poll(async () => (await processes()).some(({ frozen }) => frozen)).toBe(true);
    let looks = 0;
    vi.spyOn(clock, "wakeAt").mockImplementation((atMs, wake) => {
      writeFileSync(pidFile, (looks += 1) % 2 === 0 ? `${master}` : "");
      if (looks === 6) process.kill(master, "SIGCONT");
      return NodeClock.prototype.wakeAt.call(clock, atMs, wake);
    });
    expect(await newAgent(clock).status(resource, signal)).toEqual(RUNNING);
  });

  test("has failed when it is frozen, and a start replaces it", async () => {
    await agent.start(resource, signal);
    await signalAll("SIGSTOP");
    await expect.poll(async () => (await processes()).every(({ frozen }) => frozen)).toBe(true);
    expect(await agent.status(resource, signal)).toMatchObject({
      reason: expect.stringContaining("SIGSTOP"),
    });
    process.kill(await pid(), "SIGKILL");
    expect(await agent.status(resource, signal)).toMatchObject({ state: "failed" });
    expect(await agent.start(resource, signal)).toEqual(RUNNING);
    expect([await page(), (await processes()).length]).toEqual(["one", 2]);
  });

  test("as a warm standby loads copied files at once, and fails if it cannot", async () => {
    const standBy = () => agent.warm(resource, signal, { handover: true, standby: true });
    await standBy();
    await configure("two");
    await agent.reload(resource, signal);
    await expect.poll(() => page()).toBe("two");
    await configure("three words");
    expect(await agent.reload(resource, signal)).toMatchObject({ ok: true });
    expect(await standBy()).toMatchObject({ ok: false });
  });

  test.each([
    ["a takeover", () => agent.start(resource, signal)],
    ["a takeover by the next daemon", () => newAgent().start(resource, signal)],
    ["a switchover", () => agent.warm(resource, signal, { handover: true })],
  ])("forgets at %s which servers it could not reach as a warm standby", async (_, takeOver) => {
    const { port: backendPort } = backend.address() as AddressInfo;
    await writeFile(config, (await readFile(config, "utf8")).replace(/server one \S+/, "$& check inter 1h"));
    backend.close();
    await agent.warm(resource, signal, { handover: true, standby: true });
    await expect.poll(() => page("/app")).toContain("No server is available");
    await once(backend.listen(backendPort, "127.0.0.1"), "listening");
    expect(await page("/app")).toContain("No server is available");
    await takeOver();
    await expect.poll(() => page("/app")).toBe("ab");
  });

  test("loads a changed configuration only on request, and only a valid one", async () => {
    await agent.start(resource, signal);
    await configure("two");
    await agent.status(resource, signal);
    expect(await page()).toBe("one");
    expect(await agent.reload(resource, signal)).toEqual(RUNNING);
    await expect.poll(() => page()).toBe("two");
    const eager = { ...resource, parameters: { reload: "on-change" } };
    for (const text of ["two", "three words", "four"]) {
      await configure(text);
      expect(await agent.status(eager, signal)).toEqual(RUNNING);
    }
    await expect.poll(() => page()).toBe("four");
    const events = ["haproxy.configuration-changed", "haproxy.reload-refused", "haproxy.reloaded"];
    expect(log.entries.map(({ event }) => event)).toEqual(events);
  });

  test.each(["the agent", "an init script"])(
    "started by %s is outdated until it loads a change",
    async (starter) => {
      await mkdir(join(directory, "run"));
      expect(await agent.isOutdated(resource, signal)).toBe(false);
      await (starter === "the agent" ? agent.start(resource, signal) : asInitScript());
      await expect.poll(() => page()).toBe("one");
      // Longer than the unit of a process's start time.
      await sleep(50);
      await configure("two");
      expect(await agent.status(resource, signal)).toEqual(RUNNING);
      expect(await agent.isOutdated(resource, signal)).toBe(true);
      expect(await agent.reload(resource, signal)).toEqual(RUNNING);
      await expect.poll(() => page()).toBe("two");
      expect(await agent.isOutdated(resource, signal)).toBe(false);
    },
  );

  test.each(["the agent", "an init script"])(
    "started by %s ends busy connections between requests, and lets a download finish",
    async (starter) => {
      await mkdir(join(directory, "run"));
      if (starter === "an init script") await asInitScript();
      expect(await agent.start(resource, signal)).toEqual(RUNNING);
      const old = await pid();
      const download = page("/slow");
      const kept = new Agent({ keepAlive: true });
      const answers = new Set<string>();
      const load = { goesOn: true };
      const clients = Array.from({ length: 50 }, async () => {
        while (load.goesOn) answers.add(await page("/", kept));
      });
      await agent.warm(resource, signal, { handover: true });
      expect(await agent.drain(resource, signal)).toEqual(RUNNING);
      expect(await download).toBe("ab");
      await expect.poll(async () => (await processes()).map((one) => one.pid)).not.toContain(old);
      load.goesOn = false;
      await Promise.all(clients);
      kept.destroy();
      expect([...answers]).toEqual(["one"]);
    },
  );

  test("leaves no connection to its command socket open after a renewal that was aborted", async () => {
    const pipes = () => process.getActiveResourcesInfo().filter((kind) => kind === "PipeWrap").length;
    const before = pipes();
    expect(await agent.start(resource, signal)).toEqual(RUNNING);
    const proxy = await proxyOf(resource, { command: [], environment: {} }, join(directory, "default"));
    const [programs, clock] = [new NodeProcesses(), new NodeClock()];
    const control = new Control(programs, clock, new SystemdUnits(programs, clock, log));
    const renewal = control.renew(proxy, (await survey(proxy)) as Running, true, AbortSignal.abort());
    await expect(renewal).rejects.toMatchObject({ name: "AbortError" });
    await expect.poll(pipes).toBeLessThanOrEqual(before);
  });
});
