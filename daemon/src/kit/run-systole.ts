// Runs the installed `systole` as a subprocess and reads its JSON, for work that would block this process or must use the newest code.
import { json } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import type { Files } from "@systole/core/files";
import { type ProcessRequest, type ProcessResult, parsedJson } from "@systole/core/ports";
import type { Machine } from "./machine.js";
import type { Terminal } from "./terminal.js";

interface SystoleRequest extends Pick<ProcessRequest, "timeoutMs" | "maxOutputBytes" | "cwd"> {
  /** Is sent as JSON. */
  readonly input?: unknown;
  /** The command line that runs Node.js, if that needs a wrapper or options. */
  readonly node?: readonly string[];
  readonly signal?: AbortSignal;
}

export interface SystoleResult extends Omit<ProcessResult, "stdout"> {
  /** The JSON that it printed. Undefined: none. */
  readonly document: unknown;
}

/** Throws `PROCESS_SPAWN_FAILED`. */
export async function runSystole(
  machine: Machine,
  args: readonly string[],
  request: SystoleRequest,
): Promise<SystoleResult> {
  const {
    input,
    node: [command = machine.installation.runtime.path, ...first] = [],
    signal = new AbortController().signal,
    ...limits
  } = request;
  // The configuration may take keys from the environment.
  const env = machine.process.env as Record<string, string>;
  const program = {
    command,
    args: [...first, ...systoleCommand(machine, args).slice(1)],
    env,
    ...limits,
    ...(input !== undefined && { input: JSON.stringify(input) }),
  };
  const { stdout, ...result } = await machine.processes.run(program, signal);
  return { ...result, document: documentIn(stdout) };
}

/** The words that run `systole` with these arguments. */
export function systoleCommand(machine: Machine, args: readonly string[]): readonly string[] {
  return [
    machine.installation.runtime.path,
    machine.installation.program ?? bundledProgram(machine.files),
    ...args,
  ];
}

/** The bundle starts in a fraction of the time. In a checkout, the launcher knows whether it is up to date. */
function bundledProgram(files: Files): string {
  const launcher = fileURLToPath(new URL("../../../bin/systole", import.meta.url));
  return files.blocking.exists(launcher)
    ? launcher
    : fileURLToPath(new URL("../bundle/main.js", import.meta.url));
}

/** The document begins at the last line that begins with a brace, because plugins may print something while they are loaded. */
export function documentIn(stdout: string): unknown {
  return parsedJson(stdout.slice(stdout.lastIndexOf("\n{") + 1));
}

/** The subprocess's side, for hidden commands: reads the input, and prints the result. */
export async function answerParent(
  machine: Machine,
  work: (input: never) => Promise<unknown>,
  { out }: Terminal,
): Promise<void> {
  (out.verbatim ?? out).write(
    `\n${JSON.stringify(await work((await json(machine.process.input())) as never))}\n`,
  );
}
