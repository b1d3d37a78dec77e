// `loadConfig`, the synchronous form of `readConfig` for users of the package. It always loads the parser of systole.yaml, which takes longer.
import type { Machine } from "../kit/machine.js";
import {
  NO_SETTINGS,
  readBeside,
  systoleYamlOf,
  type LoadedConfig,
  type LoadOptions,
} from "../node/config/read-config.js";
import { parseSystoleYaml } from "../node/config/systole-yaml/parse-systole-yaml.js";

/** Reads all files of the configuration, and returns every problem. Never throws because of missing or invalid files. */
export function loadConfig(machine: Machine, options: LoadOptions): LoadedConfig {
  const file = systoleYamlOf(machine.files, options);
  const absent = { value: NO_SETTINGS, problems: [] };
  return readBeside(
    machine,
    options,
    file,
    file.file.ok ? parseSystoleYaml(machine.installation, file.text, file.path) : absent,
  );
}
