// Programs end when they should, with all their processes after a timeout, and without affecting others.
import { EventEmitter } from "node:events";
import { chmod, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import type { ProcessResult } from "../ports/index.js";
import { NodeProcesses } from "./node-processes.js";

const processes = new NodeProcesses();
const never = new AbortController().signal;
let directory = "";

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "systole-processes-"));
});
afterAll(() => rm(directory, { recursive: true, force: true }));

const shell = (
  script: string,
  options: object = {},
  signal = new AbortController().signal,
): Promise<ProcessResult> =>
  processes.run({ command: "sh", args: ["-c", script], timeoutMs: 15_000, ...options }, signal);

/** Processes whose command line contains `marker`. */
async function alive(marker: string): Promise<string[]> {
  const found: string[] = [];
  for (const pid of await readdir("/proc")) {
    if (!/^\d+$/.test(pid) || pid === String(process.pid)) continue;
    const line = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
    if (line.includes(marker)) found.push(`${pid} ${line.replaceAll("\0", " ")}`);
  }
  return found;
}

/** A `sleep` with a unique argument, by which it can be found. */
let sleeps = 0;
const uniqueSleep = (): string => `4${process.pid}.${(sleeps += 1)}1`;

async function zombiesOfOurs(): Promise<string[]> {
  const found: string[] = [];
  for (const pid of await readdir("/proc")) {
    const status = /^\d+$/.test(pid) ? await readFile(`/proc/${pid}/stat`, "utf8").catch(() => "") : "";
    const [state, parent] = status.slice(status.lastIndexOf(")") + 2).split(" ");
    if (state === "Z" && parent === String(process.pid)) found.push(pid);
  }
  return found;
}

describe("a program that ends by itself", () => {
  test("can read its input, or ignore it", async () => {
    expect(await shell("cat", { input: "action=off\npassword=x\n" })).toMatchObject({
      exitCode: 0,
      stdout: "action=off\npassword=x\n",
    });
    expect(await shell("exec 0<&-; exit 4", { input: "x".repeat(1_000_000) })).toMatchObject({ exitCode: 4 });
  });

  test("is ended in time even if it does not read its input", async () => {
    const result = await shell("sleep 60", { input: "x".repeat(1_000_000), timeoutMs: 50, killGraceMs: 50 });
    expect(result.timedOut).toBe(true);
  });

  test("returns its exit code and both outputs", async () => {
    const result = await shell("cat; echo out; echo err >&2; exit 3");
    expect(result).toMatchObject({
      exitCode: 3,
      signal: null,
      stdout: "out\n",
      stderr: "err\n",
      timedOut: false,
    });
  });

  test("distinguishes a signal from an exit code", async () => {
    expect(await shell("kill -9 $$")).toMatchObject({ exitCode: null, signal: "SIGKILL", timedOut: false });
  });

  test("gets its arguments unchanged, without a shell", async () => {
    const args = ["%s\n", "a b", "$HOME", "*", ""];
    const result = await processes.run({ command: "printf", args, timeoutMs: 15_000 }, never);
    expect(result.stdout).toBe("a b\n$HOME\n*\n\n");
  });

  test("gets a minimal environment with the sbin directories", async () => {
    process.env["SYSTOLE_SECRET"] = "do not pass on";
    const result = await shell("env; pwd", { env: { HA_DIR: "/etc/ha.d" } });
    delete process.env["SYSTOLE_SECRET"];
    const names = result.stdout
      .match(/^[A-Z_a-z]+(?==)/gm)
      ?.filter((name) => !["PWD", "_", "SHLVL"].includes(name));
    expect(names?.toSorted()).toEqual(["HA_DIR", "HOME", "LANG", "PATH"]);
    expect(result.stdout).toMatch(/^PATH=.*\/usr\/sbin:.*\/sbin/m);
    expect(result.stdout).toMatch(/^\/$/m);
  });

  test("returns everything that was written before the exit, with the middle removed beyond the limit", async () => {
    const line = "0123456789abcde\n";
    const script = `echo first; i=0; while [ $i -lt 65536 ]; do echo 0123456789abcde; i=$((i+1)); done; echo last`;
    const whole = await shell(script, { maxOutputBytes: 2_000_000 });
    expect(whole.stdout).toBe(`first\n${line.repeat(65_536)}last\n`);
    const cut = await shell(script, { maxOutputBytes: 64 });
    expect(cut.stdout).toMatch(/^first\n[^]*\n\[\d+ bytes dropped\]\n[^]*\nlast\n$/);
    expect(cut.stdout.length).toBeLessThan(64 + 40);
    const none = await shell("echo a; echo b", { maxOutputBytes: 0 });
    expect(none.stdout).toBe("\n[4 bytes dropped]\n");
  });

  test("returns all output that was written, however long the turns of the event loop are", async () => {
    const slow = new NodeProcesses(async () => {
      const child = Object.assign(new EventEmitter(), {
        stdin: null,
        stdout: new PassThrough(),
        stderr: null,
      });
      setImmediate(() => {
        child.emit("exit", 0, null);
        setImmediate(() => {
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
          setImmediate(() => child.stdout.end("last words"));
        });
      });
      return child;
    });
    expect((await slow.run({ command: "any", args: [], timeoutMs: 15_000 }, never)).stdout).toBe(
      "last words",
    );
  });

  test("is not delayed by a daemon that keeps the output open and continues to run", async () => {
    const marker = uniqueSleep();
    const result = await shell(`sleep ${marker} & echo started $!`, { timeoutMs: 10_000 });
    expect(result).toMatchObject({
      exitCode: 0,
      timedOut: false,
      stdout: expect.stringContaining("started"),
    });
    // While a process starts another program, it has no command line for a moment.
    await vi.waitFor(async () => expect(await alive(marker)).toHaveLength(1), 5000);
    process.kill(Number(/\d+/.exec(result.stdout)?.[0]), "SIGKILL");
  });

  test("is not delayed by a daemon that writes endlessly", async () => {
    const result = await shell(`yes & echo started $! >&2`, { timeoutMs: 10_000 });
    process.kill(Number(/\d+/.exec(result.stderr)?.[0]), "SIGKILL");
    expect(result).toMatchObject({ exitCode: 0, timedOut: false });
  });
});

describe("a program that does not end", () => {
  test("is ended after its timeout with the whole group, even if the processes ignore TERM", async () => {
    const marker = uniqueSleep();
    const stubborn = `trap '' TERM; sleep ${marker} & (trap '' TERM; sleep ${marker} & sleep ${marker}); wait`;
    const result = await shell(`echo begun; ${stubborn}`, { timeoutMs: 2000, killGraceMs: 100 });
    expect(result).toMatchObject({ timedOut: true, exitCode: null, signal: "SIGKILL", stdout: "begun\n" });
    expect(await alive(marker)).toEqual([]);
  });

  test("is ended with its children, even if only the leader reacts to TERM", async () => {
    const marker = uniqueSleep();
    const script = `(trap '' TERM; sleep ${marker}; :) & trap 'echo bye; exit 7' TERM; wait`;
    const result = await shell(script, { timeoutMs: 2000, killGraceMs: 100 });
    expect(result).toMatchObject({ timedOut: true, exitCode: 7, stdout: "bye\n" });
    expect(await alive(marker)).toEqual([]);
  });

  test("is not killed when it reacts to TERM", async () => {
    const result = await shell("trap 'echo cleaned up; exit 0' TERM; sleep 60 & wait", { timeoutMs: 2000 });
    expect(result).toMatchObject({ timedOut: true, stdout: "cleaned up\n", signal: null });
  });

  test("is ended by an abort like by a timeout", async () => {
    const marker = uniqueSleep();
    const abort = new AbortController();
    const run = shell(`sleep ${marker} & sleep ${marker}`, {}, abort.signal);
    while ((await alive(marker)).length < 3) await new Promise((resolve) => setTimeout(resolve, 5));
    abort.abort();
    expect(await run).toMatchObject({ timedOut: true, signal: "SIGTERM" });
    expect(await alive(marker)).toEqual([]);
  });

  test("is not started when the signal has aborted before", async () => {
    const result = await shell(`echo started > ${directory}/started`, {}, AbortSignal.abort());
    expect(result).toMatchObject({ timedOut: true, exitCode: null });
    expect(await readdir(directory)).not.toContain("started");
  });

  test("has no time limit if the timeout is longer than timers support", async () => {
    expect(await shell("sleep 0.05", { timeoutMs: Infinity })).toMatchObject({
      exitCode: 0,
      timedOut: false,
    });
  });
});

describe("a program that cannot be started", () => {
  const attempt = (command: string, options: object = {}): Promise<ProcessResult> =>
    processes.run({ command, args: [], timeoutMs: 15_000, ...options }, never);

  test("is reported with the error code and advice, whatever the reason", async () => {
    const script = join(directory, "script");
    await writeFile(script, "#!/no/such/interpreter\n");
    await expect(attempt(script)).rejects.toMatchObject({
      code: "PROCESS_SPAWN_FAILED",
      details: { errno: "EACCES" },
      message: expect.stringContaining("chmod +x"),
    });
    await chmod(script, 0o755);
    await expect(attempt(script)).rejects.toMatchObject({ details: { errno: "ENOENT" } });
    await expect(attempt("/no/such/program")).rejects.toMatchObject({
      code: "PROCESS_SPAWN_FAILED",
      message: expect.stringContaining("/no/such/program: ENOENT, no such program"),
    });
    await expect(attempt("true", { cwd: "/no/such/directory" })).rejects.toMatchObject({
      details: { errno: "ENOENT", cwd: "/no/such/directory" },
    });
    await expect(attempt("tr\0ue")).rejects.toMatchObject({ code: "PROCESS_SPAWN_FAILED" });
  });
});

test("a hundred programs at once leave no process and no open handle", async () => {
  const handles = (): number =>
    process.getActiveResourcesInfo().filter((kind) => /Pipe|Process/.test(kind)).length;
  const before = handles();
  const runs = Array.from({ length: 100 }, (_, index) =>
    index % 4 === 0 ? shell("sleep 30", { timeoutMs: 20 }) : shell("echo a; echo b >&2"),
  );
  const results = await Promise.all([...runs, attemptToFail()]);
  expect(results.filter((result) => result?.timedOut)).toHaveLength(25);
  await new Promise((resolve) => setImmediate(resolve));
  expect(handles()).toBeLessThanOrEqual(before);
  expect(await zombiesOfOurs()).toEqual([]);
});

const attemptToFail = (): Promise<undefined> =>
  processes.run({ command: "/no/such", args: [], timeoutMs: 1000 }, never).then(
    () => undefined,
    () => undefined,
  );
