// The nftables rules of an address that two hosts have during a planned move: a table that keeps one host silent, and a table that forwards packets of
// older TCP connections from the new owner to the former one. Every statement ends with a semicolon, so that rules can be joined into one line.
import type { FormerOwner } from "@systole/sdk";
import { formatIp, type IpAddress } from "./ip-address.js";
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
export type Purpose = "silence" | "forwarding";

const WORDS = {
  4: { silence: "arp", ip: "ip", type: "ipv4_addr", hops: "ttl" },
  6: { silence: "ip6", ip: "ip6", type: "ipv6_addr", hops: "hoplimit" },
} as const;

/** Family and name of a table. Names cannot have colons. */
export function tableName(ip: IpAddress, purpose: Purpose, copy: Copy = "lasting"): string {
  const family = purpose === "silence" ? WORDS[ip.family].silence : "netdev";
  return `${family} systole_${ip.bytes.toString("hex")}${copy === "owned" ? "_owned" : ""}`;
}

function table(ip: IpAddress, purpose: Purpose, copy: Copy, content = ""): string {
  return `table ${tableName(ip, purpose, copy)} { ${copy === "owned" ? "flags owner; " : ""}${content}};\n`;
}

/** Deletes a table whether or not it exists. nft before 1.0.7 has no word for that. */
export function deleteRules(ip: IpAddress, purpose: Purpose, copy: Copy): string {
  return `${table(ip, purpose, copy)}delete table ${tableName(ip, purpose, copy)};\n`;
}

export interface Silence {
  /**
   * Another address of the interface. The host's own questions for neighbours carry it as the sender's address instead of the silent one, because hosts
   * that hear a question send packets for its sender's address to this host.
   */
  readonly sender: string;
  /** Stored in the table for a new daemon. No rule uses it. */
  readonly ownerMac?: string;
}

export function silenceRules(ip: IpAddress, { sender, ownerMac }: Silence, copy: Copy): string {
  const text = formatIp(ip.bytes);
  const target = `@th,64,128 0x${ip.bytes.toString("hex")}`;
  const [ofInput, ofOutput] =
    ip.family === 4
      ? [
          [`arp operation request arp daddr ip ${text} drop`],
          [
            `arp saddr ip ${text} arp operation reply drop`,
            `arp saddr ip ${text} arp daddr ip ${text} drop`,
            `arp saddr ip ${text} arp saddr ip set ${sender}`,
          ],
        ]
      : [
          [`icmpv6 type nd-neighbor-solicit ${target} drop`],
          [
            `icmpv6 type nd-neighbor-advert ${target} drop`,
            `ip6 saddr ${text} icmpv6 type nd-neighbor-solicit ip6 saddr set ${sender}`,
          ],
        ];
  const content = `
  ${ownerMac === undefined ? "" : `set present { type ether_addr; elements = { ${ownerMac} }; };`}
  chain in { type filter hook input priority 0; policy accept; ${ofInput.join("; ")}; };
  chain out { type filter hook output priority 0; policy accept; ${ofOutput.join("; ")}; };
`;
  return deleteRules(ip, "silence", copy) + table(ip, "silence", copy, content);
}

export interface Forwarding {
  readonly interface: string;
  /** The hardware address of the interface. */
  readonly mac: string;
  readonly former: FormerOwner;
}

/**
 * The first half of forwarding: the host notes each new connection as its own, and forwards nothing yet. The time limit is an element of a set that
 * expires, so that the kernel ends this even if no process of Systole lives.
 */
export function trackingRules(
  address: IpAddress,
  { interface: name, former }: Forwarding,
  copy: Copy,
): string {
  const { ip, type } = WORDS[address.family];
  const seconds = Math.max(1, Math.ceil(former.withinMs / 1000));
  const connection = `${ip} saddr . tcp sport . tcp dport`;
  const content = `
  set open { type ${type}; flags timeout; elements = { ${formatIp(address.bytes)} timeout ${seconds}s }; };
  set mine { type ${type} . inet_service . inet_service; flags dynamic; size ${MAX_CONNECTIONS}; };
  set forwarded { type ${type}; flags dynamic, timeout; timeout ${FORWARDED_FOR_SECONDS}s; size 8; };
  chain send { };
  chain older { };
  chain in { type filter hook ingress device "${name}" priority 0; policy accept;
    ${ip} daddr != @open return;
    meta l4proto != tcp return;
    tcp flags & syn == syn update @mine { ${connection} } return;
    ${connection} @mine return;
    goto older;
  };
`;
  return deleteRules(address, "forwarding", copy) + table(address, "forwarding", copy, content);
}

/** The second half: packets of all other connections go to the former owner. `own` are the connections that this host had before the first half. */
export function forwardingRules(
  address: IpAddress,
  { interface: name, mac, former }: Forwarding,
  own: readonly Connection[],
  copy: Copy,
): string {
  const { ip, hops } = WORDS[address.family];
  const where = tableName(address, "forwarding", copy);
  const known = own.slice(0, MAX_CONNECTIONS).map((one) => `${one.address} . ${one.port} . ${one.localPort}`);
  const hopsLeft = Array.from({ length: MAX_HOPS - 1 }, (_, index) => index + 2);
  return [
    ...(known.length === 0 ? [] : [`add element ${where} mine { ${known.join(", ")} }`]),
    `add rule ${where} send update @forwarded { ${ip} daddr }`,
    `add rule ${where} send ether saddr set ${mac} ether daddr set ${former.mac} fwd to "${name}"`,
    `add rule ${where} older ${ip} ${hops} 1 return`,
    ...hopsLeft.map(
      (left) => `add rule ${where} older ${ip} ${hops} ${left} ${ip} ${hops} set ${left - 1} goto send`,
    ),
    `add rule ${where} older ${ip} ${hops} set ${MAX_HOPS} goto send`,
    "",
  ].join(";\n");
}

/** The addresses that have rules, from the output of `nft list tables`. */
export function parseTables(text: string): readonly { readonly address: string; readonly silent: boolean }[] {
  const found = new Map<string, boolean>();
  for (const [, family, hex = ""] of text.matchAll(/^table (\w+) systole_((?:[0-9a-f]{8}){1,4})$/gmu)) {
    if (hex.length !== 8 && hex.length !== 32) continue;
    const address = formatIp(Buffer.from(hex, "hex"));
    found.set(address, family !== "netdev" || found.get(address) === true);
  }
  return [...found].map(([address, silent]) => ({ address, silent }));
}

/** The first hardware address after `words` in the output of `nft list`. */
export function parseMacAfter(words: string, text: string): string | undefined {
  const [, after = ""] = text.split(words);
  return /^(?:[0-9a-f]{2}:){5}[0-9a-f]{2}/u.exec(after)?.[0];
}

/** The time that is left to an element, from the output of `nft list set`, such as `expires 1m2s500ms`. 0: there is none. */
export function parseExpiresMs(text: string): number {
  const [, minutes = 0, seconds = 0, ms = 0] =
    / expires (?:(\d+)m(?!s))?(?:(\d+)s)?(?:(\d+)ms)?/u.exec(text) ?? [];
  return (Number(minutes) * 60 + Number(seconds)) * 1000 + Number(ms);
}
