// Checks the keys of plugins against the rest of the configuration, and against this machine.
import { groupProblem } from "./check-cluster.js";
import type { WrittenGroup } from "./cluster-settings.js";
import { type SettingsContext, checkFiles, settingsIn } from "./feature-settings.js";
import type { Problems } from "./problem.js";
import type { SystoleFile } from "./systole-yaml/parse-systole-yaml.js";

export function checkFeatures(
  file: SystoleFile,
  groups: readonly WrittenGroup[],
  around: Omit<SettingsContext, "place" | "groupProblem">,
  found: Problems,
): void {
  const below = (key: string): SettingsContext => ({
    ...around,
    place: (...path) => file.place(key, ...path),
    groupProblem: (name) => groupProblem(name, groups),
  });
  for (const [key, { files = [] }] of Object.entries(file.sections ?? {}))
    checkFiles(files, below(key), found);
  for (const { key, settings, written } of settingsIn(around.machine.installation, file.settings)) {
    checkFiles(settings.files?.(written) ?? [], below(key), found);
    settings.check?.(written, below(key), found);
  }
}
