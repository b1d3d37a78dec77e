// `systole apply` for a file that changes start settings. The nodes and groups go through the cluster record as always, and the settings through a job.
// Every node checks both before either begins.
import { everyNodeBut } from "@systole/core";
import * as v from "valibot";
import type { GivenFile } from "../../../node/config/config-file.js";
import { pathsIn } from "../../../node/config/named-files.js";
import { readConfig } from "../../../node/config/read-config.js";
import { checked } from "../../../node/control/call-answers.js";
import type { Answer } from "../../../node/control/cluster-handle.js";
import { askDaemon, ownStatus } from "../../../node/control/control-client.js";
import { controlSocketPath } from "../../../node/control/run-directory.js";
import { askNode, unlessDaemonIsDown } from "../../../node/peers/ask-nodes.js";
import { inSteps, StepFailure } from "../../../node/peers/every-node.js";
import { agreedFile, isAgreedAlike, settingsOf } from "../../../node/reconfigure/edit-systole-yaml.js";
import type { StatusDocument } from "../../../node/status/status-schema.js";
import { checkEdit, editAllNodes, requireTimeToAdopt, type RollingEditOptions } from "./edit-all-nodes.js";
import { Running, SAME_EVERYWHERE } from "./settings-service.js";
import {
  changesBetween,
  namesOf,
  needsAllNodes,
  type SettingChange,
  whyUnsafe,
  withChanges,
} from "./start-settings.js";

/** What a file changes of the start settings. */
export interface SettingsPlan {
  readonly file: GivenFile;
  /** The text by which this node runs, and its directory. */
  readonly running: v.InferOutput<typeof Running>;
  readonly changes: SettingChange[];
  readonly refusal: string | undefined;
}

/** With `overwrite` the other nodes also get the values in which they differ from this one. */
export interface ApplyOptions extends RollingEditOptions {
  readonly overwrite?: boolean | undefined;
}

/** Undefined: the nodes do not share one file, or the daemon is of an earlier release. */
export async function planSettings(
  file: GivenFile,
  { runDir, overwrite }: Pick<ApplyOptions, "runDir" | "overwrite">,
): Promise<SettingsPlan | undefined> {
  const { status } = await ownStatus(runDir);
  const textOf = async (node: string): Promise<SettingsPlan["running"] | undefined> => {
    const answer = await unlessDaemonIsDown(askNode(runDir, node, "settings", { ask: "text" }));
    const valid = answer && checked(answer, Running);
    return valid?.ok === true ? valid.value : undefined;
  };
  const running = await textOf(status.node);
  if (running === undefined || settingsOf(file.text) === undefined) return undefined;
  const changes = changesBetween(running.text, file.text);
  let refusal = whyUnsafe(running.text, file.text);
  for (const node of overwrite === true ? livingIn(status).slice(1) : []) {
    const { text = file.text } = (await textOf(node)) ?? {};
    const isNew = ({ path }: SettingChange): boolean =>
      SAME_EVERYWHERE.includes(path[0] ?? "") && !changes.some((one) => one.path.join() === path.join());
    const more = changesBetween(text, file.text).filter(isNew);
    changes.push(...more);
    refusal ??= whyUnsafe(text, withChanges(text, more));
  }
  return { file, running, changes, refusal };
}

function livingIn({ nodes }: StatusDocument): readonly string[] {
  return nodes.flatMap(({ name, kind, state }) =>
    kind === "normal" && (state === "active" || state === "up") ? name : [],
  );
}

/** Gives the other nodes the files that the configuration names. A node of an earlier release must have them itself. */
export async function copyFiles(
  { file }: SettingsPlan,
  { runDir, overwrite = false, show }: ApplyOptions,
): Promise<void> {
  const paths = pathsIn({ ...settingsOf(file.text), logging: undefined });
  const [from = "", ...nodes] = livingIn((await ownStatus(runDir)).status);
  for (const node of paths.length > 0 ? nodes : []) {
    const answer = checked(
      await askNode(runDir, node, "settings", { ask: "fetch", from, paths, overwrite }),
      v.array(v.string()),
    );
    if (answer.ok && answer.value.length > 0) show?.(`${node} has got ${answer.value.join(", ")}`);
  }
}

/** `applyShared` applies the nodes and groups of a text through the cluster record. */
export function applySettings(
  plan: SettingsPlan,
  given: ApplyOptions,
  applyShared: (file: GivenFile) => Promise<Answer>,
): Promise<Answer> {
  const { file, running, changes, refusal } = plan;
  return inSteps(async () => {
    if (refusal !== undefined) throw new StepFailure(refusal);
    const { status } = await ownStatus(given.runDir);
    if (status.isolation?.serves === false || status.coordinator === null)
      throw new StepFailure(
        "this node is not in the part of the cluster that may serve; `systole status` shows why",
      );
    const options = {
      ...given,
      nodes: needsAllNodes(running.text, file.text) ? undefined : livingIn(status),
    };
    const { model } = await readConfig({ haDirectory: running.haDir, node: status.node, systoleYaml: file });
    requireTimeToAdopt(model?.timings.deadMs ?? Infinity, options);
    const edit = { name: "settings", changes, overwrite: given.overwrite === true } as const;
    const hasShared = !isAgreedAlike(running.text, file.text);
    await checkEdit(edit, options, hasShared ? file.text : undefined);
    const roll = async (): Promise<Answer> => {
      const answer = await editAllNodes(edit, options);
      const absent = status.nodes
        .filter(({ name, kind }) => kind === "normal" && !livingIn(status).includes(name))
        .map(({ name }) => name);
      return answer.ok
        ? { ...answer, reason: `${everyNodeBut(absent)} uses the new ${namesOf(changes)}` }
        : answer;
    };
    if (!hasShared) return roll();
    // A second network needs the addresses of the nodes first, and a group may need its plugin first.
    const early = { path: file.path, text: agreedFile({ own: running.text, agreed: file.text }) };
    const steps = (await isGood(early, given.runDir))
      ? [() => applyShared(early), roll]
      : [roll, () => applyShared(file)];
    return inTurn(steps);
  });
}

async function isGood(systoleYaml: GivenFile, runDir: string): Promise<boolean> {
  const answer = await askDaemon(
    controlSocketPath(runDir),
    { command: "plan", systoleYaml },
    { timeoutMs: 60_000 },
  );
  return answer.ok && answer.plan?.problems.every(({ severity }) => severity !== "error") === true;
}

async function inTurn(steps: readonly (() => Promise<Answer>)[]): Promise<Answer> {
  const reasons: string[] = [];
  for (const step of steps) {
    const answer = await step();
    if (!answer.ok)
      return reasons.length === 0
        ? answer
        : { ...answer, changed: true, reason: `${reasons.join("; ")}; but then: ${answer.reason}` };
    reasons.push(answer.reason);
  }
  return { ok: true, reason: reasons.join("; "), changed: true };
}
