// `systole plan` and `systole apply`: show what another configuration would start, stop and move; `apply` then has all nodes take it over.
import { isSameData } from "@systole/core";
import { resolve } from "node:path";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { sanitize, type Output, type Terminal, wideTable, jsonText } from "../../kit/terminal.js";
import { inline } from "../../kit/yaml-text.js";
import { readConfigFile, shownLine, splitLines, type GivenFile } from "../../node/config/config-file.js";
import { PROBLEM_CODES, type Problem, hasErrors } from "../../node/config/problem.js";
import { formatProblem, summary } from "../../node/config/problem-text.js";
import { readYaml, valueAt } from "../../node/config/systole-yaml/reader.js";
import type { PlanDocument, PlanStep } from "../../node/control/answer-schema.js";
import { newAuthor, type Author } from "../../node/control/author.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { askDaemon } from "../../node/control/control-client.js";
import { printResult, requestOperation, type OperateOptions } from "../../node/control/operate.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { askCosts, commitsAtStake } from "../../node/peers/ask-forecast.js";
import { isPath } from "../../node/plugins/locate-plugin.js";
import type { SettingChange } from "../../node/reconfigure/change-log.js";
import { NEEDS_RESTART } from "../../node/reconfigure/configuration-change.js";
import { addressesIn, settingsOf } from "../../node/reconfigure/edit-systole-yaml.js";
import { maskedChange } from "../../node/reconfigure/masked-change.js";
import { REPLACES } from "../../node/reconfigure/plan-document.js";
import { entriesIn } from "../../node/reconfigure/plugin-copies.js";
import type { Digests } from "../../node/reconfigure/recorded-text.js";
import { loadApplySettings, type SettingsPlan, loadInTurn } from "../jobs/index.js";
import { withPackedFolders } from "./plugin-folders.js";

export interface PlanOptions {
  readonly runDir: string;
  readonly json?: boolean;
  readonly overwrite?: boolean;
  /** Of `apply`. */
  readonly undo?: boolean;
  readonly force?: boolean;
  /** The text means to take later changes back. */
  readonly isRollback?: true;
}

/** Long, because a plan may have to load every plugin. */
const TIMEOUT_MS = 60_000;

/** Resolves to the exit code: 0 when there is nothing to do. */
export async function plan(
  machine: Machine,
  file: string | undefined,
  { json, ...options }: PlanOptions,
  terminal: Terminal,
): Promise<number> {
  const planned = await askPlan(machine, file, options, terminal);
  if ("refused" in planned) {
    terminal.err.write(`systole plan: ${sanitize(planned.refused)}\n`);
    return planned.exitCode;
  }
  terminal.out.write(
    json === true ? jsonText(planned.document) : planText(machine, planned.shown, terminal.out),
  );
  return exitCodeOfPlan(planned.shown);
}

interface Planned {
  /** As the daemon has made it, and with the start settings. */
  readonly document: PlanDocument;
  readonly shown: PlanDocument;
  readonly settings: SettingsPlan | undefined;
  readonly given: GivenFile | undefined;
}

interface Refusal {
  readonly refused: string;
  readonly exitCode: number;
}

/** `file`: a path, or a text that stands for the file at its path. */
async function askPlan(
  machine: Machine,
  file: string | GivenFile | undefined,
  options: PlanOptions,
  terminal: Terminal,
  isPacked = options.isRollback === true,
): Promise<Planned | Refusal> {
  const given = typeof file === "string" ? givenFile(machine.files, file) : file;
  if (typeof given === "string") return { refused: given, exitCode: EXIT_CODES.notConfigured };
  const question = { command: "plan", overwrite: winsConflicts(options), systoleYaml: given } as const;
  const answer = await askDaemon(machine, controlSocketPath(options.runDir), question, {
    timeoutMs: TIMEOUT_MS,
  });
  if (!answer.ok || answer.plan === undefined)
    return { refused: answer.reason ?? "the daemon gave no reason", exitCode: EXIT_CODES.error };
  const whole = given ?? givenFile(machine.files, answer.plan.file);
  const warn = (sentence: string): void => void terminal.err.write(`warning: ${sanitize(sentence)}\n`);
  const packed =
    isPacked || typeof whole === "string"
      ? undefined
      : await packedFile(machine, whole, answer.plan, options, warn);
  if (packed !== undefined)
    return "refused" in packed ? packed : askPlan(machine, packed, options, terminal, true);
  const settings =
    typeof whole === "string" || hasErrors(answer.plan.problems)
      ? undefined
      : await (await loadApplySettings()).planSettings(machine, whole, options);
  const warning = settings && (await (await import("./lost-voters.js")).lostVotersText(machine, settings));
  if (warning !== undefined) warn(warning);
  const shown = withSettings(answer.plan, settings);
  return { document: { ...answer.plan, differences: shown.differences }, shown, settings, given };
}

/** The file with the digests of its plugin folders. Undefined: it needs no others, or the nodes share no file. */
async function packedFile(
  machine: Machine,
  file: GivenFile,
  { problems }: PlanDocument,
  options: PlanOptions,
  warn: (sentence: string) => void,
): Promise<GivenFile | Refusal | undefined> {
  if (!entriesIn(file.text).some(({ use }) => isPath(use))) return undefined;
  const settings = await (await loadApplySettings()).planSettings(machine, file, options);
  const hasNewCode = (use: string): boolean =>
    problems.some(({ code, message }) => code === "plugin.code-changed" && message.includes(` ${use} `));
  return (
    settings &&
    withPackedFolders(machine, file.text, settings.running, { hasNewCode, warn }).then(
      (text) => (text === file.text ? undefined : { ...file, text }),
      (error: unknown) => ({
        refused: `a plugin cannot be packed: ${errorText(error)}`,
        exitCode: EXIT_CODES.error,
      }),
    )
  );
}

const SECRET_FILE = {
  before: "an earlier content",
  after: "its present one",
  cost: "it is copied; nothing restarts",
} as const;
const CUT_SHORT =
  "nothing was changed, because the file has no `groups`, so all groups would stop; if it is complete, write `groups: {}` or add --force";

/** As after a copy that has lost its end. */
function isCutShort({ file, running }: SettingsPlan): boolean {
  const [before, after] = [settingsOf(running.text), settingsOf(file.text)];
  return Object.keys(before?.["groups"] ?? {}).length > 0 && after !== undefined && !("groups" in after);
}

const winsConflicts = ({ overwrite, isRollback }: PlanOptions): boolean | undefined =>
  isRollback ?? overwrite;

/** Applies the file on every node, or on none. Resolves to the exit code when the cluster is stable again. */
export async function apply(
  machine: Machine,
  file: string | GivenFile | undefined,
  options: OperateOptions & PlanOptions,
  terminal: Terminal,
): Promise<number> {
  const command = options.isRollback === true ? "config rollback" : "apply";
  const [author, beganMs] = [newAuthor(machine), machine.clock.nowMs()];
  let planned: Planned | Refusal | undefined;
  let printed = "";
  let first: Planned | undefined;
  const attempt = async (): Promise<Answer> => {
    planned = await askPlan(machine, file, options, terminal);
    if ("refused" in planned) return { ok: false, reason: planned.refused };
    if (options.json !== true && !isPossible(planned.shown)) return { ok: false, reason: "" };
    const text = options.json === true ? "" : planText(machine, planned.shown, terminal.out, true);
    if (text !== printed) terminal.out.write((printed = text));
    first ??= planned;
    const answer = await carryOut(machine, planned, { ...options, author }, terminal);
    const mayBeGone = answer.ok && (first !== planned || answer.changed === false);
    return mayBeGone && (await isTakenBack(machine, first, options)) ? TAKEN_BACK : answer;
  };
  // After a wait, the last change would be another one than the operator has meant.
  const answered = options.isRollback
    ? attempt()
    : (await loadInTurn()).inTurn(machine, options, author, attempt);
  const { reason } = await answered.catch(() => ({ reason: undefined }));
  if (reason === "" && planned !== undefined && "shown" in planned) {
    terminal.out.write(planText(machine, planned.shown, terminal.out));
    return hasErrors(planned.shown.problems) ? EXIT_CODES.notConfigured : EXIT_CODES.error;
  }
  const code = await printResult(machine.clock, command, () => answered, options, terminal, beganMs);
  return planned !== undefined && "refused" in planned ? planned.exitCode : code;
}

const TAKEN_BACK: Answer = {
  ok: false,
  reason:
    "the same change was applied and then undone while this command waited; `systole events` shows why, and your version is in systole.yaml.former",
};

/** An undo restores this node's file too, so a command that has waited for it finds nothing to do. */
async function isTakenBack(
  machine: Machine,
  { shown, settings }: Planned,
  options: PlanOptions,
): Promise<boolean> {
  const { differences = [] } = shown;
  if (settings === undefined || differences.length === 0) return false;
  const now = await (await loadApplySettings()).planSettings(machine, settings.file, options);
  if (now === undefined) return false;
  const [before, wanted, running] = [settings.running, settings.file, now.running].map(({ text }) =>
    settingsOf(text),
  );
  const isBack = ({ path }: SettingChange): boolean =>
    isSameData(valueAt(running, path), valueAt(before, path)) &&
    !isSameData(valueAt(wanted, path), valueAt(before, path));
  return differences.some(isBack);
}

const isPossible = ({ needsRestart, problems }: PlanDocument): boolean =>
  needsRestart.length === 0 && !hasErrors(problems);

async function carryOut(
  machine: Machine,
  { shown, settings, given }: Planned,
  options: OperateOptions & PlanOptions & { readonly author: Author },
  terminal: Terminal,
): Promise<Answer> {
  const { author, undo, force } = options;
  const request = (files?: Digests["files"]): Promise<Answer> =>
    requestOperation(
      machine,
      {
        command: "apply",
        author,
        undo,
        force: force ?? undo === false,
        files,
        overwrite: winsConflicts(options),
        systoleYaml: given,
      },
      options,
      terminal,
    );
  const show = (line: string): void =>
    void (options.json === true || terminal.out.write(`${sanitize(line)}\n`));
  if (settings?.refusal !== undefined)
    return { ok: false, reason: `nothing was changed: ${settings.refusal}` };
  if (settings === undefined || !isPossible(shown)) return request();
  if (force !== true && options.isRollback !== true && isCutShort(settings))
    return { ok: false, reason: CUT_SHORT };
  const stake = await commitsOfDeletedNodes(machine, settings, options.runDir);
  if (stake !== undefined)
    return {
      ok: false,
      reason: `nothing was changed: ${stake}. To give those commits up, run \`systole node delete NODE --accept-loss\` first`,
    };
  return (await loadApplySettings()).applyWhole(machine, settings, { ...options, show }, request);
}

/** Undefined: the file deletes no node that may have the only copy of a commit. */
async function commitsOfDeletedNodes(
  machine: Machine,
  { file, running, status }: SettingsPlan,
  runDir: string,
): Promise<string | undefined> {
  const staying = addressesIn(file.text);
  const losses = [...addressesIn(running.text).keys()]
    .filter((name) => !staying.has(name))
    .map((name) => ({ how: "deleted", name }) as const);
  if (losses.length === 0 || status.replication === undefined) return undefined;
  return commitsAtStake(await askCosts(machine, runDir, status.node, losses), status);
}

/** The daemon takes over no start settings itself. Where a job can bring them to all nodes, they are no obstacle. */
function withSettings(planned: PlanDocument, settings: SettingsPlan | undefined): PlanDocument {
  if (settings === undefined || settings.changes.length + settings.editedFiles.length === 0) return planned;
  const obstacles = planned.needsRestart.filter(
    ({ message }) => settings.changes.length === 0 || !message.endsWith(NEEDS_RESTART),
  );
  const { refusal: message, changes } = settings;
  const refused = {
    severity: "error",
    code: "yaml.contradiction",
    file: planned.file,
    line: 0,
    column: 0,
  } as const;
  const paths = new Set(changes.map(({ path }) => path.join(".")));
  const others = planned.differences?.filter(({ path }) => !paths.has(path.join("."))) ?? [];
  const replacing = changes
    .filter(({ path }) => paths.delete(path.join(".")))
    .map((one) => ({ ...maskedChange(one), cost: REPLACES }));
  return {
    ...planned,
    needsRestart: message === undefined ? obstacles : [...obstacles, { ...refused, message }],
    differences: [
      ...others,
      ...replacing,
      ...settings.editedFiles.map((path) => ({ path: ["file", path], ...SECRET_FILE })),
    ],
  };
}

/** Its text; or why it cannot be read, as a sentence. */
function givenFile(files: Files, file: string): GivenFile | string {
  const path = resolve(file);
  const read = readConfigFile(files, path);
  return read.ok ? { path, text: read.text } : `${path} cannot be read: ${read.reason}`;
}

function exitCodeOfPlan({ problems, needsRestart, steps, quiet, differences = [] }: PlanDocument): number {
  if (hasErrors(problems)) return EXIT_CODES.notConfigured;
  return needsRestart.length + steps.length + quiet.length + differences.length === 0
    ? EXIT_CODES.ok
    : EXIT_CODES.changes;
}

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
