// Runs the program `systole-NAME` for a command that Systole does not have, as git does.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { statSync } from "node:fs";
import { constants } from "node:os";
import { delimiter, isAbsolute } from "node:path";
import { errnoOf } from "@systole/core/errors";
import { orUndefined } from "./or-undefined.js";

const PASSED_ON = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"] as const;

/** Returns its exit code, as a shell would. Undefined: no directory of PATH has it. Relative directories are not searched, because root runs this. */
export async function runExternalCommand(name: string, args: readonly string[]): Promise<number | undefined> {
  const directories = (process.env["PATH"] ?? "").split(delimiter).filter(isAbsolute);
  const found = directories
    .map((directory) => `${directory}/systole-${name}`)
    .find((path) => orUndefined(() => statSync(path).isFile()));
  if (found === undefined || !/^\w[\w-]*$/.test(name)) return undefined;
  const child = spawn(found, args, { stdio: "inherit" });
  // A terminal sends Ctrl-C to the program itself.
  const passOn = (signal: NodeJS.Signals): void =>
    void ((signal !== "SIGINT" || !process.stdin.isTTY) && child.kill(signal));
  for (const signal of PASSED_ON) process.on(signal, passOn);
  try {
    const [status, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
    return signal === null ? (status ?? 1) : 128 + constants.signals[signal];
  } catch (cause) {
    const advice =
      errnoOf(cause) === "ENOENT"
        ? "install the interpreter that its first line names"
        : "make it executable";
    throw new Error(`cannot run ${found}; ${advice}`, { cause });
  } finally {
    for (const signal of PASSED_ON) process.off(signal, passOn);
  }
}
