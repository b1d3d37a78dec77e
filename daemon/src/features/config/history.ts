// `systole config history` and `config diff`: the log of changes, as all nodes that answer have it.
import { firstOnes, isSameData } from "@systole/core";
import * as v from "valibot";
import { EXIT_CODES, refusal } from "../../kit/exit-codes.js";
import { groupBy } from "../../kit/group-by.js";
import type { Machine } from "../../kit/machine.js";
import { shownName } from "../../kit/secret-names.js";
import {
  clockText,
  dayText,
  jsonText,
  paint,
  sanitize,
  type Terminal,
  wideTable,
} from "../../kit/terminal.js";
import { checked } from "../../node/control/call-answers.js";
import { askNodes } from "../../node/peers/ask-nodes.js";
import { mergedChanges, LoggedChange } from "../../node/reconfigure/change-log.js";
import { maskedChange, linesOf } from "../../node/reconfigure/masked-change.js";
import { pluginChanges } from "../../node/reconfigure/plugin-changes.js";
import { SERVICE } from "../../node/reconfigure/questions.js";

export interface HistoryOptions {
  readonly runDir: string;
  readonly json?: boolean;
}

/** All that one command has changed. */
export type Change = Omit<LoggedChange, "part" | "step" | "isSummary">;

/** The oldest first. Throws if this node has no log. */
export async function changesOf(machine: Machine, { runDir }: HistoryOptions): Promise<readonly Change[]> {
  const asked = await askNodes(machine, runDir, SERVICE, { ask: "history" });
  const answers = asked.map((one) => checked(one, v.array(LoggedChange)));
  const [own] = answers;
  if (own?.ok !== true) throw refusal(`this node has no history of the configuration: ${own?.reason}`);
  return byCommand(mergedChanges(answers.flatMap((answer) => (answer.ok ? answer.value : []))));
}

/** Leaves out the values between the steps of a command. */
export function byCommand(entries: readonly LoggedChange[]): readonly Change[] {
  return [...groupBy(entries, ({ id }) => id).values()].flatMap((steps) => {
    const all = steps.flatMap((step) => step.settings);
    const settings = [...groupBy(all, ({ path }) => path.join("\n")).values()]
      .map((ofPath) => ({ ...ofPath[0], after: ofPath.at(-1)?.after }))
      .filter(({ before, after }) => !isSameData(before, after));
    return settings.length === 0 ? [] : { ...(steps.at(-1) ?? steps[0]), settings };
  });
}

/** That change and the later ones. Throws if there is none. */
export function since(id: string | undefined, changes: readonly Change[]): readonly [Change, ...Change[]] {
  const at = changes.findLastIndex((one) => id === undefined || one.id === id.toLowerCase());
  const found = changes[at];
  if (found !== undefined) return [found, ...changes.slice(at + 1)];
  throw refusal(id === undefined ? NONE : `there is no change ${id}; \`systole config history\` lists them`);
}

const NONE = "no change of the configuration is known";

export async function history(machine: Machine, options: HistoryOptions, { out }: Terminal): Promise<number> {
  const changes = await changesOf(machine, options);
  const rows = changes.map((one) => ({ cells: [one.id, timeOf(one), authorOf(one), summaryOf(one)] }));
  if (options.json === true) out.write(jsonText({ changes: changes.map(documentOf) }));
  else out.write(rows.length === 0 ? `${NONE}\n` : wideTable(["change", "when", "by", "what"], rows, out));
  return EXIT_CODES.ok;
}

export async function diff(
  machine: Machine,
  id: string | undefined,
  options: HistoryOptions,
  { out }: Terminal,
): Promise<number> {
  const [change] = since(id, await changesOf(machine, options));
  if (options.json === true) out.write(jsonText(documentOf(change)));
  else {
    out.write(`${sanitize(`${change.id}  ${timeOf(change)}  ${authorOf(change)}`)}\n`);
    for (const { path, before, after } of change.settings.map(maskedChange))
      for (const [value, sign, colour] of [[before, "-", "red"] as const, [after, "+", "green"] as const])
        for (const line of value === undefined ? [] : linesOf(path, value))
          out.write(`${paint(out, colour, sanitize(`${sign} ${line}`))}\n`);
  }
  return EXIT_CODES.ok;
}

const timeOf = ({ atMs }: Change): string => `${dayText(atMs)} ${clockText(atMs).slice(0, 8)}`;
const authorOf = ({ user, node }: Change): string => `${user ?? "the daemon"} on ${node}`;

export function summaryOf({ settings }: Pick<Change, "settings">): string {
  const words = settings.flatMap(({ path, before, after }) => {
    const plugins = pluginChanges({ path, before, after });
    if (plugins.length > 0) return plugins.map(({ use, kind }) => `plugin ${use} ${kind}`);
    const verb = before === undefined ? "added" : after === undefined ? "removed" : "changed";
    return `${path.map(shownName).join(".")} ${verb}`;
  });
  return firstOnes(words).join(", ");
}

function documentOf({ id, atMs, node, user, settings }: Change): object {
  return { id, time: new Date(atMs).toISOString(), node, user, settings: settings.map(maskedChange) };
}
