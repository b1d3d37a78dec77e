// Lists and watches interfaces and routes: through rtnetlink (`NativeLinks`) or the program `ip` (`ProgramLinks`).
import type { ChildProcess } from "node:child_process";
import type { LinkEvent, Logger, NetworkInterface, NetworkLinks, Route } from "@systole/sdk";
import type { HostMirror } from "./host-mirror.js";
import { HostState } from "./host-state.js";
import { isIpv6Set, parseIp } from "./ip-address.js";
import {
  type DecodedRoute,
  decodeRoute,
  encodeRouteRequest,
  RTM_GETROUTE,
  RTM_NEWROUTE,
} from "./netlink-messages.js";
import type { Rtnetlink } from "./rtnetlink.js";
import {
  lookAtHost,
  lookAtHostNow,
  lookTogether,
  type ParsedRoute,
  parseRouteGet,
  runProgram,
  startProgram,
} from "./ip-command.js";

/** `decided`: the route that the kernel chooses for the address. `matched`: the entry of its table. */
function routeOf(name: string, decided: DecodedRoute, matched: DecodedRoute | undefined): Route {
  const onLink = !decided.indirect && matched !== undefined && !matched.indirect && matched.prefixLength > 0;
  return {
    interface: name,
    ...(decided.source !== undefined && { source: decided.source }),
    ...(onLink && { onLinkPrefixLength: matched.prefixLength }),
  };
}

/** Interfaces and routes through rtnetlink. */
export class NativeLinks implements NetworkLinks {
  readonly #rtnetlink: Rtnetlink;
  readonly #mirror: HostMirror;

  constructor(rtnetlink: Rtnetlink, mirror: HostMirror) {
    this.#rtnetlink = rtnetlink;
    this.#mirror = mirror;
  }

  async list(): Promise<readonly NetworkInterface[]> {
    return this.#mirror.current().interfaces;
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
    const link = (await this.list()).find((one) => one.index === decided?.interfaceIndex);
    if (decided === undefined || link === undefined) return undefined;
    return routeOf(link.name, decided, matched);
  }

  isIpv6Disabled(name: string): boolean {
    return isIpv6Set(name, "disable_ipv6");
  }

  watch(listener: (event: LinkEvent) => void): () => void {
    return this.#mirror.watch(listener);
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
    return (await lookTogether()).interfaces;
  }

  async routeTo(address: string): Promise<Route | undefined> {
    if (parseIp(address) === undefined) return undefined;
    const ask = async (...mode: string[]): Promise<ParsedRoute | undefined> => {
      const result = await runProgram("ip", ["-json", "route", "get", ...mode, address]);
      return result.exitCode === 0 ? parseRouteGet(result.stdout) : undefined;
    };
    // Only the matching table entry has the prefix length, and only the decided route has the source address.
    const [decided, matched] = await Promise.all([ask(), ask("fibmatch")]);
    return decided && routeOf(decided.interface, decided, matched);
  }

  isIpv6Disabled(name: string): boolean {
    return isIpv6Set(name, "disable_ipv6");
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
