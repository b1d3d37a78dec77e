// The configuration with which a daemon starts. Once the nodes share one, it is a stored revision, and systole.yaml is only input.
import { join } from "node:path";
import type { Machine } from "../../kit/machine.js";
import { readConfigFile } from "../config/config-file.js";
import { type LoadOptions, type LoadedConfig, isGood, readConfig } from "../config/read-config.js";
import { type StartSettings, runningBy } from "./configuration-change.js";
import { NewcomerFile } from "./newcomer-file.js";
import { type Probation, ProbationFile } from "./probation-file.js";
import type { Revision } from "./revision.js";
import { type Directories, SecretFiles } from "./secret-files.js";
import { type StoredState, agreedPath, readStoredState } from "./stored-state.js";

export interface StartingConfiguration {
  readonly loaded: LoadedConfig;
  /** Absent with heartbeat's files, and with errors. */
  readonly start?: StartSettings;
  readonly stored?: StoredState;
  /** The one of `stored` that `loaded` has. */
  readonly revision?: Revision;
  readonly probation?: Probation | undefined;
}

/** `expectUnused` is called before anything is written, and throws if a daemon runs. */
export async function startingConfiguration(
  machine: Machine,
  options: LoadOptions,
  directories: Directories,
  expectUnused: () => Promise<unknown>,
): Promise<StartingConfiguration> {
  const { files } = machine;
  const has = (name: string): boolean => files.blocking.exists(join(directories.ha, name));
  // The state of a deleted node is void, and it serves nothing before its peers accept it.
  const isMember = !new NewcomerFile(files, directories.state).exists();
  const stored = isMember && has("systole.yaml") && !has("ha.cf") && readStoredState(files, directories.ha);
  if (stored) await expectUnused();
  const started = stored
    ? await fromStored(machine, options, directories, stored)
    : { loaded: await readConfig(machine, options) };
  const { loaded, revision } = started as StartingConfiguration;
  if (!isGood(loaded) || !runningBy(loaded).isWhole) return started;
  const { startSettingsOf } = await import("./start-settings.js");
  const digests = await new SecretFiles(files, directories).start(loaded, revision);
  return { ...started, start: startSettingsOf(machine.installation, loaded, directories.ha, digests) };
}

async function fromStored(
  machine: Machine,
  options: LoadOptions,
  directories: Directories,
  stored: StoredState,
): Promise<StartingConfiguration> {
  const { textFor, withChanges } = await import("./start-settings.js");
  const path = join(directories.ha, "systole.yaml");
  const file = readConfigFile(machine.files, path);
  const own = file.ok ? file.text : "";
  const { current, candidate, keys } = stored;
  const load = (revision: Revision): Promise<LoadedConfig> => {
    // Only 1.2 has stored a revision without keys, and it took all start settings from the file.
    const text =
      revision.isPartial && keys === undefined
        ? textFor(machine.installation, revision, own)
        : withChanges(revision.text, keys ?? []);
    const systoleYaml = { path: text === own ? path : agreedPath(directories.ha), text };
    return readConfig(machine, { ...options, systoleYaml });
  };
  if (candidate === undefined) return { loaded: await load(current), stored, revision: current };
  const { revision } = candidate;
  const probation = await new ProbationFile(machine.files, directories.state).begin(revision.id);
  const tried = probation.failure === undefined ? await load(revision) : undefined;
  if (tried !== undefined && isGood(tried)) return { loaded: tried, stored, revision, probation };
  const failure = probation.failure ?? `its daemon does not start with it: ${tried?.problems[0]?.message}`;
  return { loaded: await load(current), stored, revision: current, probation: { ...probation, failure } };
}
