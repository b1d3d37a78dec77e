// A connection to the server on this machine, which is kept, so that clients cannot take the last one away.
import { Socket } from "node:net";
import { join } from "node:path";
import { errorText, waitFor } from "@systole/sdk";
import { Client, type ClientConfig, DatabaseError, escapeLiteral } from "pg";
import { pinned, type Settings } from "./contract.js";
import type { Installation } from "./installation.js";
import type { Postmaster } from "./postmaster.js";
import { AGENT_ROLE } from "./settings.js";

/** too_many_connections */
const FULL = "53300";
/** insufficient_privilege */
const DENIED = "42501";

type Value = string | number | readonly string[];

/** Runs a query, whose `$1` and so on stand for the values. */
export type Ask = <Row>(text: string, values?: readonly Value[]) => Promise<readonly Row[]>;

/** As libpq's `options`. */
export function optionsOf(settings: Settings): string {
  return Object.entries(settings)
    .map(([name, value]) => `-c ${name}=${value.replaceAll(" ", "\\ ")}`)
    .join(" ");
}

/** A connection for replication takes no parameters. */
function filled(text: string, values: readonly Value[]): string {
  const literal = (value: Value): string =>
    typeof value === "object"
      ? `array[${value.map(escapeLiteral).join()}]::text[]`
      : escapeLiteral(String(value));
  return values.length === 0
    ? text
    : text.replaceAll(/\$(\d)/g, (_, place: string) => literal(values[Number(place) - 1] ?? ""));
}

/** The server has not answered in time. It may only be busy. */
export class NoAnswer extends Error {
  override readonly name = "NoAnswer";
}

export class Session {
  private open:
    | { readonly pid: number; readonly client: Client; readonly ready: Promise<Client> }
    | undefined;
  /** The last query, which may have outlasted its caller. */
  private pending: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly here: Installation,
    private readonly database = "postgres",
  ) {}

  /** Each query gets a connection of its own. */
  static once(here: Installation, postmaster: Postmaster, database: string, signal: AbortSignal): Ask {
    return <Row>(text: string, values?: readonly Value[]) => {
      const session = new Session(here, database);
      return session.rows<Row>(postmaster, text, signal, values).finally(() => session.end());
    };
  }

  async rows<Row>(
    postmaster: Postmaster,
    text: string,
    signal: AbortSignal,
    values: readonly Value[] = [],
  ): Promise<readonly Row[]> {
    const ask = async (): Promise<readonly Row[]> => {
      // One that was given up while it waited is not sent, so that a server which hangs collects no queries.
      signal.throwIfAborted();
      const options = optionsOf(pinned("session", await this.here.version(signal)));
      const client = await this.connect(postmaster, { options }).catch((error: unknown) => {
        if (!(error instanceof DatabaseError && error.code === FULL)) throw error;
        // Those for replication are counted apart.
        return this.connect(postmaster, { options, replication: "database" });
      });
      const { rows } = await client.query(filled(text, values)).catch((error: unknown) => {
        // Its role may have been dropped and made anew, and then only a new connection has its rights.
        if (error instanceof DatabaseError && error.code === DENIED) client.connection.stream.destroy();
        throw error;
      });
      return rows as Row[];
    };
    if (this.open !== undefined && this.open.pid !== postmaster.pid) this.close();
    const asked = this.pending.then(ask);
    this.pending = asked.catch(() => undefined);
    const rows = await waitFor(asked, { signal }).catch((cause: unknown) => {
      throw new Error(`PostgreSQL answers: ${errorText(cause)}`, { cause });
    });
    if (rows === undefined) throw new NoAnswer("PostgreSQL does not answer");
    return rows;
  }

  close(): void {
    this.open?.client.connection.stream.destroy();
    [this.open, this.pending] = [undefined, Promise.resolve()];
  }

  /** Says goodbye, or the server would log a lost connection. */
  private end(): void {
    void this.open?.client.end().catch(() => undefined);
  }

  private connect(
    { pid, port, socketDirectory }: Postmaster,
    more: ClientConfig & { replication?: string },
  ): Promise<Client> {
    if (this.open !== undefined) return this.open.ready;
    const socket = new Socket();
    const client = new Client({
      stream: () => socket,
      // Otherwise a server that asks for a password would get one from root's .pgpass.
      password: () => Promise.reject(new Error("pg_hba.conf lacks Systole's lines")),
      user: AGENT_ROLE,
      database: this.database,
      application_name: "systole",
      ssl: false,
      ...more,
    });
    const drop = (): void =>
      void (this.open?.client === client && ((this.open = undefined), client.connection.stream.destroy()));
    const ready = this.here.account
      .withSocket(join(socketDirectory, `.s.PGSQL.${port}`), (held) => {
        if (socket.destroyed) throw new Error("the connection was closed");
        // The client knows only the directory of a socket, and adds the name itself.
        socket.connect = (): Socket => Socket.prototype.connect.call(socket, held);
        return client.on("error", drop).connect();
      })
      .then(() => client);
    ready.catch(drop);
    this.open = { pid, client, ready };
    return ready;
  }
}
