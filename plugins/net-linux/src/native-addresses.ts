// The addresses of this host through system calls: their changes, the renewal of their leases, their announcements, and the claims of other hosts.
import type { AddressClaim, AddressSpec, AnnounceOptions, HeldAddress, NetworkAddresses } from "@systole/sdk";
import { AddressTable, CHANGES_PER_TURN, newAddress } from "./address-table.js";
import { announcementKey, type Announcements } from "./announcements.js";
import { groupBy, nextTurn, slices } from "./batches.js";
import type { HostMirror } from "./host-mirror.js";
import { checkAddress, type CheckedAddress } from "./ip-address.js";
import { NLM_F_REPLACE } from "./netlink-messages.js";
import type { PacketSockets } from "./packet-sockets.js";
import type { Request, Rtnetlink } from "./rtnetlink.js";

export interface NativeParts {
  readonly rtnetlink: Rtnetlink;
  /** A socket for renewals only, whose events `mirror` does not get. */
  readonly renewals: Rtnetlink;
  readonly mirror: HostMirror;
  readonly packets: PacketSockets;
  readonly announcements: Announcements;
}

/** More would delay a status message, and have a lease that is long enough to wait. */
const IPV6_RENEWALS_AT_ONCE = 352;

/** A lease is renewed with the same message each time. */
interface Renewal {
  readonly spec: AddressSpec;
  readonly address: CheckedAddress;
  /** The host's count of removals when the address was last seen on it. */
  seenAt?: number;
  encoded?: { readonly index: number; readonly request: Request };
}

export class NativeAddresses extends AddressTable implements NetworkAddresses {
  readonly #parts: NativeParts;
  readonly #renewals = new WeakMap<AddressSpec, Renewal>();

  constructor(parts: NativeParts) {
    super(parts.rtnetlink, parts.mirror);
    this.#parts = parts;
  }

  async snapshot(): Promise<readonly HeldAddress[]> {
    return this.#parts.mirror.current().addresses;
  }

  override async remove(
    spec: Pick<AddressSpec, "address" | "prefixLength" | "interface">,
  ): Promise<"removed" | "absent"> {
    this.#parts.announcements.cancel(announcementKey(checkAddress(spec)));
    return await super.remove(spec);
  }

  /** Waits neither for additions and removals, nor for other work: the turns of a busy daemon are long. */
  async renew(specs: readonly AddressSpec[]): Promise<readonly AddressSpec[]> {
    const renewals = specs.map((spec) => this.#renewalOf(spec));
    const missed: AddressSpec[] = [];
    let ipv6 = 0;
    for (const [family, alike] of groupBy(renewals, ({ address }) => address.ip.family)) {
      for (const some of slices(alike, CHANGES_PER_TURN[family])) {
        if (family === 6 && (ipv6 += some.length) > IPV6_RENEWALS_AT_ONCE) await nextTurn();
        missed.push(...this.#renewNow(some).map(({ spec }) => spec));
      }
    }
    return missed;
  }

  async announce(spec: Pick<AddressSpec, "address" | "interface">, options?: AnnounceOptions): Promise<void> {
    const { mirror, packets, announcements } = this.#parts;
    const address = checkAddress({ ...spec, prefixLength: 0 });
    const link = mirror.findInterface(address.interface);
    if (link.mac === undefined) return;
    const send = packets.announcer(link, address);
    await announcements.begin(announcementKey(address), options, async () => send());
  }

  watchClaims(
    spec: Pick<AddressSpec, "address" | "interface">,
    listener: (claim: AddressClaim) => void,
  ): () => void {
    return this.#parts.packets.watch(checkAddress({ ...spec, prefixLength: 0 }), listener);
  }

  #renewalOf(spec: AddressSpec): Renewal {
    const known = this.#renewals.get(spec);
    if (known !== undefined) return known;
    const renewal = { spec, address: checkAddress(spec) };
    this.#renewals.set(spec, renewal);
    return renewal;
  }

  /** Returns those that were not renewed. The kernel would add an address that is missing, so only present ones are sent. */
  #renewNow(renewals: readonly Renewal[]): readonly Renewal[] {
    const { mirror } = this.#parts;
    const host = mirror.current();
    const removals = host.removals;
    for (const renewal of renewals)
      if (renewal.seenAt !== removals && host.rankOf(renewal.address) !== undefined)
        renewal.seenAt = removals;
    const isPresent = ({ seenAt }: Renewal): boolean => seenAt === removals;
    const refusals = this.#parts.renewals.changeAll(renewals.filter(isPresent), (renewal) => {
      const index = host.interfaceNamed(renewal.address.interface)?.index ?? 0;
      if (renewal.encoded?.index !== index)
        renewal.encoded = { index, request: newAddress(renewal.address, index, NLM_F_REPLACE) };
      return renewal.encoded.request;
    });
    const missed = renewals.filter((renewal) => refusals.has(renewal) || !isPresent(renewal));
    // An address that was removed just before its renewal is back, and no event says so.
    if (mirror.current().removals !== removals) mirror.distrust();
    return missed;
  }
}
