// Whether a host answers for an address that it has. In a planned move one of two hosts is silent: it has the address in a table of nftables, which is
// there before the address and after it.
import type { ChildProcess, StdioOptions } from "node:child_process";
import { createInterface } from "node:readline";

const RESTART_MS = 200;

export class Silence {
  isSilent = false;
  private monitor: ChildProcess | undefined;
  private restart: NodeJS.Timeout | undefined;

  /** `spawn` starts a program on the host. */
  constructor(
    private readonly address: string,
    private readonly spawn: (argv: readonly string[], stdio: StdioOptions) => ChildProcess,
  ) {
    this.watch();
  }

  close(): void {
    clearTimeout(this.restart);
    this.monitor?.removeAllListeners("exit").kill();
  }

  private watch(): void {
    const { address } = this;
    this.monitor = this.spawn(["nft", "monitor"], ["ignore", "pipe", "ignore"]);
    // A reset of the machine kills all its processes.
    this.monitor.on("exit", (_, signal) => {
      if (signal !== "SIGKILL") return;
      this.isSilent = false;
      this.restart = setTimeout(() => this.watch(), RESTART_MS);
    });
    // Without nftables no address can be silent.
    this.monitor.on("error", () => undefined);
    if (this.monitor.stdout === null) return;
    const hex = address.split(".").map((byte) => Number(byte).toString(16).padStart(2, "0"));
    const tables = new Set<string>();
    createInterface({ input: this.monitor.stdout }).on("line", (line) => {
      const [, verb, kind, table, rest = ""] =
        /^(add|delete) (table|element) arp (systole_[0-9a-f_]+)(?: (.*))?$/u.exec(line) ?? [];
      // A table may be replaced within a transaction, which ends with this line.
      if (line.startsWith("# new generation")) this.isSilent = tables.size > 0;
      if (table === undefined) return;
      if (verb === "delete" && kind === "table") tables.delete(table);
      // Version 1.0.0 has the address only in the table's name.
      else if (verb === "add" && (table === `systole_${hex.join("")}` || rest === `silent { ${address} }`))
        tables.add(table);
    });
  }
}
