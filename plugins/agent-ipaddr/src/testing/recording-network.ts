// For tests: a network in memory that records the calls of the agent, an address guard, and the rules of switchovers.
import {
  type AddressGuard,
  type AddressGuardView,
  type AddressHandover,
  type AddressSpec,
  type FormerOwner,
  type GuardedAddress,
  type HandoverState,
  type Logger,
  type Network,
  type NetworkInterface,
  SystoleError,
} from "@systole/sdk";
import { MemoryNetwork, MemoryPulse, VirtualClock } from "@systole/sdk/testkit";
import { AddressKeeper } from "../address-keeper.js";

export function fakeInterface(name: string, change: Partial<NetworkInterface> = {}): NetworkInterface {
  return { name, index: 2, up: true, running: true, loopback: name === "lo", ...change };
}

type Operation = "add" | "remove" | "announce";

export class RecordingNetwork extends MemoryNetwork {
  guard?: AddressGuard;
  handover?: AddressHandover;
  /** The operations that were called, in order. */
  readonly calls: string[] = [];
  /** The addresses to which connections were ended. */
  readonly connectionsEnded: string[] = [];
  /** The named operation throws this error instead of doing anything. */
  failing: { readonly operation: Operation; readonly error: Error } | undefined;
  /** Called after each addition or removal of an address. */
  afterChange: () => void = () => {};

  constructor() {
    super("lo", "eth0", "eth1");
    const { add, remove, announce } = this.addresses;
    this.addresses.add = (spec) => this.#record("add", spec, add);
    this.addresses.remove = (spec) => this.#record("remove", spec, remove);
    this.addresses.announce = (spec) => this.#record("announce", spec, announce);
    this.sockets.endConnectionsTo = async (address) => (this.connectionsEnded.push(address), 1);
  }

  async #record<Spec extends Pick<AddressSpec, "address" | "interface">, Result>(
    operation: Operation,
    spec: Spec,
    perform: (spec: Spec) => Promise<Result>,
  ): Promise<Result> {
    this.calls.push(`${operation} ${spec.address} ${spec.interface}`);
    if (this.failing?.operation === operation) throw this.failing.error;
    const result = await perform(spec);
    if (operation !== "announce" && result !== "present") this.afterChange();
    return result;
  }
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
  readonly #network: RecordingNetwork;

  constructor(network: RecordingNetwork) {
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
