// What a node makes sure of before a command of another node changes its files.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import { readConfigFile } from "../config/config-file.js";
import type { DaemonContext } from "../peers/service.js";

/** This node's systole.yaml; without one its text is empty. */
export function ownFile(
  files: Files,
  { directories }: Pick<DaemonContext, "directories">,
): { path: string; text: string } {
  const path = join(directories.ha, "systole.yaml");
  const file = readConfigFile(files, path);
  return { path, text: file.ok ? file.text : "" };
}

interface FileCheck {
  /** Is checked instead of the present systole.yaml. */
  readonly text?: string;
  /** How the files may differ from what the daemon uses: not at all, in settings that need a restart, or in any way. */
  readonly mayDiffer: "no" | "until-restart" | "yes";
}

/** Throws if the files have errors, differ from what the daemon uses, or cannot be replaced. */
export async function checkOwnFiles(context: DaemonContext, { text, mayDiffer }: FileCheck): Promise<void> {
  await checkWritable(context.machine.files, context.directories.ha);
  const given = text === undefined ? undefined : { ...ownFile(context.machine.files, context), text };
  const {
    problems,
    needsRestart,
    steps,
    quiet,
    differences: settings = [],
  } = await context.requests.plan(given);
  const error = problems.find(({ severity }) => severity === "error");
  if (error !== undefined)
    throw new Error(`${error.file}${given === undefined ? "" : ", after the edit"}: ${error.message}`);
  const differences =
    steps.length + quiet.length + (mayDiffer === "no" ? needsRestart.length + settings.length : 0);
  if (differences > 0 && mayDiffer !== "yes")
    throw new Error(
      "it has unapplied changes; see them with `systole plan` there, and apply or undo them first",
    );
}

export async function checkWritable(files: Files, directory: string): Promise<void> {
  await files.checkAccess(directory, "write").catch((cause: unknown) => {
    throw new Error(`its daemon cannot write to ${directory}`, { cause });
  });
}
