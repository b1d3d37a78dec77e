// The answers to `systole init`, and their checks.
import { isIP } from "node:net";
import { INTERFACE_NAME, NODE_NAME } from "../../node/config/cluster-settings.js";
import { WEB_SERVER } from "../../node/config/known-services.js";
import { parseAddressResource } from "../../node/config/resolve-resource.js";
import { PRESET_NAMES, type PresetName } from "../../node/config/timings.js";
import type { Proposal } from "../../node/plugins/standalone-setup.js";
import type { CloudAnswer } from "./cloud.js";

export const NOT_EVERYWHERE =
  "--everywhere needs a --service, and not one that Systole replicates, which has a replica on each node anyway";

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
  readonly everywhere?: boolean | undefined;
  /** Those of the services whose agents have said how to run them. */
  readonly proposals: readonly Proposal[];
  /** As `addresses`, for a standby of the replicated service. */
  readonly standbyAddresses: readonly string[];
  /** Undefined: the times for a physical machine on which a new daemon can adopt the groups. */
  readonly preset: PresetName | undefined;
  /** The cluster's addresses are in a network of this machine, so each node finds their interface itself. */
  readonly isLocal: boolean;
  /** A host that shows whether this node reaches the network, usually the gateway. With more than two nodes, a majority decides instead. */
  readonly ping: string | undefined;
  /** Nodes are fenced by their watchdogs. */
  readonly watchdog: boolean;
  /** Undefined: addresses are announced on the network. */
  readonly cloud: CloudAnswer | undefined;
}

/** Two nodes have no majority; more have. */
export function hasMajority(nodes: readonly NodeAnswer[]): boolean {
  return nodes.length > 2;
}

/** The name of the group of a replicated service, unless the operator gives one. */
export const DATABASE_GROUP = "db";

/** For a cluster and its group: `web` with a web server or without a service, else the last service, as `redis` for `systemd:redis-server`. */
export function clusterNameFor(services: readonly string[]): string {
  const names = services.map((text) => text.replaceAll(/::.*|@.*|\.service$/g, "").replace(/^.*:/, ""));
  const name = names.at(-1)?.replace(/-server$/, "") ?? "";
  return names.some((one) => WEB_SERVER.test(one)) || judgeCluster(name) !== undefined ? "web" : name;
}

/** Returns a message that says what to write instead, or undefined for a valid answer. */
export type Judge = (text: string) => string | undefined;

export const judgeCluster: Judge = (text) =>
  /^[A-Za-z0-9_.-]{1,64}$/.test(text)
    ? undefined
    : "write ASCII letters, digits, dots and dashes, such as web";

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
  const size = isIP(parsed.address) === 4 ? 2 ** (32 - Number(parsed.text.split("/")[1] ?? 32)) : 1;
  const host = parsed.address.split(".").reduce((sum, part) => sum * 256 + Number(part), 0) % size;
  if (size > 2 && (host === 0 || host === size - 1))
    return `this is the ${host === 0 ? "address of the network itself" : "broadcast address of the network"}; write a free address in that network`;
  return [2, 3].includes(text.split("/").length)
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

export const NO_STANDBY = "--standby-address needs a --service that replicates its data, such as a database";

/** Checks answers against each other. */
export function judgeTogether(answers: Answers): string | undefined {
  const { nodes, standbyAddresses, proposals, watchdog } = answers;
  const held = [...answers.addresses, ...standbyAddresses];
  if (standbyAddresses.length > 0 && !proposals.some(({ isReplicated }) => isReplicated)) return NO_STANDBY;
  if (
    answers.everywhere &&
    (answers.services.length === 0 || proposals.some(({ isReplicated }) => isReplicated))
  )
    return NOT_EVERYWHERE;
  const names = nodes.map(({ name }) => name);
  const addresses = nodes.map((node) => node.address);
  if (new Set(names).size < names.length) return "two nodes have the same name; give each its own";
  if (new Set(addresses).size < addresses.length) return "two nodes have the same address; give each its own";
  if (watchdog && nodes.length === 2)
    return "--watchdog needs a third vote, or each side of a network partition would count the other as fenced; list three nodes, or leave it out and add a witness or a shared disk later (docs/guides/fencing.md)";
  const own = held
    .map((address) => address.split("/")[0] ?? "")
    .find((address) => addresses.includes(address));
  return own === undefined
    ? undefined
    : `${own} is already the address of a node; choose another one for the virtual IP, because it moves between the nodes`;
}
