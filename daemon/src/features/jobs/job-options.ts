// Options that `systole update` and `systole drill` share.
import { InvalidArgumentError, Option } from "commander";
import { parseSpan } from "../../kit/options.js";

export const MINUTE_MS = 60_000;

const DAY_MINUTES = 24 * 60;

/** An option whose value is a duration, in milliseconds. */
export function spanOption(flags: string, description: string, mostMinutes = DAY_MINUTES): Option {
  return new Option(flags, description).argParser((text) => {
    const ms = parseSpan(text);
    if (ms > mostMinutes * MINUTE_MS) throw new InvalidArgumentError(`Write at most ${mostMinutes}m.`);
    return ms;
  });
}

export const ignoreOption = (): Option =>
  new Option("--ignore <findings>", "go on in spite of these findings, e.g. disk-nearly-full").argParser(
    parseNames,
  );

export function parseNames(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = text.toLowerCase().match(/[^\s,]+/g);
  if (names === null) throw new InvalidArgumentError("Write names with commas between them.");
  return [...earlier, ...names];
}
