// The two kinds of systole.yaml that `systole init` writes.
import type { Machine } from "../../kit/machine.js";
import { inline, keyText } from "../../kit/yaml-text.js";
import { FORMER_SCRIPT } from "../../node/config/known-services.js";
import { factsOf } from "../../node/config/machine-facts.js";
import { isProxy } from "../../node/config/handover.js";
import { lookupOn, nativeAgent, resolveResource } from "../../node/config/resolve-resource.js";
import { type Answers, hasMajority } from "./answers.js";
import { cloudLines } from "./cloud.js";
import { withoutPrefix } from "./own-networks.js";
import {
  copiesEntries,
  type Entries,
  followerEntries,
  linesOf,
  membersFor,
  primaryGroupOf,
  proposedEntries,
  sectionOf,
  standbyEntries,
} from "./proposed-lines.js";
import { WARM_LINE } from "./warm.js";

export const KEY_FILE = "cluster.key";

/** What `init` has found out about the machine. */
interface Found {
  /** By group: the files of its services. */
  readonly paths: Readonly<Record<string, readonly string[]>>;
  /** See `agentsFor`. */
  readonly agents: ReadonlyMap<string, string>;
  /** By group: those of the files that have the address or name of the node. */
  readonly perNode?: Found["paths"];
  /** The group under which `systole web` reads the state. */
  readonly readers?: string | undefined;
  readonly isWarm?: boolean;
}

/** The text of systole.yaml for a cluster that other machines join. It needs no change for any number of them. */
export function firstNodeFile(
  answers: Answers,
  { paths, perNode = {}, agents, readers, isWarm = false }: Found,
): string {
  const { cluster, nodes, interface: device, proposals, preset, watchdog } = answers;
  const cloud = answers.cloud && cloudLines(answers.cloud);
  const entries = [proposedEntries(proposals), ...groupEntries(answers, isWarm)];
  const services = answers.services.filter((text) => !proposals.some(({ service }) => service === text));
  return `# Written by \`systole init\`. Change it on any node, and run \`systole apply\`. \`systole config explain KEY\` shows what a key means.
cluster: ${inline(cluster)}
preset: ${preset ?? "lan"} # how soon an unreachable node counts as offline
${preset === undefined ? "timings: { deadtime: 4s } # long enough to restart a daemon while its groups keep running\n" : ""}policy: placement
security: { mode: enforce${readers === undefined ? "" : `, readers: ${readers}`} } # messages are encrypted, and each node has its own key
nodes: # \`systole join\` and \`systole node delete\` change this list
${nodes.map(({ name, address }) => `  ${keyText(name)}: { address: ${inline(address)} }\n`).join("")}media:
  - unicast: { interface: ${inline(device)} } # to the addresses above
plugins:
${quorumLines(answers)}${cloud?.plugin ?? ""}${linesOf("plugins", entries)}quorum: [majority] # of three nodes or more, only a majority serves
${cloud?.keys ?? ""}${watchdog ? WATCHDOG_LINE : ""}groups:
${linesOf("groups", entries)}${sectionOf("constraints", entries)}${resourceLines(services, agents, entries)}${syncLines(paths, perNode)}`;
}

function groupEntries(answers: Answers, isWarm: boolean): readonly Entries[] {
  const { cluster, interface: device, isLocal, services, proposals } = answers;
  const placed = (addresses: readonly string[]): readonly string[] =>
    addresses.map((address) => {
      if (answers.cloud !== undefined) return withoutPrefix(address);
      return isLocal ? address : onInterface(address, device);
    });
  const resources = [...placed(answers.addresses), ...membersFor(services, proposals)];
  const replicated = proposals.find(({ isReplicated }) => isReplicated)?.name;
  const remark = "started in this order; they stay on their node until it fails";
  if (replicated === undefined)
    return [
      {
        groups: [
          `${keyText(cluster)}:`,
          `  resources: ${inline(resources)} # ${remark}`,
          ...(answers.everywhere ? [`  ${EVERYWHERE_LINE}`] : []),
          ...(isWarm ? [`  ${WARM_LINE}`] : []),
        ],
      },
    ];
  return [
    copiesEntries(cluster, replicated),
    { groups: [`${keyText(primaryGroupOf(cluster))}: ${inline({ resources })}`] },
    followerEntries(cluster, primaryGroupOf(cluster)),
    standbyEntries(cluster, replicated, placed(answers.standbyAddresses)),
  ];
}

function syncLines(paths: Found["paths"], perNode: Found["paths"]): string {
  const lines = Object.entries(paths)
    .filter(([, own]) => own.length > 0)
    .map(
      ([group, own]) =>
        `  ${keyText(group)}: { paths: ${inline(own)}, ${perNode[group]?.length ? `per-node: ${inline(perNode[group])}, ` : ""}copy: auto, follow: true }\n`,
    );
  return lines.length === 0
    ? ""
    : `sync: # change these on the serving node; the others get each change\n${lines.join("")}`;
}

/** The operator may have named another one. */
export function onInterface(address: string, device: string): string {
  return address.split("/").length > 2 ? address : `${address}/${device}`;
}

/** With a watchdog no two sides may ever serve, so of two nodes only the first one can serve alone. */
function quorumLines({ nodes, ping, watchdog }: Answers): string {
  const majority = (settings: string, remark: string): string =>
    `  - { use: quorum-majority, with: { ${settings} } } # ${remark}\n`;
  if (watchdog)
    return majority(`tieBreaker: ${inline(nodes.map(({ name }) => name))}`, "decides between equal halves");
  if (ping === undefined)
    return majority("tieBreaker: lowest, twoNodes: serve", "either of two nodes serves alone");
  return `  - { use: quorum-ping, with: { targets: [${inline(ping)}] } }
${majority("tieBreaker: lowest, twoNodes: { quorum: ping }", "either of two nodes serves alone if it reaches that host")}`;
}

/** The text of systole.yaml for nodes that are all known, and get a copy of it. */
export function copiedFile(answers: Answers, isWarm = false): string {
  const { cluster, nodes, interface: device, addresses, services, preset = "lan", ping, watchdog } = answers;
  const names = nodes.map(({ name }) => name);
  const resources = [...addresses.map((address) => onInterface(address, device)), ...services];
  return `# Written by \`systole init\`. Every node needs this same file, and the same ${KEY_FILE} beside it.
# \`systole config explain KEY\` shows what a key means; \`systole check\` checks the file without starting anything.
cluster: ${inline(cluster)}
preset: ${preset} # how soon an unreachable node counts as offline: \`systole config explain preset\`
nodes:
${nodes.map(({ name, address: own }) => `  ${keyText(name)}: { address: ${inline(own)} }\n`).join("")}media:
  - unicast: { interface: ${inline(device)} } # to the addresses above; add a second link over another cable if you can
${ping === undefined ? "" : `  - ping: ${inline(ping)} # a node that reaches neither this host nor any peer stops its groups\n`}authentication: { method: sha1, key: { file: ${KEY_FILE} } }
${hasMajority(nodes) ? majorityLines(names.length) : ""}${watchdog ? WATCHDOG_LINE : ""}groups:
  ${keyText(cluster)}:
    resources: ${inline(resources)} # started in this order
${answers.everywhere ? `    ${EVERYWHERE_LINE}\n` : ""}${isWarm ? `    ${WARM_LINE}\n` : ""}    prefer: ${inline(names)} # runs on the first of these nodes that can run it
    failback: manual # stays where it is when ${names.length === 2 ? "the other node" : "a preferred node"} returns; auto: moves back
${resourceLines(services)}`;
}

/** The key `resources` with the settings of these services; empty if they need none. */
export function resourceLines(
  services: readonly string[],
  agents: ReadonlyMap<string, string> = new Map(),
  more: readonly Entries[] = [],
): string {
  const all = [...new Set(services)];
  // Native agents and those of plugins know whether they can hand over.
  const knowing = all.filter((text) => agents.get(text)?.includes(":") === false);
  const others = all.filter((text) => !knowing.includes(text) && !nativeAgent(text.split("::")[0] ?? ""));
  const lines = [
    ...(services.includes(FORMER_SCRIPT)
      ? [`${FORMER_SCRIPT}: { agent: ${FORMER_SCRIPT} } # Systole's own agent, not the init script`]
      : []),
    ...knowing.map((text) => `${keyText(text)}: ${inline({ agent: agents.get(text) })}`),
    ...(others.length > 0 ? [HANDOVER_REMARK] : []),
    ...others.map((text) => {
      const agent = agents.has(text) ? `agent: ${inline(agents.get(text))}, ` : "";
      return `${keyText(text)}: { ${agent}handover: ${isProxy(text)} }`;
    }),
  ];
  return sectionOf("resources", [...more, { resources: lines }]);
}

/**
 * The key `agent` of the services that need one. In a file the bare name of a unit means its init script, whose agent does not know the unit's files.
 * A plugin's agent is named too, so that an init script of the same name cannot take its place.
 */
export function agentsFor(
  machine: Machine,
  services: readonly string[],
  haDirectory: string,
  pluginAgents?: readonly string[],
): ReadonlyMap<string, string> {
  const lookup = lookupOn(factsOf(machine), haDirectory, pluginAgents);
  const agents = new Map<string, string>();
  for (const text of services) {
    const [meaning, unit] = [resolveResource(text, lookup), `systemd:${text}`];
    if (meaning.ok && meaning.resolvesTo.startsWith("plugin:")) agents.set(text, meaning.agent);
    if (text.includes(":") || !machine.systemd.isRunning()) continue;
    if ((!meaning.ok || meaning.agent === "lsb") && resolveResource(unit, lookup).ok) agents.set(text, unit);
  }
  return agents;
}

const HANDOVER_REMARK =
  "# handover: true lets a service run on two nodes for a moment, so that a switchover drops no connections. Never set it for a disk or a database.";

const EVERYWHERE_LINE = "everywhere: true # the services run on every node, and only the virtual IPs move";
const WATCHDOG_LINE =
  "fencing: { watchdog: true } # /dev/watchdog resets a node that hangs, and only then do the others take over\n";

function majorityLines(nodes: number): string {
  const isEven = nodes % 2 === 0;
  const entry = isEven
    ? "{ use: quorum-majority, with: { tieBreaker: lowest } } # of two equal halves, the one with the alphabetically first node has the quorum"
    : "{ use: quorum-majority }";
  return `plugins:
  - ${entry}
quorum: [majority] # nodes that are cut off without a majority stop their groups
`;
}
