// `systole config show`: the values in effect on this node, and where each comes from.
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { harmless, paint, type Terminal } from "../../kit/terminal.js";
import type { Machine } from "../../node/config/local-machine.js";
import { formatProblem, summary } from "../../node/config/problem-text.js";
import { readConfig } from "../../node/config/read-config.js";

export interface ShowOptions {
  readonly haDir: string;
  readonly node?: string;
  readonly json?: boolean;
}

/** Resolves to the exit code: 6 when the configuration has errors. */
export async function showConfig(
  options: ShowOptions,
  { out, err }: Terminal,
  machine?: Machine,
): Promise<number> {
  const { effective, problems, sources } = await readConfig({
    haDirectory: options.haDir,
    ...(options.node !== undefined && { node: options.node }),
    ...(machine !== undefined && { machine }),
  });
  if (effective === undefined) {
    for (const problem of problems) err.write(formatProblem(problem, sources, err));
    err.write(`systole: the configuration has ${summary(problems)}.\n`);
    return EXIT_CODES.notConfigured;
  }
  if (options.json === true) {
    out.write(`${JSON.stringify({ values: effective }, undefined, 2)}\n`);
    return EXIT_CODES.ok;
  }
  const width = (cells: readonly string[]): number => Math.max(5, ...cells.map((cell) => cell.length));
  const keys = width(effective.map(({ key }) => key));
  const values = width(effective.map(({ value }) => value));
  out.write(paint(out, "bold", `${"KEY".padEnd(keys)}  ${"VALUE".padEnd(values)}  FROM`));
  for (const { key, value, from } of effective)
    out.write(
      `\n${harmless(key).padEnd(keys)}  ${harmless(value).padEnd(values)}  ${paint(out, "dim", from)}`,
    );
  out.write("\n");
  return EXIT_CODES.ok;
}
