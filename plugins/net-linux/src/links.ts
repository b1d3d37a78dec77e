// Lists and watches interfaces and routes through rtnetlink.
import type { LinkEvent, NetworkInterface, NetworkLinks, Route } from "@systole/sdk";
import type { HostMirror } from "./host-mirror.js";
import { isIpv6Set, parseIp } from "./ip-address.js";
import {
  type DecodedRoute,
  decodeRoute,
  encodeRouteRequest,
  RTM_GETROUTE,
  RTM_NEWROUTE,
} from "./netlink-messages.js";
import type { Rtnetlink } from "./rtnetlink.js";

/** `decided`: the route that the kernel chooses for the address. `matched`: the entry of its table. */
function routeOf(name: string, decided: DecodedRoute, matched: DecodedRoute | undefined): Route {
  const onLink = !decided.indirect && matched !== undefined && !matched.indirect && matched.prefixLength > 0;
  return {
    interface: name,
    ...(decided.source !== undefined && { source: decided.source }),
    ...(onLink && { onLinkPrefixLength: matched.prefixLength }),
  };
}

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
