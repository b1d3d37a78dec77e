// Writes the key `web` into the text of a systole.yaml, with the groups that its unit needs. Comments stay.
import { isSameData } from "@systole/core";
import { isRecord } from "@systole/core/ports";
import { type Document, parseDocument } from "yaml";
import { settingsOf } from "../../node/reconfigure/edit-systole-yaml.js";
import { operatorsOf } from "./page-unit.js";
import type { WebYaml } from "./settings.js";

/** The packages make these groups. */
const GROUPS = { readers: "systole-readers", operators: "systole-operators" } as const;

/** `text` must have no errors. */
export function webIn(text: string): WebYaml | undefined {
  return settingsOf(text)?.["web"] as WebYaml | undefined;
}

/** Returns `text` itself if it says so already. */
export function withWeb(text: string, web: WebYaml | undefined): string {
  const document = parseDocument(text);
  setChanged(document, ["web"], webIn(text), web);
  const needed =
    web === undefined
      ? []
      : operatorsOf(web).length === 0
        ? ["readers" as const]
        : (["readers", "operators"] as const);
  for (const key of needed)
    if (!document.hasIn(["security", key])) document.setIn(["security", key], GROUPS[key]);
  return isSameData(document.toJS(), settingsOf(text)) ? text : document.toString({ lineWidth: 0 });
}

function setChanged(document: Document, path: readonly string[], before: unknown, after: unknown): void {
  if (isSameData(before, after)) return;
  if (after === undefined) document.deleteIn(path);
  else if (!isRecord(before) || !isRecord(after)) document.setIn(path, document.createNode(after));
  else
    for (const key of Object.keys({ ...before, ...after }))
      setChanged(document, [...path, key], before[key], after[key]);
}
