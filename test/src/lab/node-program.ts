// Runs a program of Node.js in the root of the checkout, until the end of the test at the latest.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { onTestFinished } from "vitest";

export class NodeProgram {
  /** Standard output and standard error. */
  output = "";
  readonly child: ChildProcess;
  readonly #closed: Promise<unknown>;

  constructor(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
    const cwd = new URL("../../..", import.meta.url);
    this.child = spawn(process.execPath, args, { cwd, env: { ...process.env, ...env } });
    this.#closed = once(this.child, "close");
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.setEncoding("utf8").on("data", (text: string) => (this.output += text));
    onTestFinished(async () => void (await this.end("SIGKILL")));
  }

  /** Resolves to the exit code. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    this.child.kill(signal);
    await this.#closed;
    return this.child.exitCode;
  }
}
