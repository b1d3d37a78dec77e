// `systole config rollback`: applies the present file with the values from before a change. That is a change too, so it can be taken back.
import { join, resolve } from "node:path";
import { errorText } from "@systole/core/errors";
import { EXIT_CODES, exitCodeOf, refusal } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";
import type { GivenFile } from "../../node/config/config-file.js";
import { filesNamedIn } from "../../node/config/named-files.js";
import { type OperateOptions, printResult } from "../../node/control/operate.js";
import { type SettingChange, reversed } from "../../node/reconfigure/change-log.js";
import { settingsOf } from "../../node/reconfigure/edit-systole-yaml.js";
import { loadApply, loadRequestApply } from "../apply/index.js";
import { changesOf, since } from "./history.js";
import { withChanges } from "../../node/reconfigure/start-settings.js";

export interface RollbackOptions extends OperateOptions {
  readonly force?: boolean;
}

export async function rollback(
  machine: Machine,
  id: string | undefined,
  options: RollbackOptions,
  terminal: Terminal,
): Promise<number> {
  const file = await formerFile(machine, id, options).catch((error: unknown) =>
    exitCodeOf(error) === EXIT_CODES.error ? errorText(error) : Promise.reject(error),
  );
  if (typeof file !== "string")
    return (await loadApply()).apply(
      machine,
      { path: file.path, text: file.text },
      { ...options, base: file.base },
      terminal,
    );
  const answer = { ok: false, changed: false, reason: `nothing was changed: ${file}` };
  return printResult(machine.clock, "config rollback", async () => answer, options, terminal);
}

async function formerFile(
  machine: Machine,
  id: string | undefined,
  options: RollbackOptions,
): Promise<GivenFile & { readonly base: string }> {
  const { expectInUse, editedText } = await loadRequestApply();
  const changes = since(id, await changesOf(machine, options));
  const { haDir, text: running, revision: base, edited } = await expectInUse(machine, options.runDir);
  if (edited.length > 0) throw refusal(editedText(edited));
  const settings = changes
    .flatMap((change) => change.settings)
    .filter((one) => !isOfMembers(one) && one.path[0] !== "file");
  if (settings.length === 0)
    throw refusal(
      "only the members or a secret file have changed, which a rollback cannot revert; choose an earlier change",
    );

  const text = withChanges(running, reversed(settings));
  const [present = [], former = []] = [running, text].map((one) => filesNamedIn(settingsOf(one)));
  const gone = former.filter(
    (one) => !present.includes(one) && !machine.files.blocking.exists(resolve(haDir, one)),
  );
  if (gone.length > 0 && options.force !== true)
    throw refusal(
      `the previous configuration needs ${gone.join(", ")}, which is gone; restore that, or add --force`,
    );
  return { path: join(haDir, "systole.yaml"), text, base };
}

/** A machine that has joined or left stays so, with the names of its interfaces. */
function isOfMembers({ path, before, after }: SettingChange): boolean {
  const isWhole = path.length === 2 && (before === undefined || after === undefined);
  return isWhole && (path[0] === "nodes" || path[0] === "overrides");
}
