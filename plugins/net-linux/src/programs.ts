// Runs the programs `nft`, `ss` and `systemctl`.
import { type ChildProcessByStdio, execFile, spawn } from "node:child_process";
import type { Readable, Writable } from "node:stream";
import type { Processes, ProcessRequest, ProcessResult } from "@systole/sdk";
import { errorText, SystoleError } from "@systole/sdk/errors";

const TIMEOUT_MS = 5000;
const MAX_OUTPUT_BYTES = 16 * 1024 * 1024;

export interface ProgramResult {
  readonly exitCode: number;
  readonly stdout: string;
  /** The program's error output in one line. */
  readonly errorText: string;
}

/** The environment for programs. The PATH of a daemon often lacks sbin. */
function programEnvironment(): Readonly<Record<string, string>> {
  return {
    PATH: `${process.env["PATH"] ?? ""}:/usr/sbin:/usr/bin:/sbin:/bin`,
    LC_ALL: "C",
  };
}

/** One for this process, as the kernel is. The address guard has none, and starts its programs itself. */
let processes: Processes | undefined;

/** Node.js blocks its thread until a program has started, which takes long on a busy machine. A host's port does not. */
export function runProgramsWith(port: Processes): void {
  processes = port;
}

/** Resolves with any exit status. Throws `NETWORK_UNSUPPORTED` if the program is not installed. `input` is its standard input. */
export async function runProgram(
  command: string,
  args: readonly string[],
  input = "",
): Promise<ProgramResult> {
  const env = programEnvironment();
  const { signal } = new AbortController();
  const request = { command, args, input, env, timeoutMs: TIMEOUT_MS, maxOutputBytes: MAX_OUTPUT_BYTES };
  try {
    const { exitCode, stdout, stderr } = await (processes?.run(request, signal) ??
      runItself(request, signal));
    const lines = stderr.split("\n").flatMap((line) => line.trim() || []);
    if (lines.length === 0 && exitCode !== 0)
      lines.push(`${command} ${exitCode === null ? "did not finish" : `ended with status ${exitCode}`}`);
    return { exitCode: exitCode ?? -1, stdout, errorText: lines.join("; ") };
  } catch (error) {
    if (error instanceof SystoleError && error.details["errno"] === "ENOENT")
      throw new SystoleError("NETWORK_UNSUPPORTED", `the program ${command} is not installed`);
    return { exitCode: -1, stdout: "", errorText: errorText(error) };
  }
}

function runItself(
  { command, args, env, input }: ProcessRequest,
  signal: AbortSignal,
): Promise<Pick<ProcessResult, "exitCode" | "stdout" | "stderr">> {
  const options = {
    env,
    signal,
    timeout: TIMEOUT_MS,
    killSignal: "SIGKILL",
    maxBuffer: MAX_OUTPUT_BYTES,
  } as const;
  return new Promise((resolve, reject) => {
    const child = execFile(command, [...args], options, (error, stdout, stderr) => {
      if (error === null || typeof error.code !== "string")
        resolve({ exitCode: child.exitCode, stdout, stderr });
      else
        reject(new SystoleError("PROCESS_SPAWN_FAILED", error.message, { details: { errno: error.code } }));
    });
    // A program that ended early closes its input; its exit status tells why.
    child.stdin?.on("error", () => undefined).end(input);
  });
}

/** Starts a program that reads commands, with pipes for its input and its errors. It has no home in which to write a history. */
export function startSession(
  command: string,
  args: readonly string[],
): ChildProcessByStdio<Writable, null, Readable> {
  const env = { ...programEnvironment(), HOME: "/nonexistent" };
  return spawn(command, [...args], { env, cwd: "/", detached: true, stdio: ["pipe", "ignore", "pipe"] });
}
