// Opens and closes the sockets of UDP media: a `Reader` receives for all media of one interface, family and port, a `Writer` sends for one medium.
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { closeSync } from "node:fs";
import { isIPv6, SocketAddress } from "node:net";
import type { NetworkSockets } from "@systole/sdk";
import { type Medium, withoutZone } from "./media-config.js";
import {
  type Binding,
  destination,
  type InterfaceFacts,
  readerPlans,
  type SocketPlan,
  writerPlan,
} from "./socket-plans.js";

/** A medium that receives frames through a `Reader`. */
export interface Listener {
  readonly medium: Medium;
  heard(bytes: Uint8Array, from: string): void;
  lost(error: Error): void;
}

/** Receives for all media of one interface, family and port, so that a frame is delivered only once. */
export class Reader {
  readonly #listeners = new Set<Listener>();
  readonly #sockets: SocketSet;
  readonly #unlisted = new UnlistedNodes();
  #last: { readonly facts: InterfaceFacts; readonly binding: Binding } | undefined;

  constructor(sockets: NetworkSockets) {
    this.#sockets = new SocketSet(sockets, {
      message: (bytes, from) => this.deliver(bytes, from),
      lost: (error) => {
        for (const listener of this.#listeners) listener.lost(error);
      },
    });
  }

  get idle(): boolean {
    return this.#listeners.size === 0;
  }

  join(listener: Listener): void {
    this.#listeners.add(listener);
    this.#unlisted.setMedia(this.#media());
  }

  /** No frame is delivered to the listener after this call. Closes the sockets that only this listener needed. */
  async leave(listener: Listener): Promise<void> {
    if (!this.#listeners.delete(listener)) return;
    this.#unlisted.setMedia(this.#media());
    if (this.idle) await this.#sockets.close();
    else if (this.#last !== undefined) await this.fit(this.#last.facts, this.#last.binding);
  }

  fit(facts: InterfaceFacts, binding: Binding): Promise<Outcome> {
    this.#last = { facts, binding };
    return this.#sockets.become(readerPlans(this.#media(), facts, binding));
  }

  #media(): readonly Medium[] {
    return [...this.#listeners].map(({ medium }) => medium);
  }

  /** Records the address from which a node of the cluster sent a frame. */
  heardFrom(node: string, from: string): void {
    this.#unlisted.heard(node, from, performance.now());
  }

  otherAddressOf(node: string): string | undefined {
    return this.#unlisted.otherAddressOf(node);
  }

  sendAlsoTo(node: string, address: string): void {
    this.#unlisted.add(node, address, performance.now());
  }

  /** Addresses, besides its own, to which a listener sends its frames. Empty for all but the first listener, so that each frame is sent once. */
  unlistedAddresses(listener: Listener): readonly string[] {
    const [first] = this.#listeners;
    return listener === first ? this.#unlisted.addresses(performance.now()) : [];
  }

  /** Delivers the frame to the first listener only: all listeners of a reader belong to the same link. */
  deliver(bytes: Uint8Array, from: RemoteInfo): void {
    const [listener] = this.#listeners;
    const address = from.family === "IPv6" ? `[${from.address}]` : from.address;
    listener?.heard(bytes, `${address}:${from.port}`);
  }
}

/** The most frames that wait for space in the kernel's send buffer. Further sends fail: a frame that waits longer arrives too late to be useful. */
const MAX_PENDING_SENDS = 256;

/** Sends the frames of one medium, from any free port, as heartbeat does. */
export class Writer {
  readonly #medium: Medium;
  readonly #sockets: SocketSet;
  /** Pending sends with their socket: dgram may drop the callbacks of a socket that is closed. */
  readonly #pending = new Map<(error: Error) => void, Socket>();
  #destination: string | undefined;

  constructor(
    medium: Medium,
    sockets: NetworkSockets,
    events: { message(bytes: Uint8Array, from: RemoteInfo): void; lost(error: Error): void },
  ) {
    this.#medium = medium;
    this.#sockets = new SocketSet(sockets, {
      message: events.message,
      lost: (error) => {
        this.#rejectOrphanedSends();
        events.lost(error);
      },
    });
  }

  async fit(facts: InterfaceFacts, binding: Binding): Promise<Outcome> {
    this.#destination = destination(this.#medium, facts);
    const plan = writerPlan(this.#medium, facts, binding);
    const outcome = await this.#sockets.become(plan === undefined ? [] : [plan]);
    this.#rejectOrphanedSends();
    return outcome;
  }

  /** Resolves when the kernel has accepted the frame; rejects with the system's error. `to` replaces the medium's configured address. */
  send(frame: Uint8Array, to?: string): Promise<void> {
    const [socket] = this.#sockets.sockets;
    const address = to ?? this.#destination;
    if (socket === undefined || address === undefined)
      return Promise.reject(new Error("the link has no open socket"));
    if (this.#pending.size >= MAX_PENDING_SENDS) {
      return Promise.reject(
        new Error(`the network is too slow: ${MAX_PENDING_SENDS} packets are already waiting to be sent`),
      );
    }
    return this.#send(socket, frame, address);
  }

  async close(): Promise<void> {
    await this.#sockets.close();
    this.#rejectOrphanedSends();
  }

  #rejectOrphanedSends(): void {
    const open = new Set(this.#sockets.sockets);
    for (const [reject, socket] of this.#pending) {
      if (open.has(socket)) continue;
      this.#pending.delete(reject);
      reject(new Error("the socket was closed before the packet was sent"));
    }
  }

  #send(socket: Socket, frame: Uint8Array, address: string): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#pending.set(reject, socket);
      const done = (error: Error | null): void => {
        this.#pending.delete(reject);
        if (error === null) resolve();
        else reject(error);
      };
      try {
        socket.send(frame, this.#medium.port, address, done);
      } catch (error) {
        done(error instanceof Error ? error : new Error(String(error)));
      }
    });
  }
}

/** Equal to the largest number of nodes in a cluster. */
export const MAX_UNLISTED_NODES = 100;
/** Frames are no longer sent to an unlisted node that was silent for this long. Its next frame adds it again. */
export const FORGOTTEN_AFTER_MS = 60_000;

interface Origin {
  readonly address: string;
  readonly heardAtMs: number;
}

/**
 * Nodes of the cluster for which the configuration of this host has no address yet, for example after `systole node add`. Frames for such a node are
 * sent to the address from which it was last heard.
 */
export class UnlistedNodes {
  readonly #origins = new Map<string, Origin>();
  /** Names and addresses of the nodes that have an address in the configuration. */
  #listed: ReadonlySet<string> = new Set();
  /** By listed node: where its last frame came from. That alone sends nothing there. */
  readonly #lastFrom = new Map<string, string>();
  /** A broadcast or multicast medium reaches every node anyway. */
  #reachesAll = false;

  /** `media` are all media that use the same port. */
  setMedia(media: readonly Medium[]): void {
    const unicast = media.filter((medium) => medium.kind === "ucast");
    this.#reachesAll = unicast.length < media.length;
    this.#listed = new Set(unicast.flatMap(({ node, address }) => [node ?? [], plain(address)].flat()));
  }

  /** `from`: `192.0.2.4:40123` or `[fd00::4]:40123`. */
  heard(node: string, from: string, nowMs: number): void {
    if (this.#reachesAll) return;
    if (this.#listed.has(node)) return void this.#lastFrom.set(node, from);
    const address = addressIn(from);
    if (this.#listed.has(plain(address))) return;
    const known = this.#origins.get(node);
    // A captured frame that is replayed from another address must not redirect the frames for this node.
    const isElsewhere = known !== undefined && known.address !== address;
    if (isElsewhere && nowMs - known.heardAtMs < FORGOTTEN_AFTER_MS) return;
    if (known === undefined && this.#origins.size >= MAX_UNLISTED_NODES) return;
    this.add(node, address, nowMs);
  }

  add(node: string, address: string, nowMs: number): void {
    this.#origins.set(node, { address, heardAtMs: nowMs });
  }

  /** The address from which a listed node was last heard, if the configuration does not have it. */
  otherAddressOf(node: string): string | undefined {
    const from = this.#lastFrom.get(node);
    const address = from && plain(addressIn(from));
    return address === undefined || this.#listed.has(address) ? undefined : address;
  }

  addresses(nowMs: number): readonly string[] {
    for (const [node, { heardAtMs }] of this.#origins)
      if (nowMs - heardAtMs >= FORGOTTEN_AFTER_MS) this.#origins.delete(node);
    return [...this.#origins.values()].map(({ address }) => address);
  }
}

function addressIn(from: string): string {
  return from.replace(/:\d+$/, "").replace(/^\[|\]$/g, "");
}

/** One spelling for each address, so that addresses can be compared as text. */
function plain(address: string): string {
  const family = isIPv6(withoutZone(address)) ? "ipv6" : "ipv4";
  return new SocketAddress({ address: withoutZone(address), family }).address;
}

/** The result of opening the planned sockets. If one fails, the others are still opened. */
export type Outcome =
  | { readonly kind: "open" }
  | { readonly kind: "failed"; readonly error: Error }
  /** This platform cannot bind a socket to an interface. The sockets must be planned again, bound to addresses. */
  | { readonly kind: "no-device-binding" };

interface SocketSetEvents {
  message(bytes: Uint8Array, from: RemoteInfo): void;
  /** A socket failed and was closed. */
  lost(error: Error): void;
}

/** Keeps the open sockets equal to a list of plans: closes sockets that are no longer planned and opens new ones. */
class SocketSet {
  readonly #sockets: NetworkSockets;
  readonly #events: SocketSetEvents;
  readonly #open = new Map<string, Socket>();
  #work: Promise<unknown> = Promise.resolve();
  #closed = false;

  constructor(sockets: NetworkSockets, events: SocketSetEvents) {
    this.#sockets = sockets;
    this.#events = events;
  }

  /** The open sockets, in the order of their plans. */
  get sockets(): readonly Socket[] {
    return [...this.#open.values()];
  }

  become(plans: readonly SocketPlan[]): Promise<Outcome> {
    const work = this.#work.then(() => this.#become(plans));
    this.#work = work;
    return work;
  }

  /** Closes all sockets, including one that is being opened. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#work;
    await this.#closeExcept(new Set());
  }

  async #become(plans: readonly SocketPlan[]): Promise<Outcome> {
    const byKey = new Map(plans.map((plan) => [JSON.stringify(plan), plan]));
    await this.#closeExcept(new Set(byKey.keys()));
    let outcome: Outcome = { kind: "open" };
    for (const [key, plan] of byKey) {
      if (this.#closed) break;
      if (this.#open.has(key)) continue;
      try {
        const socket = await this.#openOne(key, plan);
        if (socket === undefined) return { kind: "no-device-binding" };
        this.#open.set(key, socket);
      } catch (error) {
        outcome = { kind: "failed", error: error instanceof Error ? error : new Error(String(error)) };
      }
    }
    return outcome;
  }

  #openOne(key: string, plan: SocketPlan): Promise<Socket | undefined> {
    return openSocket(plan, this.#sockets, {
      message: (bytes, from) => this.#events.message(bytes, from),
      error: (error) => {
        const socket = this.#open.get(key);
        this.#open.delete(key);
        if (socket !== undefined) void closeSocket(socket);
        this.#events.lost(error);
      },
    });
  }

  async #closeExcept(keys: ReadonlySet<string>): Promise<void> {
    const unwanted = [...this.#open].filter(([key]) => !keys.has(key));
    for (const [key] of unwanted) this.#open.delete(key);
    await Promise.all(unwanted.map(([, socket]) => closeSocket(socket)));
  }
}

/** Holds about a thousand small frames, or fifteen of the largest. The kernel may grant less. */
const RECEIVE_BUFFER_BYTES = 1 << 20;

interface SocketEvents {
  message(bytes: Uint8Array, from: RemoteInfo): void;
  /** The socket failed after it was opened. */
  error(error: Error): void;
}

/** Opens one socket. Rejects with the system's error. Resolves to undefined if this platform cannot bind a socket to an interface. */
async function openSocket(
  plan: SocketPlan,
  sockets: NetworkSockets,
  events: SocketEvents,
): Promise<Socket | undefined> {
  let fd: number | undefined;
  if (plan.binding === "device") {
    const { family, interface: name, port, address } = plan;
    fd = sockets.boundUdp({ family, interface: name, port, ...(address !== undefined && { address }) });
    if (fd === undefined) return undefined;
  }
  const socket = createSocket({
    type: plan.family === 6 ? "udp6" : "udp4",
    reuseAddr: plan.shared,
    ipv6Only: plan.family === 6,
  });
  try {
    await bound(socket, plan, fd);
    configure(socket, plan);
  } catch (error) {
    await closeSocket(socket);
    throw error;
  }
  socket.on("message", (bytes, from) => events.message(bytes, from));
  socket.on("error", (error) => events.error(error));
  return socket;
}

function bound(socket: Socket, plan: SocketPlan, fd: number | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once("error", reject);
    socket.once("listening", () => {
      socket.off("error", reject);
      resolve();
    });
    if (fd === undefined) {
      const { port, address } = plan;
      socket.bind({ port, exclusive: true, ...(address === undefined ? {} : { address }) });
      return;
    }
    try {
      socket.bind({ fd, exclusive: true });
    } catch (error) {
      // `socket` has not taken over the descriptor, so it is closed here.
      closeSync(fd);
      reject(error instanceof Error ? error : new Error(String(error)));
    }
  });
}

function configure(socket: Socket, plan: SocketPlan): void {
  if (plan.port !== 0) socket.setRecvBufferSize(RECEIVE_BUFFER_BYTES);
  if (plan.broadcast) socket.setBroadcast(true);
  if (plan.multicast !== undefined) {
    const { ttl, loop, via } = plan.multicast;
    if (via !== undefined) socket.setMulticastInterface(via);
    socket.setMulticastTTL(ttl);
    socket.setMulticastLoopback(loop);
  }
  for (const { group, on } of plan.memberships) socket.addMembership(group, on);
}

/** Resolves when the socket is closed. A socket that is already closed is no error. */
function closeSocket(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    try {
      socket.close(() => resolve());
    } catch {
      resolve();
    }
  });
}
