// The nftables rules of addresses that two hosts have during a switchover: a table that keeps one host silent, and a table that forwards packets of
// older TCP connections from the new owner to the former one. Addresses that move together share their tables, as elements of sets. Every statement
// ends with a semicolon, so that rules can be joined into one line.
import { randomBytes } from "node:crypto";
import { type IpFamily, scopedAddress } from "@systole/sdk";
import { canonicalIp, familyOf, formatIp, parseIp, withoutZone, zoneOf } from "./ip-address.js";
import type { Connection } from "./tcp-connections.js";

/** The most connections that the new owner remembers as its own. Further ones go to the former owner, and are cut when it stops. */
const MAX_CONNECTIONS = 1_048_576;
/**
 * How often a packet is forwarded. Its TTL counts down from here, so that hosts which have passed an address on in a circle do not send a packet
 * round for ever.
 */
const MAX_HOPS = 3;
/** How long the set `forwarded` shows that a packet was forwarded. */
const FORWARDED_FOR_SECONDS = 2;

/** `lasting`: the table outlives this process. `owned`: it outlives `flush ruleset`, and only the session that made it can change it. */
export type Copy = "lasting" | "owned";

export interface Silence {
  readonly purpose: "silence";
  /**
   * Another address of the interface. The host's own questions for neighbours carry it as the sender's address instead of the silent one, because hosts
   * that hear a question send packets for its sender's address to this host.
   */
  readonly sender: string;
  /** Stored in the table for a new daemon. No rule uses it. */
  readonly ownerMac?: string | undefined;
}

export interface Forwarding {
  readonly purpose: "forwarding";
  readonly interface: string;
  /** The hardware address of the interface. */
  readonly mac: string;
  readonly formerMac: string;
  /** How long it goes on, from the table's `sinceMs`. */
  readonly withinMs: number;
}

export type Job = Silence | Forwarding;

export interface Table<Kind extends Job = Job> {
  /** Family and name of the lasting copy. */
  readonly name: string;
  readonly family: IpFamily;
  readonly job: Kind;
  /** In canonical form. Link-local ones have their zone, which is the same for all. */
  readonly addresses: readonly string[];
  /** By `performance.now()`. */
  readonly sinceMs: number;
}

const WORDS = {
  4: { silence: "arp", ip: "ip", type: "ipv4_addr", hops: "ttl" },
  6: { silence: "ip6", ip: "ip6", type: "ipv6_addr", hops: "hoplimit" },
} as const;

/** A table is named after its first address, in hexadecimal because names cannot have colons. A random suffix is added unless that address identifies it. */
export function newTable<Kind extends Job>(job: Kind, addresses: readonly string[]): Table<Kind> {
  const [first = ""] = addresses;
  const family = familyOf(first);
  const suffix =
    addresses.length === 1 && zoneOf(first) === undefined ? "" : `_${randomBytes(4).toString("hex")}`;
  const name = `${job.purpose === "silence" ? WORDS[family].silence : "netdev"} systole_${hexOf(first)}${suffix}`;
  return { name, family, job, addresses, sinceMs: performance.now() };
}

/** How long the table still forwards. */
export function remainingMs({ job, sinceMs }: Table<Forwarding>): number {
  return Math.max(0, Math.round(job.withinMs - (performance.now() - sinceMs)));
}

export function isSilence(table: Table): table is Table<Silence> {
  return table.job.purpose === "silence";
}

export function isForwarding(table: Table): table is Table<Forwarding> {
  return table.job.purpose === "forwarding";
}

function hexOf(address: string): string {
  return parseIp(withoutZone(address))?.bytes.toString("hex") ?? "";
}

function elementsOf(addresses: readonly string[]): string {
  return addresses.map(withoutZone).join(", ");
}

function nameOf({ name }: Table, copy: Copy): string {
  return copy === "owned" ? `${name}_owned` : name;
}

function declare(table: Table, copy: Copy, content = ""): string {
  return `table ${nameOf(table, copy)} { ${copy === "owned" ? "flags owner; " : ""}${content}};\n`;
}

/** Deletes a table whether or not it exists. nft before 1.0.7 has no word for that. */
export function deleteRules(table: Table, copy: Copy): string {
  return `${declare(table, copy)}delete table ${nameOf(table, copy)};\n`;
}

/** Replaces the table, if there is one. */
export function silenceRules(table: Table<Silence>, copy: Copy): string {
  const { family, addresses, job } = table;
  // nft before 1.0.9 has no name for the target of neighbour discovery.
  const isTarget = (): string => `@th,64,128 { ${addresses.map((one) => `0x${hexOf(one)}`).join(", ")} }`;
  const [ofInput, ofOutput] =
    family === 4
      ? [
          ["arp operation request arp daddr ip @silent drop"],
          [
            "arp saddr ip != @silent return",
            "arp operation reply drop",
            // An announcement. The host asks for none of its own addresses.
            "arp daddr ip @silent drop",
            `arp saddr ip set ${job.sender}`,
          ],
        ]
      : [
          [`icmpv6 type nd-neighbor-solicit ${isTarget()} drop`],
          [
            `icmpv6 type nd-neighbor-advert ${isTarget()} drop`,
            `ip6 saddr @silent icmpv6 type nd-neighbor-solicit ip6 saddr set ${job.sender}`,
          ],
        ];
  const zone = zoneOf(addresses[0] ?? "");
  const onlyAt = (key: string): string => (zone === undefined ? "" : `${key} != "${zone}" return; `);
  const content = `
  set silent { type ${WORDS[family].type}; elements = { ${elementsOf(addresses)} }; };
  ${job.ownerMac === undefined ? "" : `set present { type ether_addr; elements = { ${job.ownerMac} }; };`}
  chain in { type filter hook input priority 0; policy accept; ${onlyAt("iifname")}${ofInput.join("; ")}; };
  chain out { type filter hook output priority 0; policy accept; ${onlyAt("oifname")}${ofOutput.join("; ")}; };
`;
  return deleteRules(table, copy) + declare(table, copy, content);
}

/**
 * The first half of forwarding: the host notes each new connection as its own, and forwards nothing yet. The addresses are elements of a set that
 * expire, so that the kernel ends this even if no process of Systole lives.
 */
export function trackingRules(table: Table<Forwarding>, copy: Copy): string {
  const { ip, type } = WORDS[table.family];
  const seconds = Math.max(1, Math.ceil(remainingMs(table) / 1000));
  const connection = `${ip} saddr . tcp sport . ${ip} daddr . tcp dport`;
  const content = `
  set open { type ${type}; flags timeout; timeout ${seconds}s; elements = { ${elementsOf(table.addresses)} }; };
  set mine { type ${type} . inet_service . ${type} . inet_service; flags dynamic; size ${MAX_CONNECTIONS}; };
  set forwarded { type ${type}; flags dynamic, timeout; timeout ${FORWARDED_FOR_SECONDS}s; size ${8 * table.addresses.length}; };
  chain send { };
  chain older { };
  chain in { type filter hook ingress device "${table.job.interface}" priority 0; policy accept;
    ${ip} daddr != @open return;
    meta l4proto != tcp return;
    tcp flags & syn == syn update @mine { ${connection} } return;
    ${connection} @mine return;
    goto older;
  };
`;
  return deleteRules(table, copy) + declare(table, copy, content);
}

/** The second half: packets of all other connections go to the former owner. `own` gives the connections that this host had before the first half. */
export function forwardingRules(
  table: Table<Forwarding>,
  own: (address: string) => readonly Connection[],
  copy: Copy,
): string {
  const { ip, hops } = WORDS[table.family];
  const { interface: name, mac, formerMac } = table.job;
  const where = nameOf(table, copy);
  const known = table.addresses
    .flatMap((local) =>
      own(local).map((one) => `${one.address} . ${one.port} . ${withoutZone(local)} . ${one.localPort}`),
    )
    .slice(0, MAX_CONNECTIONS);
  const hopsLeft = Array.from({ length: MAX_HOPS - 1 }, (_, index) => index + 2);
  return [
    ...(known.length === 0 ? [] : [`add element ${where} mine { ${known.join(", ")} }`]),
    `add rule ${where} send update @forwarded { ${ip} daddr }`,
    `add rule ${where} send ether saddr set ${mac} ether daddr set ${formerMac} fwd to "${name}"`,
    `add rule ${where} older ${ip} ${hops} 1 return`,
    ...hopsLeft.map(
      (left) => `add rule ${where} older ${ip} ${hops} ${left} ${ip} ${hops} set ${left - 1} goto send`,
    ),
    `add rule ${where} older ${ip} ${hops} set ${MAX_HOPS} goto send`,
    "",
  ].join(";\n");
}

/** Ends the forwarding for some addresses of a table. They are added first, because an element that has expired cannot be deleted. */
export function endForwardingRules(table: Table, addresses: readonly string[], copy: Copy): string {
  const elements = `element ${nameOf(table, copy)} open { ${elementsOf(addresses)} };\n`;
  return `add ${elements}delete ${elements}`;
}

/** The names of the lasting tables, from the output of `nft list tables`. */
export function parseTableNames(text: string): readonly string[] {
  const pattern = /^table ((?:arp|ip6|netdev) systole_(?:[0-9a-f]{8}|[0-9a-f]{32})(?:_[0-9a-f]{8})?)$/gmu;
  return Array.from(text.matchAll(pattern), ([, name = ""]) => name);
}

/** A table from the output of `nft list`. It needs no set but `silent`, `present` and `open`. */
export function parseTable(name: string, text: string): Table {
  const named = formatIp(Buffer.from(name.split("_")[1] ?? "", "hex"));
  const table = { name, family: familyOf(named), sinceMs: performance.now() };
  const after = (words: string): string | undefined =>
    text.split(`${words} `)[1]?.split(/\s/u)[0]?.replaceAll('"', "");
  const addressesIn = (set: string, zone: string | undefined): readonly string[] => {
    const elements = parseElements(set, text);
    // When all elements have expired, only the name of the table still has an address.
    const addresses = elements.length === 0 ? [named] : elements;
    return zone ? addresses.map((address) => scopedAddress({ address, interface: zone })) : addresses;
  };
  if (!name.startsWith("netdev")) {
    const [ownerMac] = parseElements("present", text);
    const job: Silence = {
      purpose: "silence",
      sender: after("saddr ip set") ?? after("saddr set") ?? named,
      ownerMac,
    };
    return { ...table, job, addresses: addressesIn("silent", after("iifname !=")) };
  }
  const [mac = "", formerMac = "", device = ""] = ["ether saddr set", "ether daddr set", "fwd to"].map(after);
  const withinMs = formerMac === "" ? 0 : parseExpiresMs(text);
  const job: Forwarding = { purpose: "forwarding", interface: device, mac, formerMac, withinMs };
  return { ...table, job, addresses: addressesIn("open", device) };
}

/** The elements of a set, from the output of `nft list`. */
export function parseElements(set: string, text: string): readonly string[] {
  const elements = text.split(`set ${set} {`)[1]?.split("}")[0]?.split("elements = {")[1];
  return elements?.split(",").map((one) => canonicalIp(one.trim().split(" ")[0] ?? "")) ?? [];
}

/** The time that is left to the first element, such as `expires 1m2s500ms`. 0: there is none. */
function parseExpiresMs(text: string): number {
  const [, minutes = 0, seconds = 0, ms = 0] =
    / expires (?:(\d+)m(?!s))?(?:(\d+)s)?(?:(\d+)ms)?/u.exec(text) ?? [];
  return (Number(minutes) * 60 + Number(seconds)) * 1000 + Number(ms);
}
