// Examines a changed configuration in a separate process. Reading the files and loading the plugins in the daemon would block it for longer than
// `deadtime`.
import { NodeProcesses } from "@systole/core/node";
import { SystoleError } from "@systole/core/ports";
import { posixSpawn } from "../../kit/posix-spawn.js";
import { PROGRAM } from "../../kit/version.js";
import { EXAMINE_COMMAND, type Examined, type ExamineRequest } from "./configuration-change.js";

/** Limits of the process: it is killed after this time, which grows with the request, and a longer answer is not read. */
const EXAMINE_MS = 25_000;
const CHARACTERS_PER_SECOND = 200_000;
const MAX_EXAMINED_BYTES = 128 * 1024 * 1024;

/** Throws `CONFIG_INVALID` if the process fails, with the end of its stderr as the reason. */
export async function examineBeside(request: ExamineRequest): Promise<Examined> {
  const input = JSON.stringify(request);
  const timeoutMs = EXAMINE_MS + 1000 * Math.floor(input.length / CHARACTERS_PER_SECOND);
  const program = {
    command: process.execPath,
    args: [PROGRAM, EXAMINE_COMMAND],
    cwd: process.cwd(),
    // The configuration may take keys from the environment.
    env: process.env as Record<string, string>,
    input,
    timeoutMs,
    maxOutputBytes: MAX_EXAMINED_BYTES,
  };
  const { exitCode, stdout, stderr, timedOut } = await new NodeProcesses(posixSpawn())
    .run(program, new AbortController().signal)
    .catch((error: Error) => fail(error.message));
  if (timedOut) fail(`that took longer than ${timeoutMs / 1000} s`);
  const end = `the process that checks it ended with ${exitCode === null ? "a signal" : `code ${exitCode}`}`;
  return (exitCode === 0 ? readAnswer(stdout) : undefined) ?? fail(stderr.slice(-1000).trim() || end);
}

function fail(reason: string): never {
  throw new SystoleError("CONFIG_INVALID", `the configuration could not be checked: ${reason}`);
}

/** The answer is the last line, because plugins may print something while they are loaded. */
function readAnswer(text: string): Examined | undefined {
  try {
    return JSON.parse(text.trimEnd().split("\n").at(-1) ?? "") as Examined;
  } catch {
    return undefined;
  }
}
