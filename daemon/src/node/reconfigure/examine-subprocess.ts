// Examines a changed configuration in a separate process. Reading the files and loading the plugins in the daemon would block it for longer than
// `deadtime`.
import { resolve } from "node:path";
import { SystoleError } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { runSystole } from "../../kit/run-systole.js";
import { secretNames } from "../../kit/secret-names.js";
import type { Examined, ExamineRequest } from "./configuration-change.js";

/** Limits of the process: it is killed after this time, which grows with the request, and a longer answer is not read. */
const EXAMINE_MS = 25_000;
const CHARACTERS_PER_SECOND = 200_000;
const MAX_EXAMINED_BYTES = 128 * 1024 * 1024;

export class Examinations {
  private readonly closing = new AbortController();
  private readonly running = new Set<Promise<Examined>>();

  constructor(private readonly machine: Machine) {}

  /**
   * Throws `CONFIG_INVALID` if the process fails, with the end of its stderr as the reason. After `close` there is no outcome: a failure would make
   * the ending daemon fall back to another configuration.
   */
  async examine(request: ExamineRequest): Promise<Examined> {
    const { signal } = this.closing;
    const examined = examineInSubprocess(this.machine, request, signal);
    this.running.add(examined);
    await Promise.allSettled([examined]);
    this.running.delete(examined);
    return signal.aborted ? new Promise(() => undefined) : examined;
  }

  /** Ends the processes that still run. */
  async close(): Promise<void> {
    this.closing.abort();
    await Promise.allSettled(this.running);
  }
}

async function examineInSubprocess(
  machine: Machine,
  request: ExamineRequest,
  signal: AbortSignal,
): Promise<Examined> {
  const timeoutMs = EXAMINE_MS + 1000 * Math.floor(JSON.stringify(request).length / CHARACTERS_PER_SECOND);
  const options = {
    input: request,
    cwd: resolve("."),
    timeoutMs,
    maxOutputBytes: MAX_EXAMINED_BYTES,
    signal,
  };
  const { exitCode, document, stderr, timedOut } = await runSystole(
    machine,
    ["examine-configuration"],
    options,
  ).catch((error: Error) => fail(error.message));
  if (timedOut) fail(`that took longer than ${timeoutMs / 1000} s`);
  const end = `the process that checks it ended with ${exitCode === null ? "a signal" : `code ${exitCode}`}`;
  const examined =
    (exitCode === 0 ? (document as Examined | undefined) : undefined) ??
    fail(stderr.slice(-1000).trim() || end);
  secretNames(machine).learn(examined.change?.next.model.resources.map(({ name }) => name) ?? []);
  return examined;
}

function fail(reason: string): never {
  throw new SystoleError("CONFIG_INVALID", `the configuration could not be checked: ${reason}`);
}
