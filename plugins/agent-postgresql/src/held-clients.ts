// While a primary shuts down, the VIPs still lead to it. A client that is refused then may back off for long: PgBouncer does for 15 s. So new
// connections get no answer, and the client's kernel tries again, by which time the VIP leads to the next primary.
import { isIP } from "node:net";
import type { Installation } from "./installation.js";

/** @limit Databases: Time for which new connections wait while a primary shuts down. They are refused. */
const HOLD_MS = 30_000;

export class HeldClients {
  private table: string | undefined;

  constructor(private readonly here: Installation) {}

  /** Without nftables, clients are refused. */
  async hold(port: number, signal: AbortSignal): Promise<void> {
    const table = (this.table = `inet systole_held_${port}`);
    const isNew = `tcp dport ${port} tcp flags & (syn | ack) == syn`;
    const addresses = this.here.network.known?.virtual.filter((one) => isIP(one) !== 0) ?? [];
    const rules = [
      `table ${table}; delete table ${table}; table ${table}`,
      ...[4, 6].map((ip) => `add set ${table} v${ip} { type ipv${ip}_addr; timeout ${HOLD_MS}ms; }`),
      `add chain ${table} held { type filter hook input priority raw; ip daddr @v4 ${isNew} drop; ip6 daddr @v6 ${isNew} drop; }`,
      ...addresses.map((address) => `add element ${table} v${isIP(address)} { ${address} }`),
    ];
    await this.here.account.nft(rules.join("\n"), signal);
  }

  async release(signal: AbortSignal): Promise<void> {
    if (this.table !== undefined) await this.here.account.nft(`delete table ${this.table}`, signal);
    this.table = undefined;
  }
}
