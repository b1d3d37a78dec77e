// Checks that the settings of the cluster and its groups fit each other and this machine.
import { didYouMean, isLinkLocal } from "@systole/sdk";
import type { ClusterSettings, WrittenGroup } from "./cluster-settings.js";
import type { Word } from "./config-file.js";
import type { MachineFacts } from "./machine-facts.js";
import { WHOLE_FILE, type Problems } from "./problem.js";
import { ofPlugin, resolveResource, type Resolution, type ResourceLookup } from "./resolve-resource.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";

export interface SelfName {
  readonly name: string;
  /** Where the name is from: part of the problem when there is no such node. */
  readonly source: "option" | "nodeinfo" | "hostname" | "address";
}

export function checkSelf(self: SelfName, cluster: ClusterSettings, problems: Problems): void {
  const nodes = cluster.nodes.map((node) => node.value);
  if (nodes.length === 0 || nodes.includes(self.name) || cluster.autoJoin?.value === "any") return;
  const origin = {
    option: "from --node",
    nodeinfo: "from the file nodeinfo",
    hostname: "from `uname -n`",
    address: "from its address",
  }[self.source];
  const [named, add] =
    cluster.writtenIn === "ha.cf"
      ? ["no `node` line has this name", `add \`node ${self.name}\``]
      : ["`nodes` does not have this name", "add it"];
  const message = `this node is called ${self.name} (${origin}), and ${named}; ${add}, or select one of ${nodes.join(", ")} with --node`;
  problems.error(cluster.nodes[0]?.at ?? WHOLE_FILE, "node.self-missing", message);
}

function checkPings(cluster: ClusterSettings, problems: Problems): void {
  for (const ping of cluster.pings) {
    if (cluster.nodes.some((node) => node.value === ping.name.toLowerCase())) {
      const message = `${ping.name} is a node of the cluster; ping another host, e.g. the gateway`;
      problems.error(ping.at, "ping.is-node", message);
    }
  }
  if (cluster.ipfail === undefined) return;
  if (cluster.pings.length === 0) {
    const message =
      cluster.writtenIn === "ha.cf"
        ? "ipfail needs ping nodes, and there are none; add `ping GATEWAY`"
        : "ipfail needs ping nodes, and there are none; add `- ping: GATEWAY` to `media`";
    problems.warning(cluster.ipfail, "ipfail.no-ping", message);
  }
  if (cluster.failback?.value !== "on" && cluster.failback?.value !== "off") {
    const message =
      cluster.writtenIn === "ha.cf"
        ? "ipfail cannot move groups with auto_failback legacy; write `auto_failback on` or `off`"
        : "ipfail cannot move groups with failback legacy; write `failback: auto` or `manual`";
    problems.warning(cluster.ipfail, "ipfail.legacy", message);
  }
}

/** A missing interface is a warning: it may appear later, or its card has failed, and the other ones are used meanwhile. */
function missingInterface(name: string): string {
  return `this machine has no interface ${name}, and Systole waits until it has; \`ip link\` lists the interfaces`;
}

/** Checks that compare settings with each other or with this machine. */
export function checkSettings(cluster: ClusterSettings, facts: MachineFacts, problems: Problems): void {
  // One unicast of systole.yaml makes a medium for each peer.
  for (const medium of new Map(cluster.media.map((one) => [one.at, one])).values()) {
    if (facts.interfaceExists(medium.interface)) continue;
    problems.warning(medium.at, "interface.missing", missingInterface(medium.interface));
  }
  for (const { device, at } of cluster.serialPorts) {
    if (facts.isDevice(device)) continue;
    const message = `this machine has no serial port ${device}; \`ls /dev/tty*\` lists the ports`;
    // A missing adapter may come back; the other media are used meanwhile.
    if (device.startsWith("/dev/")) problems.warning(at, "device.missing", message);
    else problems.error(at, "device.missing", message);
  }
  if (cluster.nodes.length === 1 && (cluster.autoJoin?.value ?? "none") === "none") {
    const where = cluster.writtenIn === "ha.cf" ? "add a `node` line for" : "add";
    const message = `the cluster has only one node, so no other node can take over its groups; ${where} the second node`;
    problems.warning(cluster.nodes[0]?.at ?? WHOLE_FILE, "node.alone", message);
  }
  if (cluster.failback === undefined) {
    const message =
      "auto_failback is not set, which means legacy; write `auto_failback on` (groups return to their home node) or `off` (they stay)";
    problems.warning(WHOLE_FILE, "failback.unset", message);
  }
  checkPings(cluster, problems);
  checkClients(cluster, facts, problems);
}

/** Whether this machine has the programs and their users. ipfail is built in. */
function checkClients(cluster: ClusterSettings, facts: MachineFacts, problems: Problems): void {
  for (const { value: client, at } of cluster.clients) {
    if (!facts.accountExists("user", client.user)) {
      const message = `this machine has no user ${client.user} to run ${client.program}; create the user, or write one that \`getent passwd\` lists`;
      problems.error(at, "respawn.user-unknown", message);
    }
    if (!facts.isExecutableFile(client.program)) {
      const message = `${client.program} is not an executable file; install the program, or delete the line`;
      problems.error(at, "respawn.not-executable", message);
    }
  }
  for (const { value: access, at } of cluster.clientAccess) {
    const known =
      access.users.some((user) => facts.accountExists("user", user)) ||
      access.groups.some((group) => facts.accountExists("group", group));
    if (known) continue;
    const message = `this machine has none of these users and groups, so no client can use the name ${access.name}; create one of them, or delete the entry`;
    problems.warning(at, "apiauth.nobody", message);
  }
}

/** As in heartbeat: where there are resources, every node that may hold them is named. */
export function checkAutoJoin(cluster: ClusterSettings, groups: number, problems: Problems): void {
  const { autoJoin } = cluster;
  if (autoJoin === undefined || autoJoin.value === "none" || groups === 0) return;
  const message =
    cluster.writtenIn === "ha.cf"
      ? `autojoin ${autoJoin.value} is not possible with haresources, because only nodes named in ha.cf can run resources; write \`autojoin none\`, and a \`node\` line for each machine`
      : `autojoin ${autoJoin.value} is not possible with groups, because only nodes named in \`nodes\` can run them; write none, and add each machine to \`nodes\``;
  problems.error(autoJoin.at, "autojoin.haresources", message);
}

/** What the name of a resource means. */
export type ResourceMeaning = Extract<Resolution, { ok: true }>;

/** The definition of a resource in systole.yaml: the agent of a plugin, or a name as in haresources; and the list of arguments. */
export type GivenMeaning = ({ readonly plugin: string } | { readonly text: string }) & {
  readonly args: readonly string[];
};

interface AddressUse {
  readonly word: Word;
  /** The interface of a link-local address, which other interfaces may have too. */
  readonly zone: string | undefined;
}

function checkNotOfPeer(
  word: Word,
  { address }: ResourceMeaning,
  { media }: ClusterSettings,
  problems: Problems,
): void {
  const medium = media.find((one) => one.kind === "ucast" && one.address === address);
  if (medium === undefined) return;
  const message = `${address} is the address of a node in line ${medium.at.line}; choose an unused address for the virtual IP`;
  problems.warning(word, "address.own", message);
}

function checkResolved(
  word: Word,
  resolution: ResourceMeaning,
  addresses: Map<string, readonly AddressUse[]>,
  isReported: boolean,
  facts: MachineFacts,
  problems: Problems,
): void {
  if (resolution.interface !== undefined && !facts.interfaceExists(resolution.interface)) {
    problems.warning(word, "interface.missing", missingInterface(resolution.interface));
  }
  if (resolution.address === undefined) return;
  if (facts.isOwnAddress(resolution.address, resolution.interface)) {
    const message = `${resolution.address} is the own address of this machine, which no other node can take over; choose an unused address for the virtual IP`;
    problems.warning(word, "address.own", message);
  }
  const zone = isLinkLocal(resolution.address) ? resolution.interface : undefined;
  const uses = addresses.get(resolution.address) ?? [];
  const earlier = uses.find((use) => zone === undefined || use.zone === undefined || use.zone === zone)?.word;
  if (earlier === undefined) {
    addresses.set(resolution.address, [...uses, { word, zone }]);
  } else if (!isReported || earlier.text !== word.text) {
    const message = `the virtual IP ${resolution.address} is already in line ${earlier.line}; delete one of the two`;
    problems.error(word, "haresources.address-repeated", message);
  }
}

/** Whether it is a duplicate that was reported already: twice in one group, or the name of two resources. */
function isRepeated(word: Word, { key, resources }: WrittenGroup): boolean {
  const first = resources.find(({ text }) => text === word.text);
  return first !== word || (key === undefined && word === resources[0]);
}

/** Other agents would run without such a parameter. */
export function checkParameterFiles(
  { settings: { resources = {} }, place }: SystoleSettings,
  meanings: ReadonlyMap<string, ResourceMeaning>,
  problems: Problems,
): void {
  for (const [name, { parameters = {} }] of Object.entries(resources))
    for (const [key, value] of Object.entries(parameters)) {
      if (typeof value === "string" || readsFiles(meanings.get(name))) continue;
      const message = `only OCF agents and those of plugins take a parameter from a file; write the value of ${key} here`;
      problems.error(place("resources", name, "parameters", key), "yaml.contradiction", message);
    }
}

function readsFiles({ agent = "ocf", resolvesTo = "" }: Partial<ResourceMeaning> = {}): boolean {
  return agent === "ocf" || (resolvesTo.startsWith("plugin:") && agent !== "command" && agent !== "track");
}

export interface ResolvedResource {
  /** As written. */
  readonly text: string;
  /** E.g. `native:ipaddr` or `lsb:/etc/init.d/nginx`; null when nothing was found. */
  readonly resolvesTo: string | null;
}

interface CheckedResources {
  readonly resolutions: ReadonlyMap<string, ResourceMeaning>;
  /** In the order of the file, repetitions too. */
  readonly table: readonly ResolvedResource[];
}

interface ResourceContext {
  readonly facts: MachineFacts;
  readonly lookup: ResourceLookup;
  /** The definitions of systole.yaml, by the text of the resource. */
  readonly given: ReadonlyMap<string, GivenMeaning>;
}

/** Resolves every resource, and compares the groups with the nodes of the cluster and with this machine. */
export function checkResources(
  groups: readonly WrittenGroup[],
  cluster: ClusterSettings,
  { facts, lookup, given: meanings }: ResourceContext,
  problems: Problems,
): CheckedResources {
  const nodes = cluster.nodes.map((node) => node.value);
  const resolutions = new Map<string, ResourceMeaning>();
  const table: ResolvedResource[] = [];
  const addresses = new Map<string, readonly AddressUse[]>();
  for (const group of groups) {
    const { node, resources } = group;
    if (nodes.length > 0 && !nodes.includes(node.text)) {
      const hint = didYouMean(node.text, nodes) || `; write one of: ${nodes.join(", ")}`;
      problems.error(node, "haresources.node-unknown", `node "${node.text}" is not in ha.cf${hint}`);
    }
    for (const word of resources) {
      const given = meanings.get(word.text) ?? { text: word.text, args: [] };
      const resolution =
        "text" in given
          ? resolveResource(given.text, lookup, given.args)
          : ofPlugin(given.plugin, given.args);
      table.push({ text: word.text, resolvesTo: resolution.ok ? resolution.resolvesTo : null });
      if (resolution.ok) {
        resolutions.set(word.text, resolution);
        checkResolved(word, resolution, addresses, isRepeated(word, group), facts, problems);
        checkNotOfPeer(word, resolution, cluster, problems);
      } else {
        problems.error(word, resolution.code, resolution.message);
      }
    }
  }
  return { resolutions, table };
}

/** Undefined: there is such a group. */
export function groupProblem(name: string, groups: readonly WrittenGroup[]): string | undefined {
  const keys = groups.map(({ key, resources }) => key ?? resources[0]?.text ?? "");
  return keys.includes(name)
    ? undefined
    : `there is no group "${name}"${didYouMean(name, keys) || `; write one of: ${keys.join(", ")}`}`;
}

export function withMissingAgents(
  resolutions: CheckedResources["resolutions"],
  table: CheckedResources["table"],
): CheckedResources["resolutions"] {
  const missing = { agent: "heartbeat", args: ["missing-agent"], resolvesTo: "", ok: true } as const;
  return new Map(table.map(({ text }) => [text, resolutions.get(text) ?? missing]));
}
