// `systole apply --local`: loads a file on this node alone, when the nodes cannot agree on it: they do not reach each other, or their daemons are stopped.
import { join, resolve } from "node:path";
import type { Answer } from "@systole/core";
import { SystoleError } from "@systole/core/errors";
import type { Terminal } from "@systole/core/text";
import type { Machine } from "../../kit/machine.js";
import { confirmation } from "../../kit/questions.js";
import { refuseConfiguration } from "../../node/config/problem-text.js";
import { hasErrors } from "../../node/config/problem.js";
import { isGood, readConfig } from "../../node/config/read-config.js";
import { newAuthor } from "../../node/control/author.js";
import { type OperateOptions, printResult } from "../../node/control/operate.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { refuseWhenRunning } from "../../node/control/socket-claim.js";
import { unlessDaemonIsDown } from "../../node/peers/ask-nodes.js";
import { refusals } from "../../node/plugins/plugin-problems.js";
import { runningBy } from "../../node/reconfigure/configuration-change.js";
import { digestsOf, sharedAmong } from "../../node/reconfigure/secret-files.js";
import { secretFilesIn } from "../../node/reconfigure/start-settings.js";
import {
  LOADED,
  localState,
  readStoredState,
  writeStoredState,
} from "../../node/reconfigure/stored-state.js";
import { fileToApply } from "./plan-and-apply.js";
import { askInUse, requestApply } from "./request-apply.js";

export interface LocalOptions extends OperateOptions {
  readonly haDir: string;
  readonly node?: string;
  readonly yes?: boolean;
}

const QUESTION = "No other node checks this file, and it is not undone if it fails. Load it?";

export async function applyLocal(
  machine: Machine,
  path: string | undefined,
  options: LocalOptions,
  terminal: Terminal,
): Promise<number> {
  const inUse = await unlessDaemonIsDown(askInUse(machine, options.runDir));
  const haDir = inUse?.haDir ?? resolve(options.haDir);
  const file = fileToApply(machine.files, path ?? join(haDir, "systole.yaml"), { haDir });
  if (file === undefined || "refused" in file) throw new SystoleError("CONFIG_INVALID", `${file?.refused}`);
  const loaded = await readConfig(machine, { haDirectory: haDir, node: options.node, systoleYaml: file });
  const problems = [...loaded.problems, ...(await refusals(machine, loaded, haDir))];
  if (!isGood(loaded) || hasErrors(problems))
    return refuseConfiguration({ ...loaded, problems }, terminal.err, "nothing was changed, because ");
  const work = async (): Promise<Answer> => {
    if (!runningBy(loaded).isWhole)
      return { ok: false, reason: "the configuration is in ha.cf, which a daemon reads at each start" };
    if ((await confirmation(machine, options, false)(QUESTION)) !== true)
      return { ok: false, reason: "cancelled; nothing was changed", changed: false };
    if (inUse !== undefined)
      return requestApply(machine, { systoleYaml: file, local: true }, options, terminal);
    // A daemon that is starting, or that this user may not ask, would not read the stored file.
    await refuseWhenRunning(machine, controlSocketPath(options.runDir));
    const names = secretFilesIn(file.text, haDir, loaded.model);
    const files = sharedAmong(await digestsOf(machine.files, haDir, names), loaded.ownFiles ?? []);
    const by = { ...newAuthor(machine), node: loaded.model.self };
    await writeStoredState(
      machine.files,
      haDir,
      localState(readStoredState(machine.files, haDir), { text: file.text, files }, by),
    );
    return { ok: true, reason: LOADED, changed: true };
  };
  return printResult(machine.clock, "apply", work, options, terminal);
}
