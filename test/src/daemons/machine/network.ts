// The ports `Network` and `Transport` on a simulated card, in place of the plugins net-linux and transport-udp.
import {
  type AddressClaim,
  type AddressGuard,
  type FrameReceiver,
  type Network,
  SystoleError,
  type Transport,
} from "@systole/sdk";
import { type Card, TRAVEL_MS } from "./lan.js";
import type { SimulatedProcess } from "./process.js";
import { type Medium, UnlistedNodes } from "./product.js";

const LOOPBACK = { name: "lo", index: 1, up: true, running: true, loopback: true };

/** Passes events of the card to the process, until the returned function is called. */
function follow<Args extends unknown[]>(
  process: SimulatedProcess,
  event: string,
  listener: (...args: Args) => void,
): () => void {
  const { card } = process.host;
  let isOpen = true;
  const pass = (...args: unknown[]): unknown =>
    process.after(TRAVEL_MS, () => isOpen && listener(...(args as Args)));
  card.on(event, pass);
  return process.own(() => ((isOpen = false), card.off(event, pass)));
}

export function networkOf(process: SimulatedProcess): Network {
  const { card, lan } = process.host;
  const neighbours = (among: readonly Card[]): readonly Card[] =>
    among.filter((one) => one !== card && lan.reaches(card, one, "arp"));
  const kernel = <Value>(call: () => Value): Promise<Value> => process.sleep(0.05).then(call);
  const claim = (address: string, { mac }: Card): AddressClaim => ({ address, interface: card.device, mac });
  return {
    addresses: {
      list: async () => card.held,
      snapshot: async () => card.held,
      add: (spec) => kernel(() => card.add({ ...spec, family: 4, owner: "systole" })),
      remove: ({ address }) => kernel(() => card.remove(address)),
      announce: ({ address }) =>
        kernel(() => neighbours(lan.cards).forEach((one) => one.emit("claim", claim(address, card)))),
      watchClaims({ address }, listener) {
        const end = follow(process, "claim", (one: AddressClaim) => one.address === address && listener(one));
        for (const holder of neighbours(lan.holders(address))) card.emit("claim", claim(address, holder));
        return end;
      },
    },
    links: {
      list: async () => [LOOPBACK, card.link],
      routeTo: async (address) =>
        address.startsWith("192.0.2.")
          ? { interface: card.device, source: card.address, onLinkPrefixLength: 24 }
          : undefined,
      watch: (listener) => follow(process, "link", listener),
    },
    sockets: {
      boundUdp: () => undefined,
      openEcho: () => Promise.reject(new SystoleError("NETWORK_UNSUPPORTED", "the simulator has no ICMP")),
    },
    handover: {
      obstacle: async () => undefined,
      ownerOf: async ({ address }, withinMs = 0) => {
        const ask = (): string | undefined => neighbours(lan.holders(address))[0]?.mac;
        return (await kernel(ask)) ?? (await process.sleep(withinMs).then(ask));
      },
      silence: ({ address }) => kernel(() => void card.silent.add(address)),
      answer: ({ address }) => kernel(() => void card.silent.delete(address)),
      forget: (address) => kernel(() => void card.silent.delete(address)),
      known: async () => [...card.silent].map((address) => ({ address, silent: true })),
      recover: async ({ address }) => (card.silent.has(address) ? { silent: true } : undefined),
      connections: async (address) => [...card.connections].filter((one) => one.address === address).length,
    },
    guard: guardOf(process),
  };
}

function guardOf(process: SimulatedProcess): AddressGuard {
  const { card, world } = process.host;
  const held = new Set<string>();
  let afterMs: number | undefined;
  let awaitsSuccessor = false;
  let cancel: (() => void) | undefined;
  const removeAll = (): void => {
    card.off("guard", giveWay);
    for (const address of held)
      if (!process.isAlive || !card.silent.has(address)) {
        card.remove(address);
        card.silent.delete(address);
      }
  };
  const giveWay = (): void => held.clear();
  const feed = (): void => {
    cancel?.();
    cancel = world.after(afterMs ?? Infinity, removeAll);
  };
  return {
    open(ms) {
      afterMs = ms;
      card.emit("guard");
      process.own(() =>
        awaitsSuccessor && card.hasPower ? card.once("guard", giveWay) : (removeAll(), giveWay()),
      );
      feed();
    },
    hold: ({ address }) => void held.add(address),
    letGo: (address) => void held.delete(address),
    feed,
    expectSuccessor: (mayCome) => void (awaitsSuccessor = mayCome),
    outlives: () => card.listenerCount("guard") > 0,
    view: () => (afterMs === undefined ? undefined : { state: "watching", afterMs, restarts: 0 }),
    close: async () => removeAll(),
  };
}

/** The media of one interface and port share a socket: the first one receives, and also sends to nodes that are not listed. */
export class UdpPort {
  readonly transports = new Map<UdpMedium, Medium>();
  readonly unlisted = new UnlistedNodes();
}

export class UdpMedium implements Transport {
  readonly medium: string;
  private receiver: FrameReceiver | undefined;
  private close: (() => void) | undefined;

  constructor(
    private readonly process: SimulatedProcess,
    private readonly config: Medium,
    private readonly port: UdpPort,
  ) {
    this.medium = config.interface;
  }

  get supports(): Transport["supports"] {
    const peer = this.config.kind === "ucast" && this.others().length === 0 ? this.config.node : undefined;
    return { maxFrameBytes: 65_507, packetBytes: 1200, ...(peer !== undefined && { peer }) };
  }

  attach(receiver: FrameReceiver): void {
    this.receiver = receiver;
  }

  async start(): Promise<void> {
    this.port.unlisted.setMedia([...this.port.transports.set(this, this.config).values()]);
    if (this.isFirst()) this.listen();
  }

  async stop(): Promise<void> {
    const { transports, unlisted } = this.port;
    transports.delete(this);
    unlisted.setMedia([...transports.values()]);
    this.close?.();
    this.close = undefined;
    [...transports.keys()][0]?.listen();
  }

  async send(frame: Uint8Array): Promise<void> {
    const { card, lan } = this.process.host;
    if (!this.isOnSecond() && !(card.isUp && this.medium === card.device))
      throw new SystoleError("TRANSPORT_SEND_FAILED", `${this.medium} has no carrier.`, { retryable: true });
    const own =
      this.config.kind === "ucast" ? [this.config.address] : lan.cards.map(({ address }) => address);
    for (const address of [...own, ...this.others()]) this.sendTo(address, frame);
  }

  async reply(frame: Uint8Array, from: string): Promise<void> {
    this.sendTo(from.split(":")[0] ?? "", frame);
  }

  heardFrom(node: string, from: string): void {
    this.port.unlisted.heard(node, from, this.process.host.world.nowMs);
  }

  otherAddressOf(node: string): string | undefined {
    return this.port.unlisted.otherAddressOf(node);
  }

  sendAlsoTo(node: string, address: string): void {
    this.port.unlisted.add(node, address, this.process.host.world.nowMs);
  }

  private listen(): void {
    this.close ??= follow(this.process, this.event(), (frame: Uint8Array, from: string) =>
      this.receiver?.frame(frame, from),
    );
  }

  private isFirst(): boolean {
    return this.port.transports.keys().next().value === this;
  }

  private others(): readonly string[] {
    return this.isFirst() ? this.port.unlisted.addresses(this.process.host.world.nowMs) : [];
  }

  private isOnSecond(): boolean {
    return this.medium === this.process.host.card.second?.interface;
  }

  private event(): string {
    return `${this.isOnSecond() ? "second/" : ""}udp/${this.config.port}`;
  }

  private sendTo(address: string, frame: Uint8Array): void {
    const { card, lan } = this.process.host;
    if (!this.process.isAlive || frame.length > lan.largestDatagramBytes) return;
    const second = this.isOnSecond() ? card.second : undefined;
    const target = second
      ? lan.cards.find((one) => one.second?.address === address)
      : lan.receiver(card, address);
    if (target !== undefined && (second || lan.reaches(card, target, this.event())))
      target.emit(this.event(), Buffer.from(frame), `${(second ?? card).address}:40000`);
  }
}
