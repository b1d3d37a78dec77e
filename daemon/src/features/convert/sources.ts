// What a converter gets: the files, the options, and the facts of this machine and of systole.yaml.
import { SystoleError } from "@systole/core/errors";
import type { Conversion, FormatRules, SourceFile } from "@systole/sdk/daemon";
import { contradictionsIn, meets } from "@systole/core";
import { isIP } from "node:net";
import { resolve } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { Files } from "@systole/core/files";
import { glob } from "../../kit/glob.js";
import type { Machine, Installation, System } from "../../kit/machine.js";
import { isInNetworkOf } from "../../kit/subnets.js";
import { INTERFACE_NAME, NODE_NAME, MAX_GROUPS, MAX_NODES } from "../../node/config/cluster-settings.js";
import { readConfigFile } from "../../node/config/config-file.js";
import { isProxy } from "../../node/config/handover.js";
import type { MachineFacts } from "../../node/config/machine-facts.js";
import { errorsAmong, Problems } from "../../node/config/problem.js";
import { parseAddressResource } from "../../node/config/resolve-resource.js";
import { groupsOf } from "../../node/config/systole-yaml/groups-from-yaml.js";
import { conditionText } from "../../node/config/systole-yaml/node-condition.js";
import { parseSystoleYaml } from "../../node/config/systole-yaml/parse-systole-yaml.js";
import { placementRulesOf } from "../../node/config/systole-yaml/placement.js";

/** Removes what terminals and web pages add to a text: colours, padding and special blanks. Throws `CONFIG_INVALID`. */
export function readSource(files: Files, path: string): SourceFile {
  const file = readConfigFile(files, path);
  if (!file.ok) throw new SystoleError("CONFIG_INVALID", `${path}: ${file.reason}`);
  const text = stripVTControlCharacters(file.text)
    .replaceAll("\0", "")
    .replaceAll(/[\u200b\ufeff]/g, "")
    .replaceAll(/\p{Zs}/gu, " ");
  return { path, text };
}

export interface SourceOptions {
  readonly haDir: string;
  readonly node?: string;
  /** `NAME` or `NAME=ADDRESS`, with commas. */
  readonly nodes?: string;
  /** Names with commas. */
  readonly interface?: string;
}

/** Returns a message if an option is wrong. */
export function contextOf(
  machine: Machine,
  options: SourceOptions,
  facts: MachineFacts,
): Conversion | string {
  const nodes = (options.nodes?.split(",") ?? []).map((text) => {
    const [name = "", address] = text.trim().toLowerCase().split(/=(.*)/s);
    return { name, address };
  });
  const isValid = nodes.every(
    ({ name, address }) => NODE_NAME.test(name) && (address === undefined || isIP(address) !== 0),
  );
  if (!isValid || new Set(nodes.map(({ name }) => name)).size < nodes.length)
    return "--nodes must name each node once; write e.g. alpha,bravo or alpha=192.0.2.11,bravo=192.0.2.12";
  const interfaces = options.interface?.split(",") ?? [];
  if (!interfaces.every((name) => INTERFACE_NAME.test(name)))
    return "--interface must name interfaces; write e.g. eth0 or eth0,eth1";
  return {
    self: (options.node ?? facts.hostname()).toLowerCase(),
    haDirectory: resolve(options.haDir),
    nodes,
    interfaces,
    format: formatRules(machine.installation),
    interfaceFor: (address) => interfaceFor(machine.system, address),
    addressOf: (host) => facts.addressOf(host),
    userExists: (name) => facts.accountExists("user", name),
    filesMatching: (pattern) =>
      glob(machine.files, pattern, { absolute: true, globstar: false, expandDirectories: false }).map(
        (path) => readSource(machine.files, path),
      ),
  };
}

function interfaceFor(system: System, address: string): string | undefined {
  const found = Object.entries(system.interfaces()).find(([, held = []]) => isInNetworkOf(held, address));
  return found?.[0].split(":")[0];
}

export function formatRules(installation: Installation): FormatRules {
  const limits = { maxNodes: MAX_NODES, maxGroups: MAX_GROUPS, nodeName: NODE_NAME };
  return {
    ...limits,
    errorsIn: (text) => refusals(installation, text),
    address: parseAddressResource,
    isProxy,
    conditionText,
    meets,
    contradictionsIn,
  };
}

function refusals(installation: Installation, text: string): readonly string[] {
  const { value, problems } = parseSystoleYaml(installation, text, "systole.yaml");
  const more = new Problems("systole.yaml");
  // Not `checkContradictions`, whose messages name lines that comments will move.
  const contradictions =
    problems.length === 0 ? contradictionsIn(placementRulesOf(value.settings, groupsOf(value, more))) : [];
  return [...errorsAmong([...problems, ...more.found]), ...contradictions].map(({ message }) => message);
}
