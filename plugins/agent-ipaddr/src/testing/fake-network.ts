// A simulated host for tests: the Network port and the address guard without a kernel.
import {
  type AddressGuard,
  type AddressGuardView,
  type AddressHandover,
  type AddressSpec,
  type FormerOwner,
  type GuardedAddress,
  type HandoverState,
  type HeldAddress,
  type Logger,
  type Network,
  type NetworkInterface,
  type Route,
  SystoleError,
} from "@systole/sdk";
import { MemoryPulse, VirtualClock } from "@systole/sdk/testkit";
import { AddressKeeper } from "../address-keeper.js";

export function fakeInterface(name: string, change: Partial<NetworkInterface> = {}): NetworkInterface {
  return { name, index: 2, up: true, running: true, loopback: name === "lo", ...change };
}

export class FakeNetwork implements Network {
  interfaces: NetworkInterface[] = [fakeInterface("lo"), fakeInterface("eth0"), fakeInterface("eth1")];
  held: HeldAddress[] = [];
  guard?: AddressGuard;
  handover?: AddressHandover;
  readonly routes = new Map<string, Route>();
  /** The operations that were called, in order. */
  readonly calls: string[] = [];
  /** The addresses to which connections were ended. */
  readonly connectionsEnded: string[] = [];
  /** The named operation throws this error instead of doing anything. */
  failing: { readonly operation: "add" | "remove" | "announce"; readonly error: Error } | undefined;
  /** Called after each addition or removal of an address. */
  afterChange: () => void = () => {};

  readonly addresses = {
    list: async (): Promise<readonly HeldAddress[]> => [...this.held],
    add: async (spec: AddressSpec): Promise<"added" | "present"> => {
      this.#begin("add", spec);
      const family = spec.address.includes(":") ? 6 : 4;
      if (this.held.some((one) => same(one, spec))) return "present";
      this.held.push({ ...spec, family, owner: "systole" });
      this.afterChange();
      return "added";
    },
    remove: async (spec: Omit<AddressSpec, "label" | "broadcast">): Promise<"removed" | "absent"> => {
      this.#begin("remove", spec);
      const left = this.held.filter((one) => !same(one, spec));
      const result = left.length < this.held.length ? "removed" : "absent";
      this.held = left;
      this.afterChange();
      return result;
    },
    announce: async (spec: Pick<AddressSpec, "address" | "interface">): Promise<void> => {
      this.#begin("announce", spec);
    },
    watchClaims: (): (() => void) => () => {},
  };
  readonly links = {
    list: async (): Promise<readonly NetworkInterface[]> => this.interfaces,
    routeTo: async (address: string): Promise<Route | undefined> => this.routes.get(address),
    watch: (): (() => void) => () => {},
  };
  readonly sockets = {
    boundUdp: (): undefined => undefined,
    openEcho: async (): Promise<never> => {
      throw new SystoleError("NETWORK_UNSUPPORTED", "no echo here");
    },
    endConnectionsTo: async (address: string): Promise<number> => {
      this.connectionsEnded.push(address);
      return 1;
    },
  };

  #begin(
    operation: "add" | "remove" | "announce",
    spec: { readonly address: string; readonly interface: string },
  ): void {
    this.calls.push(`${operation} ${spec.address} ${spec.interface}`);
    if (this.failing?.operation === operation) throw this.failing.error;
    if (!this.interfaces.some((one) => one.name === spec.interface)) {
      throw new SystoleError("INTERFACE_NOT_FOUND", `no interface ${spec.interface}`);
    }
  }
}

function same(held: HeldAddress, spec: Omit<AddressSpec, "label" | "broadcast">): boolean {
  return (
    held.address === spec.address &&
    held.prefixLength === spec.prefixLength &&
    held.interface === spec.interface
  );
}

export class FakeGuard implements AddressGuard {
  readonly held = new Set<string>();
  /** How often `feed` was called. */
  fed = 0;
  afterMs: number | undefined;
  state: AddressGuardView["state"] = "watching";

  open(afterMs: number): void {
    this.afterMs = afterMs;
  }

  hold({ address }: GuardedAddress): void {
    this.held.add(address);
  }

  letGo(address: string): void {
    this.held.delete(address);
  }

  feed(): void {
    this.fed += 1;
  }

  view(): AddressGuardView | undefined {
    return this.afterMs === undefined ? undefined : { state: this.state, afterMs: this.afterMs, restarts: 0 };
  }

  async close(): Promise<void> {
    this.afterMs = undefined;
  }
}

/** Records what it is asked to do in the calls of its network. */
export class FakeHandover implements AddressHandover {
  /** The host that answers for all addresses. */
  ownerMac: string | undefined;
  /** Why addresses cannot be silenced here. */
  reason: string | undefined;
  open = 0;
  readonly silent = new Set<string>();
  readonly #network: FakeNetwork;

  constructor(network: FakeNetwork) {
    this.#network = network;
  }

  async obstacle(): Promise<string | undefined> {
    return this.reason;
  }

  async ownerOf(): Promise<string | undefined> {
    return this.ownerMac;
  }

  async silence({ address }: Pick<AddressSpec, "address">): Promise<void> {
    this.#network.calls.push(`silence ${address}`);
    if (this.reason !== undefined) throw new SystoleError("ADDRESS_FAILED", this.reason);
    this.silent.add(address);
  }

  async answer({ address }: Pick<AddressSpec, "address">, former?: FormerOwner): Promise<void> {
    this.#network.calls.push(`answer ${address}${former === undefined ? "" : ` ${former.mac}`}`);
    this.silent.delete(address);
  }

  async forget(address: string): Promise<void> {
    this.#network.calls.push(`forget ${address}`);
    this.silent.delete(address);
  }

  async known(): Promise<readonly { readonly address: string; readonly silent: boolean }[]> {
    return [...this.silent].map((address) => ({ address, silent: true }));
  }

  async recover({ address }: Pick<AddressSpec, "address">): Promise<HandoverState | undefined> {
    return this.silent.has(address) ? { silent: true } : undefined;
  }

  async connections(): Promise<number> {
    return this.open;
  }
}

export function idleKeeper(network: Network, log: Logger): AddressKeeper {
  const config = { deadMs: 3000 };
  return new AddressKeeper({ network, pulse: new MemoryPulse(), clock: new VirtualClock(), log, config });
}
