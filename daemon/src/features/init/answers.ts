// The answers to `systole init`: their checks, and the file that is made from them.
import { isIP } from "node:net";
import { inline, keyText } from "../../kit/yaml-text.js";
import { INTERFACE_NAME, NODE_NAME } from "../../node/config/cluster-settings.js";
import { isProxy } from "../../node/config/handover.js";
import { nativeAgent, parseAddressResource } from "../../node/config/resolve-resource.js";
import { PRESET_NAMES, type PresetName } from "../../node/config/timings.js";

export interface NodeAnswer {
  readonly name: string;
  readonly address: string;
}

export interface Answers {
  readonly cluster: string;
  /** The first is this node, which the group prefers. */
  readonly nodes: readonly NodeAnswer[];
  readonly interface: string;
  /** With the length of the prefix: `192.0.2.10/24`. */
  readonly addresses: readonly string[];
  /** Services, in the order in which they start after the addresses. */
  readonly services: readonly string[];
  readonly preset: PresetName;
  /** A host that shows whether this node reaches the network, usually the gateway. With more than two nodes, a majority decides instead. */
  readonly ping: string | undefined;
  /** Nodes are fenced by their watchdogs. */
  readonly watchdog: boolean;
}

/** Two nodes have no majority; more have. */
export function hasMajority(nodes: readonly NodeAnswer[]): boolean {
  return nodes.length > 2;
}

/** Returns a message that says what to write instead, or undefined for a valid answer. */
export type Judge = (text: string) => string | undefined;

export const judgeCluster: Judge = (text) =>
  /^[A-Za-z0-9_.-]{1,64}$/.test(text) ? undefined : "write letters, digits, dots and dashes, such as web";

export const judgeInterface: Judge = (text) =>
  INTERFACE_NAME.test(text) ? undefined : "write an interface's name as `ip link` shows it, such as eth0";

export const judgeNode: Judge = (text) => {
  const [name = "", address = "", ...others] = text.split("=");
  if (others.length > 0 || address === "") return "write NAME=ADDRESS, such as bravo=192.0.2.12";
  if (!NODE_NAME.test(name))
    return `"${name}" is not a valid node name; write what \`uname -n\` prints on that machine`;
  return isIP(address) === 0 ? `"${address}" is not an IP address; write e.g. ${name}=192.0.2.12` : undefined;
};

export const judgeAddress: Judge = (text) => {
  const parsed = parseAddressResource(text);
  if (!parsed.ok) return parsed.message;
  return text.split("/").length === 2
    ? undefined
    : "write an address and the length of its prefix, such as 192.0.2.10/24";
};

export const judgePreset: Judge = (text) =>
  PRESET_NAMES.some((name) => name === text) ? undefined : `write one of: ${PRESET_NAMES.join(", ")}`;

export const judgePing: Judge = (text) =>
  isIP(text) === 0 ? "write an IP address, such as the gateway's" : undefined;

export const judgeYesOrNo: Judge = (text) => (/^(y|yes|n|no)$/i.test(text) ? undefined : "write yes or no");

export function nodeOf(text: string): NodeAnswer {
  const [name = "", address = ""] = text.split("=");
  return { name: name.toLowerCase(), address };
}

/** Checks answers against each other. */
export function judgeTogether({ nodes, addresses: held, watchdog }: Answers): string | undefined {
  const names = nodes.map(({ name }) => name);
  const addresses = nodes.map((node) => node.address);
  if (new Set(names).size < names.length) return "two nodes have the same name; give each its own";
  if (new Set(addresses).size < addresses.length) return "two nodes have the same address; give each its own";
  if (watchdog && !hasMajority(nodes))
    return "--watchdog needs a third vote, or both sides of a cut would count the other as fenced; name three nodes, or leave it out and add a witness or a shared disk later (docs/watchdog.md)";
  const own = held
    .map((address) => address.split("/")[0] ?? "")
    .find((address) => addresses.includes(address));
  return own === undefined
    ? undefined
    : `${own} is already the address of a node; the cluster's address must be another one, because it moves between the nodes`;
}

export const KEY_FILE = "cluster.key";

/** The text of systole.yaml, the same for every node. */
export function fileOf(answers: Answers): string {
  const { cluster, nodes, interface: device, addresses, services, preset, ping, watchdog } = answers;
  const names = nodes.map(({ name }) => name);
  const resources = [...addresses.map((address) => `${address}/${device}`), ...services];
  return `# Written by \`systole init\`. Every node needs this same file, and the same ${KEY_FILE} beside it.
# \`systole config explain KEY\` shows what a key means; \`systole check\` checks the file without starting anything.
cluster: ${inline(cluster)}
preset: ${preset} # how soon a silent node counts as dead: \`systole config explain preset\`
nodes:
${nodes.map(({ name, address: own }) => `  ${keyText(name)}: { address: ${inline(own)} }\n`).join("")}media:
  - ${names.length === 1 ? "broadcast" : "unicast"}: { interface: ${inline(device)} } # ${names.length === 1 ? "reaches nodes that are added later" : "to the addresses above; add a second medium over another cable if you can"}
${ping === undefined ? "" : `  - ping: ${inline(ping)} # a node that reaches neither this host nor any peer stops its groups\n`}authentication: { method: sha1, key: { file: ${KEY_FILE} } }
${hasMajority(nodes) ? majorityLines(names.length) : ""}${watchdog ? WATCHDOG_LINE : ""}groups:
  ${keyText(cluster)}:
    resources: ${inline(resources)} # started in this order
    prefer: ${inline(names)} # runs on the first of these nodes that can run it
    failback: manual # stays where it is when ${names.length === 2 ? "the other node" : "a preferred node"} returns; auto: moves back
${resourceLines(services)}`;
}

function resourceLines(services: readonly string[]): string {
  const others = [...new Set(services)].filter(
    (text) => nativeAgent(text.split("::")[0] ?? "") === undefined,
  );
  const lines = [
    ...(services.includes("haproxy")
      ? ["haproxy: { agent: haproxy } # Systole's own agent, not the init script"]
      : []),
    ...(others.length > 0 ? [HANDOVER_REMARK] : []),
    ...others.map((text) => `${keyText(text)}: { handover: ${isProxy(text)} }`),
  ];
  return lines.length === 0 ? "" : `resources:\n${lines.map((line) => `  ${line}\n`).join("")}`;
}

const HANDOVER_REMARK =
  "# handover: true lets a service run on two nodes for a moment, so that a planned move cuts no connection. Never set it for a disk or a database.";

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
