// Plays the watchdog of a lab host. The daemon takes a named pipe for a device, and its reader cuts the host's power instead of resetting this machine.
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readSync } from "node:fs";
import type { LabNode } from "./lab-node.js";
import { monotonicMs } from "./wait.js";

/** The path for `watchdog:` in the configuration. */
export const STAND_IN = "/var/log/watchdog";
const LOOK_MS = 20;

export class WatchdogStandIn {
  /** How each reset came about. */
  readonly resets: ("starved" | "asked")[] = [];
  private fedAtMs: number | undefined;
  private readonly descriptor: number;
  private readonly timer: NodeJS.Timeout;

  /** `timeoutMs` must be the configured one. */
  constructor(
    node: Pick<LabNode, "outside">,
    private readonly timeoutMs: number,
    private readonly cutPower: () => Promise<void>,
  ) {
    execFileSync("mkfifo", [node.outside(STAND_IN)]);
    this.descriptor = openSync(node.outside(STAND_IN), constants.O_RDWR | constants.O_NONBLOCK);
    this.timer = setInterval(() => this.look(), LOOK_MS);
  }

  get isArmed(): boolean {
    return this.fedAtMs !== undefined;
  }

  close(): void {
    clearInterval(this.timer);
    closeSync(this.descriptor);
  }

  private look(): void {
    const written = this.read();
    if (/[bo]/.test(written)) return void this.reset("asked");
    if (written !== "") this.fedAtMs = written.endsWith("V") ? undefined : monotonicMs();
    if (monotonicMs() > (this.fedAtMs ?? Infinity) + this.timeoutMs) void this.reset("starved");
  }

  private read(): string {
    const bytes = Buffer.alloc(4096);
    try {
      return bytes.toString("latin1", 0, readSync(this.descriptor, bytes));
    } catch {
      return ""; // The pipe is empty.
    }
  }

  private async reset(how: "starved" | "asked"): Promise<void> {
    this.resets.push(how);
    this.fedAtMs = undefined;
    await this.cutPower();
    this.read();
    this.fedAtMs = undefined;
  }
}
