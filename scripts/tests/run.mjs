// Runs the programs of the test scripts, and ends them when the script is interrupted.
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../..", import.meta.url));

/** Only the end of a program's output is kept, because it contains the errors. */
const KEPT_CHARACTERS = 400_000;

/** For each running program, the function that ends it. */
const running = new Set();

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, () => process.exit(130));
process.once("exit", () => running.forEach((end) => end()));

/** @typedef {{ ok: boolean, seconds: number, output: string }} Outcome */

/**
 * Runs a shell command, or a program with its arguments. With `quiet`, it has a session of its own, and its output is returned instead of printed.
 * `onExit` can end the processes that the program has left, which would keep its output open.
 * @type {(command: string | readonly string[], options?: { quiet?: boolean, env?: Record<string, string>, signal?: AbortSignal, onExit?: () => void }) => Promise<Outcome>}
 */
export function run(command, { quiet = false, env = {}, signal, onExit } = {}) {
  const startedMs = performance.now();
  const args = typeof command === "string" ? [command] : ['exec "$@"', "sh", ...command];
  const stream = quiet ? "pipe" : "inherit";
  const child = spawn("/bin/sh", ["-c", ...args], {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: ["ignore", stream, stream],
    detached: quiet,
  });
  const end = () => process.kill(quiet ? -child.pid : child.pid);
  running.add(end);
  signal?.addEventListener("abort", end);
  child.on("exit", () => {
    running.delete(end);
    signal?.removeEventListener("abort", end);
    onExit?.();
  });
  let output = "";
  for (const pipe of [child.stdout, child.stderr])
    pipe?.setEncoding("utf8").on("data", (text) => (output = (output + text).slice(-KEPT_CHARACTERS)));
  return new Promise((resolve) => {
    child.on("close", (status) =>
      resolve({ ok: status === 0, seconds: (performance.now() - startedMs) / 1000, output }),
    );
  });
}

/**
 * Runs a command that others may run beside. Prints one line at its end; if it fails, prints its output and sets the exit code.
 * @type {(title: string, command: string | readonly string[]) => Promise<boolean>}
 */
export async function step(title, command) {
  const { ok, seconds, output } = await run(command, { quiet: true, env: { NO_COLOR: "1" } });
  printEnd(title, ok ? "ok" : "FAILS", seconds, ok ? undefined : output);
  return ok;
}

/**
 * Prints the line for the end of a program. The output of one that has failed comes before it, and sets the exit code.
 * @type {(title: string, word: string, seconds: number, failure?: string) => void}
 */
export function printEnd(title, word, seconds, failure) {
  if (failure !== undefined) {
    console.log(`\n──── ${title}\n${failure.trimEnd()}\n`);
    process.exitCode = 1;
  }
  console.log(`  ${word.padEnd(7)} ${seconds.toFixed(0).padStart(4)} s  ${title}`);
}
