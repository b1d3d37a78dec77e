// The client of the database labs, run on a host of its own.
//   writer.js PROTOCOL write [BASE [HOST …]]   stores BASE + 1, 2, 3 …, and prints each number that was acknowledged, with the time
//   writer.js PROTOCOL read [0 HOST]           prints the numbers that are stored
// It uses the cluster's address, or else the next of the hosts after each failure.
import { once } from "node:events";
import { connect } from "node:net";
import { createInterface } from "node:readline";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { ADDRESS, type Database } from "./database.js";

interface Connection {
  write(n: number): Promise<unknown>;
  read(): Promise<readonly unknown[]>;
  close(): void;
}

/** Both are short, so that the time without writes is the cluster's and not the client's. */
const CONNECT_MS = 300;
const WRITE_MS = 1000;
const LONGEST_RUN_MS = 3_600_000;

const OPEN: Readonly<Record<Database["protocol"], (host: string) => Promise<Connection>>> = {
  async postgresql(host) {
    const { Client } = await import("pg");
    const client = new Client({ host, user: "postgres", connectionTimeoutMillis: WRITE_MS });
    await client.on("error", () => undefined).connect();
    return {
      write: (n) => client.query("insert into numbers values ($1)", [n]),
      read: async () => (await client.query<{ n: number }>("select n from numbers")).rows.map(({ n }) => n),
      close: () => void client.end(),
    };
  },
  async mysql(host) {
    const { createConnection } = await import("mysql2/promise");
    const client = await createConnection({
      host,
      user: "writer",
      database: "lab",
      connectTimeout: WRITE_MS,
    });
    client.on("error", () => undefined);
    return {
      write: (n) => client.query("insert into numbers values (?)", [n]),
      read: async () =>
        ((await client.query("select n from numbers"))[0] as { n: number }[]).map(({ n }) => n),
      close: () => client.destroy(),
    };
  },
  async redis(host) {
    const socket = connect(PORTS.redis, host).on("error", () => undefined);
    const reader = createInterface(socket).on("error", () => undefined);
    const lines = reader[Symbol.asyncIterator]();
    const answer = async (form: RegExp): Promise<string> => {
      const line = String((await lines.next()).value);
      return form.exec(line)?.[1] ?? Promise.reject(new Error(line));
    };
    return {
      write: (n) => (socket.write(`APPEND numbers ${n},\r\n`), answer(/^:(\d+)$/)),
      read: async () => (
        socket.write("GET numbers\r\n"),
        await answer(/^\$(\d+)$/),
        (await answer(/^(.*)$/)).split(",")
      ),
      close: () => socket.destroy(),
    };
  },
};
const PORTS = { postgresql: 5432, mysql: 3306, redis: 6379 } as const;

/** A lost SYN is repeated only after a second, so the port is tried with a short limit first. */
async function open(protocol: Database["protocol"], host: string): Promise<Connection> {
  const probe = connect(PORTS[protocol], host);
  await once(probe, "connect", { signal: AbortSignal.timeout(CONNECT_MS) }).finally(() => probe.destroy());
  return OPEN[protocol](host);
}

async function write(protocol: Database["protocol"], base: number, hosts: readonly string[]): Promise<void> {
  let connection: Connection | undefined;
  let failures = 0;
  for (let n = base + 1, untilMs = monotonicMs() + LONGEST_RUN_MS; monotonicMs() < untilMs; n += 1) {
    try {
      connection ??= await open(protocol, hosts[failures % hosts.length] ?? ADDRESS);
      const late = pause(WRITE_MS).then(() => Promise.reject(new Error("no answer")));
      await Promise.race([connection.write(n), late]);
      console.log(`${n} ${monotonicMs()}`);
    } catch (error) {
      console.error(String(error));
      connection?.close();
      connection = undefined;
      failures += 1;
    }
    await pause(connection === undefined ? 50 : 20);
  }
}

const [protocol, action, base = "0", ...hosts] = process.argv.slice(2) as [Database["protocol"], ...string[]];
if (action === "write") await write(protocol, Number(base), hosts);
else {
  const connection = await OPEN[protocol](hosts[0] ?? ADDRESS);
  console.log((await connection.read()).join("\n"));
  connection.close();
}
