// A copy of the kernel's tables of interfaces and addresses, kept current by netlink's events. The kernel queues an event before a change returns, so
// the copy is exact once the socket is empty. Reading it costs one system call, however many addresses there are.
import {
  type HeldAddress,
  isShortage,
  type LinkEvent,
  type Logger,
  type NetworkInterface,
} from "@systole/sdk";
import type { KnownAddresses } from "./address-table.js";
import { HostState } from "./host-state.js";
import type { CheckedAddress } from "./ip-address.js";
import { enlargeReceiveBuffer, type Libc, subscribeToNetlink } from "./libc.js";
import {
  decodeAddress,
  decodeLink,
  decodeMessages,
  type NetlinkMessage,
  RTM_DELADDR,
  RTM_DELLINK,
  RTM_NEWADDR,
  RTM_NEWLINK,
} from "./netlink-messages.js";
import { callFailed, Errno, interfaceNotFound } from "./network-errors.js";
import { senderFilter } from "./packet-formats.js";
import { listAddresses, listInterfaces, type Rtnetlink } from "./rtnetlink.js";

const NETLINK_ROUTE = 0;
const GROUPS = 0x1 | 0x10 | 0x100; // RTMGRP_LINK, RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR
const BUFFER_BYTES = 65_536;
/** The most events that are decoded at once. With more, listing the tables is faster. */
const MAX_EVENTS_AT_ONCE = 2048;
/** More than the socket holds. */
const MAX_DISCARDED = 65_536;
/** A socket that fails this often is no longer watched, so that it does not use the whole CPU. */
const MAX_ERRORS = 10;

type Listener = (event: LinkEvent) => void;

/** Opens its socket at the first use. Methods throw `NETWORK_UNSUPPORTED`. */
export class HostMirror implements KnownAddresses {
  readonly #libc: Libc;
  readonly #rtnetlink: Rtnetlink;
  readonly #log: Logger;
  readonly #ignoredPort: number;
  readonly #state = new HostState();
  readonly #buffer = Buffer.alloc(BUFFER_BYTES);
  readonly #watches = new Set<{ readonly listener: Listener }>();
  #fd: number | undefined;
  #stopPolling: (() => void) | undefined;
  /** The tables must be listed, because events are missing. */
  #isStale = true;

  /** Events that the netlink port `ignoredPort` causes are dropped in the kernel. Only IPv4 names the port. */
  constructor(libc: Libc, rtnetlink: Rtnetlink, log: Logger, ignoredPort: number) {
    this.#libc = libc;
    this.#rtnetlink = rtnetlink;
    this.#log = log;
    this.#ignoredPort = ignoredPort;
  }

  /** The tables as they are now. */
  current(): HostState {
    this.#fd ??= this.#subscribe();
    this.#readEvents(this.#fd);
    if (this.#isStale) {
      // Changes during the listing are reported twice, which the state ignores.
      this.#notify(this.#state.replace(listInterfaces(this.#rtnetlink), listAddresses(this.#rtnetlink)));
      this.#isStale = false;
    }
    return this.#state;
  }

  /** Makes the next use list the tables. */
  distrust(): void {
    this.#isStale = true;
  }

  findInterface(name: string): NetworkInterface {
    const link = this.current().interfaceNamed(name);
    if (link === undefined) throw interfaceNotFound(name);
    return link;
  }

  /** As of the last `current` or `findInterface`. */
  rankOf(address: CheckedAddress): number | undefined {
    return this.#state.rankOf(address);
  }

  /** The event of an IPv6 address comes only when the kernel has set it up. */
  added({ ip, address, prefixLength, interface: name, addsNoRoute }: CheckedAddress): void {
    if (ip.family === 4) return;
    const held: HeldAddress = { address, family: 6, prefixLength, interface: name, owner: "systole" };
    this.#notify(this.#state.address("added", addsNoRoute ? { ...held, addsNoRoute } : held));
  }

  /** Reports later changes in order. Returns a function that ends this. */
  watch(listener: Listener): () => void {
    this.current();
    const watch = { listener };
    this.#watches.add(watch);
    if (this.#fd !== undefined) this.#stopPolling ??= this.#libc.whenReadable(this.#fd, () => this.#poll());
    return () => {
      if (this.#watches.delete(watch) && this.#watches.size === 0) this.#endPolling();
    };
  }

  close(): void {
    this.#watches.clear();
    this.#endPolling();
    if (this.#fd !== undefined) this.#libc.close(this.#fd);
    this.#fd = undefined;
    this.#isStale = true;
  }

  #subscribe(): number {
    const fd = subscribeToNetlink(this.#libc, NETLINK_ROUTE, GROUPS);
    if (fd < 0) throw callFailed("NETWORK_UNSUPPORTED", "watch links by netlink", -fd);
    enlargeReceiveBuffer(this.#libc, fd);
    this.#libc.attachFilter(fd, senderFilter(this.#ignoredPort));
    return fd;
  }

  #poll(): void {
    try {
      this.current();
    } catch (error) {
      // The tables are changing, so another event follows.
      if (isShortage(error)) return;
      this.#log.error("network.watch-failed", { error: String(error) });
      this.#endPolling();
    }
  }

  #endPolling(): void {
    this.#stopPolling?.();
    this.#stopPolling = undefined;
  }

  /** After a loss the other events are discarded too, because they describe an old state. */
  #readEvents(fd: number): void {
    const events: LinkEvent[] = [];
    let errors = 0;
    for (let count = 0; count < MAX_DISCARDED; count += 1) {
      const received = this.#libc.receive(fd, this.#buffer);
      if (received === -Errno.EAGAIN) break;
      if (received === -Errno.ENOBUFS || count === MAX_EVENTS_AT_ONCE) {
        if (!this.#isStale && this.#watches.size > 0) this.#log.warn("network.events-lost", {});
        this.#isStale = true;
      } else if (received <= 0 && received !== -Errno.EINTR && (errors += 1) > MAX_ERRORS) {
        throw callFailed("NETWORK_UNSUPPORTED", "read link events", -received);
      }
      if (received <= 0 || this.#isStale) continue;
      for (const message of decodeMessages(this.#buffer.subarray(0, received)))
        events.push(...this.#observe(message));
    }
    this.#notify(events);
  }

  #observe(message: NetlinkMessage): readonly LinkEvent[] {
    const state = this.#state;
    if (message.type === RTM_NEWADDR || message.type === RTM_DELADDR) {
      const held = decodeAddress(message, (index) => state.interfaceName(index));
      return held === undefined
        ? []
        : state.address(message.type === RTM_NEWADDR ? "added" : "removed", held);
    }
    const link =
      message.type === RTM_NEWLINK || message.type === RTM_DELLINK ? decodeLink(message) : undefined;
    if (link === undefined) return [];
    if (message.type === RTM_DELLINK) return state.linkRemoved(link.index);
    // The addresses of a renamed interface are known under its old name.
    if ((state.interfaceName(link.index) ?? link.name) !== link.name) this.#isStale = true;
    return state.link(link);
  }

  /** Not during the call that has found the events, because a listener may read the tables itself. */
  #notify(events: readonly LinkEvent[]): void {
    if (events.length === 0) return;
    for (const watch of this.#watches) {
      queueMicrotask(() => {
        for (const event of events) if (this.#watches.has(watch)) watch.listener(event);
      });
    }
  }
}
