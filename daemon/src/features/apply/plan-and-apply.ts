// `systole plan` and `systole apply`: show what another configuration would start, stop and move; `apply` then has all nodes take it over.
import { join, resolve } from "node:path";
import type { Answer } from "@systole/core";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import { type Terminal, sanitize } from "@systole/core/text";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { jsonText } from "../../kit/terminal.js";
import { type GivenFile, readConfigFile } from "../../node/config/config-file.js";
import { hasErrors } from "../../node/config/problem.js";
import { settingsOf } from "../../node/config/systole-yaml/reader.js";
import type { PlanDocument } from "../../node/control/answer-schema.js";
import { askDaemon, ownStatus } from "../../node/control/control-client.js";
import { type OperateOptions, printResult } from "../../node/control/operate.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { askCosts, commitsAtStake } from "../../node/peers/ask-forecast.js";
import { isPath } from "../../node/plugins/locate-plugin.js";
import { addressesIn } from "../../node/reconfigure/edit-systole-yaml.js";
import { entriesIn } from "../../node/reconfigure/plugin-copies.js";
import type { InUse } from "../../node/reconfigure/questions.js";
import { decodeState } from "../../node/reconfigure/revision.js";
import { planText } from "./plan-text.js";
import { withPackedFolders } from "./plugin-folders.js";
import { askInUse, inTurn, requestApply } from "./request-apply.js";

export interface PlanOptions {
  readonly runDir: string;
  readonly json?: boolean;
  readonly overwrite?: boolean;
  /** Of `apply`. */
  readonly undo?: boolean;
  readonly force?: boolean;
  /** Of `config rollback`: the revision from which it has made the text. */
  readonly base?: string;
}

/** Long, because a plan may have to load every plugin. */
const TIMEOUT_MS = 60_000;
const CUT_SHORT =
  "nothing was changed, because the file has no `groups`, so all groups would stop; if it is complete, write `groups: {}` or add --force";

/** Resolves to the exit code: 0 when there is nothing to do. */
export async function plan(
  machine: Machine,
  path: string | undefined,
  options: PlanOptions,
  terminal: Terminal,
): Promise<number> {
  const inUse = await askInUse(machine, options.runDir);
  const file = fileToApply(machine.files, path, inUse);
  const planned = file && "refused" in file ? file : await askPlan(machine, file, inUse, options, terminal);
  if ("refused" in planned) {
    terminal.err.write(`systole plan: ${sanitize(planned.refused)}\n`);
    return planned.exitCode;
  }
  const { document } = planned;
  terminal.out.write(options.json === true ? jsonText(document) : planText(machine, document, terminal.out));
  const { problems, needsRestart, steps, quiet, differences = [] } = document;
  if (hasErrors(problems)) return EXIT_CODES.notConfigured;
  return [needsRestart, steps, quiet, differences].flat().length === 0 ? EXIT_CODES.ok : EXIT_CODES.changes;
}

/** Applies the file on every node, or on none. `given`: a path, or a text that stands for the file at its path. Resolves to the exit code. */
export async function apply(
  machine: Machine,
  given: string | GivenFile | undefined,
  options: OperateOptions & PlanOptions,
  terminal: Terminal,
): Promise<number> {
  const command = options.base === undefined ? "apply" : "config rollback";
  const beganMs = machine.clock.nowMs();
  const first = await askInUse(machine, options.runDir, true);
  const file = typeof given === "object" ? given : fileToApply(machine.files, given, first);
  let planned: Planned | Refusal | undefined;
  let printed = "";
  const attempt = async (inUse: InUse | undefined): Promise<Answer> => {
    planned = file && "refused" in file ? file : await askPlan(machine, file, inUse, options, terminal);
    if ("refused" in planned) return { ok: false, reason: planned.refused };
    if (options.json !== true && !isPossible(planned.document)) return { ok: false, reason: "" };
    const text = options.json === true ? "" : planText(machine, planned.document, terminal.out, true);
    if (text !== printed) terminal.out.write((printed = text));
    const reason =
      planned.file && inUse && (await whyNotApplied(machine, planned.file.text, inUse.text, options));
    if (reason !== undefined) return { ok: false, reason, changed: false };
    const { overwrite, base, undo, force = undo === false } = options;
    return requestApply(
      machine,
      { systoleYaml: planned.file, overwrite, base, undo, force },
      options,
      terminal,
    );
  };
  // After a wait, the last change would be another one than a rollback has meant.
  const waits = first !== undefined && file !== undefined && "text" in file && options.base === undefined;
  const answered = waits ? inTurn(machine, file.text, first, options, attempt) : attempt(first);
  const { reason } = await answered.catch(() => ({ reason: undefined }));
  if (reason === "" && planned !== undefined && "document" in planned) {
    terminal.out.write(planText(machine, planned.document, terminal.out));
    return hasErrors(planned.document.problems) ? EXIT_CODES.notConfigured : EXIT_CODES.error;
  }
  const code = await printResult(machine.clock, command, () => answered, options, terminal, beganMs);
  return planned !== undefined && "refused" in planned ? planned.exitCode : code;
}

interface Planned {
  readonly document: PlanDocument;
  /** With the digests of its plugin folders. Undefined: the daemon has read its own files. */
  readonly file: GivenFile | undefined;
}

interface Refusal {
  readonly refused: string;
  readonly exitCode: number;
}

/** Undefined: the daemon is to read its own files, and to say what is wrong with them. */
export function fileToApply(
  files: Files,
  given: string | undefined,
  inUse: Pick<InUse, "haDir"> | undefined,
): GivenFile | Refusal | undefined {
  const path = given === undefined ? inUse && join(inUse.haDir, "systole.yaml") : resolve(given);
  const read = path === undefined ? undefined : readConfigFile(files, path);
  // A copy of systole.yaml.agreed has a last line that is no part of the configuration.
  if (path !== undefined && read?.ok === true) return { path, text: decodeState(read.text).current.text };
  if (given === undefined || read?.ok !== false) return undefined;
  return { refused: `${path} cannot be read: ${read.reason}`, exitCode: EXIT_CODES.notConfigured };
}

async function askPlan(
  machine: Machine,
  file: GivenFile | undefined,
  inUse: InUse | undefined,
  options: PlanOptions,
  terminal: Terminal,
  isPacked = options.base !== undefined,
): Promise<Planned | Refusal> {
  const { runDir, overwrite, base } = options;
  const question = { command: "plan", systoleYaml: file, overwrite, base } as const;
  const answer = await askDaemon(machine, controlSocketPath(runDir), question, { timeoutMs: TIMEOUT_MS });
  if (!answer.ok || answer.plan === undefined)
    return { refused: answer.reason ?? "the daemon gave no reason", exitCode: EXIT_CODES.error };
  const document = answer.plan;
  if (file === undefined || inUse === undefined) return { document, file };
  const warn = (sentence: string): void => void terminal.err.write(`warning: ${sanitize(sentence)}\n`);
  if (!isPacked && entriesIn(file.text).some(({ use }) => isPath(use))) {
    const hasNewCode = (use: string): boolean =>
      document.problems.some(({ code, plugin }) => code === "plugin.code-changed" && plugin === use);
    try {
      const text = await withPackedFolders(machine, file.text, inUse, { hasNewCode, warn });
      if (text !== file.text)
        return await askPlan(machine, { ...file, text }, inUse, options, terminal, true);
    } catch (error) {
      return { refused: `a plugin cannot be packed: ${errorText(error)}`, exitCode: EXIT_CODES.error };
    }
  }
  const mayLoseVoter = document.differences?.some(({ path: [key = ""] }) =>
    ["plugins", "quorum", "arbiter"].includes(key),
  );
  const warning = mayLoseVoter
    ? await (await import("./lost-voters.js")).lostVotersText(machine, file, inUse, runDir)
    : undefined;
  if (warning !== undefined) warn(warning);
  return { document, file };
}

const isPossible = ({ needsRestart, problems }: PlanDocument): boolean =>
  needsRestart.length === 0 && !hasErrors(problems);

/** What only a command can tell: a copy that has lost its end, or a deleted node that may have the only copy of a commit. */
async function whyNotApplied(
  machine: Machine,
  text: string,
  running: string,
  { runDir, force, base }: PlanOptions,
): Promise<string | undefined> {
  const [before, after] = [settingsOf(running), settingsOf(text)];
  if (after === undefined) return undefined;
  const isCutShort = Object.keys(before?.["groups"] ?? {}).length > 0 && !("groups" in after);
  if (isCutShort && force !== true && base === undefined) return CUT_SHORT;
  const staying = addressesIn(text);
  const losses = [...addressesIn(running).keys()]
    .filter((name) => !staying.has(name))
    .map((name) => ({ how: "deleted", name }) as const);
  const status = losses.length === 0 ? undefined : (await ownStatus(machine, runDir)).status;
  const stake =
    status?.replication && commitsAtStake(await askCosts(machine, runDir, status.node, losses), status);
  return (
    stake &&
    `nothing was changed: ${stake}. To give those commits up, run \`systole node delete NODE --accept-loss\` first`
  );
}
