// Reads the configuration in a directory, and returns the model of the cluster and every problem. There are two formats: heartbeat's three files, to
// which systole.yaml may add settings, and systole.yaml alone. Both are converted to the same settings, which are then checked.
import { basename, resolve, relative } from "node:path";
import { advised } from "@systole/core/command-lines";
import type { ClusterModel } from "@systole/core";
import type { Files } from "@systole/core/files";
import type { MembershipTimings } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { secretNames, shownName } from "../../kit/secret-names.js";
import { addressSafety, type AddressSafety } from "./address-safety.js";
import { buildModel } from "./build-model.js";
import {
  checkAutoJoin,
  checkParameterFiles,
  checkResources,
  checkSelf,
  checkSettings,
  type ResolvedResource,
  type SelfName,
  withMissingAgents,
} from "./check-cluster.js";
import { checkFeatures } from "./check-features.js";
import { memberNames, type ClusterSettings, type WrittenGroup } from "./cluster-settings.js";
import { ConfigFile, shownLine, splitLines, type GivenFile } from "./config-file.js";
import { effectiveValues, type EffectiveValue } from "./effective-values.js";
import { PluginQuestions, writtenSections } from "./feature-settings.js";
import { checkFencing, checkStonith, fenceDevicePath } from "./fencing-config.js";
import { checkHandovers, checkWarmGroups } from "./handover.js";
import { parseHaCf } from "./heartbeat-files/parse-ha-cf.js";
import { parseHaResources } from "./heartbeat-files/parse-haresources.js";
import { factsOf, withNamesOfHere, type MachineFacts } from "./machine-facts.js";
import { hasErrors, Problems, WHOLE_FILE, type Parsed, type Position, type Problem } from "./problem.js";
import { lookupOn } from "./resolve-resource.js";
import {
  checkAuthenticator,
  checkCrc,
  checkReaders,
  checkSealing,
  sealingChoice,
  securityChoice,
  type SecurityChoice,
} from "./security.js";
import { selfName } from "./self-name.js";
import { keysInAuthkeys, keysOf, NO_KEYS, type AuthKeys } from "./signing-keys.js";
import { checkArbiter } from "./arbiter.js";
import { checkBesideHaCf, checkSystoleYaml } from "./systole-yaml/check-systole-yaml.js";
import { checkInstances, failbackOf, givenMeanings, groupsOf } from "./systole-yaml/groups-from-yaml.js";
import { checkNoQuorum } from "./systole-yaml/isolation.js";
import type { SystoleFile, SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";
import { checkContradictions, checkPlacementBeside, checkPolicy } from "./systole-yaml/placement.js";
import { addressesOf, settingsOf } from "./systole-yaml/settings-from-yaml.js";
import {
  checkFastTimes,
  DEFAULT_PRESET,
  HEARTBEAT_TIMES,
  membershipTimings,
  presetTimes,
  type TimeDefaults,
} from "./timings.js";
import { checkWatchdog } from "./watchdog-config.js";
import { offered } from "../../kit/plugins.js";

export interface LoadOptions {
  /** For example `/etc/ha.d`. */
  readonly haDirectory: string;
  /** This node's name. Default: the one in `nodeinfo`, that of `uname -n`, or that of the node whose address this machine has. */
  readonly node?: string | undefined;
  /** Allows keys with the method crc to sign, as `--insecure` does. */
  readonly insecure?: boolean | undefined;
  /** The configuration is read for another node, whose secret key is not on this machine. */
  readonly isElsewhere?: boolean;
  /** The draft keeps resources for which this machine has no agent. They get a script that is not installed. */
  readonly isTolerant?: boolean;
  /** The agents that the entries of `plugins` provide. Default: the plugins are asked if a resource has no other agent. */
  readonly pluginAgents?: readonly string[];
  /** A node whose key comes with this configuration. */
  readonly joining?: string | undefined;
  readonly facts?: MachineFacts | undefined;
  /** Replaces the systole.yaml of the directory. */
  readonly systoleYaml?: GivenFile;
  /** Environment variables, which may contain secrets. Default: those of this process. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
}

/** Where the daemon logs besides stderr. */
export interface LoggingChoice {
  readonly logFile: string | undefined;
  readonly debugFile: string | undefined;
  readonly logFacility: string | undefined;
  readonly debugLevel: number;
}

export interface LoadedConfig {
  /** Undefined if there is an error among the problems. */
  readonly model: ClusterModel | undefined;
  /** The model as far as the files allow, also if they have errors, so that the problems of plugins can be shown together with these. */
  readonly draft: ClusterModel | undefined;
  /** The position of each resource, by its name in the model. */
  readonly resourcePlaces: ReadonlyMap<string, Position>;
  readonly logging: LoggingChoice;
  /** Path of the file with the settings of the cluster: ha.cf or systole.yaml. */
  readonly settingsPath: string;
  /** Path of the file with the groups: haresources or systole.yaml. */
  readonly resourcesPath: string;
  /** Undefined if `model` is. */
  readonly effective: readonly EffectiveValue[] | undefined;
  /** Sorted by file (ha.cf, authkeys, haresources, systole.yaml), then by position. */
  readonly problems: readonly Problem[];
  readonly resources: readonly ResolvedResource[];
  /** Returns the position of a key in systole.yaml. If the key is not there, that of the closest key above it. */
  readonly keyPlace: (...path: readonly string[]) => Position;
  /** Returns the first position in systole.yaml that names a fence device. Undefined: none does. */
  readonly fenceDevicePlace: (name: string) => Position | undefined;
  /** Returns the position of a key in the configuration of a plugin. Undefined: systole.yaml does not name the plugin. */
  readonly pluginPlace: (plugin: string, path: readonly PropertyKey[]) => Position | undefined;
  /** Whether keys with the method crc may sign, and which users may read the status. */
  readonly security: SecurityChoice;
  /** Undefined: there is no systole.yaml. */
  readonly systoleYamlText: string | undefined;
  /** The secret files that this node has of its own, by their paths below the directory. */
  readonly ownFiles?: readonly string[];
  /** Lines by file, for messages that show the position of a problem. Without authkeys, whose lines are secret. */
  readonly sources: ReadonlyMap<string, readonly string[]>;
}

export const NO_SETTINGS: SystoleFile = {
  settings: {},
  namesNodes: false,
  place: () => ({ line: 0, column: 0 }),
};

/** Reads all files and reports all problems together. Does not reject if files are missing or have errors. */
export async function readConfig(machine: Machine, options: LoadOptions): Promise<LoadedConfig> {
  const file = systoleYamlOf(machine.files, options);
  const parsed = await readSystoleYaml(machine, file, options.haDirectory);
  return withPluginAgents(machine, options, readBeside(machine, options, file, parsed));
}

/** Reads the files again if a resource has no agent and plugins provide some, which only their code can tell. */
export async function withPluginAgents(
  machine: Machine,
  options: LoadOptions,
  read: LoadedConfig,
): Promise<LoadedConfig> {
  if (options.pluginAgents || read.resources.every(({ resolvesTo }) => resolvesTo !== null)) return read;
  if (read.draft?.plugins.some(({ from }) => from !== undefined) !== true) return read;
  const [questions] = offered(machine.installation, PluginQuestions).values();
  const pluginAgents = (await questions?.agents(machine, read.draft)) ?? [];
  return pluginAgents.length === 0 ? read : readConfig(machine, { ...options, pluginAgents });
}

export function systoleYamlOf(files: Files, { haDirectory, systoleYaml }: LoadOptions): ConfigFile {
  return new ConfigFile(files, resolve(haDirectory), "systole.yaml", true, systoleYaml);
}

/** Loads the parser only if the file exists, because YAML and the schema take longer to load than all other code that reads files. */
export async function readSystoleYaml(
  machine: Machine,
  { file, path }: ConfigFile,
  haDirectory: string,
): Promise<Parsed<SystoleFile>> {
  if (!file.ok) return { value: NO_SETTINGS, problems: [] };
  const { parseSystoleYaml } = await import("./systole-yaml/parse-systole-yaml.js");
  const { installation } = machine;
  const parsed = parseSystoleYaml(installation, file.text, path);
  const [{ unknownKeys = [] }, [questions]] = [parsed.value, offered(installation, PluginQuestions).values()];
  if (unknownKeys.length === 0 || questions === undefined) return parsed;
  return parseSystoleYaml(
    installation,
    file.text,
    path,
    await questions.sections(machine, file.text, resolve(haDirectory), unknownKeys),
  );
}

/** Whether systole.yaml is the whole configuration: there is no ha.cf, and it has the key `nodes`, even one with errors. */
export function isWhole({ namesNodes }: SystoleFile, hasHaCf: boolean): boolean {
  return !hasHaCf && namesNodes;
}

interface Reading {
  readonly installation: Machine["installation"];
  readonly options: LoadOptions;
  readonly haDirectory: string;
  readonly facts: MachineFacts;
  readonly self: SelfName;
  readonly systoleYaml: SystoleFile;
  readonly systoleYamlFile: ConfigFile;
}

/** Does what `readConfig` does after it has read systole.yaml. */
export function readBeside(
  machine: Machine,
  options: LoadOptions,
  systoleYamlFile: ConfigFile,
  parsed: Parsed<SystoleFile>,
): LoadedConfig {
  const haDirectory = resolve(options.haDirectory);
  const facts = options.facts ?? factsOf(machine);
  const nodes = Object.entries(parsed.value.settings.nodes ?? {}).map(
    ([name, node]) => [name, addressesOf(node)] as const,
  );
  const self = selfName(machine.files, haDirectory, options.node, facts, Object.fromEntries(nodes));
  const { value: systoleYaml, problems } = parsed.value.forNode?.(self.name) ?? parsed;
  systoleYamlFile.add(problems);
  const reading: Reading = {
    installation: machine.installation,
    options,
    haDirectory,
    facts,
    self,
    systoleYaml,
    systoleYamlFile,
  };
  const isThere = (name: "ha.cf" | "authkeys" | "haresources"): boolean =>
    new ConfigFile(machine.files, haDirectory, name, true).isThere;
  const isAlone = isWhole(systoleYaml, isThere("ha.cf"));
  const hasNoOther =
    systoleYamlFile.isThere && !isThere("ha.cf") && !isThere("authkeys") && !isThere("haresources");
  if ((isAlone || hasNoOther) && systoleYaml.settings.nodes === undefined) return withoutNodes(reading);
  const written = isAlone ? fromSystoleYaml(machine, reading) : fromHeartbeatFiles(machine.files, reading);
  guardSecrets(machine, reading, written);
  return checked(machine, reading, written);
}

/** The content of the files, in a form that is the same for both formats. */
interface Written {
  readonly cluster: ClusterSettings;
  readonly groups: readonly WrittenGroup[];
  readonly times: TimeDefaults;
  /** The file to which problems of each part are reported. If systole.yaml is the whole configuration, all three are the same. */
  readonly settingsFile: ConfigFile;
  readonly resourcesFile: ConfigFile;
  readonly keysFile: ConfigFile;
  readonly readKeys: () => AuthKeys;
}

function fromHeartbeatFiles(
  files: Files,
  { haDirectory, facts, systoleYaml, systoleYamlFile }: Reading,
): Written {
  const settingsFile = new ConfigFile(files, haDirectory, "ha.cf");
  const hasOtherMedia = (systoleYaml.settings.transports ?? []).length > 0;
  const { value, problems } = parseHaCf(settingsFile.text, settingsFile.path, hasOtherMedia);
  if (settingsFile.file.ok) settingsFile.add(problems);
  const cluster = settingsFile.check((found) => withNamesOfHere(value, facts, found)) ?? value;
  const isSealedOnly = systoleYaml.settings.security?.mode === "enforce";
  const keysFile = new ConfigFile(files, haDirectory, "authkeys", isSealedOnly);
  const resourcesFile = new ConfigFile(files, haDirectory, "haresources");
  const groups = parseHaResources(resourcesFile.text, resourcesFile.path);
  if (resourcesFile.file.ok) resourcesFile.add(groups.problems);
  if (settingsFile.file.ok)
    systoleYamlFile.check((found) => {
      checkBesideHaCf(systoleYaml, cluster, groups.value, found);
      checkPlacementBeside(systoleYaml, found);
    });
  const readKeys = (): AuthKeys => keysInAuthkeys(keysFile);
  return {
    cluster,
    groups: groups.value,
    times: HEARTBEAT_TIMES,
    settingsFile,
    resourcesFile,
    keysFile,
    readKeys,
  };
}

function fromSystoleYaml(
  machine: Machine,
  { options, haDirectory, facts, self, systoleYaml, systoleYamlFile }: Reading,
): Written {
  const { settings } = systoleYaml;
  const file = systoleYamlFile;
  const written = file.check((found) => {
    const cluster = settingsOf(systoleYaml, self.name, failbackOf(settings), found);
    return { cluster: withNamesOfHere(cluster, facts, found), groups: groupsOf(systoleYaml, found) };
  });
  if (written === undefined) throw new Error("a file that names nodes has been read");
  file.check((found) => {
    checkPolicy(systoleYaml, found);
    checkNoQuorum(systoleYaml, found);
    // The problems in `found` are added to the file only after this callback, so they do not count here.
    if (!hasErrors(file.problems())) checkContradictions(systoleYaml, written.groups, found);
  });
  for (const name of ["authkeys", "haresources"] as const) {
    if (!new ConfigFile(machine.files, haDirectory, name, true).isThere) continue;
    const message = `${name} is ignored, because without ha.cf systole.yaml is the whole configuration; delete ${name}`;
    file.check((found) => found.warning(WHOLE_FILE, "yaml.file-unread", message));
  }
  const { environment = machine.process.env } = options;
  const places = { directory: haDirectory, environment, credentialsDirectory: facts.credentialsDirectory };
  return {
    ...written,
    times: presetTimes(settings.preset ?? DEFAULT_PRESET),
    settingsFile: file,
    resourcesFile: file,
    keysFile: file,
    readKeys: () => file.check((found) => keysOf(machine.files, systoleYaml, places, found)) ?? NO_KEYS,
  };
}

/** Makes the checks that need several parts of the configuration, then builds the model. */
function checked(machine: Machine, reading: Reading, written: Written): LoadedConfig {
  const { options, haDirectory, facts, self, systoleYaml, systoleYamlFile } = reading;
  const { cluster, groups, settingsFile, resourcesFile, keysFile } = written;
  const { settings } = systoleYaml;
  const timings = checkedTimings(reading, written);
  const security = securityChoice({
    hasInsecureOption: options.insecure === true,
    settings: systoleYaml,
    hasSystoleYaml: systoleYamlFile.file.ok,
    hasNetwork: cluster.media.length + cluster.brokers.length + (settings.transports ?? []).length > 0,
    facts,
  });
  const sealing = sealingChoice(systoleYaml, haDirectory, facts);
  const keyless = [self.name, options.joining ?? self.name];
  const authKeys = written.readKeys();
  keysFile.check((found) => checkCrc(authKeys, security.allowsCrc || sealing.mode === "enforce", found));
  const lookup = lookupOn(facts, haDirectory, options.pluginAgents);
  const { resolutions, table } = resourcesFile.check((found) =>
    checkResources(groups, cluster, { facts, lookup, given: givenMeanings(settings) }, found),
  ) ?? { resolutions: new Map(), table: [] };
  systoleYamlFile.check((found) => {
    checkSystoleYaml(systoleYaml, groups, cluster.pings.length, found);
    checkInstances(systoleYaml, groups, resolutions, found);
    checkHandovers(systoleYaml, resolutions, found);
    checkWarmGroups(systoleYaml, resolutions, found);
    checkParameterFiles(systoleYaml, resolutions, found);
    const isExecutableFile = (path: string): boolean => facts.isExecutableFile(path);
    checkFencing(systoleYaml, { self: self.name, cluster, isExecutableFile }, found);
    const isMissing = (device: string): boolean => options.isElsewhere !== true && !facts.isDevice(device);
    checkWatchdog(
      systoleYaml,
      { deadMs: timings?.deadMs ?? 0, device: cluster.watchdog?.value, isMissing },
      found,
    );
    if (options.isElsewhere !== true)
      checkSealing(machine.files, sealing, keyless, cluster, systoleYaml.place, found);
    checkAuthenticator(systoleYaml, sealing, found);
    checkReaders(systoleYaml, facts, found);
    checkArbiter(systoleYaml, cluster, timings, found);
    checkFeatures(systoleYaml, groups, { haDirectory, sealing, facts, machine }, found);
  });
  settingsFile.check((found) => checkAutoJoin(cluster, groups.length, found));
  const meanings = options.isTolerant === true ? withMissingAgents(resolutions, table) : resolutions;
  const hasAddresses = [...resolutions.values()].some(({ agent }) => agent === "ipaddr");
  const addresses = safetyOf(reading, written, timings, hasAddresses);
  const parts = { self: self.name, cluster, authKeys, sealing, groups, lookup, addresses };
  const file = { resolutions: meanings, yaml: settings, directory: haDirectory };
  const model = (): ClusterModel | undefined =>
    timings &&
    buildModel({ ...parts, ...file, timings, installation: machine.installation }, systoleYaml.sections);
  return { ...loadedFrom(reading, written, model), resources: table, security };
}

/** Checks the settings of the cluster on the way. */
function checkedTimings(
  { facts, self, systoleYaml }: Reading,
  written: Written,
): MembershipTimings | undefined {
  const { cluster, groups, settingsFile } = written;
  return settingsFile.check((found) => {
    checkSettings(cluster, facts, found);
    checkSelf(self, cluster, found);
    checkStonith(self.name, cluster, systoleYaml.settings.quorum, found);
    const times = membershipTimings(cluster, found, written.times);
    const resources = groups.reduce((sum, group) => sum + group.resources.length, 0);
    const plugins = systoleYaml.settings.plugins?.map(({ use }) => use) ?? [];
    checkFastTimes(cluster, times, facts, { resources, plugins }, found);
    return times;
  });
}

/** Returns how addresses are removed when the daemon fails. The problems may be in either file. */
function safetyOf(
  { systoleYaml, systoleYamlFile }: Reading,
  { cluster, settingsFile }: Written,
  timings: MembershipTimings | undefined,
  hasAddresses: boolean,
): AddressSafety {
  const none = { leaseMs: undefined, guardMs: undefined, probe: true, drainMs: undefined };
  if (timings === undefined) return none;
  const inSystoleYaml = new Problems(systoleYamlFile.path);
  const safety = settingsFile.check((inSettings) =>
    addressSafety({ cluster, systoleYaml, hasAddresses }, timings, inSettings, inSystoleYaml),
  );
  systoleYamlFile.add(inSystoleYaml.found);
  return safety ?? none;
}

/** Called after all checks. */
function loadedFrom(
  reading: Reading,
  { cluster, groups, settingsFile, resourcesFile, keysFile }: Written,
  make: () => ClusterModel | undefined,
): Omit<LoadedConfig, "resources" | "security"> {
  const { systoleYaml, systoleYamlFile } = reading;
  const files = [...new Set([settingsFile, keysFile, resourcesFile, systoleYamlFile])];
  const problems = files.flatMap((file) => file.problems());
  const isGood = !hasErrors(problems);
  // Parts with errors may make it impossible to build the model.
  const draft = isGood ? make() : orUndefined(make);
  const model = isGood ? draft : undefined;
  const { logFile, debugFile, logFacility, debugLevel } = cluster;
  const shown = {
    cluster,
    groups,
    systoleYaml,
    settingsName: basename(settingsFile.path),
    resourcesName: basename(resourcesFile.path),
  };
  return {
    model,
    draft,
    resourcePlaces: new Map([...memberNames(groups)].map(([word, name]) => [name, word])),
    logging: { logFile, debugFile, logFacility, debugLevel },
    settingsPath: settingsFile.path,
    resourcesPath: resourcesFile.path,
    effective:
      model &&
      effectiveValues({
        model,
        ...shown,
        sections: writtenSections(reading.installation, systoleYaml.yaml?.value, systoleYaml.sections),
      }),
    problems,
    ...placesIn(systoleYaml),
    systoleYamlText: textOf(systoleYamlFile),
    ownFiles: ownFilesOf(reading),
    sources: sourcesOf(
      reading,
      files.filter((file) => file !== keysFile || file === systoleYamlFile),
    ),
  };
}

/** The result for a systole.yaml that is the whole configuration and has no valid `nodes`. Reports no problems that follow from that. */
function withoutNodes(reading: Reading): LoadedConfig {
  const { systoleYaml, systoleYamlFile: file } = reading;
  const message =
    "the configuration has no nodes; write `nodes: { alpha: { address: 192.0.2.11 }, bravo: { address: 192.0.2.12 } }`";
  if (!hasErrors(file.problems()))
    file.check((found) => found.error(WHOLE_FILE, "yaml.missing-key", message));
  return {
    model: undefined,
    draft: undefined,
    resourcePlaces: new Map(),
    logging: { logFile: undefined, debugFile: undefined, logFacility: undefined, debugLevel: 0 },
    settingsPath: file.path,
    resourcesPath: file.path,
    effective: undefined,
    problems: file.problems(),
    resources: [],
    ...placesIn(systoleYaml),
    security: { allowsCrc: false, readers: undefined },
    systoleYamlText: textOf(file),
    sources: sourcesOf(reading, [file]),
  };
}

function ownFilesOf({ systoleYaml: { settings }, self, haDirectory }: Reading): readonly string[] {
  const [, own] =
    Object.entries(settings.overrides ?? {}).find(([name]) => name.toLowerCase() === self.name) ?? [];
  return (own?.files ?? []).map((path) => relative(haDirectory, resolve(haDirectory, path)));
}

function placesIn({
  settings,
  place,
}: SystoleSettings): Pick<LoadedConfig, "keyPlace" | "fenceDevicePlace" | "pluginPlace"> {
  return {
    keyPlace: place,
    fenceDevicePlace: (name) => {
      const path = fenceDevicePath(name, settings);
      return path === undefined ? undefined : place(...path);
    },
    pluginPlace: (plugin, path) => {
      const index = (settings.plugins ?? []).findIndex(({ use }) => use === plugin);
      return index === -1 ? undefined : place("plugins", index, "with", ...path);
    },
  };
}

function sourcesOf(
  { systoleYaml, systoleYamlFile }: Reading,
  files: readonly ConfigFile[],
): LoadedConfig["sources"] {
  const masked = (file: ConfigFile): string =>
    (file === systoleYamlFile ? systoleYaml.yaml?.maskedText() : undefined) ?? file.text;
  return new Map(files.map((file) => [file.path, splitLines(masked(file)).map(shownLine)]));
}

/** Tells the outputs of this process which names to mask, and warns of files that show a secret to every user. */
function guardSecrets(machine: Machine, { systoleYaml, systoleYamlFile }: Reading, written: Written): void {
  const names = written.groups.flatMap(({ resources }) => resources.map(({ text }) => text));
  secretNames(machine).learn(names);
  const files = new Set(systoleYaml.yaml?.secrets.size ? [systoleYamlFile] : []);
  if (names.some((name) => shownName(name) !== name)) files.add(written.resourcesFile);
  for (const file of files) {
    if (((orUndefined(() => machine.files.blocking.info(file.path).mode) ?? 0) & 0o004) === 0) continue;
    const message = `this file has a secret, and is readable by every user; run ${advised`chmod o-r ${file.path}`}`;
    file.check((found) => found.warning(WHOLE_FILE, "file.secret-readable", message));
  }
}

function textOf({ file }: ConfigFile): string | undefined {
  return file.ok ? file.text : undefined;
}

export type GoodConfig = LoadedConfig & { readonly model: ClusterModel };

export function isGood(loaded: LoadedConfig): loaded is GoodConfig {
  return loaded.model !== undefined;
}
