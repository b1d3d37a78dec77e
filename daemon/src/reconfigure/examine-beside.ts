// Examines a changed configuration in a separate process. Reading the files and loading the plugins in the daemon would block it for longer than
// `deadtime`.
import { spawn } from "node:child_process";
import { SystoleError } from "@systole/core/ports";
import { timeLimit } from "@systole/sdk";
import { PROGRAM } from "../version.js";
import { EXAMINE_COMMAND } from "./change-commands.js";
import type { Examined, ExamineRequest } from "./configuration-change.js";

/** Limits of the process: it is killed after this time, or when it prints more than this. */
const EXAMINE_MS = 25_000;
const MAX_EXAMINED_CHARACTERS = 128 * 1024 * 1024;

/** Throws `CONFIG_INVALID` if the process fails, with the end of its stderr as the reason. */
export function examineBeside(request: ExamineRequest): Promise<Examined> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [PROGRAM, EXAMINE_COMMAND], {
      stdio: ["pipe", "pipe", "pipe"],
      signal: timeLimit(EXAMINE_MS),
      killSignal: "SIGKILL",
    });
    let [output, errors] = ["", ""];
    const fail = (reason: string): void =>
      reject(new SystoleError("CONFIG_INVALID", `the configuration could not be checked: ${reason}`));
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      output += text;
      if (output.length > MAX_EXAMINED_CHARACTERS) child.kill("SIGKILL");
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => (errors = (errors + text).slice(-1000)));
    // The process may end before it has read the whole request.
    child.stdin.on("error", () => undefined);
    child.on("error", (error) => fail(error.message));
    child.on("close", (code) => {
      const examined = readAnswer(output);
      if (code === 0 && examined !== undefined) resolve(examined);
      else
        fail(
          errors.trim() ||
            `the process that checks it ended with ${code === null ? "a signal" : `code ${code}`}`,
        );
    });
    child.stdin.end(JSON.stringify(request));
  });
}

/** The answer is the last line, because plugins may print something while they are loaded. */
function readAnswer(text: string): Examined | undefined {
  try {
    return JSON.parse(text.trimEnd().split("\n").at(-1) ?? "") as Examined;
  } catch {
    return undefined;
  }
}
