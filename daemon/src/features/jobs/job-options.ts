// Options of the commands that start a job.
import { parseDuration } from "@systole/core/durations";
import { type Command, InvalidArgumentError, Option } from "commander";
import { parseSpan, runDir } from "../../kit/options.js";

/** An option whose value is a duration, in milliseconds. */
export function spanOption(flags: string, description: string, most = "24h"): Option {
  return new Option(flags, description).argParser((text) => {
    const ms = parseSpan(text);
    if (ms > parseDuration(most)) throw new InvalidArgumentError(`Write at most ${most}.`);
    return ms;
  });
}

export function addExclusive(command: Command, options: readonly Option[]): void {
  const names = options.map((option) => option.attributeName());
  for (const [at, option] of options.entries()) command.addOption(option.conflicts(names.toSpliced(at, 1)));
}

export function addShared(command: Command): Command {
  return command
    .option("--ignore <findings>", "continue despite these findings, e.g. disk-nearly-full", parseNames)
    .addOption(runDir())
    .option("--json", "print only the result, as JSON");
}

export function parseNames(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = text.toLowerCase().match(/[^\s,]+/g);
  if (names === null) throw new InvalidArgumentError("Write names with commas between them.");
  return [...earlier, ...names];
}
