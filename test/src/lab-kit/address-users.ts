// The users of many addresses, and their server. Each is a process on a host of the lab, and answers each line of input with a line of JSON.
// Usage: node address-users.js serve NAME OWN_IPV6 | ask ADDRESS...
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, isIPv6, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const PORT = 7007;
const BUFFER_BYTES = 4 * 1024 * 1024;
/** A sweep asks this many addresses each millisecond; until the first answer only two. */
const SWEEP_PER_MS = 64;
const ASK_AGAIN_MS = 20;
const SWEEP_LIMIT_MS = 30_000;
const KEPT_CONNECTIONS = 100;
const KEPT_PAUSE_MS = 100;
const FRESH_EVERY_MS = 5;
/** Less than the second after which a lost SYN is sent again. */
const FRESH_WITHIN_MS = 900;
const KEPT_WITHIN_MS = 3000;

export interface Sweep {
  /** When the last address answered, in ms since 1970. */
  readonly lastAtMs: number;
  readonly unanswered: number;
}

export interface Traffic {
  /** Requests on new connections, to one address after the other. */
  readonly requests: number;
  readonly lost: number;
  /** Connections that were open all the time, each to another address. */
  readonly connections: number;
  readonly cut: number;
}

const say = (answer: unknown): void => void process.stdout.write(`${JSON.stringify(answer)}\n`);

/** Answers with its name, by TCP and UDP. IPv6 answers leave from `own`, because the kernel is slow to choose among a thousand addresses. */
async function serve(name: string, own: string): Promise<void> {
  const tcp = createServer((socket) =>
    socket.on("data", () => socket.write(name)).on("error", () => undefined),
  );
  const udp = createSocket({ type: "udp6", recvBufferSize: BUFFER_BYTES });
  const sender = createSocket("udp6");
  udp.on("message", (text, { port, address }) =>
    (address.includes(".") ? udp : sender).send(`${name} ${String(text)}`, port, address, () => undefined),
  );
  const sockets = [tcp.listen(PORT, "::"), udp.bind(PORT, "::"), sender.bind(0, own)];
  await Promise.all(sockets.map((socket) => once(socket, "listening")));
  say("ready");
}

/** Asks until `name` has answered at each address. */
async function sweep(addresses: readonly string[], name: string): Promise<Sweep> {
  const socket = createSocket({ type: "udp6", recvBufferSize: BUFFER_BYTES });
  const open = new Set(addresses);
  const askedMs = new Map<string, number>();
  let lastAtMs = 0;
  socket.on("message", (text) => {
    const [by, address = ""] = String(text).split(" ");
    if (by === name && open.delete(address)) lastAtMs = Date.now();
  });
  for (const endMs = Date.now() + SWEEP_LIMIT_MS; open.size > 0 && Date.now() < endMs; await sleep(1)) {
    // Not knowing which address comes first, it waits at both ends.
    const some =
      lastAtMs === 0 ? new Set([addresses[0], addresses.at(-1)]) : [...open].slice(0, SWEEP_PER_MS);
    for (const address of some) {
      if (address === undefined) continue;
      if (lastAtMs > 0 && Date.now() - (askedMs.get(address) ?? 0) < ASK_AGAIN_MS) break;
      if (lastAtMs > 0) askedMs.set(address, Date.now());
      socket.send(address, PORT, isIPv6(address) ? address : `::ffff:${address}`, () => undefined);
      if (open.delete(address)) open.add(address);
    }
  }
  socket.close();
  return { lastAtMs, unanswered: open.size };
}

function open(address: string): Socket {
  return connect({ host: address, port: PORT, noDelay: true }).on("error", () => undefined);
}

function isAnswered(socket: Socket, withinMs: number): Promise<boolean> {
  if (socket.destroyed) return Promise.resolve(false);
  socket.write("?");
  return once(socket, "data", { signal: AbortSignal.timeout(withinMs) }).then(
    () => true,
    () => false,
  );
}

/** Resolves when the connections are open, to a function that ends the traffic. */
async function beginTraffic(addresses: readonly string[]): Promise<() => Promise<Traffic>> {
  const end = new AbortController();
  const step = Math.ceil(addresses.length / KEPT_CONNECTIONS);
  const sockets = addresses.filter((_, index) => index % step === 0).map(open);
  await Promise.all(sockets.map((socket) => isAnswered(socket, KEPT_WITHIN_MS)));
  const kept = sockets.map(async (socket) => {
    let isOpen = true;
    for (let isLast = false; isOpen && !isLast; await sleep(KEPT_PAUSE_MS)) {
      isLast = end.signal.aborted;
      isOpen = await isAnswered(socket, KEPT_WITHIN_MS);
    }
    socket.destroy();
    return isOpen;
  });
  const fresh: Promise<boolean>[] = [];
  const timer = setInterval(() => {
    // A step that has no divisor in common with the usual numbers, so that each part of the list is asked soon.
    const socket = open(addresses[(fresh.length * 37) % addresses.length] ?? "");
    fresh.push(isAnswered(socket, FRESH_WITHIN_MS).finally(() => socket.destroy()));
  }, FRESH_EVERY_MS);
  const failures = async (all: readonly Promise<boolean>[]): Promise<number> =>
    (await Promise.all(all)).filter((ok) => !ok).length;
  return async () => {
    clearInterval(timer);
    end.abort();
    return {
      requests: fresh.length,
      lost: await failures(fresh),
      connections: kept.length,
      cut: await failures(kept),
    };
  };
}

/** Reads `sweep NAME`, `begin` and `end`. */
async function ask(addresses: readonly string[]): Promise<void> {
  let endTraffic: (() => Promise<Traffic>) | undefined;
  say("ready");
  for await (const line of createInterface({ input: process.stdin })) {
    const [order, name = ""] = line.split(" ");
    if (order === "sweep") say(await sweep(addresses, name));
    else if (order === "end") say(await endTraffic?.());
    else {
      endTraffic = await beginTraffic(addresses);
      say("begun");
    }
  }
}

const [, , role, ...words] = process.argv;
await (role === "serve" ? serve(words[0] ?? "", words[1] ?? "") : ask(words));
