// The configuration with which a node starts once the nodes share one. Edits of systole.yaml that were never applied must not decide who serves, so
// nodes and groups are the agreed ones, and the quorum is that of the last daemon. Nor must they keep a node down, so a file with
// errors gives way to the text by which the last daemon ran.
import { join, resolve } from "node:path";
import type { Files } from "@systole/core/files";
import { parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine, System } from "../../kit/machine.js";
import { storeIn } from "../../kit/stored.js";
import { readConfigFile } from "../config/config-file.js";
import { Problems, WHOLE_FILE, errorsAmong, type Problem } from "../config/problem.js";
import { isGood, type LoadedConfig, type LoadOptions, readConfig } from "../config/read-config.js";
import { agreedPath, type Lineage, quorumPath, readLineage } from "./lineage.js";

export interface StartingConfiguration {
  readonly loaded: LoadedConfig;
  /** The agreed text that `loaded` has. */
  readonly agreed?: string;
  readonly lineage?: Lineage | undefined;
  /** systole.yaml has errors, so none of its edits is in effect. */
  readonly ignoresFile?: boolean;
}

export async function startingConfiguration(
  machine: Machine,
  options: LoadOptions,
  stateDirectory: string,
): Promise<StartingConfiguration> {
  const [loaded, saved] = await Promise.all([
    readConfig(machine, options),
    readLineage(machine.files, stateDirectory),
  ]);
  const place = { options, stateDirectory, saved };
  const edited = await withAgreed(machine, loaded, place);
  const [path, text] = [resolve(options.haDirectory, "systole.yaml"), saved?.running];
  if (
    text === undefined ||
    loaded.settingsPath !== path ||
    [undefined, text].includes(edited.loaded.systoleYamlText)
  )
    return edited;
  const { refusals } = await import("../plugins/plugin-problems.js");
  const errors = errorsAmong(
    isGood(edited.loaded) ? await refusals(machine, edited.loaded, options.haDirectory) : loaded.problems,
  );
  if (errors.length === 0) return edited;
  const last = await withAgreed(
    machine,
    await readConfig(machine, { ...options, systoleYaml: { path, text } }),
    place,
  );
  if (!isGood(last.loaded)) return edited;
  const problems = errors.map((error): Problem => ({
    ...error,
    severity: "warning",
    message: `${IGNORED}: ${error.message}`,
  }));
  return { ...last, loaded: { ...last.loaded, problems }, lineage: saved, ignoresFile: true };
}

const IGNORED = "the daemon starts with its last settings, because the file has an error";

interface StartingPlace {
  readonly options: LoadOptions;
  readonly stateDirectory: string;
  readonly saved: Lineage | undefined;
}

/** `loaded` with the agreed nodes and groups, and the last quorum. */
async function withAgreed(
  machine: Machine,
  loaded: LoadedConfig,
  { options, stateDirectory, saved }: StartingPlace,
): Promise<StartingConfiguration> {
  const { haDirectory } = options;
  const path = resolve(haDirectory, "systole.yaml");
  const { systoleYamlText: file } = loaded;
  if (file === undefined || loaded.settingsPath !== path) return { loaded };
  const agreed = textOf(machine.files, agreedPath(path)) ?? saved?.versions.at(-1)?.text;
  if (agreed === undefined) return { loaded };
  const edit = await import("./edit-systole-yaml.js");
  if (edit.settingsOf(file) === undefined || edit.settingsOf(agreed) === undefined) return { loaded };
  const read = async (text: string, ignoresEdits = true): Promise<LoadedConfig> => {
    const other =
      text === file ? loaded : await readConfig(machine, { ...options, systoleYaml: { path, text } });
    return other !== loaded && ignoresEdits ? withNotice(other, haDirectory) : other;
  };
  const own = edit.withQuorum(file, textOf(machine.files, quorumPath(haDirectory)));
  const lineage = saved ?? { versions: [{ text: agreed, sinceMs: 0 }] };
  if (edit.isAgreedAlike(machine.installation, file, agreed)) {
    // All nodes need one order of the nodes and groups, which is that of the agreed text.
    const orderIn = (text: string): string =>
      JSON.stringify(edit.agreedKeys(machine.installation).map((key) => edit.settingsOf(text)?.[key]));
    const text =
      file === agreed || orderIn(file) === orderIn(agreed)
        ? own
        : edit.agreedFile(machine.installation, { own, agreed });
    return { loaded: await read(text, own !== file), agreed, lineage: { ...lineage, base: file } };
  }
  const [written, listed] = [edit.addressesIn(file), edit.addressesIn(agreed)];
  const heard = await nodesHeardBefore(machine.files, stateDirectory);
  // After the whole network was renumbered, no `apply` could reach the other nodes.
  const isRenumbered =
    hasOwnAddress(machine.system, [...written.values()].flat()) &&
    !hasOwnAddress(machine.system, [...listed.values()].flat());
  // An operator may have added a node by editing all files.
  const kept = [...written.keys()].filter((name) => (listed.has(name) ? isRenumbered : heard.includes(name)));
  const whole = await read(edit.agreedFile(machine.installation, { own, agreed, kept }));
  const withOwnGroups = await read(
    edit.agreedFile(machine.installation, { own, agreed, kept, onlyNodes: true }),
  );
  // The agreed groups may need what this machine no longer has, or belong to the policy that it had before.
  if (isGood(withOwnGroups) && withOwnGroups.model.providers.policy !== whole.model?.providers.policy)
    return { loaded: withOwnGroups, lineage };
  return { loaded: whole, agreed, lineage };
}

function textOf(files: Files, path: string): string | undefined {
  const file = readConfigFile(files, path);
  return file.ok ? file.text : undefined;
}

function withNotice(loaded: LoadedConfig, haDirectory: string): LoadedConfig {
  const notice = new Problems(loaded.settingsPath);
  notice.warning(
    WHOLE_FILE,
    "change.not-applied",
    `edits that were not applied are ignored: the shared settings are those in ${agreedPath(join(haDirectory, "systole.yaml"))}, and the quorum is that in ${quorumPath(haDirectory)}`,
  );
  return { ...loaded, problems: [...notice.found, ...loaded.problems] };
}

export function hasOwnAddress(system: System, addresses: readonly string[]): boolean {
  const own = Object.values(system.interfaces()).flatMap((held = []) => held.map(({ address }) => address));
  return addresses.some((address) => own.includes(address));
}

const SavedNodes = v.object({ nodes: v.array(v.object({ name: v.string(), uuid: v.optional(v.string()) })) });

async function nodesHeardBefore(files: Files, stateDirectory: string): Promise<readonly string[]> {
  const bytes = await storeIn(files, stateDirectory)
    .read("nodes")
    .catch(() => undefined);
  const saved = parsedJson(new TextDecoder().decode(bytes));
  return v.is(SavedNodes, saved)
    ? saved.nodes.flatMap(({ name, uuid }) => (uuid === undefined ? [] : name))
    : [];
}
