// Problems of the configuration for the terminal: place, message, and the source line with a caret below it.
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { sanitize, paint, type Output } from "../../kit/terminal.js";
import type { Problem } from "./problem.js";
import type { LoadedConfig } from "./read-config.js";

function place({ file, line, column }: Problem): string {
  return line === 0 ? file : `${file}:${line}:${column}`;
}

/** The source line, and a caret below the column. Tabs are kept in both, so that they stay aligned. */
function excerpt(problem: Problem, source: string, output: Output): string {
  const before = source.slice(0, problem.column - 1).replaceAll(/[^\t]/g, " ");
  const word = /^[^\s,#]+/.exec(source.slice(problem.column - 1))?.[0] ?? "";
  const caret = `^${"~".repeat(Math.max(0, word.length - 1))}`;
  const safe = source
    .split("\t")
    .map((part) => sanitize(part))
    .join("\t");
  return `    ${safe}\n    ${before}${paint(output, "green", caret)}\n`;
}

/** Longer source lines are not shown. */
const MAX_EXCERPT = 200;

export function formatProblem(problem: Problem, sources: LoadedConfig["sources"], output: Output): string {
  const severity = paint(output, problem.severity === "error" ? "red" : "yellow", `${problem.severity}:`);
  const head = `${paint(output, "bold", sanitize(place(problem)))}: ${severity} ${sanitize(problem.message)}`;
  const source = sources.get(problem.file)?.[problem.line - 1];
  const code = paint(output, "dim", `[${problem.code}]`);
  const shown = source !== undefined && source.length <= MAX_EXCERPT ? excerpt(problem, source, output) : "";
  return `${head} ${code}\n${shown}`;
}

function count(number: number, word: string): string {
  return `${number} ${word}${number === 1 ? "" : "s"}`;
}

/** `2 errors, 1 warning`. */
export function summary(problems: readonly Problem[]): string {
  const errors = problems.filter((problem) => problem.severity === "error").length;
  return `${count(errors, "error")}, ${count(problems.length - errors, "warning")}`;
}

/** Prints the problems and a summary that begins with `consequence`. Returns the exit code. */
export function refuseConfiguration(
  { problems, sources }: Pick<LoadedConfig, "problems" | "sources">,
  err: Output,
  consequence = "",
): number {
  for (const problem of problems) err.write(formatProblem(problem, sources, err));
  err.write(`systole: ${consequence}the configuration has ${summary(problems)}.\n`);
  return EXIT_CODES.notConfigured;
}
