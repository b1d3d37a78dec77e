// Keeps the nftables tables of planned moves in the kernel, also through a reload of the firewall. Each table has two copies with the same rules:
//
// | copy    | survives                   | goes with       | is then made again           |
// |---------|----------------------------|-----------------|------------------------------|
// | lasting | the end of this process    | `flush ruleset` | at once, by the watch        |
// | owned   | `flush ruleset`            | this process    | by the next daemon (`adopt`) |
//
// Either copy alone does the job, so no packet meets a host without rules. Where the kernel or `nft` knows no owned tables, there are none for the
// milliseconds that the restoration takes.
import type { Logger } from "@systole/sdk";
import {
  type Copy,
  deleteRules,
  type Forwarding,
  forwardingRules,
  type Purpose,
  type Silence,
  silenceRules,
  tableName,
  trackingRules,
} from "./handover-rules.js";
import { formatIp, type IpAddress, parseIp } from "./ip-address.js";
import { changeRules, listRules, NftSession } from "./nft.js";
import type { Connection } from "./tcp-connections.js";

/** The tables that an address should have. */
interface Wanted {
  readonly ip: IpAddress;
  readonly silence?: Silence | undefined;
  readonly forwarding?: (Forwarding & { readonly sinceMs: number }) | undefined;
}

type Rules = (copy: Copy) => string;
type ListConnections = (ip: IpAddress) => Promise<readonly Connection[]>;

export class HandoverTables {
  readonly #watch: (listener: () => void) => () => void;
  readonly #connections: ListConnections;
  readonly #log: Logger;
  /** By address. The watch and the session run only while it is not empty. */
  readonly #wanted = new Map<string, Wanted>();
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

  silence(ip: IpAddress, silence: Silence): Promise<void> {
    return this.#inTurn(() =>
      this.#change("silence", { ip, silence }, (copy) => silenceRules(ip, silence, copy)),
    );
  }

  /** Without `forwarding`, that of an earlier move goes on. */
  answer(ip: IpAddress, forwarding?: Forwarding): Promise<void> {
    return this.#inTurn(async () => {
      const unsilence: Rules = (copy) => deleteRules(ip, "silence", copy);
      if (forwarding === undefined)
        return await this.#change("answer for", { ip, silence: undefined }, unsilence);
      // A silent host gets no new connections, so both halves can be one transaction.
      const own = await this.#connections(ip);
      await this.#change(
        "answer for",
        { ip, silence: undefined, forwarding: { ...forwarding, sinceMs: performance.now() } },
        (copy) =>
          unsilence(copy) + trackingRules(ip, forwarding, copy) + forwardingRules(ip, forwarding, own, copy),
      );
    });
  }

  forget(ip: IpAddress): Promise<void> {
    const none = { ip, silence: undefined, forwarding: undefined };
    return this.#inTurn(() => this.#change("remove the rules of", none, (copy) => noRules(ip, copy)));
  }

  /** Keeps tables that an earlier process has made. */
  adopt(ip: IpAddress, silence?: Silence, forwarding?: Forwarding): Promise<void> {
    return this.#inTurn(async () => {
      const wanted = { ip, silence, forwarding: forwarding && { ...forwarding, sinceMs: performance.now() } };
      this.#want(wanted);
      await rebuild([wanted], "owned", this.#connections, (rules) => this.#changeOwned(rules));
    });
  }

  /** Leaves the lasting copies in the kernel. */
  close(): Promise<void> {
    return this.#inTurn(async () => this.#wanted.clear());
  }

  /** `change` has the fields that change. Throws `ADDRESS_FAILED`. */
  async #change(doing: string, change: Wanted, rules: Rules): Promise<void> {
    const address = formatIp(change.ip.bytes);
    await changeRules(`${doing} ${address}`, rules("lasting"));
    const hadTables = this.#wanted.has(address);
    this.#want({ ...this.#wanted.get(address), ...change });
    if (hadTables || this.#wanted.has(address)) await this.#changeOwned(rules("owned"));
  }

  #want(wanted: Wanted): void {
    const address = formatIp(wanted.ip.bytes);
    if (wanted.silence === undefined && wanted.forwarding === undefined)
      return void this.#wanted.delete(address);
    this.#wanted.set(address, wanted);
    if (this.#endWatch !== undefined) return;
    this.#endWatch = this.#watch(() => this.#checkSoon());
    // A table may have been deleted before the watch began.
    this.#checkSoon();
  }

  /** After a failure all owned copies go, because one that cannot be changed would keep its address silent. */
  async #changeOwned(rules: string): Promise<void> {
    const session = (this.#session ??= new NftSession());
    if (session === "failed" || (await session.change(rules))) return;
    this.#session = "failed";
    await session.close();
    this.#log.warn("address.rules-unprotected", {
      why: "nft cannot own tables, so a reload of the firewall during this move may cut connections; it needs Linux 5.12 and nftables 0.9.9",
    });
  }

  #checkSoon(): void {
    if (this.#isCheckDue) return;
    this.#isCheckDue = true;
    this.#inTurn(() => this.#restore()).catch((error: unknown) => {
      this.#log.error("address.rules-lost", {
        error: error instanceof Error ? error.message : String(error),
      });
    });
  }

  async #restore(): Promise<void> {
    this.#isCheckDue = false;
    if (this.#wanted.size === 0) return;
    const present = new Set((await listRules("tables")).split("\n"));
    const isMissing = (ip: IpAddress, purpose: Purpose): boolean =>
      !present.has(`table ${tableName(ip, purpose)}`);
    const missing = [...this.#wanted.values()]
      .map(({ ip, silence, forwarding }) => ({
        ip,
        silence: isMissing(ip, "silence") ? silence : undefined,
        forwarding: isMissing(ip, "forwarding") ? forwarding : undefined,
      }))
      .filter(({ silence, forwarding }) => silence !== undefined || forwarding !== undefined);
    if (missing.length === 0) return;
    const addresses = missing.map(({ ip }) => formatIp(ip.bytes)).join(" ");
    await rebuild(missing, "lasting", this.#connections, (rules) =>
      changeRules(`restore the rules of ${addresses}`, rules),
    );
    this.#log.warn("address.rules-restored", {
      addresses,
      why: "another program has deleted them during a planned move, as a reload of the firewall does",
    });
  }

  #inTurn(change: () => Promise<void>): Promise<void> {
    const result = this.#last.then(change).finally(() => this.#endIfUnused());
    this.#last = result.catch(() => undefined);
    return result;
  }

  async #endIfUnused(): Promise<void> {
    if (this.#wanted.size > 0) return;
    const session = this.#session;
    this.#endWatch?.();
    this.#endWatch = undefined;
    this.#session = undefined;
    if (session !== "failed") await session?.close();
  }
}

/** Makes tables on a host that may be serving. It notes new connections before it lists the open ones, so that none of its own is forwarded. */
async function rebuild(
  all: readonly Wanted[],
  copy: Copy,
  connections: ListConnections,
  change: (rules: string) => Promise<void>,
): Promise<void> {
  const first = all.map(({ ip, silence, forwarding }) => {
    const silent = silence === undefined ? "" : silenceRules(ip, silence, copy);
    if (forwarding === undefined) return silent;
    const { former, sinceMs } = forwarding;
    const withinMs = former.withinMs - (performance.now() - sinceMs);
    return silent + trackingRules(ip, { ...forwarding, former: { ...former, withinMs } }, copy);
  });
  await change(first.join(""));
  let second = "";
  for (const { ip, forwarding } of all)
    if (forwarding !== undefined) second += forwardingRules(ip, forwarding, await connections(ip), copy);
  if (second !== "") await change(second);
}

function noRules(ip: IpAddress, copy: Copy): string {
  return deleteRules(ip, "silence", copy) + deleteRules(ip, "forwarding", copy);
}

/** Removes the rules that a daemon which has ended has left for these addresses. */
export async function forgetRules(addresses: readonly string[]): Promise<void> {
  const rules = addresses.flatMap((address) => parseIp(address) ?? []).map((ip) => noRules(ip, "lasting"));
  if (rules.length > 0) await changeRules(`remove the rules of ${addresses.join(", ")}`, rules.join(""));
}
