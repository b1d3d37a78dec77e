// What the agent knows of the cluster's addresses, and what it asks of the kernel's network. Nothing here belongs to the server's account.
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { BlockList, connect, isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { type Clock, Mutex, type ReplicaNetwork, timeLimit } from "@systole/sdk";
import { canonicalAddress } from "@systole/sdk/node";

/** Routes may change at any time. */
const LOOK_AGAIN_MS = 5000;
const NONLOCAL_BIND = ["ipv4", "ipv6"].map((family) => `/proc/sys/net/${family}/ip_nonlocal_bind`);
const binding = new Mutex();

export class Network {
  /** Undefined: the agent runs outside a daemon, or has not inspected its copy yet. */
  known: ReplicaNetwork | undefined;
  /** See `CopyState.sourceAddresses`. */
  sources: readonly string[] = [];
  private looking: Promise<void> | undefined;
  private looked = { basis: "", atMs: -Infinity };

  constructor(private readonly clock: Clock) {}

  /** Does not wait for the sources, because a name may take long to resolve. */
  learn(known: ReplicaNetwork): void {
    this.known = known;
    const [basis, atMs] = [[known.own, known.peers].join(" "), this.clock.nowMs()];
    const isDue = basis !== this.looked.basis || atMs - this.looked.atMs >= LOOK_AGAIN_MS;
    if (!isDue || this.looking !== undefined) return;
    this.looked = { basis, atMs };
    this.looking = this.findSources(known).finally(() => (this.looking = undefined));
  }

  async settled(): Promise<void> {
    await this.looking;
  }

  private async findSources({ own, peers }: ReplicaNetwork): Promise<void> {
    const found = await Promise.all(peers.map(sourceTowards));
    this.sources = sorted(found.flat()).filter((address) => !sorted(own).includes(address));
  }

  /** A node that is known only by name is reached at the addresses from which it reaches the others. */
  toListenOn(): readonly string[] {
    const { own = [], virtual = [] } = this.known ?? {};
    const isNamed = own.some((address) => isIP(address) === 0);
    return [...own, ...(isNamed ? this.sources : []), ...virtual.filter((address) => isIP(address) !== 0)];
  }

  /** The median of several, so that a busy processor is not taken for a full queue. Infinity: the host does not answer. */
  async roundTripMs(host: string | undefined, port: number, signal: AbortSignal): Promise<number> {
    const timesMs: number[] = [];
    while (timesMs.length < 5) {
      const [sinceMs, socket] = [this.clock.nowMs(), connect(port, host)];
      const isOpen = await once(socket, "connect", { signal: timeLimit(1000, signal) }).then(
        Boolean,
        () => false,
      );
      socket.destroy();
      timesMs.push(isOpen ? this.clock.nowMs() - sinceMs : Infinity);
    }
    return timesMs.toSorted((one, other) => one - other)[2] ?? Infinity;
  }

  /** The addresses from which the nodes connect. The same on all of them. */
  ofNodes(): readonly string[] {
    const { own = [], peers = [], peerSources = [] } = this.known ?? {};
    return sorted([...own, ...peers, ...this.sources, ...peerSources]);
  }
}

function sorted(addresses: readonly string[]): readonly string[] {
  return [...new Set(addresses.filter((address) => isIP(address) !== 0).map(plainAddress))].toSorted();
}

/** The canonical spelling of an address, without its zone. A name stays as it is. */
export function plainAddress(text: string): string {
  return isIP(text) === 6 ? canonicalAddress(text.replace(/%.*/, "")) : text;
}

/** Connecting a UDP socket only looks up the route, and sends nothing. */
async function sourceTowards(host: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (const family of isIP(host) === 0 ? [4, 6] : [isIP(host)]) {
    const socket = createSocket(family === 4 ? "udp4" : "udp6");
    try {
      socket.connect(1, host);
      await once(socket, "connect");
      found.push(socket.address().address);
    } catch {
      // It has no route, or no address of this family.
    } finally {
      socket.close();
    }
  }
  return found;
}

/**
 * Lets programs bind addresses that the machine does not have, until `work` ends. Such a socket serves whenever its address is there. Where the kernel's
 * setting cannot be changed, `work` runs all the same.
 */
export function withNonlocalBind<Value>(work: () => Promise<Value>): Promise<Value> {
  return binding.run(async () => {
    const changed: string[] = [];
    try {
      for (const path of NONLOCAL_BIND)
        if ((await valueOf(path)) === "0" && (await canWrite(path, "1"))) changed.push(path);
      return await work();
    } finally {
      for (const path of changed) await canWrite(path, "0");
    }
  });
}

/** Changes nothing. */
export async function canBindNonlocal(): Promise<boolean> {
  const [path = ""] = NONLOCAL_BIND;
  return binding.run(async () => (await valueOf(path)) === "1" || canWrite(path, "0"));
}

function valueOf(path: string): Promise<string | undefined> {
  return readFile(path, "utf8").then(
    (text) => text.trim(),
    () => undefined,
  );
}

function canWrite(path: string, value: string): Promise<boolean> {
  return writeFile(path, value, { flag: "r+" }).then(
    () => true,
    () => false,
  );
}

/** Such as `192.0.2.1/24`. An address that is alone in its network says nothing about who is near, unless it is the loopback's. */
export function ownNetworks(): readonly string[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses)
    .flatMap(({ cidr, internal }) =>
      cidr !== null && (internal || !/\/(?:32|128)$/.test(cidr)) ? cidr : [],
    );
}

/** Whether `range` contains `network`, and more. Both are written as `ADDRESS/BITS`. */
export function isWiderThan(range: string, network: string): boolean {
  const [[start = "", bits], [address = "", ownBits]] = [range.split("/"), network.split("/")];
  if (isIP(start) !== isIP(address) || !(Number(bits) < Number(ownBits))) return false;
  const [list, family] = [new BlockList(), isIP(start) === 4 ? ("ipv4" as const) : ("ipv6" as const)];
  list.addSubnet(start, Number(bits), family);
  return list.check(address, family);
}
