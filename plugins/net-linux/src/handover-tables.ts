// Keeps the nftables tables of switchovers in the kernel, also through a reload of the firewall. Changes that arrive together are one transaction.
// Each table has two copies with the same rules:
//
// | copy    | survives                   | goes with       | is then made again           |
// |---------|----------------------------|-----------------|------------------------------|
// | lasting | the end of this process    | `flush ruleset` | at once, by the watch        |
// | owned   | `flush ruleset`            | this process    | by the next daemon (`#adopt`) |
//
// Either copy alone does the job, so no packet meets a host without rules. Where the kernel or `nft` knows no owned tables, there are none for the
// milliseconds that the restoration takes. An address is in at most one table of each purpose.
import { type GuardedAddress, type Logger, scopedAddress } from "@systole/sdk";
import { errorText } from "@systole/sdk/errors";
import { Batches, nameSome } from "./batches.js";
import {
  type Copy,
  deleteRules,
  endForwardingRules,
  type Forwarding,
  forwardingRules,
  isForwarding,
  isSilence,
  type Job,
  newTable,
  parseTable,
  parseTableNames,
  remainingMs,
  type Silence,
  silenceRules,
  type Table,
  trackingRules,
} from "./handover-rules.js";
import { familyOf, zoneOf } from "./ip-address.js";
import { changeRules, listRules, NftSession } from "./nft.js";
import type { Connection } from "./tcp-connections.js";
import { reportTo } from "./events.js";

/** What an address shall have from now on. A purpose that is not named stays as it is. */
export interface Change {
  readonly address: string;
  readonly silence?: Silence | "none";
  readonly forwarding?: Forwarding | "none";
}

/** The tables that have an address. */
export interface TablesOfAddress {
  silence?: Table<Silence>;
  forwarding?: Table<Forwarding>;
}

type Own = (address: string) => readonly Connection[];
type ListConnections = (addresses: readonly string[]) => Promise<Own>;

/** The kernel's count may end this much after that of the caller, which then asks for the table's removal. */
const EXPIRY_SLACK_MS = 1000;

export class HandoverTables {
  readonly #watch: (listener: () => void) => () => void;
  readonly #connections: ListConnections;
  readonly #log: Logger;
  readonly #changes = Batches.of<Change, TablesOfAddress>(async (changes) => {
    await this.#inTurn(() => this.#change(changes));
    return ({ address }) => this.of(address);
  });
  /** The watch and the session run only while there are any. */
  #tables: readonly Table[] = [];
  #byAddress = indexOf([]);
  #endWatch: (() => void) | undefined;
  /** `failed`: there are no owned copies until all moves are over. */
  #session: NftSession | "failed" | undefined;
  /** The last change. Changes run one after another. */
  #last: Promise<unknown> = Promise.resolve();
  #isCheckDue = false;

  /** `watch` calls its listener when a table may have been deleted. */
  constructor(watch: (listener: () => void) => () => void, connections: ListConnections, log: Logger) {
    this.#connections = connections;
    this.#watch = watch;
    this.#log = log;
  }

  /** Tables that an earlier process has left for the address are kept from now on. Resolves to the address's tables. Throws `ADDRESS_FAILED`. */
  change(change: Change): Promise<TablesOfAddress> {
    return this.#changes.ask(change);
  }

  of(address: string): TablesOfAddress {
    return this.#byAddress.get(address) ?? {};
  }

  /** Leaves the lasting copies in the kernel. */
  async close(): Promise<void> {
    await this.#changes.idle();
    await this.#inTurn(async () => this.#keep([]));
  }

  async #change(changes: readonly Change[]): Promise<void> {
    await this.#adopt(changes.map(({ address }) => address).filter((one) => !this.#byAddress.has(one)));
    const { tables, forwarded, rules } = planChanges(this.#tables, changes);
    // A silent host gets no new connections, so both halves of forwarding can be one transaction.
    const own = forwarded.length === 0 ? () => [] : await this.#connections(forwarded);
    const lasting = rules("lasting", own);
    if (lasting === "") return;
    const doing = `change the rules of ${nameSome(changes.map(({ address }) => address))}`;
    await changeRules(doing, lasting).catch(async (error: unknown) => {
      // The firewall may have been reloaded a moment ago.
      if (!(await this.#restore())) throw error;
      await changeRules(doing, lasting);
    });
    this.#keep(tables);
    await this.#changeOwned(rules("owned", own));
  }

  async #adopt(addresses: readonly string[]): Promise<void> {
    if (addresses.length === 0) return;
    const others = await readTables(new Set(this.#tables.map(({ name }) => name)));
    const index = indexOf(others);
    // With a table come all its addresses, and with these their other tables.
    const connected = new Set(addresses.flatMap((address) => Object.values(index.get(address) ?? {})));
    for (const table of connected)
      for (const address of table.addresses)
        for (const other of Object.values(index.get(address) ?? {})) connected.add(other);
    const found = others.filter((table) => connected.has(table));
    if (found.length === 0) return;
    this.#keep([...this.#tables, ...found]);
    const working = found.filter((table) => !hasExpired(table));
    await rebuild(working, "owned", this.#connections, (rules) => this.#changeOwned(rules));
  }

  #keep(tables: readonly Table[]): void {
    this.#tables = tables;
    this.#byAddress = indexOf(tables);
    if (tables.length === 0 || this.#endWatch !== undefined) return;
    this.#endWatch = this.#watch(() => this.#checkSoon());
    // A table may have been deleted before the watch began.
    this.#checkSoon();
  }

  /** After a failure all owned copies go, because one that cannot be changed would keep its addresses silent. */
  async #changeOwned(rules: string): Promise<void> {
    // Without tables the session ends, and its copies with it.
    if (rules === "" || this.#tables.length === 0) return;
    const session = (this.#session ??= new NftSession());
    if (session === "failed" || (await session.change(rules))) return;
    this.#session = "failed";
    await session.close();
    reportTo(this.#log)("address.rules-unprotected", {
      why: "nft cannot own tables, so a reload of the firewall during this move may drop connections; it needs Linux 5.12 and nftables 0.9.9",
    });
  }

  #checkSoon(): void {
    if (this.#isCheckDue) return;
    this.#isCheckDue = true;
    this.#inTurn(async () => {
      this.#isCheckDue = false;
      await this.#restore();
    }).catch((error: unknown) => {
      reportTo(this.#log)("address.rules-lost", {
        error: errorText(error),
      });
    });
  }

  /** Resolves to whether a table was missing. */
  async #restore(): Promise<boolean> {
    if (this.#tables.length === 0) return false;
    const present = new Set(parseTableNames(await listRules("tables")));
    const missing = this.#tables.filter((table) => !present.has(table.name) && !hasExpired(table));
    if (missing.length === 0) return false;
    const addresses = nameSome([...indexOf(missing).keys()]);
    await rebuild(missing, "lasting", this.#connections, (rules) =>
      changeRules(`restore the rules of ${addresses}`, rules),
    );
    reportTo(this.#log)("address.rules-restored", {
      addresses,
      why: "another program has deleted them during a switchover, as a reload of the firewall does",
    });
    return true;
  }

  #inTurn(change: () => Promise<void>): Promise<void> {
    const result = this.#last.then(change).finally(() => this.#endIfUnused());
    this.#last = result.catch(() => undefined);
    return result;
  }

  async #endIfUnused(): Promise<void> {
    if (this.#tables.length > 0) return;
    const session = this.#session;
    this.#endWatch?.();
    this.#endWatch = undefined;
    this.#session = undefined;
    if (session !== "failed") await session?.close();
  }
}

interface Plan {
  /** All tables after the changes. */
  readonly tables: readonly Table[];
  /** The addresses whose forwarding begins. */
  readonly forwarded: readonly string[];
  rules(copy: Copy, own: Own): string;
}

/** Addresses leave their tables, and those that get the same job get a new table together. Tables that have expired go too. */
export function planChanges(before: readonly Table[], changes: readonly Change[]): Plan {
  const wanted = { silence: new Map<string, Job | "none">(), forwarding: new Map<string, Job | "none">() };
  for (const { address, silence, forwarding } of changes) {
    if (silence !== undefined) wanted.silence.set(address, silence);
    if (forwarding !== undefined) wanted.forwarding.set(address, forwarding);
  }
  const kept: Table[] = [];
  const shrinking: ((copy: Copy) => string)[] = [];
  for (const table of before) {
    const parts = Map.groupBy(table.addresses, (address) => wanted[table.job.purpose].has(address));
    const [leaving, rest] = [parts.get(true), { ...table, addresses: parts.get(false) ?? [] }];
    if (rest.addresses.length === 0 || hasExpired(table, leaving === undefined ? 0 : EXPIRY_SLACK_MS)) {
      shrinking.push((copy) => deleteRules(table, copy));
      continue;
    }
    kept.push(rest);
    if (leaving === undefined) continue;
    shrinking.push((copy) =>
      isSilence(rest) ? silenceRules(rest, copy) : endForwardingRules(rest, leaving, copy),
    );
  }
  const made = newTables([...wanted.silence, ...wanted.forwarding]);
  const forwarding = made.filter(isForwarding);
  return {
    tables: [...kept, ...made],
    forwarded: forwarding.flatMap(({ addresses }) => addresses),
    rules: (copy, own) =>
      [
        ...shrinking.map((rules) => rules(copy)),
        ...made.filter(isSilence).map((table) => silenceRules(table, copy)),
        ...forwarding.map((table) => trackingRules(table, copy) + forwardingRules(table, own, copy)),
      ].join(""),
  };
}

function newTables(wanted: readonly (readonly [address: string, job: Job | "none"])[]): readonly Table[] {
  const alike = Map.groupBy(
    wanted,
    ([address, job]) => `${familyOf(address)} ${zoneOf(address)} ${JSON.stringify(job)}`,
  );
  return [...alike.values()].flatMap((entries) => {
    const job = entries[0]?.[1] ?? "none";
    return job === "none"
      ? []
      : [
          newTable(
            job,
            entries.map(([address]) => address),
          ),
        ];
  });
}

function hasExpired(table: Table, slackMs = 0): boolean {
  return isForwarding(table) && remainingMs(table) <= slackMs;
}

export function indexOf(tables: readonly Table[]): ReadonlyMap<string, TablesOfAddress> {
  const index = new Map<string, TablesOfAddress>();
  for (const table of tables) {
    for (const address of table.addresses) {
      const entry = index.get(address) ?? {};
      if (isSilence(table)) entry.silence = table;
      else if (isForwarding(table)) entry.forwarding = table;
      index.set(address, entry);
    }
  }
  return index;
}

/** Makes tables on a host that may be serving. It notes new connections before it lists the open ones, so that none of its own is forwarded. */
async function rebuild(
  tables: readonly Table[],
  copy: Copy,
  connections: ListConnections,
  change: (rules: string) => Promise<void>,
): Promise<void> {
  const forwarding = tables.filter(isForwarding);
  const silences = tables.filter(isSilence).map((table) => silenceRules(table, copy));
  await change([...silences, ...forwarding.map((table) => trackingRules(table, copy))].join(""));
  if (forwarding.length === 0) return;
  const own = await connections(forwarding.flatMap(({ addresses }) => addresses));
  await change(forwarding.map((table) => forwardingRules(table, own, copy)).join(""));
}

/** The lasting tables in the kernel, but for those named in `except`. */
export async function readTables(except: ReadonlySet<string> = new Set()): Promise<readonly Table[]> {
  const tables: Table[] = [];
  for (const name of parseTableNames(await listRules("tables"))) {
    if (except.has(name)) continue;
    const words = name.split(" ");
    // Not the whole of a forwarding table, whose set of connections can be large.
    const text = name.startsWith("netdev")
      ? (await listRules("set", ...words, "open")) + (await listRules("chain", ...words, "send"))
      : await listRules("table", ...words);
    if (text !== "") tables.push(parseTable(name, text));
  }
  return tables;
}

/** Removes the rules that a daemon which has ended has left for these addresses. */
export async function forgetRules(places: readonly GuardedAddress[]): Promise<void> {
  const addresses = places.map(scopedAddress);
  const changes = addresses.map((address): Change => ({ address, silence: "none", forwarding: "none" }));
  const rules = planChanges(await readTables(), changes).rules("lasting", () => []);
  if (rules !== "") await changeRules(`remove the rules of ${nameSome(addresses, ", ")}`, rules);
}
