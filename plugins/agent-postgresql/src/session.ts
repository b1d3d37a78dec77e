// A connection to the server on this machine, which is kept, so that clients cannot take the last one away.
import { Socket } from "node:net";
import { join } from "node:path";
import { errorText, waitFor } from "@systole/sdk";
import { Client } from "pg";
import type { Account } from "./account.js";
import type { Postmaster } from "./postmaster.js";
import { AGENT_ROLE } from "./settings.js";

/** Whatever the operator has set for all sessions. */
const OPTIONS = Object.entries({
  search_path: "pg_catalog",
  statement_timeout: 0,
  idle_session_timeout: 0,
  default_transaction_read_only: "off",
  synchronous_commit: "local",
  log_statement: "none",
  log_min_duration_statement: -1,
})
  .map(([name, value]) => `-c ${name}=${value}`)
  .join(" ");

/** The server has not answered in time. It may only be busy. */
export class NoAnswer extends Error {
  override readonly name = "NoAnswer";
}

export class Session {
  private open:
    | { readonly pid: number; readonly client: Client; readonly ready: Promise<unknown> }
    | undefined;
  /** The last query, which may have outlasted its caller. */
  private pending: Promise<unknown> = Promise.resolve();

  constructor(private readonly account: Account) {}

  async rows<Row>(
    postmaster: Postmaster,
    text: string,
    signal: AbortSignal,
    values: readonly unknown[] = [],
  ): Promise<readonly Row[]> {
    const ask = async (): Promise<readonly Row[]> => {
      // One that was given up while it waited is not sent, so that a server which hangs collects no queries.
      signal.throwIfAborted();
      const { client, ready } = this.connect(postmaster);
      await ready;
      return (await client.query(text, [...values])).rows as Row[];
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

  private connect({ pid, port, socketDirectory }: Postmaster): NonNullable<Session["open"]> {
    if (this.open !== undefined) return this.open;
    const socket = new Socket();
    const client = new Client({
      stream: () => socket,
      // Otherwise a server that asks for a password would get one from root's .pgpass.
      password: () => Promise.reject(new Error("pg_hba.conf lacks Systole's lines")),
      user: AGENT_ROLE,
      database: "postgres",
      application_name: "systole",
      options: OPTIONS,
      ssl: false,
    });
    const drop = (): void =>
      void (this.open?.client === client && ((this.open = undefined), client.connection.stream.destroy()));
    const ready = this.account.withSocket(join(socketDirectory, `.s.PGSQL.${port}`), (held) => {
      if (socket.destroyed) throw new Error("the connection was closed");
      // The client knows only the directory of a socket, and adds the name itself.
      socket.connect = (): Socket => Socket.prototype.connect.call(socket, held);
      return client.on("error", drop).connect();
    });
    ready.catch(drop);
    return (this.open = { pid, client, ready });
  }
}
