// Whether a host answers for an address that it has. In a switchover one of two hosts is silent: it has the address in a table of nftables, which is
// there before the address and after it.
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { createInterface } from "node:readline";
import { hostEnvironment } from "./requirements.js";

const RESTART_MS = 200;

export class Silence {
  /** According to `nft monitor`, whose lines can arrive later than the address. */
  isSilent = false;
  private monitor: ChildProcess | undefined;
  private restart: NodeJS.Timeout | undefined;

  /** `enter` returns the command line that runs a program on the host. */
  constructor(
    private readonly address: string,
    private readonly enter: (argv: readonly string[]) => readonly string[] = (argv) => argv,
  ) {
    this.watch();
  }

  /** Asks the kernel, which blocks for some milliseconds. */
  isSilentNow(): boolean {
    const [program = "nft", ...args] = this.enter(["nft", "list", "ruleset", "arp"]);
    const { stdout } = spawnSync(program, args, { env: hostEnvironment(), encoding: "utf8" });
    // Addresses that move together share one set.
    return [...(stdout ?? "").matchAll(/set silent \{[^}]*\}/gu)].some(([set]) =>
      set.split(/[\s,]/u).includes(this.address),
    );
  }

  close(): void {
    clearTimeout(this.restart);
    this.monitor?.removeAllListeners("exit").kill();
  }

  private watch(): void {
    const [program = "nft", ...args] = this.enter(["nft", "monitor"]);
    const monitor = spawn(program, args, { stdio: ["ignore", "pipe", "ignore"], env: hostEnvironment() });
    this.monitor = monitor;
    // A reset of the machine kills all its processes.
    monitor.on("exit", (_, signal) => {
      if (signal !== "SIGKILL") return;
      this.isSilent = false;
      this.restart = setTimeout(() => this.watch(), RESTART_MS);
    });
    // Without nftables no address can be silent.
    monitor.on("error", () => undefined);
    const tables = new Set<string>();
    createInterface({ input: monitor.stdout }).on("line", (line) => {
      const [, verb, kind, table, rest = ""] =
        /^(add|delete) (table|element) arp (systole_[0-9a-f_]+)(?: (.*))?$/u.exec(line) ?? [];
      // A table may be replaced within a transaction, which ends with this line.
      if (line.startsWith("# new generation")) this.isSilent = tables.size > 0;
      if (table === undefined) return;
      if (verb === "delete" && kind === "table") tables.delete(table);
      else if (verb === "add" && rest === `silent { ${this.address} }`) tables.add(table);
    });
  }
}
