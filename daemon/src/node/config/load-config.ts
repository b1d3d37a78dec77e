// `loadConfig`, the synchronous form of `readConfig` for users of the package. It always loads the parser of systole.yaml, which takes longer.
import {
  NO_SETTINGS,
  readBeside,
  systoleYamlOf,
  type LoadedConfig,
  type LoadOptions,
} from "./read-config.js";
import { parseSystoleYaml } from "./systole-yaml/parse-systole-yaml.js";

/** Reads all files of the configuration, and returns every problem. Never throws because of missing or invalid files. */
export function loadConfig(options: LoadOptions): LoadedConfig {
  const file = systoleYamlOf(options);
  const absent = { value: NO_SETTINGS, problems: [] };
  return readBeside(options, file, file.file.ok ? parseSystoleYaml(file.text, file.path) : absent);
}
