// Reads the groups of a systole.yaml that is the whole configuration, and checks which of them may run on many nodes at once. Pure.
import { nameInInstance, type Failback } from "@systole/core/ports";
import { didYouMean } from "@systole/sdk";
import type { GivenMeaning, ResourceMeaning } from "../check-cluster.js";
import type { WrittenGroup } from "../cluster-settings.js";
import type { Word } from "../config-file.js";
import { FORMER_SCRIPT, SERVICE_AGENTS } from "../known-services.js";
import type { Problems } from "../problem.js";
import { looksLikeAddress, nativeAgent } from "../resolve-resource.js";
import type { GroupYaml } from "./group-schema.js";
import type { SystoleSettings } from "./parse-systole-yaml.js";
import type { ResourceYaml } from "./resource-schema.js";
import type { SystoleYaml } from "./schema.js";

/** Each resource once, at the place where its group names it. A resource in no group is a group of its own. */
export function groupsOf({ settings, place }: SystoleSettings, problems: Problems): readonly WrittenGroup[] {
  const nodes = Object.keys(settings.nodes ?? {}).map((name) => name.toLowerCase());
  const [first = ""] = nodes;
  const taken = new Map<string, Word>();
  const found: WrittenGroup[] = [];
  for (const [key, group] of Object.entries(settings.groups ?? {})) {
    checkNodes(key, group, nodes, { settings, place }, problems);
    const words = group.resources.map((text, position) => {
      return { text, ...place("groups", key, "resources", position) };
    });
    const resources = words.filter((word) => isFree(word, words, problems));
    for (const word of resources) {
      const earlier = taken.get(word.text);
      if (earlier === undefined) taken.set(word.text, word);
      else if (hasCopies(settings, word.text)) refuseCopied(word, earlier, problems);
    }
    // An unknown node has been reported already.
    const home = [preferred(group)?.toLowerCase()].find((name) => name !== undefined && nodes.includes(name));
    const node = { text: home ?? first, ...place("groups", key) };
    if (resources.length > 0) found.push({ key, node, resources });
  }
  for (const name of Object.keys(settings.resources ?? {})) {
    if (taken.has(name)) continue;
    const at = place("resources", name);
    found.push({ key: name, node: { text: first, ...at }, resources: [{ text: name, ...at }] });
  }
  checkKeys(found, taken, problems);
  if (found.length === 0) {
    const message =
      "the cluster has no resources; write e.g. `groups: { web: { resources: [192.0.2.10/24/eth0, nginx] } }`";
    problems.warning(place("groups"), "haresources.empty", message);
  }
  return found;
}

/** A group and a resource of another group must have different names: commands take both. */
function checkKeys(
  groups: readonly WrittenGroup[],
  taken: ReadonlyMap<string, Word>,
  problems: Problems,
): void {
  for (const { key, node, resources } of groups) {
    const other = key === undefined ? undefined : taken.get(key);
    if (other === undefined || resources.some(({ text }) => text === key)) continue;
    const message = `"${key}" is also a resource of another group, in line ${other.line}; rename this group`;
    problems.error(node, "yaml.duplicate", message);
  }
}

/** Several groups may name one service; one group names it once. */
function isFree(word: Word, group: readonly Word[], problems: Problems): boolean {
  const earlier = group.find(({ text }) => text === word.text);
  if (earlier === undefined || earlier === word) return true;
  const message = `"${word.text}" is twice in this group; delete one of the two`;
  problems.error(word, "haresources.resource-repeated", message);
  return false;
}

function hasCopies({ groups = {} }: SystoleYaml, resource: string): boolean {
  return Object.values(groups).some(
    ({ clone, promotable, resources }) =>
      (clone !== undefined || promotable !== undefined) && resources.includes(resource),
  );
}

function refuseCopied(word: Word, earlier: Word, problems: Problems): void {
  const message = `"${word.text}" is already in line ${earlier.line}, and cannot be in two groups if one of them is a clone; delete one of the two`;
  problems.error(word, "haresources.resource-repeated", message);
}

/** The most preferred node. */
function preferred({ prefer }: GroupYaml): string | undefined {
  if (prefer === undefined || Array.isArray(prefer)) return prefer?.[0];
  const [best] = Object.entries(prefer).toSorted(([, one], [, other]) => other - one);
  return best?.[0];
}

function checkNodes(
  key: string,
  { prefer, never = [] }: GroupYaml,
  nodes: readonly string[],
  { place }: SystoleSettings,
  problems: Problems,
): void {
  const check = (name: string, ...path: readonly PropertyKey[]): void => {
    if (nodes.includes(name.toLowerCase())) return;
    const advice = didYouMean(name, nodes) || `; write one of: ${nodes.join(", ")}`;
    problems.error(place(...path), "yaml.node-unknown", `\`nodes\` has no node "${name}"${advice}`);
  };
  if (Array.isArray(prefer))
    for (const [position, name] of prefer.entries()) check(name, "groups", key, "prefer", position);
  else for (const name of Object.keys(prefer ?? {})) check(name, "groups", key, "prefer", name);
  for (const [position, name] of never.entries()) check(name, "groups", key, "never", position);
}

/** Definitions of resources, such as the agent, by name. */
export function givenMeanings({ resources = {} }: SystoleYaml): ReadonlyMap<string, GivenMeaning> {
  return new Map(
    Object.entries(resources).flatMap(([name, resource]) => {
      const meaning = meaningOf(name, resource);
      return meaning === undefined ? [] : [[name, meaning]];
    }),
  );
}

/** A plugin's own agents may have a colon in their names too. */
const CLASS = /^(?:native|heartbeat|lsb|plugin|ocf|systemd):/;

/** A class, or an agent of Systole's own, is looked up as in haresources; any other name is an agent of a plugin. */
function meaningOf(name: string, { agent, arguments: given }: ResourceYaml): GivenMeaning | undefined {
  if (agent === undefined) return given && { text: name, args: given };
  const inName = given === undefined ? name.split("::").slice(1) : [];
  const native = nativeAgent(agent);
  if (!CLASS.test(agent) && native === undefined) return { plugin: agent, args: given ?? inName };
  const args = given ?? [];
  if (native === "ipaddr" && args.length === 0 && looksLikeAddress(name)) return { text: name, args };
  // Without its class, this name may mean a script.
  return { text: [agent === FORMER_SCRIPT ? `native:${agent}` : agent, ...inName].join("::"), args };
}

/** The failback of all groups under heartbeat's policy: that of `defaults`, otherwise the common one of the groups. */
export function failbackOf({ defaults = {}, groups = {} }: SystoleYaml): Failback {
  const said = [defaults.failback, ...Object.values(groups).map(({ failback }) => failback)];
  const first = said.find((one) => one !== undefined);
  if (first === "auto") return "on";
  return first === "legacy" ? "legacy" : "off";
}

// Each node reports its own in one frame.
/** @limit Configuration: Instances of all groups on all nodes. */
const MAX_INSTANCES = 1000;
/** Agents whose programs, units or addresses exist only once on a node. */
const ONCE_ON_A_NODE: ReadonlySet<string> = new Set([
  "ipaddr",
  ...SERVICE_AGENTS,
  "heartbeat",
  "lsb",
  "systemd",
]);

/** Checks groups with copies: not every resource may run on several nodes at once, or several times on one node. */
export function checkInstances(
  file: SystoleSettings,
  groups: readonly WrittenGroup[],
  meanings: ReadonlyMap<string, ResourceMeaning>,
  problems: Problems,
): void {
  checkNumber(file, problems);
  for (const { key = "", resources } of groups) {
    const { clone, promotable } = file.settings.groups?.[key] ?? {};
    if (clone === undefined && promotable === undefined) continue;
    const perNode = clone?.["per-node"] ?? 1;
    for (const word of resources) {
      const { agent = "", address, interface: device } = meanings.get(word.text) ?? {};
      // Behind a load balancer every node has the address, on its loopback interface.
      if (address !== undefined && device !== "lo") {
        const message = `${key} runs on several nodes, which would all have the virtual IP ${address}; put the VIP into another group`;
        problems.error(word, "yaml.contradiction", message);
      }
      if (perNode > 1 && ONCE_ON_A_NODE.has(agent)) {
        const message = `${word.text} can run only once on a node, but line ${file.place("groups", key, "clone").line} requires ${perNode} instances; write a separate group for each instance`;
        problems.error(word, "yaml.contradiction", message);
      }
    }
    checkInstanceNames(file, key, resources.map(({ text }) => text), groups, problems); // prettier-ignore
  }
}

function checkNumber({ settings, place }: SystoleSettings, problems: Problems): void {
  const nodes = Object.keys(settings.nodes ?? {}).length;
  const instances = Object.entries(settings.groups ?? {}).map(([key, { clone, promotable }]) => {
    const isCopied = clone !== undefined || promotable !== undefined;
    return { key, isCopied, count: isCopied ? nodes * (clone?.["per-node"] ?? 1) : 1 };
  });
  const total = instances.reduce((sum, { count }) => sum + count, 0);
  const [most] = instances
    .filter(({ isCopied }) => isCopied)
    .toSorted((one, other) => other.count - one.count);
  if (total <= MAX_INSTANCES || most === undefined) return;
  const message = `the groups have ${total} instances on ${nodes} nodes, ${most.count} of them of ${most.key}, and ${MAX_INSTANCES} are possible; put services that run on every node into one group, or let systemd run them`;
  problems.error(place("groups", most.key), "yaml.invalid-value", message);
}

/** No other group or resource has the name that an instance has in the status and in journals. */
function checkInstanceNames(
  { settings, place }: SystoleSettings,
  key: string,
  resources: readonly string[],
  groups: readonly WrittenGroup[],
  problems: Problems,
): void {
  const perNode = settings.groups?.[key]?.clone?.["per-node"] ?? 1;
  const numbers = Array.from({ length: perNode }, (_, index) => index + 1);
  const instances = Object.keys(settings.nodes ?? {}).map((node) => `${key}@${node.toLowerCase()}`);
  const taken = new Set([
    ...numbers.flatMap((number) => instances.map((name) => nameInInstance(name, number))),
    ...numbers.slice(1).flatMap((number) => resources.map((name) => nameInInstance(name, number))),
  ]);
  for (const { key: other = "", node, resources: words } of groups) {
    const clash = [{ ...node, text: other }, ...words].find(({ text }) => taken.has(text));
    if (clash === undefined) continue;
    const message = `"${clash.text}" is the name of an instance of ${key}, in line ${place("groups", key).line}; choose another name`;
    problems.error(clash, "yaml.duplicate", message);
  }
}
