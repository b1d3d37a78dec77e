// Takes an edited text of this node's systole.yaml through `plan` and `apply`, for commands such as `add`. The file itself is written by the
// daemon, and only when all nodes have agreed.
import { join } from "node:path";
import type { ClusterModel } from "@systole/core";
import { errorText } from "@systole/core/errors";
import { diffLines } from "diff";
import { EXIT_CODES, exitCodeOf } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { confirmation } from "../../kit/questions.js";
import { paint, sanitize, type Terminal } from "../../kit/terminal.js";
import { type GivenFile, shownLine } from "../../node/config/config-file.js";
import { readConfig } from "../../node/config/read-config.js";
import { readYaml } from "../../node/config/systole-yaml/reader.js";
import type { PlanDocument, PlanStep } from "../../node/control/answer-schema.js";
import { newAuthor } from "../../node/control/author.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { askDaemon, ownStatus } from "../../node/control/control-client.js";
import { type OperateOptions, printResult, type Result } from "../../node/control/operate.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { REPLACES } from "../../node/reconfigure/plan-document.js";
import type { InUse } from "../../node/reconfigure/questions.js";
import { fingerprintOf } from "../../node/reconfigure/start-settings.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { loadRequestApply } from "../apply/index.js";
import { type Needs, needsOnMachine } from "../../node/service-files/service-needs.js";

export interface ChangeOptions extends OperateOptions {
  readonly yes?: boolean;
}

/** Long, because a plan may have to load every plugin. */
const PLAN_MS = 60_000;
/** A daemon only warns of these, but what is added must be able to run now. */
const PREVENT_SERVING = ["interface.missing", "resource.unfit"];

/** Prints the answer of `work`, or its error, and returns the exit code. With `json`, what it prints on its way goes to standard error. */
export function changeFile(
  machine: Machine,
  command: string,
  options: ChangeOptions,
  terminal: Terminal,
  work: (change: FileChange) => Promise<Result>,
): Promise<number> {
  const aside = options.json === true ? { ...terminal, out: terminal.err } : terminal;
  const refused = (error: unknown): Answer => {
    if (exitCodeOf(error) !== EXIT_CODES.error) throw error;
    return { ok: false, changed: false, reason: errorText(error) };
  };
  return printResult(
    machine.clock,
    command,
    () => begin(machine, options, aside).then(work).catch(refused),
    options,
    terminal,
  );
}

async function begin(machine: Machine, options: ChangeOptions, terminal: Terminal): Promise<FileChange> {
  const { expectInUse, editedText } = await loadRequestApply();
  const inUse = await expectInUse(machine, options.runDir);
  if (inUse.edited.length > 0) throw new Error(editedText(inUse.edited));
  return new FileChange(machine, inUse, (await ownStatus(machine, options.runDir)).status, options, terminal);
}

export class FileChange {
  constructor(
    private readonly machine: Machine,
    private readonly inUse: InUse,
    readonly status: StatusDocument,
    private readonly options: ChangeOptions,
    readonly terminal: Terminal,
    /** All that the command applies is one entry of the history. */
    private readonly author = newAuthor(machine),
  ) {}

  /** The configuration as it is. */
  get text(): string {
    return this.inUse.text;
  }

  get haDirectory(): string {
    return this.inUse.haDir;
  }

  /** Undefined: the text has errors, which the plan reports. */
  async modelOf(text: string): Promise<ClusterModel | undefined> {
    const systoleYaml = this.fileWith(text);
    const { haDirectory } = this;
    return (
      await readConfig(this.machine, { haDirectory, node: this.status.node, systoleYaml, isElsewhere: true })
    ).model;
  }

  /** What the services of `text` need that `other` does not have, without the paths that those of `other` need too. */
  async needsOnlyOf(text: string, other: string): Promise<readonly Needs[]> {
    const [one, another] = [await this.modelOf(text), await this.modelOf(other)];
    if (one === undefined || another === undefined) return [];
    const [all, staying] = [
      await needsOnMachine(this.machine, one),
      await needsOnMachine(this.machine, another),
    ];
    const shared = staying.flatMap(({ paths }) => paths);
    return all
      .filter(({ resource }) => !staying.some((needs) => needs.resource === resource))
      .map((needs) => ({ ...needs, paths: needs.paths.filter((path) => !shared.includes(path)) }));
  }

  /** Shows the changed lines, the plan and `notes`, runs `check`, asks, and applies the text. Throws if it has not begun to. */
  async apply(
    text: string,
    notes: readonly string[],
    isUsualAnswer: boolean,
    check?: (steps: readonly PlanStep[]) => Promise<void>,
  ): Promise<Answer> {
    const { revision } = this.inUse;
    const plan = await this.planOf(text);
    const replaces = plan.differences?.some(({ cost }) => cost === REPLACES) === true;
    this.show(text, plan.steps, [
      ...(await this.newWarnings(plan)),
      ...(replaces ? [REPLACES] : []),
      ...notes,
    ]);
    await check?.(plan.steps);
    if ((await confirmation(this.machine, this.options, isUsualAnswer)("Apply this on every node?")) !== true)
      throw new Error("cancelled; nothing was changed");
    const answer = await this.request(text, revision);
    return answer.mayStillHappen === true
      ? answer
      : { ...answer, changed: answer.ok || answer.changed === true };
  }

  /** Applies `text` without asking, unless another change has followed `applied`. */
  async replace(applied: string, text: string): Promise<boolean> {
    const now = await (await loadRequestApply()).expectInUse(this.machine, this.options.runDir);
    return fingerprintOf(now.text) === fingerprintOf(applied) && (await this.request(text, now.revision)).ok;
  }

  private async request(text: string, base: string): Promise<Answer> {
    const request = { systoleYaml: this.fileWith(text), base, author: this.author };
    return (await loadRequestApply()).requestApply(this.machine, request, this.options, this.terminal);
  }

  private async planOf(text: string): Promise<PlanDocument> {
    const { machine, options, inUse } = this;
    const question = { command: "plan", systoleYaml: this.fileWith(text), base: inUse.revision } as const;
    const answer = await askDaemon(machine, controlSocketPath(options.runDir), question, {
      timeoutMs: PLAN_MS,
    });
    if (answer.ok && answer.plan !== undefined) return answer.plan;
    throw new Error(answer.reason);
  }

  /** Throws the errors. The lines of both are left out, because the operator has no file with this text. */
  private async newWarnings({ problems, needsRestart }: PlanDocument): Promise<readonly string[]> {
    const known =
      problems.length === 0 ? [] : (await this.planOf(this.text)).problems.map(({ message }) => message);
    const found = [...problems, ...needsRestart].filter(
      ({ severity, message }) => severity === "error" || !known.includes(message),
    );
    const errors = found.filter(
      ({ severity, code }) => severity === "error" || PREVENT_SERVING.includes(code),
    );
    if (errors.length > 0)
      throw new Error(`nothing was changed: ${errors.map(({ message }) => message).join("; ")}`);
    return found.map(({ message }) => `warning: ${message}`);
  }

  private show(text: string, steps: readonly PlanStep[], notes: readonly string[]): void {
    const { out } = this.terminal;
    out.write(`${sanitize(this.fileWith(text).path)}:\n`);
    const [before, after] = [readYaml(this.text), readYaml(text)];
    const [was, is] = [before.maskedText().split("\n"), after.maskedText().split("\n")];
    for (const { added, removed, count } of diffLines(before.text, after.text)) {
      const [old, fresh] = [was.splice(0, added ? 0 : count), is.splice(0, removed ? 0 : count)];
      for (const line of added ? fresh : removed ? old : [])
        out.write(`${paint(out, added ? "green" : "red", `${added ? "+" : "-"} ${shownLine(line)}`)}\n`);
    }
    for (const line of [...steps.flatMap(stepLines), ...notes]) out.write(`${sanitize(line)}\n`);
  }

  private fileWith(text: string): GivenFile {
    return { path: join(this.haDirectory, "systole.yaml"), text };
  }
}

function stepLines({ kind, group = "", node, stops = [], starts = [] }: PlanStep): readonly string[] {
  const line = (verb: string, names: readonly string[]): readonly string[] =>
    names.length === 0 ? [] : [`${verb} ${names.join(", ")} of ${group} on ${node}`];
  const lines = [...line("stop", stops), ...line("start", starts)];
  return lines.length > 0 ? lines : [`${kind} ${group} on ${node}`];
}
