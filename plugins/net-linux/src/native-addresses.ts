// The addresses of this host through system calls: their changes, the renewal of their leases, their announcements, and the claims of other hosts.
import type { AddressClaim, AddressSpec, AnnounceOptions, HeldAddress, NetworkAddresses } from "@systole/sdk";
import { AddressTable, CHANGES_PER_TURN, newAddress } from "./address-table.js";
import { announcementKey, type Announcements } from "./announcements.js";
import { nextTurn, slices } from "./batches.js";
import type { HostMirror } from "./host-mirror.js";
import type { HostState } from "./host-state.js";
import { checkAddress, checkPlace, familyOf } from "./ip-address.js";
import { NLM_F_REPLACE } from "./netlink-messages.js";
import type { PacketSockets } from "./packet-sockets.js";
import { encodeChanges, type Rtnetlink } from "./rtnetlink.js";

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

/** Leases that are renewed together. They get the same datagram each time, as long as the host has the same interfaces and loses no address. */
interface Renewal {
  readonly interfaces: HostState["interfaces"];
  readonly removals: number;
  /** The addresses that the host has. The kernel would add the others. */
  readonly present: readonly AddressSpec[];
  readonly datagram: Buffer;
}

export class NativeAddresses extends AddressTable implements NetworkAddresses {
  readonly #parts: NativeParts;
  /** By their first address. */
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
    const missed: AddressSpec[] = [];
    let ipv6 = 0;
    for (const [family, alike] of Map.groupBy(specs, ({ address }) => familyOf(address))) {
      for (const some of slices(alike, CHANGES_PER_TURN[family])) {
        if (family === 6 && (ipv6 += some.length) > IPV6_RENEWALS_AT_ONCE) await nextTurn();
        missed.push(...this.#renewNow(some));
      }
    }
    return missed;
  }

  async announce(spec: Pick<AddressSpec, "address" | "interface">, options?: AnnounceOptions): Promise<void> {
    const { mirror, packets, announcements } = this.#parts;
    const address = checkPlace(spec);
    const link = mirror.findInterface(address.interface);
    if (link.mac === undefined) return;
    const send = packets.announcer(link, address);
    await announcements.begin(announcementKey(address), options, async () => send());
  }

  watchClaims(
    spec: Pick<AddressSpec, "address" | "interface">,
    listener: (claim: AddressClaim) => void,
  ): () => void {
    return this.#parts.packets.watch(checkPlace(spec), listener);
  }

  /** Returns those that were not renewed. */
  #renewNow(specs: readonly AddressSpec[]): readonly AddressSpec[] {
    const { mirror, renewals } = this.#parts;
    const { present, datagram, removals } = this.#renewalOf(specs, mirror.current());
    const refusals = renewals.changeEncoded(present, datagram);
    // An address that was removed just before its renewal is back, and no event says so.
    if (mirror.current().removals !== removals) mirror.distrust();
    if (refusals.size === 0 && present.length === specs.length) return [];
    return specs.filter((spec) => refusals.has(spec) || !present.includes(spec));
  }

  #renewalOf(specs: readonly AddressSpec[], host: HostState): Renewal {
    const [{ interfaces, removals }, [first]] = [host, specs];
    const known = first && this.#renewals.get(first);
    const isCurrent = known?.removals === removals && known.interfaces === interfaces;
    if (
      isCurrent &&
      known.present.length === specs.length &&
      specs.every((spec, at) => spec === known.present[at])
    )
      return known;
    const found = specs
      .map((spec) => ({ spec, address: checkAddress(spec) }))
      .filter(({ address }) => host.rankOf(address) !== undefined);
    const requests = found.map(({ address }) =>
      newAddress(address, host.interfaceNamed(address.interface)?.index ?? 0, NLM_F_REPLACE),
    );
    const present = found.map(({ spec }) => spec);
    const renewal = { interfaces, removals, present, datagram: encodeChanges(requests) };
    if (first !== undefined) this.#renewals.set(first, renewal);
    return renewal;
  }
}
