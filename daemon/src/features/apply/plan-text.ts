// A plan as people read it.
import { isSameData } from "@systole/core";
import { type Output, sanitize } from "@systole/core/text";
import type { Machine } from "../../kit/machine.js";
import { wideTable } from "../../kit/terminal.js";
import { inline } from "../../kit/yaml-text.js";
import { readConfigFile, shownLine, splitLines } from "../../node/config/config-file.js";
import { formatProblem, summary } from "../../node/config/problem-text.js";
import { PROBLEM_CODES, type Problem } from "../../node/config/problem.js";
import { readYaml } from "../../node/config/systole-yaml/reader.js";
import type { PlanDocument, PlanStep } from "../../node/control/answer-schema.js";
import type { SettingChange } from "../../node/reconfigure/change-log.js";

const COLOURS = {
  start: "green",
  promote: "green",
  move: "green",
  restart: "yellow",
  demote: "yellow",
  stop: "red",
  fence: "red",
  change: "cyan",
} as const;

/** `isBegun`: the plan is being applied, so the text does not explain how to do it. */
export function planText(machine: Machine, plan: PlanDocument, output: Output, isBegun = false): string {
  const { file, needsRestart } = plan;
  const problems = plan.problems.map(asProblem);
  const problemLines = problemsText(machine, problems, output);
  if (problems.some(({ severity }) => severity === "error"))
    return `${problemLines}\n${sanitize(file)} has ${summary(problems)}, so there is no plan.\n`;
  const parts = [
    problemLines,
    rowsText(plan, output),
    needsRestart.length === 0 ? "" : `\n${problemsText(machine, needsRestart.map(asProblem), output)}`,
    isBegun ? "" : lastWord(plan),
  ];
  return parts.filter((part) => part !== "").join("");
}

function lastWord({ file, policy, steps, quiet, needsRestart, differences = [] }: PlanDocument): string {
  if (needsRestart.some(({ code }) => code === "change.needs-restart"))
    return "\nThese changes need a restart of the daemons. Until then, nothing of the file is applied.\n";
  if (needsRestart.length > 0) return "\nUntil that is done, nothing of the file is applied.\n";
  if (steps.length + quiet.length + differences.length === 0)
    return `Nothing to do: the cluster already uses ${sanitize(file)}.\n`;
  if (policy === "placement") return "\n`systole apply` applies this on every node.\n";
  return !file.endsWith("ha.cf")
    ? "\n`systole apply` applies this on every node. Until its first use, you can instead copy the file and run `systole reload` on each.\n"
    : "\nTo apply this, copy the files to every node, and run `systole reload` on each.\n";
}

interface Row {
  readonly kind: keyof typeof COLOURS;
  readonly what: string;
  readonly where: string;
  readonly why: string;
}

function rowsText({ file, steps, quiet, differences = [] }: PlanDocument, output: Output): string {
  // The step of a group that comes or goes says it all.
  const stepped = new Set(steps.map(({ group }) => `groups.${group}`));
  const listed = differences.filter(({ path }) => !stepped.has(path.join(".")));
  const rows: readonly Row[] = [
    ...steps.flatMap((step) => rowOf(step, steps) ?? []),
    ...(differences.length > 0 && !file.endsWith("ha.cf") ? [] : quiet).map(
      ({ group = "settings", why }) => ({ kind: "change", what: group, where: "", why }) as const,
    ),
    ...listed.map(
      (one) =>
        ({
          kind: "change",
          what: one.path.join("."),
          where: "",
          why: `${valuesText(one)}: ${one.cost}`,
        }) as const,
    ),
  ];
  const lines = rows.map(({ kind, what, where, why }) => ({
    cells: ["", kind, what, where, why],
    style: { style: COLOURS[kind], cell: 1 },
  }));
  return wideTable([], lines, output);
}

/** A value is cut after 400 characters. */
const BEYOND_VALUE = /^(.{400}).+/su;

function valuesText({ before, after }: SettingChange): string {
  // Of a list, only the items that differ.
  const only = (value: unknown, other: unknown): unknown =>
    Array.isArray(value) && Array.isArray(other)
      ? value.filter((item) => !other.some((one) => isSameData(one, item)))
      : value;
  const [was, is] = [only(before, after), only(after, before)].map((value) =>
    value === undefined || isSameData(value, []) ? undefined : inline(value).replace(BEYOND_VALUE, "$1…"),
  );
  if (was === undefined) return is === undefined ? "other order or form" : `add ${is}`;
  return is === undefined ? `remove ${was}` : `from ${was} to ${is}`;
}

/** The stop and the start of a handover share the row of the start. */
function rowOf(step: PlanStep, steps: readonly PlanStep[]): Row | undefined {
  const { kind, group, node, handover, why } = step;
  const what = whatOf(step);
  if (handover === undefined) return { kind: verbOf(step), what, where: `on ${node}`, why };
  if (kind === "stop") return undefined;
  const from = steps.find((other) => other.kind === "stop" && other.group === group)?.node;
  return { kind: "move", what, where: `from ${from} to ${node}`, why: `${why}; its connections are kept` };
}

/** A changed group may only gain or lose resources. */
function verbOf({ kind, stops = [], starts = [] }: PlanStep): Row["kind"] {
  if (kind !== "restart" || stops.length + starts.length === 0) return kind;
  if (stops.length === 0) return "start";
  if (starts.length === 0) return "stop";
  return starts.some((name) => stops.includes(name)) ? kind : "change";
}

/** `nginx, cache of web`: only the resources that restart. */
function whatOf({ group = "", stops = [], starts = [] }: PlanStep): string {
  const names = [...new Set([...starts, ...stops])];
  return names.length === 0 ? group : `${names.join(", ")} of ${group}`;
}

function problemsText(machine: Machine, problems: readonly Problem[], output: Output): string {
  const files = [...new Set(problems.map(({ file }) => file))].filter((file) => !file.endsWith("authkeys"));
  const sources = new Map(
    files.flatMap((file) => {
      const read = readConfigFile(machine.files, file);
      return read.ok ? [[file, splitLines(readYaml(read.text).maskedText()).map(shownLine)] as const] : [];
    }),
  );
  return problems.map((problem) => formatProblem(problem, sources, output)).join("");
}

/** A daemon of another version may have other codes. */
function asProblem(problem: PlanDocument["problems"][number]): Problem {
  const code = PROBLEM_CODES.find((known) => known === problem.code) ?? "plugin.refused";
  return { ...problem, code };
}
