// Runs `systemctl`, and reads the properties that it shows.
import { setTimeout as sleep } from "node:timers/promises";
import type { Processes } from "@systole/core/ports";
import { hasSystemd } from "@systole/core/systemd";
import {
  endingOf,
  type FailedOperation,
  type ProgramRun,
  quotedWords,
  runAgentProgram,
} from "../../agent-program.js";

/** A value, or the answer of the operation that needed it. */
export type Answered<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly answer: FailedOperation };

/** Matches the messages of systemctl on a machine where systemd does not run. */
const NO_SYSTEMD =
  /not been booted with systemd|Failed to connect to (system scope )?bus|Failed to connect to system/;

/** Matches them while systemd executes itself again or D-Bus restarts, as in an upgrade. They say nothing about a unit. */
const UNREACHABLE =
  /disconnected|onnection (reset by peer|timed out|refused|terminated)|Transport endpoint|not provided by any|not activatable|bus: No such file/;
const RETRY = { everyMs: 100, forMs: 60_000 } as const;

/** Runs `systemctl`. No method rejects. */
export class Systemctl {
  constructor(
    private readonly processes: Processes,
    private readonly program = "systemctl",
  ) {}

  /** The properties of each unit, in the order of `units`. A missing one is "", and the values of a repeated one are joined by blanks. */
  async show<Name extends string>(
    units: readonly string[],
    names: readonly Name[],
    signal: AbortSignal,
  ): Promise<Answered<readonly Readonly<Record<Name, string>>[]>> {
    if (units.length === 0) return { ok: true, value: [] };
    // With `Id` no block is empty.
    const shown = await this.ask(["show", `--property=Id,${names.join(",")}`, "--", ...units], signal);
    if (!shown.ok) return shown;
    const blocks = shown.value.split("\n\n");
    return { ok: true, value: units.map((_, index) => propertiesIn(blocks[index] ?? "", names)) };
  }

  /** The output of a command that must succeed. */
  async ask(args: readonly string[], signal: AbortSignal): Promise<Answered<string>> {
    const run = await this.run(args, signal);
    if (!run.ran) return { ok: false, answer: run.answer };
    if (run.result.exitCode === 0) return { ok: true, value: run.result.stdout };
    const output = quotedWords(run.result);
    const kind = NO_SYSTEMD.test(output) ? "not-here" : "error";
    const reason = `systemctl ${args[0]} ${endingOf(run.result)}${output}`;
    return { ok: false, answer: { ok: false, kind, reason } };
  }

  /** Runs a command, such as `["start", "--", "nginx.service"]`. It is repeated for up to a minute while systemd cannot be reached. */
  async run(args: readonly string[], signal: AbortSignal): Promise<ProgramRun> {
    // Other users need D-Bus, which a machine may lack.
    const isPatient = hasSystemd() && process.getuid?.() === 0;
    let untilMs: number | undefined;
    for (;;) {
      const run = await this.runOnce(args, signal);
      const isUnreachable = run.ran && run.result.exitCode !== 0 && UNREACHABLE.test(run.result.stderr);
      untilMs ??= performance.now() + RETRY.forMs;
      if (!isUnreachable || !isPatient || performance.now() > untilMs) return run;
      await sleep(RETRY.everyMs);
    }
  }

  private runOnce([verb = "", ...others]: readonly string[], signal: AbortSignal): Promise<ProgramRun> {
    return runAgentProgram(
      this.processes,
      {
        command: this.program,
        args: [verb, "--no-pager", "--no-ask-password", ...others],
        env: { LC_ALL: "C", SYSTEMD_COLORS: "0" },
        maxOutputBytes: 1_048_576,
      },
      signal,
    );
  }
}

function propertiesIn<Name extends string>(block: string, names: readonly Name[]): Record<Name, string> {
  const lines = block.split("\n");
  const valueOf = (name: Name): string =>
    lines.flatMap((line) => (line.startsWith(`${name}=`) ? line.slice(name.length + 1) : [])).join(" ");
  return Object.fromEntries(names.map((name) => [name, valueOf(name)])) as Record<Name, string>;
}

/** Splits a property that is a list. systemctl quotes a word with blanks or backslashes. */
export function wordsOf(list: string): readonly string[] {
  const words = list.match(/"(?:[^"\\]|\\.)*"|[^\s"]+/g) ?? [];
  return words.map((word) => (word.startsWith('"') ? word.slice(1, -1).replaceAll(/\\(.)/g, "$1") : word));
}
