// Runs the programs of the test scripts, and ends them when the script is interrupted.
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../..", import.meta.url));

/** Only the end of a program's output is kept, because it contains the errors. */
const KEPT_CHARACTERS = 400_000;

const running = new Set();

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
  process.once(signal, () => {
    for (const child of running) child.kill(signal);
    process.exit(130);
  });

/** @typedef {{ ok: boolean, seconds: number, output: string }} Outcome */

/**
 * Runs a shell command, or a program with its arguments. With `quiet`, its output is returned instead of printed.
 * @type {(command: string | readonly string[], options?: { quiet?: boolean, env?: Record<string, string> }) => Promise<Outcome>}
 */
export function run(command, { quiet = false, env = {} } = {}) {
  const startedMs = performance.now();
  const args = typeof command === "string" ? [command] : ['exec "$@"', "sh", ...command];
  const stream = quiet ? "pipe" : "inherit";
  const child = spawn("/bin/sh", ["-c", ...args], {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: ["ignore", stream, stream],
  });
  running.add(child);
  child.on("exit", () => running.delete(child));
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
  if (!ok) {
    console.log(`\n──── ${title}\n${output.trimEnd()}\n`);
    process.exitCode = 1;
  }
  const counts = /^ +(Tests .*)$/m.exec(output)?.[1] ?? "";
  console.log(
    `  ${title.padEnd(24)} ${ok ? "ok   " : "FAILS"} ${seconds.toFixed(0).padStart(4)} s   ${counts}`.trimEnd(),
  );
  return ok;
}
