// Builds the model of the cluster from a configuration that has been read and checked, whichever files it is from. Pure.
import { resolve } from "node:path";
import { OPERATION_TIMEOUT_MS, type ClientAccess, type ClusterModel } from "@systole/core";
import {
  nameInInstance,
  writtenName,
  type GroupMember,
  type GroupSpec,
  type PlacementRules,
  type ResourceSpec,
} from "@systole/core/ports";
import { definedFields } from "../../kit/defined-fields.js";
import { arbiterModel } from "./arbiter.js";
import { memberNames, type ClusterSettings } from "./cluster-settings.js";
import { settingsIn, type Sections, SECTION } from "./feature-settings.js";
import { fenceDevices, fencingConfig, hasFencing, ownFenceDevices } from "./fencing-config.js";
import { CLIENT_API, pluginsOf, scriptEnvironment, transportsOf, type ModelParts } from "./model-plugins.js";
import { everywhereOf } from "./systole-yaml/everywhere.js";
import { isolationOf } from "./systole-yaml/isolation.js";
import { requestOf } from "./systole-yaml/monitor-request.js";
import { HARESOURCES, placementRulesOf, policyOf, recoveryRules } from "./systole-yaml/placement.js";
import type { ResourceYaml } from "./systole-yaml/resource-schema.js";
import type { SystoleYaml } from "./systole-yaml/schema.js";
import { addressesOf } from "./systole-yaml/settings-from-yaml.js";

/** @limit Resources: Time for which a command waits for a move, even with a longer `--timeout`. The command fails, and says whether the move may still happen. */
const REQUEST_TIMEOUT_MS = 120_000;
/** heartbeat gives a watchdog the dead time and a little more, in whole seconds. */
const WATCHDOG_MARGIN_MS = 10;

/** heartbeat's default access rules. */
export const DEFAULT_CLIENT_ACCESS: readonly ClientAccess[] = [
  { name: "ipfail", users: ["hacluster"], groups: [] },
  { name: "ccm", users: ["hacluster"], groups: [] },
  { name: "ping", users: [], groups: ["haclient"] },
  { name: "lha-snmpagent", users: ["root"], groups: [] },
  { name: "anon", users: ["root"], groups: ["haclient"] },
];

/** With errors in the configuration the model is as complete as they allow. */
export function buildModel(parts: ModelParts, sections: Sections = {}): ClusterModel {
  const { self, cluster, timings, yaml, groups } = parts;
  const isolation = isolationOf(yaml, cluster.pings.length);
  const isWhole = cluster.writtenIn === "systole.yaml";
  const policy = (isWhole ? policyOf(yaml) : yaml.policy) ?? HARESOURCES;
  // A plugin's policy is given the rules too.
  const placement = isWhole && policy !== HARESOURCES ? placementRulesOf(yaml, groups, isolation) : undefined;
  const members = groupSpecs(parts);
  const agents = new Set(members.flatMap(({ resources }) => resources.map(({ agent }) => agent)));
  const ownDevices = ownFenceDevices(self, cluster);
  return {
    self,
    nodes: everyNode(parts),
    pingNodes: cluster.pings.map(({ name, group }) => ({ name, group })),
    timings,
    hopFudge: cluster.hopFudge,
    innerSignature: cluster.innerSignature,
    compression: {
      traditional: cluster.traditionalCompression,
      thresholdBytes: cluster.compressionThresholdKib * 1024,
    },
    groups: members,
    resources: resourceSpecs(parts, members, placement),
    failback: cluster.failback?.value ?? "legacy",
    ipfail: cluster.ipfail !== undefined,
    operationTimeoutMs: OPERATION_TIMEOUT_MS,
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    ...optionalParts(parts, sections),
    plugins: pluginsOf(parts, agents),
    providers: providersOf(parts, policy, ownDevices),
    ...(hasFencing(yaml, ownDevices) && { fencing: fencingConfig(yaml, ownDevices) }),
    isolation,
    ...(placement !== undefined && { placement }),
  };
}

/** `autojoin any` adds this node too. */
function everyNode({ self, cluster }: ModelParts): readonly string[] {
  const named = cluster.nodes.map((node) => node.value);
  return named.includes(self) ? named : [...named, self];
}

function groupSpecs({ groups, resolutions, yaml }: ModelParts): readonly GroupSpec[] {
  const names = memberNames(groups);
  const everywhere = Object.entries(yaml.groups ?? {}).flatMap(([key, group]) =>
    group.everywhere === true ? [key, everywhereOf(key)] : [],
  );
  return groups.flatMap(({ key, node, resources }) => {
    const runsEverywhere = everywhere.includes(key ?? "") && yaml.groups?.[key ?? ""]?.clone !== undefined;
    const members = resources.flatMap((word) => {
      const resolution = resolutions.get(word.text);
      const name = names.get(word) ?? word.text;
      if (resolution === undefined) return [];
      const canHandOver = runsEverywhere || (yaml.resources?.[word.text]?.handover ?? resolution.canHandOver);
      const member = { name, agent: resolution.agent, ...(canHandOver !== undefined && { canHandOver }) };
      return [withRules(member, yaml)];
    });
    const [first] = members;
    const { warm } = yaml.groups?.[key ?? ""] ?? {};
    return first === undefined
      ? []
      : [
          {
            key: key ?? first.name,
            home: node.text,
            resources: members,
            ...(warm !== undefined && { warm }),
          },
        ];
  });
}

/** The rules of one resource; `defaults` apply where it has none. */
function withRules(member: GroupMember, { defaults, resources }: SystoleYaml): GroupMember {
  const usual = recoveryRules(defaults);
  const rules = { ...usual, ...recoveryRules(resources?.[writtenName(member.name)]) };
  if (Object.keys(rules).length === 0) return member;
  const operationTimeoutMs = { ...usual.operationTimeoutMs, ...rules.operationTimeoutMs };
  const hasTimeouts = Object.keys(operationTimeoutMs).length > 0;
  return { ...member, rules: { ...rules, ...(hasTimeouts && { operationTimeoutMs }) } };
}

/** Each service once, however many groups name it; then the further instances of those that run several times on a node. */
function resourceSpecs(
  { self, groups, resolutions, yaml, directory }: ModelParts,
  members: readonly GroupSpec[],
  placement: PlacementRules | undefined,
): readonly ResourceSpec[] {
  const names = memberNames(groups);
  const resources = groups.flatMap((group) =>
    group.resources.flatMap((word): readonly ResourceSpec[] => {
      const { text: name } = word;
      const resolution = resolutions.get(name);
      if (resolution === undefined || (names.get(word) ?? name) !== name) return [];
      const written = { ...resolution.parameters, ...yaml.resources?.[name]?.parameters };
      return [
        withCopies({ name, args: resolution.args, ...parametersOf(written, directory) }, placement, self),
      ];
    }),
  );
  if (placement === undefined) return resources;
  return [...resources, ...members.flatMap((group) => furtherInstances(group, resources, yaml))];
}

/** The model has only the paths of secret values, so that no status, report or cluster state can contain one. */
function parametersOf(
  written: NonNullable<ResourceYaml["parameters"]>,
  directory: string,
): Pick<ResourceSpec, "parameters" | "parameterFiles"> {
  const entries = Object.entries(written);
  const texts = entries.flatMap(([name, value]) => (typeof value === "string" ? [[name, value]] : []));
  const files = entries.flatMap(([name, value]) =>
    typeof value === "string" ? [] : [[name, resolve(directory, value.file)]],
  );
  return {
    parameters: Object.fromEntries(texts),
    ...(files.length > 0 && { parameterFiles: Object.fromEntries(files) }),
  };
}

/** Agents need to know how many copies there are, and how many of them are promoted. Copies are numbered in the order of their nodes' names. */
function withCopies(
  resource: ResourceSpec,
  placement: PlacementRules | undefined,
  self: string,
): ResourceSpec {
  const rule = placement?.groups.find(({ resources }) =>
    resources.some(({ name }) => name === resource.name),
  );
  if (placement === undefined || (rule?.clone ?? rule?.promotable) === undefined) return resource;
  const { max, perNode = 1 } = rule?.clone ?? {};
  const copies = max ?? placement.nodes.length * perNode;
  const instance = placement.nodes.filter(({ name }) => name < self).length * perNode;
  const { promoted, perNode: most } = rule?.promotable ?? {};
  return {
    ...resource,
    clone: { copies, perNode, instance },
    ...(promoted !== undefined && { promotable: definedFields({ copies, promoted, perNode: most }) }),
  };
}

function furtherInstances(
  { key, resources: members }: GroupSpec,
  resources: readonly ResourceSpec[],
  { groups }: SystoleYaml,
): readonly ResourceSpec[] {
  const perNode = groups?.[key]?.clone?.["per-node"] ?? 1;
  const own = resources.filter(({ name }) => members.some((member) => member.name === name));
  return Array.from({ length: perNode - 1 }, (_, index) =>
    own.map(({ clone, ...resource }) => ({
      ...resource,
      name: nameInInstance(resource.name, index + 2),
      ...(clone && { clone: { ...clone, instance: clone.instance + index + 1 } }),
    })),
  ).flat();
}

function optionalParts(parts: ModelParts, sections: Sections): Partial<ClusterModel> {
  const { cluster, timings, yaml } = parts;
  const timeoutSeconds = Math.ceil((timings.deadMs + WATCHDOG_MARGIN_MS) / 1000);
  const requests = Object.entries(yaml.resources ?? {}).flatMap(([name, resource]) => {
    const request = requestOf(resource.monitor);
    return request === undefined ? [] : [[name, request] as const];
  });
  const addresses = Object.entries(yaml.nodes ?? {}).map(
    ([name, node]) => [name.toLowerCase(), addressesOf(node)] as const,
  );
  return {
    nodeAddresses: addresses.some(([, own]) => own.length > 0) ? Object.fromEntries(addresses) : {},
    ...(yaml.arbiter !== undefined && { arbiter: arbiterModel(yaml.arbiter, timings, parts.directory) }),
    ...(cluster.clusterName !== undefined && { cluster: cluster.clusterName.value }),
    ...(requests.length > 0 && { requests: Object.fromEntries(requests) }),
    ...(yaml.addresses?.["early-takeover"] === "off" && { earlyTakeover: false }),
    clientAccess: clientAccess(cluster),
    ...(cluster.uuidFrom !== "file" && { uuidFrom: cluster.uuidFrom }),
    ...(cluster.autoJoin !== undefined && { autoJoin: cluster.autoJoin.value }),
    ...(cluster.clients.length > 0 && {
      clients: cluster.clients.map(({ value }) => value),
      clientEnvironment: scriptEnvironment(parts),
    }),
    ...Object.fromEntries([
      ...settingsIn(parts.installation, yaml).map(({ key, settings, written }) => [
        key,
        settings.value?.(written) ?? written,
      ]),
      ...Object.entries(sections).flatMap(([key, { value }]) =>
        value === undefined ? [] : [[SECTION + key, value]],
      ),
    ]),
    ...(cluster.watchdog !== undefined && { watchdog: { device: cluster.watchdog.value, timeoutSeconds } }),
    ...(!cluster.logsRefusedFrames && { logsRefusedFrames: false }),
  };
}

/** The access rules of the configuration, with heartbeat's defaults for every other name. */
function clientAccess(cluster: ClusterSettings): readonly ClientAccess[] {
  const written = cluster.clientAccess.map(({ value }) => value);
  const kept = DEFAULT_CLIENT_ACCESS.filter(({ name }) => !written.some((entry) => entry.name === name));
  return [...written, ...kept];
}

/** The names of the providers: those that the settings need, and those that systole.yaml adds or replaces. */
function providersOf(
  { cluster, authKeys, yaml, installation }: ModelParts,
  policy: string,
  ownDevices: readonly string[],
): ClusterModel["providers"] {
  const needed = {
    membership: "heartbeat",
    policy,
    // Without a signing key only encrypted packets are accepted.
    ...(authKeys.sign !== undefined && { authenticator: "classic" }),
    transports: transportsOf(cluster),
    companions: CLIENT_API in installation.onDemand ? [CLIENT_API] : [],
    ...(ownDevices.length > 0 && { fenceDevices: ownDevices }),
    services: { network: "linux" },
  };
  const devices = fenceDevices(yaml, ownDevices);
  return {
    ...needed,
    ...(yaml.authenticator !== undefined && { authenticator: yaml.authenticator }),
    sealer: "sealed",
    ...(yaml.membership !== undefined && { membership: yaml.membership }),
    transports: [...needed.transports, ...(yaml.transports ?? [])],
    ...(yaml.notifiers !== undefined && { notifiers: yaml.notifiers }),
    ...(devices.length > 0 && { fenceDevices: devices }),
    ...(yaml.quorum !== undefined && { quorums: yaml.quorum }),
    services: { ...needed.services, ...(yaml.store !== undefined && { store: yaml.store }) },
  };
}
