// Tests programs that are started with `posix_spawn`: their input, output and environment, their exit status, and errors.
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, closeSync, mkdtempSync, openSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { NodeProcesses } from "@systole/core/node";
import type { ProcessResult } from "@systole/core/ports";
import { afterAll, beforeAll, expect, it } from "vitest";
import { loadKoffi } from "./koffi.js";
import { posixSpawn } from "./posix-spawn.js";

const start = posixSpawn();
const processes = new NodeProcesses(start);
const never = new AbortController().signal;
let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "systole-spawn-"));
});
afterAll(() => rmSync(directory, { recursive: true }));

function run(command: string, args: readonly string[] = [], options: object = {}): Promise<ProcessResult> {
  return processes.run({ command, args, timeoutMs: 60_000, ...options }, never);
}
const shell = (script: string, options?: object): Promise<ProcessResult> =>
  run("sh", ["-c", script], options);

it("can load the C library", () => expect(start).toBeTypeOf("function"));

it("passes arguments, variables, directory and input, and returns both outputs", async () => {
  const script = 'cat; echo "$1 $COLOUR"; pwd; echo trouble >&2; exit 3';
  const options = { env: { COLOUR: "grün" }, cwd: directory, input: "said\n" };
  expect(await run("sh", ["-c", script, "sh", "a b; $c"], options)).toMatchObject({
    exitCode: 3,
    signal: null,
    stdout: `said\na b; $c grün\n${directory}\n`,
    stderr: "trouble\n",
  });
  expect(await shell("read line || echo nothing")).toMatchObject({ stdout: "nothing\n" });
});

it("starts a program in its own session, without ignored or blocked signals", async () => {
  const { stdout } = await shell("ps -o pid=,pgid=,sid= -p $$; grep -E 'Sig(Blk|Ign)' /proc/self/status");
  const [ids = "", ...signals] = stdout.trim().split("\n");
  expect(new Set(ids.trim().split(/\s+/)).size).toBe(1);
  // The C library always blocks two of its own signals, which have higher numbers.
  const ordinary = signals.map((line) => BigInt(`0x${line.split("\t")[1]}`) & 0x7fff_ffffn);
  expect(ordinary).toEqual([0n, 0n]);
});

it("returns the signal that has ended a program", async () => {
  expect(await shell("kill -9 $$")).toMatchObject({ exitCode: null, signal: "SIGKILL" });
});

it("returns the error of the system if a program cannot be started, and leaves no file open", async () => {
  const script = join(directory, "script");
  writeFileSync(script, "#!/no/such/interpreter\n");
  const open = (): number => readdirSync("/proc/self/fd").length;
  const before = open();
  const refused = (command: string, options?: object): Promise<unknown> =>
    run(command, [], options).catch((error: { details: { errno: string } }) => error.details.errno);
  expect(await refused(script)).toBe("EACCES");
  chmodSync(script, 0o755);
  expect(await refused(script)).toBe("ENOENT");
  expect(await refused("no-such-program")).toBe("ENOENT");
  expect(await refused("true", { cwd: "/no/such/directory" })).toBe("ENOENT");
  expect(open()).toBe(before);
});

it("does not block the caller while the file of a program cannot be read", async () => {
  const script = join(directory, "slow");
  writeFileSync(script, "#!/bin/sh\necho read\n", { mode: 0o755 });
  // A lease makes everybody wait who opens the file, as a disk that hangs does. Its holder gets a signal then.
  const fcntl = loadKoffi().load("libc.so.6").func("int fcntl(int fd, int command, int kind)");
  const descriptor = openSync(script, "r");
  const [F_SETLEASE, F_WRLCK, F_UNLCK] = [1024, 1, 2];
  expect(fcntl(descriptor, F_SETLEASE, F_WRLCK)).toBe(0);
  const isOpened = once(process, "SIGIO");
  const ran = run(script);
  await isOpened;
  expect(await Promise.race([ran, pause(300, "waits")])).toBe("waits");
  // The program has a copy of the descriptor until it has been read.
  fcntl(descriptor, F_SETLEASE, F_UNLCK);
  closeSync(descriptor);
  expect(await ran).toMatchObject({ stdout: "read\n" });
});

it("returns the right exit code of each of a hundred programs", async () => {
  const codes = Array.from({ length: 100 }, (_, index) => index);
  const results = await Promise.all(codes.map((code) => shell(`exit ${code}`)));
  expect(results.map(({ exitCode }) => exitCode)).toEqual(codes);
});

/** Runs the script in a process of its own, in which `run` starts a program. */
function inOwnProcess(score: string, script: string): string {
  const built = (name: string) => JSON.stringify(new URL(`../../dist/linux/${name}.js`, import.meta.url));
  const head = `import { posixSpawn } from ${built("posix-spawn")}; import { OomScore } from ${built("oom-score")};
    import { NodeProcesses } from "@systole/core/node"; import fs from "node:fs";
    const processes = new NodeProcesses(posixSpawn(${score}));
    const run = (command, ...args) => processes.run({ command, args, input: "", timeoutMs: 9000 }, new AbortController().signal);`;
  const words = ["--nofile=200", process.execPath, "--input-type=module", "-e", `${head}\n${script}`];
  return execFileSync("prlimit", words, { encoding: "utf8", cwd: import.meta.dirname }).trim();
}

it("gives programs the ordinary score for a lack of memory, and keeps its own", () => {
  // Only a privileged process may go below its first score.
  const script = `const { stdout } = await run("cat", "/proc/self/oom_score_adj");
    console.log(Number(stdout) - Number(fs.readFileSync("/proc/self/oom_score_adj")) > 0);`;
  expect(inOwnProcess("new OomScore(900, 950)", script)).toBe("true");
});

it("leaks no descriptor when there are too few for its pipes", () => {
  const script = `await run("true"); const held = [];
    const fill = () => { let count = 0; try { for (;; count += 1) held.push(fs.openSync("/dev/null")); } catch { return count; } };
    fill();
    for (const one of held.splice(0, 3)) fs.closeSync(one);
    console.log(await run("true").catch((error) => error.details.errno), fill());`;
  expect(inOwnProcess("", script)).toBe("EMFILE 3");
});
