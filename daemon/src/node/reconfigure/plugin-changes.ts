// What a change of the list `plugins` does to each plugin. Pure.
import { isSameData } from "@systole/core";
import * as v from "valibot";
import type { SettingChange } from "./change-log.js";

const Entries = v.fallback(v.array(v.looseObject({ use: v.string() })), []);

export interface PluginChange {
  /** The plugin's name or path in the configuration. */
  readonly use: string;
  /** `upgraded`: it comes from another file, which may also be an earlier one. */
  readonly kind: "added" | "upgraded" | "reconfigured" | "removed";
}

/** Empty for a change of another setting. */
export function pluginChanges({ path, before, after }: SettingChange): readonly PluginChange[] {
  if (path.join() !== "plugins") return [];
  const [was, is] = [v.parse(Entries, before), v.parse(Entries, after)];
  return [...new Set([...was, ...is].map(({ use }) => use))].flatMap((use): PluginChange | [] => {
    const [former, present] = [was, is].map((entries) => entries.find((one) => one.use === use));
    if (former === undefined) return { use, kind: "added" };
    if (present === undefined) return { use, kind: "removed" };
    if (former["digest"] !== present["digest"]) return { use, kind: "upgraded" };
    return isSameData(former, present) ? [] : { use, kind: "reconfigured" };
  });
}
