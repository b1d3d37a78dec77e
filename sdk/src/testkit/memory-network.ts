// The network of a host in memory. A test sets interfaces, addresses and routes, and reads which addresses were announced.
import {
  type AddressClaim,
  type AddressSpec,
  type AnnounceOptions,
  type EchoReply,
  type EchoSocket,
  type HeldAddress,
  type LinkEvent,
  type Network,
  type NetworkAddresses,
  type NetworkInterface,
  type NetworkLinks,
  type NetworkSockets,
  type Route,
  SystoleError,
} from "@systole/core/ports";

export interface Announcement extends Required<AnnounceOptions> {
  readonly address: string;
  readonly interface: string;
}

/** A `Network` in memory. Methods that are not part of the port play the kernel, other programs and other hosts. */
export class MemoryNetwork implements Network {
  readonly addresses: NetworkAddresses;
  readonly links: NetworkLinks;
  readonly sockets: NetworkSockets;
  /** Hosts that answer an echo request. */
  readonly echoes = new MemoryEchoes();
  /** All announcements, in order. */
  readonly announced: Announcement[] = [];
  /** A test may replace the interfaces and the addresses. Watchers hear of that only through `notify`. */
  interfaces: readonly NetworkInterface[];
  held: readonly HeldAddress[] = [];
  readonly #routes = new Map<string, Route>();
  readonly #watchers = new Set<(event: LinkEvent) => void>();
  readonly #claimWatchers = new Set<{
    readonly address: string;
    readonly listener: (claim: AddressClaim) => void;
  }>();
  readonly #failures: SystoleError[] = [];

  /** Creates interfaces with these names, all up and with a carrier. */
  constructor(...interfaces: readonly string[]) {
    this.interfaces = interfaces.map((name, index) => ({
      name,
      index: index + 1,
      up: true,
      running: true,
      loopback: name === "lo",
      ...(name === "lo" ? {} : { mac: `02:00:00:00:00:${(index + 1).toString(16).padStart(2, "0")}` }),
    }));
    this.addresses = {
      list: async () => this.held,
      add: async (spec) => this.#add(spec),
      remove: async (spec) => this.#remove(spec),
      announce: async (spec, options) => this.#announce(spec, options),
      watchClaims: ({ address }, listener) => this.#watchClaims(address, listener),
    };
    this.links = {
      list: async () => this.interfaces,
      routeTo: async (address) => this.#routes.get(address),
      watch: (listener) => this.#watch(listener),
    };
    this.sockets = {
      boundUdp: () => undefined,
      openEcho: async (_family, signal) => this.echoes.open(signal),
    };
  }

  /** Number of active watches. Should be 0 when everything is stopped. */
  get watchers(): number {
    return this.#watchers.size + this.#claimWatchers.size;
  }

  /** Changes an interface, as `ip link set` (`up`) or its cable (`running`) does. */
  setLink(name: string, change: Partial<Pick<NetworkInterface, "up" | "running">>): void {
    const changed = { ...this.#interface(name), ...change };
    this.interfaces = this.interfaces.map((one) => (one.name === name ? changed : one));
    this.notify({ kind: "link", interface: changed });
  }

  /** Reports an event to the watchers, and changes nothing. */
  notify(event: LinkEvent): void {
    for (const watcher of this.#watchers) watcher(event);
  }

  /** Sets the result of `routeTo` for an address. Undefined: there is no route, which is the default for every address. */
  setRoute(address: string, route: Route | undefined): void {
    if (route === undefined) this.#routes.delete(address);
    else this.#routes.set(address, route);
  }

  /** Removes an address, as another program could do. */
  steal(address: string): void {
    for (const held of this.held.filter((candidate) => candidate.address === address)) this.#drop(held);
  }

  /** Another host in the network segment claims an address. */
  claim(claim: AddressClaim): void {
    for (const { address, listener } of this.#claimWatchers) if (address === claim.address) listener(claim);
  }

  /** The next change or announcement of an address throws `ADDRESS_FAILED` with this reason. */
  failNext(reason: string): void {
    this.#failures.push(new SystoleError("ADDRESS_FAILED", reason));
  }

  #add(spec: AddressSpec): "added" | "present" {
    this.#checkCall(spec.interface);
    const before = this.#find(spec);
    if (before !== undefined) {
      if (spec.lifetimeMs !== undefined) this.#renew(before, spec.lifetimeMs);
      return "present";
    }
    const held: HeldAddress = { ...spec, family: spec.address.includes(":") ? 6 : 4, owner: "systole" };
    this.held = [...this.held, held];
    this.notify({ kind: "address", change: "added", held });
    return "added";
  }

  #renew(before: HeldAddress, lifetimeMs: number): void {
    this.held = this.held.map((held) => (held === before ? { ...held, lifetimeMs } : held));
  }

  #remove(spec: Pick<AddressSpec, "address" | "prefixLength" | "interface">): "removed" | "absent" {
    this.#checkCall(spec.interface);
    const held = this.#find(spec);
    if (held === undefined) return "absent";
    this.#drop(held);
    return "removed";
  }

  #announce(spec: Pick<AddressSpec, "address" | "interface">, options: AnnounceOptions = {}): void {
    this.#checkCall(spec.interface);
    const { address, interface: name } = spec;
    this.announced.push({ address, interface: name, repeat: 5, intervalMs: 200, ...options });
  }

  /** Throws for an unknown interface, and the error that a test has prepared with `failNext`. */
  #checkCall(name: string): void {
    this.#interface(name);
    const failure = this.#failures.shift();
    if (failure !== undefined) throw failure;
  }

  #interface(name: string): NetworkInterface {
    const found = this.interfaces.find((one) => one.name === name);
    if (found === undefined) throw new SystoleError("INTERFACE_NOT_FOUND", `There is no interface ${name}.`);
    return found;
  }

  #find(spec: Pick<AddressSpec, "address" | "prefixLength" | "interface">): HeldAddress | undefined {
    return this.held.find(
      (held) =>
        held.address === spec.address &&
        held.prefixLength === spec.prefixLength &&
        held.interface === spec.interface,
    );
  }

  #drop(held: HeldAddress): void {
    this.held = this.held.filter((candidate) => candidate !== held);
    this.notify({ kind: "address", change: "removed", held });
  }

  #watch(listener: (event: LinkEvent) => void): () => void {
    this.#watchers.add(listener);
    return () => void this.#watchers.delete(listener);
  }

  #watchClaims(address: string, listener: (claim: AddressClaim) => void): () => void {
    const watcher = { address, listener };
    this.#claimWatchers.add(watcher);
    return () => void this.#claimWatchers.delete(watcher);
  }
}

/** ICMP echo in memory. Replies arrive in a microtask. A request to a host that does not answer is lost, as on a real network. */
export class MemoryEchoes {
  /** Addresses of the hosts that answer. */
  readonly answering = new Set<string>();
  /** False: the process has no permission to open ICMP sockets. */
  permitted = true;
  /** Gets the correct reply to each request, and returns the replies that arrive. If it throws, the request is refused. */
  answer: (correct: EchoReply) => readonly EchoReply[] = (correct) =>
    this.answering.has(correct.from) ? [correct] : [];
  readonly #open = new Set<object>();

  /** Number of open sockets. Should be 0 when everything is stopped. */
  get openSockets(): number {
    return this.#open.size;
  }

  open(signal: AbortSignal): EchoSocket {
    signal.throwIfAborted();
    if (!this.permitted) throw new SystoleError("NETWORK_UNSUPPORTED", "This process may not send ICMP.");
    const listeners: ((reply: EchoReply) => void)[] = [];
    const socket: EchoSocket = {
      send: async (address, sequence, data) => {
        if (!this.#open.has(socket)) throw new SystoleError("TRANSPORT_SEND_FAILED", "The socket is closed.");
        const replies = this.answer({
          from: address,
          sequence: sequence % 65_536,
          data: Uint8Array.from(data),
        });
        queueMicrotask(() => {
          if (this.#open.has(socket))
            for (const reply of replies) for (const listener of listeners) listener(reply);
        });
      },
      onReply: (listener) => void listeners.push(listener),
      close: async () => void this.#open.delete(socket),
    };
    this.#open.add(socket);
    return socket;
  }
}
