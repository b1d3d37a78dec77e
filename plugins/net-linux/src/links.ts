// Lists and watches interfaces and routes: through rtnetlink (`NativeLinks`) or the program `ip` (`ProgramLinks`).
import type { ChildProcess } from "node:child_process";
import type { HeldAddress, LinkEvent, Logger, NetworkInterface, NetworkLinks, Route } from "@systole/sdk";
import { parseIp } from "./ip-address.js";
import {
  decodeAddress,
  type DecodedRoute,
  decodeLink,
  decodeMessages,
  decodeRoute,
  encodeRouteRequest,
  type NetlinkMessage,
  RTM_DELADDR,
  RTM_DELLINK,
  RTM_GETROUTE,
  RTM_NEWADDR,
  RTM_NEWLINK,
  RTM_NEWROUTE,
} from "./netlink-messages.js";
import { listAddresses, listInterfaces, type Rtnetlink } from "./rtnetlink.js";
import { type Libc, subscribeToNetlink } from "./libc.js";
import { callFailed, Errno } from "./network-errors.js";
import {
  lookAtHost,
  lookAtHostNow,
  type ParsedRoute,
  parseRouteGet,
  runProgram,
  startProgram,
} from "./ip-command.js";

/** Interfaces and routes through rtnetlink. */
export class NativeLinks implements NetworkLinks {
  readonly #libc: Libc;
  readonly #rtnetlink: Rtnetlink;
  readonly #log: Logger;
  readonly #watches = new Set<() => void>();

  constructor(libc: Libc, rtnetlink: Rtnetlink, log: Logger) {
    this.#libc = libc;
    this.#rtnetlink = rtnetlink;
    this.#log = log;
  }

  async list(): Promise<readonly NetworkInterface[]> {
    return listInterfaces(this.#rtnetlink);
  }

  async routeTo(address: string): Promise<Route | undefined> {
    const destination = parseIp(address);
    if (destination === undefined) return undefined;
    const ask = (answer: "decided" | "matched"): DecodedRoute | undefined => {
      const got = this.#rtnetlink.get(RTM_GETROUTE, encodeRouteRequest(destination, answer));
      const message = got.ok ? got.messages.find((one) => one.type === RTM_NEWROUTE) : undefined;
      return message === undefined ? undefined : decodeRoute(message);
    };
    const decided = ask("decided");
    const matched = ask("matched");
    const link = listInterfaces(this.#rtnetlink).find((one) => one.index === decided?.interfaceIndex);
    if (decided === undefined || link === undefined) return undefined;
    const onLink =
      !decided.indirect && matched !== undefined && !matched.indirect && matched.prefixLength > 0;
    return {
      interface: link.name,
      ...(decided.source !== undefined && { source: decided.source }),
      ...(onLink && { onLinkPrefixLength: matched.prefixLength }),
    };
  }

  watch(listener: (event: LinkEvent) => void): () => void {
    const end = watchLinks(this.#libc, this.#rtnetlink, this.#log, listener);
    this.#watches.add(end);
    return () => {
      this.#watches.delete(end);
      end();
    };
  }

  close(): void {
    for (const end of this.#watches) end();
    this.#watches.clear();
  }
}

const NETLINK_ROUTE = 0;
const GROUPS = 0x1 | 0x10 | 0x100; // RTMGRP_LINK, RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR
const BUFFER_BYTES = 65_536;
/** The most datagrams read at once. The others wait in the kernel, so that other work is not delayed. */
const MAX_DATAGRAMS_AT_ONCE = 256;
/** A socket that fails this often in a row is closed, so that it does not use the whole CPU. */
const MAX_ERRORS_IN_A_ROW = 10;

/** Reports the changes that the kernel multicasts. Throws `NETWORK_UNSUPPORTED`. Returns a function that ends the watch. */
function watchLinks(
  libc: Libc,
  rtnetlink: Rtnetlink,
  log: Logger,
  listener: (event: LinkEvent) => void,
): () => void {
  const fd = subscribeToNetlink(libc, NETLINK_ROUTE, GROUPS);
  if (fd < 0) throw callFailed("NETWORK_UNSUPPORTED", "watch links by netlink", -fd);
  const state = new HostState();
  const lookAtAll = (): LinkEvent[] => state.replace(listInterfaces(rtnetlink), listAddresses(rtnetlink));
  try {
    // List after subscribing, so that no change is missed. `state` ignores changes that are then reported twice.
    lookAtAll();
  } catch (error) {
    libc.close(fd);
    throw error;
  }
  const ended = new AbortController();
  const tell = (events: readonly LinkEvent[]): void => {
    for (const event of events) if (!ended.signal.aborted) listener(event);
  };
  const end = (): void => {
    if (ended.signal.aborted) return;
    ended.abort();
    stopPolling();
    libc.close(fd);
  };
  const reader = new EventReader(libc, fd);
  const stopPolling = libc.whenReadable(fd, () => {
    let events: readonly LinkEvent[] = [];
    try {
      const heard = reader.read();
      if (heard.lost) log.warn("network.events-lost", {});
      events = heard.lost ? lookAtAll() : heard.messages.flatMap((message) => observe(state, message));
    } catch (error) {
      log.error("network.watch-failed", { error: String(error) });
      end();
    }
    tell(events);
  });
  return end;
}

class EventReader {
  readonly #libc: Libc;
  readonly #fd: number;
  readonly #buffer = Buffer.alloc(BUFFER_BYTES);
  #lost = false;

  constructor(libc: Libc, fd: number) {
    this.#libc = libc;
    this.#fd = fd;
  }

  /**
   * Reads all waiting events. `lost`: the kernel has dropped events because this process was too slow. The others are discarded too, because they
   * describe an old state. Throws if the socket fails repeatedly.
   */
  read(): { readonly messages: readonly NetlinkMessage[]; readonly lost: boolean } {
    const messages: NetlinkMessage[] = [];
    let errors = 0;
    for (let datagrams = 0; datagrams < MAX_DATAGRAMS_AT_ONCE; datagrams += 1) {
      const received = this.#libc.receive(this.#fd, this.#buffer);
      if (received > 0) {
        if (!this.#lost) messages.push(...decodeMessages(Buffer.from(this.#buffer.subarray(0, received))));
      } else if (received === -Errno.ENOBUFS) {
        this.#lost = true;
      } else if (received === -Errno.EAGAIN) {
        const lost = this.#lost;
        this.#lost = false;
        return { messages, lost };
      } else if (received !== -Errno.EINTR && (errors += 1) > MAX_ERRORS_IN_A_ROW) {
        throw callFailed("NETWORK_UNSUPPORTED", "read link events", -received);
      }
    }
    return { messages: this.#lost ? [] : messages, lost: false };
  }
}

function observe(state: HostState, message: NetlinkMessage): LinkEvent[] {
  switch (message.type) {
    case RTM_NEWLINK:
    case RTM_DELLINK: {
      const link = decodeLink(message);
      if (link === undefined) return [];
      return message.type === RTM_NEWLINK ? state.link(link) : state.linkRemoved(link.index);
    }
    case RTM_NEWADDR:
    case RTM_DELADDR: {
      const held = decodeAddress(message, (index) => state.interfaceName(index));
      return held === undefined
        ? []
        : state.address(message.type === RTM_NEWADDR ? "added" : "removed", held);
    }
    default:
      return [];
  }
}

/** Interfaces and routes through the program `ip`. */
export class ProgramLinks implements NetworkLinks {
  readonly #log: Logger;
  readonly #watches = new Set<() => void>();

  constructor(log: Logger) {
    this.#log = log;
  }

  async list(): Promise<readonly NetworkInterface[]> {
    return (await lookAtHost()).interfaces;
  }

  async routeTo(address: string): Promise<Route | undefined> {
    if (parseIp(address) === undefined) return undefined;
    const ask = async (...mode: string[]): Promise<ParsedRoute | undefined> => {
      const result = await runProgram("ip", ["-json", "route", "get", ...mode, address]);
      return result.exitCode === 0 ? parseRouteGet(result.stdout) : undefined;
    };
    // Only the matching table entry has the prefix length, and only the decided route has the source address.
    const [decided, matched] = await Promise.all([ask(), ask("fibmatch")]);
    if (decided === undefined) return undefined;
    const onLink =
      !decided.indirect && matched !== undefined && !matched.indirect && matched.prefixLength > 0;
    return {
      interface: decided.interface,
      ...(decided.source !== undefined && { source: decided.source }),
      ...(onLink && { onLinkPrefixLength: matched.prefixLength }),
    };
  }

  watch(listener: (event: LinkEvent) => void): () => void {
    const end = watchByMonitor(this.#log, listener);
    this.#watches.add(end);
    return () => {
      this.#watches.delete(end);
      end();
    };
  }

  close(): void {
    for (const end of this.#watches) end();
    this.#watches.clear();
  }
}

/**
 * Interfaces are also listed this often without an event, because `ip monitor` reports neither when it begins to listen nor that it has missed a
 * change.
 */
const LOOK_ANYWAY_MS = 2000;
const RESTART_AFTER_MS = 1000;

/**
 * Lists interfaces with `ip -json` whenever `ip monitor` prints a change. A change that is undone before the list is read is not reported. Throws
 * `NETWORK_UNSUPPORTED`. Returns a function that ends the watch.
 */
function watchByMonitor(log: Logger, listener: (event: LinkEvent) => void): () => void {
  const state = new HostState();
  const ended = new AbortController();
  let monitor: ChildProcess | undefined;
  let restart: NodeJS.Timeout | undefined;
  let looking = false;
  let lookAgain = false;

  const look = async (): Promise<void> => {
    lookAgain = true;
    if (looking) return;
    looking = true;
    while (lookAgain && !ended.signal.aborted) {
      lookAgain = false;
      try {
        const { interfaces, addresses } = await lookAtHost(ended.signal);
        for (const event of state.replace(interfaces, addresses)) {
          if (!ended.signal.aborted) listener(event);
        }
      } catch (error) {
        if (!ended.signal.aborted) log.warn("network.look-failed", { error: String(error) });
      }
    }
    looking = false;
  };
  const startMonitor = (): void => {
    monitor = startProgram("ip", ["-oneline", "monitor", "link", "address"]);
    monitor.stdout?.on("data", () => void look());
    monitor.stderr?.resume();
    monitor.once("error", (error) => log.warn("network.monitor-failed", { error: String(error) }));
    monitor.once("close", () => {
      if (ended.signal.aborted) return;
      log.warn("network.monitor-ended", { restartAfterMs: RESTART_AFTER_MS });
      restart = setTimeout(startMonitor, RESTART_AFTER_MS).unref();
    });
  };

  const { interfaces, addresses } = lookAtHostNow();
  state.replace(interfaces, addresses);
  startMonitor();
  const lookAnyway = setInterval(() => void look(), LOOK_ANYWAY_MS).unref();
  return () => {
    if (ended.signal.aborted) return;
    ended.abort();
    clearInterval(lookAnyway);
    clearTimeout(restart);
    monitor?.kill("SIGKILL");
  };
}

/** Remembers the interfaces and addresses that were reported last, and returns the events that follow from new data. */
export class HostState {
  readonly #links = new Map<number, NetworkInterface>();
  readonly #held = new Map<string, HeldAddress>();

  /** The name of the interface with this index, if known. */
  interfaceName(index: number): string | undefined {
    return this.#links.get(index)?.name;
  }

  link(seen: NetworkInterface): LinkEvent[] {
    const before = this.#links.get(seen.index);
    this.#links.set(seen.index, seen);
    return before !== undefined && sameLink(before, seen) ? [] : [{ kind: "link", interface: seen }];
  }

  /** Reports the removal of the interface's addresses, then the interface as down. */
  linkRemoved(index: number): LinkEvent[] {
    const before = this.#links.get(index);
    if (before === undefined) return [];
    this.#links.delete(index);
    const held = [...this.#held.values()].filter((one) => one.interface === before.name);
    return [
      ...held.flatMap((one) => this.address("removed", one)),
      { kind: "link", interface: { ...before, up: false, running: false } },
    ];
  }

  address(change: "added" | "removed", held: HeldAddress): LinkEvent[] {
    const key = `${held.address}/${held.prefixLength} ${held.interface}`;
    const before = this.#held.get(key);
    if (change === "removed") {
      return this.#held.delete(key) ? [{ kind: "address", change, held: before ?? held }] : [];
    }
    this.#held.set(key, held);
    return before !== undefined && before.duplicate === held.duplicate
      ? []
      : [{ kind: "address", change, held }];
  }

  /** Replaces the state by a complete list, and returns the changes. */
  replace(links: readonly NetworkInterface[], held: readonly HeldAddress[]): LinkEvent[] {
    const indexes = new Set(links.map((link) => link.index));
    const gone = [...this.#links.keys()].filter((index) => !indexes.has(index));
    const keys = new Set(held.map((one) => `${one.address}/${one.prefixLength} ${one.interface}`));
    const lost = [...this.#held].filter(([key]) => !keys.has(key)).map(([, one]) => one);
    return [
      ...gone.flatMap((index) => this.linkRemoved(index)),
      ...lost.flatMap((one) => this.address("removed", one)),
      ...links.flatMap((link) => this.link(link)),
      ...held.flatMap((one) => this.address("added", one)),
    ];
  }
}

function sameLink(a: NetworkInterface, b: NetworkInterface): boolean {
  return a.name === b.name && a.up === b.up && a.running === b.running && a.mac === b.mac;
}
