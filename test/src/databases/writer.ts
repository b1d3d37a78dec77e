// The client of the database labs, run on a host of its own.
//   writer.js PROTOCOL write   stores 1, 2, 3 … through the cluster address, and prints each number that was acknowledged, with the time
//   writer.js PROTOCOL read    prints the numbers that are stored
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
const LONGEST_RUN_MS = 1_800_000;

const OPEN: Readonly<Record<Database["protocol"], () => Promise<Connection>>> = {
  async postgresql() {
    const { Client } = await import("pg");
    const client = new Client({ host: ADDRESS, user: "postgres", connectionTimeoutMillis: WRITE_MS });
    await client.on("error", () => undefined).connect();
    return {
      write: (n) => client.query("insert into numbers values ($1)", [n]),
      read: async () => (await client.query<{ n: number }>("select n from numbers")).rows.map(({ n }) => n),
      close: () => void client.end(),
    };
  },
  async mysql() {
    const { createConnection } = await import("mysql2/promise");
    const client = await createConnection({
      host: ADDRESS,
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
  async redis() {
    const socket = connect(PORTS.redis, ADDRESS).on("error", () => undefined);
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
async function open(protocol: Database["protocol"]): Promise<Connection> {
  const probe = connect(PORTS[protocol], ADDRESS);
  await once(probe, "connect", { signal: AbortSignal.timeout(CONNECT_MS) }).finally(() => probe.destroy());
  return OPEN[protocol]();
}

async function write(protocol: Database["protocol"]): Promise<void> {
  let connection: Connection | undefined;
  for (let n = 1, untilMs = monotonicMs() + LONGEST_RUN_MS; monotonicMs() < untilMs; n += 1) {
    try {
      connection ??= await open(protocol);
      const late = pause(WRITE_MS).then(() => Promise.reject(new Error("no answer")));
      await Promise.race([connection.write(n), late]);
      console.log(`${n} ${monotonicMs()}`);
    } catch (error) {
      console.error(String(error));
      connection?.close();
      connection = undefined;
    }
    await pause(connection === undefined ? 50 : 20);
  }
}

const [protocol, action] = process.argv.slice(2) as [Database["protocol"], string];
if (action === "write") await write(protocol);
else {
  const connection = await OPEN[protocol]();
  console.log((await connection.read()).join("\n"));
  connection.close();
}
