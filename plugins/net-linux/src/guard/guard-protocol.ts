// The protocol between the daemon and its address guard: messages (lines of JSON in a pipe), limits, and the rule for when the guard removes
// addresses. Only `monotonicMs` reads a clock.
import type { GuardedAddress } from "@systole/sdk";
import { placeKey } from "../ip-address.js";

/** Limits of the guard, and of the daemon as its parent process. */
export const GUARD_LIMITS = {
  /**
   * A guard that ends unexpectedly is restarted after `restartMs`. After `restarts` restarts within `restartWindowMs`, it is restarted only every
   * `slowRestartMs`.
   */
  restartMs: 200,
  restarts: 5,
  restartWindowMs: 60_000,
  slowRestartMs: 60_000,
  /** A guard that has answered none of this many signs of life, for at least `unansweredMs`, is killed and restarted. */
  unanswered: 5,
  unansweredMs: 5000,
  /** Instead of `unansweredMs` while it starts, because it has no real-time priority yet. */
  startMs: 30_000,
  /** The most bytes of orders that the guard has not read yet. With more, it is killed and restarted. */
  backlogBytes: 4 * 1024 * 1024,
  /** How long the guard may take to end when it is no longer needed. After that it is killed. */
  endMs: 2000,
  /** How often the removal of an address is tried if the kernel refuses it, and the pause between attempts. */
  removals: 100,
  removalPauseMs: 100,
  /** How long the guard of an earlier daemon stays beside the new one, which needs some time to hold its addresses. */
  reliefMs: 10_000,
  /** The longest line that the guard reads. The start of a longer one is dropped. */
  lineBytes: 262_144,
} as const;

/** Messages from the daemon to the guard. Times are those of the kernel's monotonic clock, which all processes of a machine share. */
export type GuardOrder =
  | { readonly kind: "hold" | "let-go"; readonly address: GuardedAddress }
  | { readonly kind: "units"; readonly names: readonly string[] }
  | { readonly kind: "beat"; readonly atMs: number }
  /** When the daemon ends, its addresses stay for another one until the silence is too long. */
  | { readonly kind: "successor"; readonly mayCome: boolean };

/** The sign of life of a new daemon for the guard of an earlier one. */
export const RELIEF_SIGNAL = "SIGUSR2";
/** The name of the guard process, as `ps` shows it. */
export const GUARD_TITLE = "systole-guard";

/** Messages from the guard to the daemon. */
export type GuardReport =
  | { readonly kind: "ready"; readonly priority: string }
  /** The guard has read all orders so far. */
  | { readonly kind: "read" }
  | {
      readonly kind: "removed";
      readonly addresses: readonly string[];
      readonly silentMs: number;
      /** Why addresses could not be removed. Empty if all were. */
      readonly failures: readonly string[];
    };

export function orderLine(order: GuardOrder): string {
  return `${JSON.stringify(order)}\n`;
}

export function reportLine(report: GuardReport): string {
  return `${JSON.stringify(report)}\n`;
}

/** Returns undefined for a line that is not an order; the reader ignores it. Daemon and guard always have the same version. */
export function parseOrder(line: string): GuardOrder | undefined {
  const order = fieldsIn(line);
  const { kind, address, atMs, mayCome, names } = order;
  if (kind === "units") return isTexts(names) ? (order as unknown as GuardOrder) : undefined;
  if (kind === "beat") return Number.isFinite(atMs) ? (order as unknown as GuardOrder) : undefined;
  if (kind === "successor")
    return typeof mayCome === "boolean" ? (order as unknown as GuardOrder) : undefined;
  const isKnown = kind === "hold" || kind === "let-go";
  return isKnown && isGuarded(address) ? (order as unknown as GuardOrder) : undefined;
}

/** Returns undefined for a line that is not a report; the reader ignores it. */
export function parseReport(line: string): GuardReport | undefined {
  const report = fieldsIn(line);
  const { kind, priority, addresses, failures, silentMs } = report;
  const isReport =
    kind === "read" ||
    (kind === "ready" && typeof priority === "string") ||
    (kind === "removed" && isTexts(addresses) && isTexts(failures) && Number.isFinite(silentMs));
  return isReport ? (report as unknown as GuardReport) : undefined;
}

function fieldsIn(line: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(line);
    return typeof value === "object" && value !== null ? (value as Readonly<Record<string, unknown>>) : {};
  } catch {
    return {};
  }
}

function isGuarded(value: unknown): value is GuardedAddress {
  if (typeof value !== "object" || value === null) return false;
  const { address, prefixLength, interface: name } = value as Partial<Record<keyof GuardedAddress, unknown>>;
  return typeof address === "string" && Number.isInteger(prefixLength) && typeof name === "string";
}

function isTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((one) => typeof one === "string");
}

/** Assembles lines from the pieces that a pipe delivers. */
export class LineBuffer {
  private rest = "";

  take(piece: string): readonly string[] {
    const lines = `${this.rest}${piece}`.split("\n");
    this.rest = (lines.pop() ?? "").slice(-GUARD_LIMITS.lineBytes);
    return lines;
  }
}

type Judgement =
  /** There is nothing to do before `untilMs`, unless an order arrives. */
  | { readonly kind: "rest"; readonly untilMs: number }
  | { readonly kind: "remove"; readonly silentMs: number; readonly silence: number };

/** Decides when the guard removes addresses, and which. Times are arguments, in ms of the kernel's monotonic clock. */
export class GuardDuty {
  private readonly addresses = new Map<string, GuardedAddress>();
  private lastBeatMs = Number.NEGATIVE_INFINITY;
  /** Grows with each sign of life and each added address. Identifies a period of silence. */
  private silence = 0;
  /** The silence in which the addresses were removed last. This is done once for each silence: an address that is added by hand afterwards stays. */
  private handledSilence: number | undefined;

  /** See the order `successor`. */
  expectsSuccessor = false;
  /** Units of systemd that must not run without a running daemon. */
  units: readonly string[] = [];

  constructor(private readonly afterMs: number) {}

  /** Addresses that this host must not have without a running daemon. */
  get held(): readonly GuardedAddress[] {
    return [...this.addresses.values()];
  }

  hear(order: GuardOrder, nowMs: number): void {
    switch (order.kind) {
      case "beat":
        if (order.atMs <= this.lastBeatMs) return;
        this.lastBeatMs = order.atMs;
        this.silence += 1;
        return;
      case "hold":
        // The first order counts as a sign of life, because the daemon has just decided to serve.
        if (this.lastBeatMs === Number.NEGATIVE_INFINITY) this.lastBeatMs = nowMs;
        this.addresses.set(placeKey(order.address), order.address);
        this.silence += 1;
        return;
      case "units":
        if (this.lastBeatMs === Number.NEGATIVE_INFINITY) this.lastBeatMs = nowMs;
        this.units = order.names;
        return;
      case "successor":
        this.expectsSuccessor = order.mayCome;
        return;
      case "let-go":
        this.addresses.delete(placeKey(order.address));
    }
  }

  /**
   * Returns what to do now. Call it after reading all waiting orders. Signs of life carry the time at which they were sent, so that a guard that was
   * itself delayed does not remove addresses by mistake.
   */
  judge(nowMs: number): Judgement {
    if (this.handledSilence === this.silence || this.addresses.size + this.units.length === 0)
      return { kind: "rest", untilMs: Number.POSITIVE_INFINITY };
    const silentMs = nowMs - this.lastBeatMs;
    return silentMs < this.afterMs
      ? { kind: "rest", untilMs: this.lastBeatMs + this.afterMs }
      : { kind: "remove", silentMs, silence: this.silence };
  }

  /** Call it when the removal that `judge` requested has succeeded or has finally failed. */
  settle(silence: number): void {
    this.handledSilence = silence;
  }
}

/** The kernel's monotonic clock. It is the same for all processes of a machine, unlike `performance.now()`. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
