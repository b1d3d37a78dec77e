// While a primary shuts down, the VIPs still lead to it. A client that is refused then may back off for long: PgBouncer does for 15 s. So new
// connections get no answer, and the client's kernel tries again, by which time the VIP leads to the next primary.
import { isIP } from "node:net";
import type { Installation } from "./installation.js";

/** @limit Databases: Time for which new connections wait while a primary shuts down. They are refused. */
const HOLD_MS = 30_000;

export class HeldClients {
  private table: string | undefined;

  constructor(private readonly here: Installation) {}

  /** Never rejects: without nftables, clients are refused. */
  async hold(port: number, signal: AbortSignal): Promise<void> {
    const rules = (["ip", "ip6"] as const).flatMap((family, index) => {
      const version = [4, 6][index];
      const addresses = this.here.network.known?.virtual.filter((address) => isIP(address) === version) ?? [];
      if (addresses.length === 0) return [];
      const elements = addresses.map((address) => `${address} timeout ${HOLD_MS}ms`).join();
      return [
        `set v${version} { type ipv${version}_addr; flags timeout; elements = { ${elements} }; }`,
        `chain v${version} { type filter hook input priority raw; ${family} daddr @v${version} tcp dport ${port} tcp flags & (syn | ack) == syn drop; }`,
      ];
    });
    if (rules.length === 0) return;
    this.table = `table inet systole_held_${port}`;
    await this.nft(`${this.table}\ndelete ${this.table}\n${this.table} {\n${rules.join("\n")}\n}`, signal);
  }

  /** Never rejects. */
  async release(signal: AbortSignal): Promise<void> {
    if (this.table !== undefined) await this.nft(`delete ${this.table}`, signal);
    this.table = undefined;
  }

  private async nft(rules: string, signal: AbortSignal): Promise<void> {
    await this.here.account.nft(`${rules}\n`, signal).catch(() => undefined);
  }
}
