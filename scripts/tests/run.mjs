// Runs the programs of the test scripts, and ends them when the script is interrupted.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../..", import.meta.url));

/** The process groups of the running programs. */
const running = new Set();

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, () => process.exit(130));
process.once("exit", () => running.forEach((group) => process.kill(-group)));

/**
 * Runs a shell command, or a program with its arguments, and returns whether it has succeeded. By default its output is printed as it comes.
 * @type {(command: string | readonly string[], onOutput?: (text: string) => void) => Promise<boolean>}
 */
export async function run(command, onOutput = (text) => process.stdout.write(text)) {
  const args = typeof command === "string" ? [command] : ['exec "$@"', "sh", ...command];
  const child = spawn("/bin/sh", ["-c", ...args], {
    cwd: root,
    env: { ...process.env, NO_COLOR: "1" },
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  running.add(child.pid);
  child.on("exit", () => running.delete(child.pid));
  for (const pipe of [child.stdout, child.stderr]) pipe.setEncoding("utf8").on("data", onOutput);
  const [status] = await once(child, "close");
  return status === 0;
}

/**
 * Runs a command and prints one line at its end. If it fails, prints its output first, and sets the exit code.
 * @type {(title: string, command?: string) => Promise<boolean>}
 */
export async function step(title, command = title) {
  const startedMs = performance.now();
  let output = "";
  const ok = await run(command, (text) => (output += text));
  if (!ok) {
    console.log(`\n──── ${title}\n${output.trimEnd()}\n`);
    process.exitCode = 1;
  }
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(0);
  console.log(`  ${ok ? "ok   " : "FAILS"} ${seconds.padStart(4)} s  ${title}`);
  return ok;
}
