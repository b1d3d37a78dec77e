// Runs real shell scripts, correct and faulty ones, through the agents heartbeat and lsb.
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import type { Logger, ResourceSpec } from "@systole/sdk";
import { contractFor, runCase } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ScriptAgent, scriptEnvironment } from "./script-agent.js";
import { heartbeatConvention, lsbConvention } from "./status-rule.js";

const live = (): AbortSignal => new AbortController().signal;
const quiet: Logger = { debug() {}, info() {}, warn() {}, error() {}, child: () => quiet };
const spec = (...args: string[]): ResourceSpec => ({ name: args.join("::"), args, parameters: {} });

let directory = "";
let agent: ScriptAgent;
let initAgent: ScriptAgent;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "systole-scripts-"));
  const environment = scriptEnvironment({
    resourceDirectory: join(directory, "resource.d"),
    initDirectory: directory,
    environment: { STATE: join(directory, "state"), HA_CURHOST: "master\n; reboot", HA_LOGD: "yes" },
  });
  const processes = new NodeProcesses();
  agent = new ScriptAgent(directory, heartbeatConvention, environment, processes, quiet);
  initAgent = new ScriptAgent(directory, lsbConvention, environment, processes, quiet);
});
afterEach(() => rm(directory, { recursive: true, force: true }));

async function script(name: string, body: string): Promise<ResourceSpec> {
  await writeFile(join(directory, name), `#!/bin/sh\nfor action; do :; done\n${body}\n`, { mode: 0o755 });
  return spec(name);
}

/** The script of a service that runs while a file exists. Appends its arguments to `state.calls`. */
const correctScript = `echo "$@" >> "$STATE.calls"
case $action in
  start) touch "$STATE" ;;
  stop) rm -f "$STATE" ;;
  status) if [ -e "$STATE" ]; then echo running; else echo not running; fi ;;
esac`;

/** The same service, whose `status` prints nothing and answers with LSB's exit codes. */
const silentScript = `case $action in
  start) touch "$STATE" ;;
  stop) rm -f "$STATE" ;;
  status) [ -e "$STATE" ] || exit 3 ;;
esac`;

const callsOf = async (): Promise<string[]> =>
  (await readFile(join(directory, "state.calls"), "utf8")).trim().split("\n");
const exists = async (name: string): Promise<boolean> => (await readdir(directory)).includes(name);

describe.each([
  ["heartbeat", correctScript],
  ["lsb", correctScript],
  ["lsb", silentScript],
] as const)("the contract for resource agents, class %s", (kind, body) => {
  const contract = contractFor("resource-agent");

  test.each(contract.cases)("$id: $name", async (contractCase) => {
    const resource = await script("service", body);
    const result = await runCase(contract, contractCase, {
      open: () => ({
        agent: kind === "lsb" ? initAgent : agent,
        resource,
        broken: spec("no-such-script"),
        crash: () => rm(join(directory, "state")),
        probe: () => exists("state"),
      }),
    });
    // Scripts cannot announce, warm up, find the group on other nodes, or promote, and have no backend.
    const needs = [contractCase.needs ?? []].flat();
    const isUnsupported = [
      "announce",
      "warm",
      "handover",
      "elsewhere",
      "promotable",
      "reloaded",
      "spoil",
      "obstruct",
      "mend",
    ].some((need) => needs.includes(need));
    expect(result).toMatchObject({ outcome: isUnsupported ? "not-applicable" : "passed" });
  });
});

describe("a correct script", () => {
  test("gets its arguments before the action, and is started only when it is stopped", async () => {
    await script("Filesystem", correctScript);
    const resource = spec("Filesystem", "/dev/sda1", "/data dir", "$HOME");
    await agent.start(resource, live());
    await agent.start(resource, live());
    await agent.stop(resource, live());
    const args = "/dev/sda1 /data dir $HOME";
    expect(await callsOf()).toEqual(
      ["status", "start", "status", "status", "stop", "status"].map((action) => `${args} ${action}`),
    );
  });

  test("gets heartbeat's variables without control characters, and variables of the configuration replace defaults", async () => {
    const resource = await script("env", `env > "$STATE"; echo running`);
    await agent.status(resource, live());
    const lines = (await readFile(join(directory, "state"), "utf8")).split("\n");
    expect(lines).toEqual(
      expect.arrayContaining([
        `HA_DIR=${directory}`,
        `HA_FUNCS=${directory}/shellfuncs`,
        `HA_RESOURCEDIR=${directory}/resource.d`,
        "OCF_ROOT=/usr/lib/ocf",
        "HA_CURHOST=master; reboot",
        "HA_LOGD=yes",
      ]),
    );
  });

  test("may be a symbolic link, and needs no interpreter line", async () => {
    await script("real", correctScript);
    await symlink(join(directory, "real"), join(directory, "link"));
    await writeFile(join(directory, "bare"), "echo running\n", { mode: 0o755 });
    expect(await agent.start(spec("link"), live())).toEqual({ ok: true, state: "running" });
    expect(await agent.status(spec("bare"), live())).toEqual({ ok: true, state: "running" });
  });
});

describe("a faulty script", () => {
  test("has failed when start exits non-zero, with the last lines of its output as the reason", async () => {
    const resource = await script(
      "bad",
      `[ $action = start ] && { seq 1 100; echo no disk >&2; exit 5; }; true`,
    );
    expect(await agent.start(resource, live())).toEqual({
      ok: false,
      kind: "error",
      reason: "bad start exited with 5: 97 | 98 | 99 | 100 | no disk",
    });
  });

  test("has failed when start exits with 0 but the service stays down", async () => {
    const resource = await script(
      "redis",
      `[ $action = status ] && { echo "redis is not running"; exit 3; }; true`,
    );
    const impatientAgent = new ScriptAgent(directory, lsbConvention, {}, new NodeProcesses(), quiet, 300);
    expect(await impatientAgent.start(resource, live())).toEqual({
      ok: false,
      kind: "error",
      reason:
        "redis start exited with 0, but the service does not run: status exited with 3: redis is not running",
    });
  });

  test("may return before its service has started or stopped", async () => {
    const resource = await script(
      "slow",
      `case $action in
  start) (sleep 0.5; touch "$STATE") > /dev/null 2>&1 & ;;
  stop) (sleep 0.5; rm "$STATE") > /dev/null 2>&1 & ;;
  status) if [ -e "$STATE" ]; then echo running; else echo not running; fi ;;
esac`,
    );
    expect(await agent.start(resource, live())).toEqual({ ok: true, state: "running" });
    expect(await exists("state")).toBe(true);
    expect(await agent.stop(resource, live())).toEqual({ ok: true, state: "stopped" });
    expect(await exists("state")).toBe(false);
  });

  test("has failed when a signal ends its start", async () => {
    const resource = await script("dies", `[ $action = start ] && kill -9 $$; true`);
    const result = await agent.start(resource, live());
    expect(result).toMatchObject({ kind: "error", reason: "dies start was ended by SIGKILL" });
  });

  test("has stopped although stop exits non-zero, when status reports stopped", async () => {
    const stopped = await script("grumbles", `[ $action = status ] && echo not running; exit 1`);
    expect(await agent.stop(stopped, live())).toEqual({ ok: true, state: "stopped" });
    const running = await script("stuck", `[ $action = status ] && echo running || echo busy; exit 1`);
    expect(await agent.stop(running, live())).toEqual({
      ok: false,
      kind: "error",
      reason: "stuck stop exited with 1: busy",
    });
  });

  test("is started when status reports a dead service with a pid file", async () => {
    const resource = await script(
      "dead",
      `case $action in status) exit 1;; start) echo up > "$STATE";; esac`,
    );
    expect(await initAgent.status(resource, live())).toMatchObject({ ok: true, state: "failed" });
    expect(await initAgent.start(resource, live())).toEqual({ ok: true, state: "running" });
    expect(await exists("state")).toBe(true);
  });

  test("whose status fails once, as during a reload, still runs; a lasting failure has the script's words", async () => {
    const resource = await script(
      "proxy",
      `if rm "$STATE.reload" 2>/dev/null || [ -e "$STATE" ]; then echo no such pid; exit 1; fi; echo running`,
    );
    await initAgent.start(resource, live());
    await writeFile(join(directory, "state.reload"), "");
    expect(await initAgent.status(resource, live())).toEqual({ ok: true, state: "running" });
    await writeFile(join(directory, "state"), "");
    const reason = "proxy status exited with 1: no such pid";
    expect(await initAgent.status(resource, live())).toEqual({ ok: true, state: "failed", reason });
  });

  test("whose status always reports running is taken for running, and for stopped when stop exits with 0", async () => {
    const resource = await script(
      "liar",
      `echo $action >> "$STATE.calls"; [ $action = status ] && echo OK; true`,
    );
    expect(await agent.start(resource, live())).toEqual({ ok: true, state: "running" });
    expect(await agent.stop(resource, live())).toEqual({ ok: true, state: "stopped" });
    expect(await callsOf()).toEqual(["status", "stop"]);
  });

  test("may print a megabyte, of which the end is read", async () => {
    const resource = await script(
      "chatty",
      `yes talk | head -c 1048576; [ $action = status ] && echo not running; exit 1`,
    );
    expect(await agent.status(resource, live())).toEqual({ ok: true, state: "stopped" });
    const result = await agent.start(resource, live());
    expect(result).toMatchObject({ kind: "error", reason: expect.stringContaining("talk | talk") });
    expect(JSON.stringify(result).length).toBeLessThan(2000);
  });
});

describe("a script that hangs", () => {
  const hanging = `[ $action = status ] && { echo not running; exit; }
trap '' TERM; (sleep 987 & echo $! >> "$STATE.pids"; wait) & sleep 987 & echo $! >> "$STATE.pids"; touch "$STATE"; wait`;

  async function untilHanging(): Promise<number[]> {
    for (;;) {
      const pids = await readFile(join(directory, "state.pids"), "utf8").catch(() => "");
      if (pids.split("\n").length === 3 && (await exists("state")))
        return pids.trim().split("\n").map(Number);
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }
  const isAlive = async (pid: number): Promise<boolean> =>
    !/^$|\) Z/.test(await readFile(`/proc/${pid}/stat`, "utf8").catch(() => ""));

  test.each(["start", "stop"] as const)(
    "is ended with all its processes when %s is aborted",
    async (action) => {
      const resource = await script("hangs", hanging);
      const abort = new AbortController();
      const operation = agent[action](resource, abort.signal);
      const pids = await untilHanging();
      abort.abort();
      expect(await operation).toMatchObject({
        ok: false,
        kind: "timeout",
        reason: expect.stringContaining("hangs"),
      });
      expect(await Promise.all(pids.map(isAlive))).toEqual([false, false]);
    },
  );

  test("has ended although its daemon keeps the output open", async () => {
    const body = `[ $action = start ] || exit 0; sleep 987 & echo $! > "$STATE"`;
    const resource = await script("daemon", body);
    expect(await agent.start(resource, live())).toEqual({ ok: true, state: "running" });
    const pid = Number(await readFile(join(directory, "state"), "utf8"));
    expect(await isAlive(pid)).toBe(true);
    process.kill(pid, "SIGKILL");
  });
});

describe("a script that cannot be run on this node", () => {
  const refusal = async (resource: ResourceSpec): Promise<string> => {
    const answers = await Promise.all([
      agent.start(resource, live()),
      agent.stop(resource, live()),
      agent.status(resource, live()),
    ]);
    const [problem] = await agent.validate(resource, live());
    expect(answers).toEqual(answers.map(() => ({ ok: false, kind: "not-here", reason: problem })));
    return problem ?? "";
  };

  test("is not executable, is a directory, or is missing", async () => {
    await script("plain", "echo running");
    await chmod(join(directory, "plain"), 0o644);
    await mkdir(join(directory, "folder"));
    expect(await refusal(spec("plain"))).toBe(
      `${directory}/plain is not executable: run \`chmod +x ${directory}/plain\``,
    );
    expect(await refusal(spec("folder"))).toBe(`${directory}/folder is not a regular file`);
    expect(await refusal(spec("gone"))).toBe(`there is no script ${directory}/gone`);
  });

  test.each(["../etc/passwd", "/bin/sh", "a/b", "..", ".", "a..b", "x\0y"])(
    "is refused because of its name %j",
    async (name) => {
      expect(await refusal(spec(name))).toContain("is not a script name");
    },
  );

  test("has no name", async () => {
    expect(await refusal(spec())).toBe("the resource names no script");
    expect(await refusal(spec(""))).toBe("the resource names no script");
  });

  test("has an interpreter that is not installed", async () => {
    await writeFile(join(directory, "alien"), "#!/no/such/python\n", { mode: 0o755 });
    const result = await agent.start(spec("alien"), live());
    expect(result).toMatchObject({ kind: "not-here", reason: expect.stringContaining("ENOENT") });
  });
});
