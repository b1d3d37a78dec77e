// The hosts of `planned-move.lab.test.ts`, each a process in a network namespace of its own: a node with the agent, a web server, and a client.
// Usage: node move-programs.js node GUARD_MS [DRAIN_MS] | serve NAME | ask ADDRESS | keep ADDRESS PAUSE_MS
import { once } from "node:events";
import http from "node:http";
import { createInterface } from "node:readline";
import { type Logger, type Network, type OperationResult, type Startable, timeLimit } from "@systole/sdk";
import { MemoryPulse, RealClock } from "@systole/sdk/testkit";
import { AddressAgent } from "../address-agent.js";
import { AddressKeeper } from "../address-keeper.js";
import { PlannedMoves } from "../planned-move.js";
import { Probes } from "../probes.js";

const DRAIN_MS = 8000;
const DEAD_MS = 3000;
const BEAT_MS = 50;
const PORT = 8080;
/** The download takes `CHUNKS` times `CHUNK_MS`. */
const CHUNKS = 100;
const CHUNK_MS = 20;
const CHUNK = Buffer.alloc(100_000);
/** Requests that the client sends after it was told to end, so that also on a busy machine some come after the move. */
const LAST_REQUESTS = 5;
const KEPT_CONNECTIONS = 10;

export interface Counts {
  readonly answered: number;
  readonly lost: number;
  readonly longestGapMs: number;
  /** How many answers each node gave. */
  readonly by: Readonly<Record<string, number>>;
}

export interface Answers {
  /** Bytes of the download that are missing. */
  readonly missing: number;
  readonly kept: Counts;
  readonly fresh: Counts;
  /** The hardware addresses that answered for the address, in order; repeated ones once. */
  readonly owners: readonly string[];
}

const log: Logger = {
  debug() {},
  info: (event, fields) => void process.stderr.write(`${event} ${JSON.stringify(fields)}\n`),
  warn: (event, fields) => void process.stderr.write(`${event} ${JSON.stringify(fields)}\n`),
  error: (event, fields) => void process.stderr.write(`${event} ${JSON.stringify(fields)}\n`),
  child: () => log,
};

/** No plugin imports another, so the network is loaded as the daemon does it, by its place. */
async function linuxNetwork(): Promise<Network & Startable> {
  const place = new URL("../../../net-linux/dist/linux-network.js", import.meta.url).href;
  const { LinuxNetwork } = (await import(place)) as {
    LinuxNetwork: new (log: Logger) => Network & Startable;
  };
  return new LinuxNetwork(log);
}

/** Performs the operations that it reads, one a line: `warm`, `start`, `drain`, `stop`, `status`, `adopt`. Prints the result of each. */
async function beNode(guardMs: number, drainMs = DRAIN_MS): Promise<void> {
  const network = await linuxNetwork();
  const pulse = new MemoryPulse();
  const clock = new RealClock();
  // A patient guard goes with a patient lease.
  const leaseMs = Math.max(2000, 2 * guardMs);
  const config = { deadMs: leaseMs + 1000, leaseMs, ...(guardMs > 0 && { guardMs }) };
  const keeper = new AddressKeeper({ network, pulse, clock, log, config });
  const { handover } = network;
  if (handover === undefined) throw new Error("no handover");
  const moves = new PlannedMoves({ handover, keeper, clock, log, drainMs });
  const agent = new AddressAgent(network, keeper, log, { probes: new Probes({ network, clock }), moves });
  await keeper.start(timeLimit(DEAD_MS));
  const beating = setInterval(() => pulse.beat(), BEAT_MS);
  process.stdout.write("ready\n");
  for await (const line of createInterface({ input: process.stdin })) {
    const [action = "", address = ""] = line.split(" ");
    const resource = { name: address, args: [address], parameters: {} };
    const signal = timeLimit(60_000);
    let result: OperationResult | undefined;
    if (action === "warm") result = await agent.warm?.(resource, signal, { handover: true });
    else if (
      action === "start" ||
      action === "stop" ||
      action === "status" ||
      action === "drain" ||
      action === "adopt"
    )
      result = await agent[action](resource, signal);
    process.stdout.write(`${JSON.stringify(result)}\n`);
  }
  clearInterval(beating);
  await moves.close();
  await keeper.stop();
  await network.stop?.(timeLimit(DEAD_MS));
}

async function serve(name: string): Promise<void> {
  const server = http.createServer((request, response) => {
    if (request.url !== "/big") return void response.end(name);
    let left = CHUNKS;
    const timer = setInterval(() => {
      response.write(CHUNK);
      left -= 1;
      if (left > 0) return;
      clearInterval(timer);
      response.end();
    }, CHUNK_MS);
    response.on("close", () => clearInterval(timer));
  });
  server.listen(PORT, "::");
  await once(server, "listening");
  process.stdout.write("ready\n");
}

async function askAgain(
  host: string,
  agent: http.Agent,
  end: AbortSignal,
  began: () => void,
  pauseMs = 2,
): Promise<Counts> {
  const counts = { answered: 0, lost: 0, longestGapMs: 0, by: {} as Record<string, number> };
  let lastMs = performance.now();
  for (let left = LAST_REQUESTS; left > 0; left -= end.aborted ? 1 : 0) {
    const answer = await get(host, "/", agent);
    if (answer === undefined) counts.lost += 1;
    else {
      const name = answer.toString();
      const nowMs = performance.now();
      counts.longestGapMs = Math.max(counts.longestGapMs, Math.round(nowMs - lastMs));
      lastMs = nowMs;
      counts.answered += 1;
      if (counts.answered === 1) began();
      counts.by[name] = (counts.by[name] ?? 0) + 1;
    }
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
    // On a busy machine the timer can come before the news that the connection has ended.
    await new Promise((resolve) => setImmediate(resolve));
  }
  agent.destroy();
  return counts;
}

/** Undefined if the request fails. */
function get(host: string, path: string, agent: http.Agent): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const parts: Buffer[] = [];
    const failed = (): void => resolve(undefined);
    http
      .get({ host, port: PORT, path, agent, timeout: 3000 }, (response) => {
        response
          .on("data", (part: Buffer) => parts.push(part))
          .on("end", () => resolve(Buffer.concat(parts)))
          .on("error", failed);
      })
      .on("timeout", function stop(this: http.ClientRequest) {
        this.destroy();
      })
      .on("error", failed);
  });
}

/** Asks for the address again and again, as a host that wants to use it, and adds to `owners` who answers. */
async function watchOwners(address: string, owners: string[], signal: AbortSignal): Promise<void> {
  const network = await linuxNetwork();
  while (!signal.aborted) {
    const end = network.addresses.watchClaims({ address, interface: "eth0" }, ({ mac }) => {
      if (owners.at(-1) !== mac) owners.push(mac);
    });
    await new Promise((resolve) => setTimeout(resolve, 20));
    end();
  }
  await network.stop?.(timeLimit(DEAD_MS));
}

/** Asks until the download has ended and a line was read. Is ready when both kinds of requests were answered. */
async function ask(host: string): Promise<void> {
  const owners: string[] = [];
  const told = new AbortController();
  const done = new AbortController();
  const watched = watchOwners(host, owners, done.signal);
  while (owners.length === 0) await new Promise((resolve) => setTimeout(resolve, 10));
  let waiting = 2;
  const began = (): void => {
    waiting -= 1;
    if (waiting === 0) process.stdout.write("ready\n");
  };
  const download = get(host, "/big", new http.Agent());
  void Promise.all([download, once(process.stdin, "data")]).then(() => told.abort());
  const [big, kept, fresh] = await Promise.all([
    download,
    askAgain(host, new http.Agent({ keepAlive: true, maxSockets: 1 }), told.signal, began),
    askAgain(host, new http.Agent(), told.signal, began),
  ]);
  done.abort();
  await watched;
  process.stdin.destroy();
  const missing = CHUNKS * CHUNK.length - (big?.length ?? 0);
  const answers: Answers = { missing, kept, fresh, owners };
  process.stdout.write(`${JSON.stringify(answers)}\n`);
}

/** Asks on kept connections, with a pause after each answer, until a line is read. Prints the counts of each. */
async function keep(host: string, pauseMs: number): Promise<void> {
  const told = new AbortController();
  process.stdin.once("data", () => told.abort());
  let waiting = KEPT_CONNECTIONS;
  const began = (): void => {
    waiting -= 1;
    if (waiting === 0) process.stdout.write("ready\n");
  };
  const agents = Array.from(
    { length: KEPT_CONNECTIONS },
    () => new http.Agent({ keepAlive: true, maxSockets: 1 }),
  );
  const counts = await Promise.all(agents.map((agent) => askAgain(host, agent, told.signal, began, pauseMs)));
  process.stdin.destroy();
  process.stdout.write(`${JSON.stringify(counts)}\n`);
}

const [, , role, first = "", second] = process.argv;
if (role === "node") await beNode(Number(first), second === undefined ? undefined : Number(second));
else if (role === "keep") await keep(first, Number(second));
else if (role === "serve") await serve(first);
else if (role === "ask") await ask(first);
