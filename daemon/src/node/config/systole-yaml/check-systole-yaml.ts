// Checks whether systole.yaml fits the rest of the configuration: the groups, the ping nodes, and ha.cf where that is there too. Pure.
import { didYouMean } from "@systole/sdk";
import type { ClusterSettings, WrittenGroup } from "../cluster-settings.js";
import { countsVotes } from "../majority.js";
import type { Position, Problems } from "../problem.js";
import { formatMs } from "../timings.js";
import { checkIsolation } from "./isolation.js";
import type { SystoleSettings } from "./parse-systole-yaml.js";
import type { SystoleYaml } from "./schema.js";

export function checkSystoleYaml(
  { settings, place }: SystoleSettings,
  groups: readonly WrittenGroup[],
  pingNodes: number,
  problems: Problems,
): void {
  const known = groups.flatMap((group) => group.resources.map((resource) => resource.text));
  for (const name of Object.keys(settings.resources ?? {})) {
    if (known.includes(name)) continue;
    const advice = didYouMean(name, known) || `; write one of: ${known.join(", ")}`;
    const message = `haresources has no resource "${name}"${advice}`;
    problems.error(place("resources", name), "yaml.resource-unknown", message);
  }
  checkWeights({ settings, place }, problems);
  checkPluginsOnce({ settings, place }, problems);
  checkIsolation({ settings, place }, pingNodes, problems);
}

/** Weights of nodes need a quorum that counts votes, and may stand in one place only. */
function checkWeights({ settings, place }: SystoleSettings, problems: Problems): void {
  const [weighed] = Object.entries(settings.nodes ?? {}).filter(([, { weight }]) => weight !== undefined);
  if (weighed === undefined) return;
  const [name] = weighed;
  const position = (settings.plugins ?? []).findIndex(countsVotes);
  if (position === -1) {
    const message =
      "`weight` has no effect, because no quorum counts votes; write `plugins: [{ use: quorum-majority }]` and `quorum: [majority]`, or delete it";
    return problems.warning(place("nodes", name, "weight"), "yaml.no-quorum", message);
  }
  const given: unknown = settings.plugins?.[position]?.with;
  if (typeof given !== "object" || given === null || !("weights" in given)) return;
  const other = place("plugins", position, "with", "weights");
  const message = `the plugin has \`weights\` in line ${other.line} too; delete one of the two`;
  problems.error(place("nodes", name, "weight"), "yaml.contradiction", message);
}

function checkPluginsOnce({ settings, place }: SystoleSettings, problems: Problems): void {
  const uses = (settings.plugins ?? []).map(({ use }) => use);
  for (const [position, use] of uses.entries()) {
    if (uses.indexOf(use) === position) continue;
    const message = `the plugin ${use} is listed twice; write one entry with one configuration`;
    problems.error(place("plugins", position, "use"), "yaml.duplicate", message);
  }
}

/** Keys whose settings belong in heartbeat's three files when those are used. */
export const HEARTBEAT_KEYS = [
  "cluster",
  "preset",
  "nodes",
  "timings",
  "watchdog",
  "logging",
  "media",
  "overrides",
  "authentication",
  "groups",
  "constraints",
  "heartbeat",
] as const satisfies readonly (keyof SystoleYaml)[];

/** Keys that systole.yaml may repeat beside ha.cf, with the same values. */
const COMPARED = ["cluster", "nodes", "timings", "watchdog"] as const;

/** Beside ha.cf: keys that only one of the files may have, and keys that must have the same value in both. */
export function checkBesideHaCf(
  file: SystoleSettings,
  haCf: ClusterSettings,
  groups: readonly WrittenGroup[],
  problems: Problems,
): void {
  compareNames(file, haCf, problems);
  compareTimings(file, haCf, problems);
  for (const key of HEARTBEAT_KEYS) {
    if (file.settings[key] === undefined || COMPARED.some((one) => one === key)) continue;
    const other = lineOfOther(key, haCf, groups);
    const line = other.at === undefined ? "" : `, line ${other.at.line}`;
    const message = `\`${key}\` is also set in ${other.file}${line}; delete it here, or convert all files with \`systole convert\``;
    problems.error(file.place(key), "yaml.contradiction", message);
  }
}

function compareNames({ settings, place }: SystoleSettings, haCf: ClusterSettings, problems: Problems): void {
  const differ = (key: "cluster" | "watchdog", here: string, there: ClusterSettings["clusterName"]): void => {
    if (there === undefined || there.value === here) return;
    const message = `${key} is ${here} here, but ${there.value} in ha.cf, line ${there.at.line}; write the same value, or delete one of the two`;
    problems.error(place(key), "yaml.contradiction", message);
  };
  if (settings.cluster !== undefined) differ("cluster", settings.cluster, haCf.clusterName);
  if (settings.watchdog !== undefined) differ("watchdog", settings.watchdog, haCf.watchdog);
  compareNodes({ settings, place }, haCf, problems);
}

function compareNodes(
  { settings, place }: SystoleSettings,
  { nodes }: ClusterSettings,
  problems: Problems,
): void {
  if (settings.nodes === undefined) return;
  const here = Object.keys(settings.nodes);
  for (const name of here) {
    if (nodes.some(({ value }) => value === name.toLowerCase())) continue;
    const message = `node ${name} is not in ha.cf, whose nodes begin in line ${nodes[0]?.at.line ?? 1}; add it there, or delete it here`;
    problems.error(place("nodes", name), "yaml.contradiction", message);
  }
  for (const { value, at } of nodes) {
    if (here.some((name) => name.toLowerCase() === value)) continue;
    const message = `node ${value} of ha.cf, line ${at.line}, is missing here; add it, or delete \`nodes\``;
    problems.error(place("nodes"), "yaml.contradiction", message);
  }
}

function compareTimings(
  { settings, place }: SystoleSettings,
  { times }: ClusterSettings,
  problems: Problems,
): void {
  for (const [name, ms] of Object.entries(settings.timings ?? {})) {
    const there = Object.entries(times).find(([other]) => other === name)?.[1];
    if (there?.value === ms) continue;
    const other =
      there === undefined
        ? "it is not in ha.cf, which has the other times"
        : `it is ${formatMs(there.value)} in ha.cf, line ${there.at.line}`;
    const message = `${name} is ${formatMs(ms ?? 0)} here, but ${other}; write it there, and delete it here`;
    problems.error(place("timings", name), "yaml.contradiction", message);
  }
}

/** The line of heartbeat's files that has the same setting as `key`. */
function lineOfOther(
  key: keyof SystoleYaml,
  haCf: ClusterSettings,
  groups: readonly WrittenGroup[],
): { readonly file: string; readonly at: Position | undefined } {
  if (key === "authentication") return { file: "authkeys", at: { line: 1, column: 1 } };
  if (key === "groups" || key === "constraints") return { file: "haresources", at: groups[0]?.node };
  if (key === "media") {
    const [first] = [...haCf.media, ...haCf.serialPorts, ...haCf.brokers, ...haCf.pings];
    return { file: "ha.cf", at: first?.at };
  }
  return { file: "ha.cf", at: haCf.nodes[0]?.at };
}
