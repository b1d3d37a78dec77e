// The schema of the plugin's configuration: unicast, broadcast and multicast media over IPv4 or IPv6.
import { isIPv4, isIPv6 } from "node:net";
import { canonicalAddress } from "@systole/sdk/node";
import * as v from "valibot";

const providerName = v.pipe(v.string(), v.minLength(1, "must be a name of at least one character"));
const interfaceName = v.pipe(
  v.string(),
  v.regex(
    /^[^\s/:%]{1,15}$/,
    "must be the name of an interface, such as eth0, without an alias such as eth0:0",
  ),
);
const port = v.pipe(
  v.number(),
  v.integer(),
  v.minValue(1, "must be a port from 1 to 65535"),
  v.maxValue(65535, "must be a port from 1 to 65535"),
);

/** Removes the zone from an address: `fe80::1%eth0` becomes `fe80::1`. */
export function withoutZone(address: string): string {
  return address.split("%")[0] ?? address;
}

function isAddress(text: string): boolean {
  return isIPv4(text) || isIPv6(text);
}

export function isMulticast(address: string): boolean {
  if (isIPv4(address)) return /^2(2[4-9]|3\d)\./.test(address);
  return /^ff/i.test(address);
}

/** This node's own address. The medium sends from it, and follows it to another interface. */
const source = v.optional(
  v.pipe(
    v.string(),
    v.check(isAddress, "must be an IPv4 or IPv6 address"),
    v.transform((text) => canonicalAddress(withoutZone(text))),
  ),
);

const Ucast = v.strictObject({
  name: providerName,
  kind: v.literal("ucast"),
  interface: interfaceName,
  source,
  /** The peer's address. */
  address: v.pipe(
    v.string(),
    v.check(isAddress, "must be an IPv4 or IPv6 address"),
    v.check((text) => !isMulticast(text), "is a multicast address; use a multicast link for it"),
  ),
  /** The peer's node name, if it is known. */
  node: v.optional(v.string()),
  port,
});

const Bcast = v.strictObject({
  name: providerName,
  kind: v.literal("bcast"),
  interface: interfaceName,
  source,
  port,
});

const Mcast = v.strictObject({
  name: providerName,
  kind: v.literal("mcast"),
  interface: interfaceName,
  group: v.pipe(
    v.string(),
    v.check(
      (text) => isAddress(text) && isMulticast(text),
      "must be a multicast address, such as 239.255.7.1",
    ),
  ),
  port,
  ttl: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(255)),
  /** Whether this host hears its own frames. */
  loop: v.boolean(),
});

export const Medium = v.pipe(
  v.variant("kind", [Ucast, Bcast, Mcast]),
  v.check((medium) => {
    if (medium.kind === "bcast") return true;
    const zone = (medium.kind === "ucast" ? medium.address : medium.group).split("%")[1];
    return zone === undefined || zone === medium.interface;
  }, "has an address whose zone (after %) is not the link's interface; correct one of them"),
);
export type Medium = v.InferOutput<typeof Medium>;

export const UdpConfig = v.strictObject({
  media: v.pipe(
    v.array(Medium),
    v.check(
      (media) => new Set(media.map(({ name }) => name)).size === media.length,
      "must not have two links with the same name",
    ),
  ),
});
export type UdpConfig = v.InferOutput<typeof UdpConfig>;
