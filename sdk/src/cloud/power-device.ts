// A fence device for machines of a cloud provider. It reports success only when the provider shows that the machine is off.
import {
  type Clock,
  errorText,
  type FenceAction,
  type FenceDevice,
  type FenceResult,
  pause,
} from "@systole/core/ports";
import type { Machines } from "./machines.js";

/** `changing`: the machine is starting or stopping. */
export type Power = "on" | "off" | "changing";

/** Machines are named by the provider's ids. All methods reject when it refuses. */
export interface PowerSwitch {
  /**
   * Requests a state without waiting for it. `off` must end the machine at once, without a shutdown. Returns the state in the provider's answer, or
   * undefined if there is none.
   */
  setPower(machine: string, power: "on" | "off", signal: AbortSignal): Promise<Power | undefined>;
  /** Returns the state that the provider shows, which may be from before the last change. */
  getPower(machine: string, signal: AbortSignal): Promise<Power>;
  /** Rejects if `setPower` would. Changes nothing. */
  testPower(machine: string, signal: AbortSignal): Promise<void>;
  /** A text that changes with the credentials. A test with others no longer counts. */
  credentials?(): Promise<string>;
  /** Whether an error of the other methods says that there is no such machine. */
  isNotFound?(error: unknown): boolean;
}

export class PowerDevice implements FenceDevice {
  /** By node: until when it counts as on. */
  private readonly onUntilMs = new Map<string, number>();
  /** Those with which `onUntilMs` was found. */
  private credentials: string | undefined;
  /** The machines that the provider has shown. */
  private readonly seen = new Set<string>();

  constructor(
    private readonly machines: Machines,
    private readonly power: PowerSwitch,
    private readonly clock: Clock,
    /** Pause between two requests for the state of a machine. */
    private readonly lookEveryMs: number,
    /** `status` repeats the answer `on` for so long, or until the next action or other credentials. Every node asks about every peer each minute. */
    private readonly rememberMs: number = 0,
  ) {}

  async execute(action: FenceAction, node: string, signal: AbortSignal): Promise<FenceResult> {
    let machine: string | undefined;
    try {
      machine = await this.machines.idOf(node, signal);
      signal.throwIfAborted();
      await (action === "on" ? this.switchOn(machine, signal) : this.switchOff(machine, signal));
      // The fence has succeeded, whether the machine starts again or not.
      if (action === "reset") await this.power.setPower(machine, "on", signal).catch(() => undefined);
      return { ok: true };
    } catch (cause) {
      if (action !== "on" && machine !== undefined && (await this.isDeleted(machine, cause, signal)))
        return { ok: true };
      const kind = machine === undefined ? "unknown-node" : signal.aborted ? "timeout" : "error";
      return { ok: false, kind, reason: errorText(cause) };
    } finally {
      this.onUntilMs.delete(node);
    }
  }

  /** A machine that may not be switched counts as unknown, so that `problem` is asked. */
  async status(node: string, signal: AbortSignal): Promise<"on" | "off" | "unknown"> {
    const credentials = await this.power.credentials?.().catch(() => undefined);
    if (credentials !== this.credentials) this.onUntilMs.clear();
    this.credentials = credentials;
    if (this.clock.nowMs() < (this.onUntilMs.get(node) ?? -Infinity)) return "on";
    const power = await this.examine(node, signal).catch(() => undefined);
    if (power === "on" && credentials === this.credentials)
      this.onUntilMs.set(node, this.clock.nowMs() + this.rememberMs);
    return power === "on" || power === "off" ? power : "unknown";
  }

  problem(node: string, signal: AbortSignal): Promise<string | undefined> {
    return this.examine(node, signal).then(() => undefined, errorText);
  }

  async list(): Promise<readonly string[]> {
    return this.machines.nodes();
  }

  private async examine(node: string, signal: AbortSignal): Promise<Power> {
    const machine = await this.machines.idOf(node, signal);
    try {
      await this.power.testPower(machine, signal);
      const power = await this.power.getPower(machine, signal);
      this.seen.add(machine);
      return power;
    } catch (error) {
      if (await this.isDeleted(machine, error, signal)) return "off";
      throw error;
    }
  }

  /** A wrong id, and credentials of another account, give the same error. So the machine must have been there, and another one must still be. */
  private async isDeleted(machine: string, error: unknown, signal: AbortSignal): Promise<boolean> {
    if (this.power.isNotFound?.(error) !== true) return false;
    if (!this.seen.has(machine) && (await this.machines.wasShown?.(machine)) !== true) return false;
    const answers = await Promise.allSettled(
      this.machines.nodes().map(async (node) => {
        const id = await this.machines.idOf(node, signal);
        return this.power.getPower(id, signal).then(
          () => id,
          (cause: unknown) => (id !== machine || this.power.isNotFound?.(cause) ? [] : id),
        );
      }),
    );
    const present = answers.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
    return present.length > 0 && !present.includes(machine);
  }

  /**
   * Requests `off` again and again until the provider confirms it. Does not rely on the state shown before, because a machine that has just started
   * may still be shown as off.
   */
  private async switchOff(machine: string, signal: AbortSignal): Promise<void> {
    const { power } = this;
    while (
      ((await power.setPower(machine, "off", signal)) ?? (await power.getPower(machine, signal))) !== "off"
    )
      await this.rest(signal);
  }

  private async switchOn(machine: string, signal: AbortSignal): Promise<void> {
    const { power } = this;
    if ((await power.getPower(machine, signal)) !== "on") await power.setPower(machine, "on", signal);
    while ((await power.getPower(machine, signal)) !== "on") await this.rest(signal);
  }

  private async rest(signal: AbortSignal): Promise<void> {
    await pause(this.clock, this.lookEveryMs, signal);
    signal.throwIfAborted();
  }
}
