// Finds the keys and the commands of the plugins that systole.yaml names.
import { join, resolve } from "node:path";
import { errorText } from "@systole/core/errors";
import { Command, Settings, Converter } from "@systole/sdk/daemon";
import type { PluginUse } from "@systole/core";
import type { Plugin } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { readConfigFile } from "../config/config-file.js";
import type { Sections } from "../config/feature-settings.js";
import { originOf } from "../config/plugin-entry.js";
import { settingsOf } from "../config/systole-yaml/reader.js";
import { descriptionOf } from "./hosting/description.js";
import { sectionsAmong } from "./hosting/sections.js";
import { importPlugin } from "./import-plugin.js";
import { loadPlugin, isBuiltIn } from "./load-plugins.js";
import { registerConfigured } from "./daemon-providers.js";
import type { Registered } from "../../kit/plugins.js";

/** Runs no code of a packed plugin in this process, which may be the daemon. */
export async function checkedSections(
  machine: Machine,
  text: string,
  haDirectory: string,
  keys: readonly string[],
): Promise<Sections> {
  const sections = Object.fromEntries(keys.map((key) => [key, settingsOf(text)?.[key]]));
  let checked: Sections = {};
  for (const use of outsidePlugins(machine, text, haDirectory)) {
    // A plugin that fails may own any of the keys. Its failure is reported when the plugins are checked.
    const unchecked = Object.fromEntries(keys.map((key) => [key, { value: sections[key] }]));
    checked = {
      ...((await sectionsOf(machine, use, sections).catch(() => undefined)) ?? unchecked),
      ...checked,
    };
  }
  return checked;
}

async function sectionsOf(
  machine: Machine,
  use: PluginUse,
  sections: Readonly<Record<string, unknown>>,
): Promise<Sections | undefined> {
  const loaded = await loadPlugin(machine, use);
  if ("problem" in loaded) return undefined;
  if (loaded.supervisor !== undefined)
    return (await descriptionOf(machine, { ...loaded.supervisor.code, sections })).sections;
  return sectionsAmong((await registerConfigured(loaded.plugin, use.with)).all, sections);
}

/** For a command: imports into this process the plugins that have commands, keys or converters. `failed` hears of the others that cannot be loaded. */
export async function importedPlugins(
  machine: Machine,
  haDirectory: string,
  failed: (reason: string) => void,
): Promise<readonly Registered[]> {
  const file = readConfigFile(machine.files, join(haDirectory, "systole.yaml"));
  const found: Registered[] = [];
  for (const use of file.ok ? outsidePlugins(machine, file.text, resolve(haDirectory)) : [])
    try {
      const loaded = await loadPlugin(machine, use);
      if ("problem" in loaded) throw new Error(loaded.problem);
      const declared = await registerConfigured(loaded.plugin, use.with);
      if (!declared.all.some(({ token }) => [Command.id, Settings.id, Converter.id].includes(token.id)))
        continue;
      const own = loaded.supervisor && ((await importPlugin(machine, loaded.supervisor.code)) as Plugin);
      found.push(own === undefined ? declared : await registerConfigured(own, use.with));
    } catch (error) {
      failed(errorText(error));
    }
  return found;
}

function outsidePlugins(machine: Machine, text: string, haDirectory: string): readonly PluginUse[] {
  const entries = [settingsOf(text)?.["plugins"]].flat() as readonly (
    | { use: string; digest?: string; with?: unknown }
    | undefined
  )[];
  return entries.flatMap((entry) =>
    typeof entry?.use === "string" && (entry.digest !== undefined || !isBuiltIn(machine, entry.use))
      ? { ...entry, from: originOf(entry, haDirectory) }
      : [],
  );
}
