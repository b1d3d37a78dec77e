// The guard: a separate process that removes the cluster's addresses, and ends its exclusive units, when the daemon ends or stops responding. Started
// as `node guard-program.js AFTER_MS`; reads the daemon's orders from standard input.
import { writeFileSync, writeSync } from "node:fs";
import { setPriority } from "node:os";
import type { GuardedAddress, NetworkAddresses } from "@systole/sdk";
import { SystoleError } from "@systole/sdk/errors";
import { AddressTable } from "../address-table.js";
import { nameSome } from "../batches.js";
import { placeKey } from "../ip-address.js";
import { Rtnetlink } from "../rtnetlink.js";
import { type Libc, loadLibc } from "../libc.js";
import { endUnits } from "./end-units.js";
import {
  GUARD_LIMITS,
  GUARD_TITLE,
  GuardDuty,
  type GuardReport,
  LineBuffer,
  monotonicMs,
  parseOrder,
  RELIEF_SIGNAL,
  reportLine,
} from "./guard-protocol.js";

/** A low real-time priority: above all ordinary processes, but below the kernel's own threads. */
const REAL_TIME_PRIORITY = 5;
const LOWEST_NICE = -20;
/** With this value the kernel never kills the guard to free memory. The guard needs little memory, and is needed most when memory is short. */
const NEVER_ENDED_FOR_MEMORY = "-1000";

/**
 * Raises this process's priority as far as permitted, so that a busy machine does not delay the guard. Returns `real-time`, `nice -20` or `ordinary`.
 */
function becomeUrgent(libc: Libc): string {
  try {
    writeFileSync("/proc/self/oom_score_adj", NEVER_ENDED_FOR_MEMORY);
  } catch {
    // Not permitted: the kernel may kill the guard when memory is short.
  }
  if (libc.becomeRealTime(REAL_TIME_PRIORITY) >= 0) return "real-time";
  try {
    setPriority(LOWEST_NICE);
    return `nice ${LOWEST_NICE}`;
  } catch {
    return "ordinary";
  }
}

const STDOUT = 1;
const STDERR = 2;
/** Signals that the guard ignores: they may reach it when the daemon's service is stopped, and the guard must remove the addresses first. */
const IGNORED_SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP", "SIGPIPE"] as const;

type Addresses = Pick<NetworkAddresses, "add" | "list" | "remove">;
const SECOND_MS = 1000;

class Guard {
  readonly #duty: GuardDuty;
  readonly #network: Addresses;
  readonly #lines = new LineBuffer();
  #timer: NodeJS.Timeout | undefined;
  #removing: Promise<void> | undefined;
  #endingUnits: Promise<void> | undefined;
  #failedRounds = 0;
  #orphaned = false;
  /** When a new daemon has first said that it is there. */
  #relievedMs: number | undefined;

  constructor(afterMs: number, network: Addresses) {
    this.#duty = new GuardDuty(afterMs);
    this.#network = network;
  }

  start(): void {
    process.stdin.setEncoding("utf8");
    process.stdin.on("data", (piece: string) => this.#heard(piece));
    // When the daemon ends, these events arrive in any order.
    for (const event of ["end", "close", "error"]) process.stdin.on(event, () => this.#daemonEnded());
  }

  #heard(piece: string): void {
    for (const line of this.#lines.take(piece)) {
      const order = parseOrder(line);
      if (order !== undefined) this.#duty.hear(order, monotonicMs());
    }
    sendReport({ kind: "read" });
    this.#look();
  }

  /** Sets one timer for the moment when the silence becomes too long. Signs of life do not restart it; the silence is checked again when it fires. */
  #look(): void {
    if (this.#timer !== undefined || this.#removing !== undefined || this.#orphaned) return;
    const judgement = this.#duty.judge(monotonicMs());
    if (judgement.kind === "rest") {
      if (Number.isFinite(judgement.untilMs)) this.#lookAt(judgement.untilMs);
      return;
    }
    this.#remove(judgement.silentMs, judgement.silence);
  }

  #lookAt(atMs: number): void {
    this.#timer = setTimeout(
      () => {
        // Read the pipe before judging: a sign of life may be waiting in it.
        setImmediate(() => {
          this.#timer = undefined;
          this.#look();
        });
      },
      Math.max(1, Math.ceil(atMs - monotonicMs())),
    );
  }

  #remove(silentMs: number, silence: number): void {
    if (this.#failedRounds === 0) this.#endingUnits = this.#endUnits(0);
    const due = this.#duty.held.filter((one) => one.silent !== true);
    if (due.length === 0) return this.#duty.settle(silence);
    const addresses = [nameSome(due.map(({ address }) => address))];
    this.#removing = this.#removeAll(due).then((failures) => {
      this.#removing = undefined;
      this.#failedRounds = failures.length === 0 ? 0 : this.#failedRounds + 1;
      const again = failures.length > 0 && this.#failedRounds < GUARD_LIMITS.removals;
      // The daemon may respond again before the next attempt. Nothing more is removed then.
      if (again) return this.#lookAt(monotonicMs() + GUARD_LIMITS.removalPauseMs);
      this.#duty.settle(silence);
      sendReport({ kind: "removed", addresses, silentMs: Math.round(silentMs), failures });
      return this.#look();
    });
  }

  async #endUnits(graceMs: number): Promise<void> {
    const { units } = this.#duty;
    if (units.length > 0) sendError(`the daemon does not work, so the guard stops ${nameSome(units, ", ")}`);
    await endUnits(units, graceMs).catch((error: unknown) => sendError(String(error)));
  }

  /** Returns the reasons of failures as one text, if there are any. The latest address goes first, which is least work for the kernel. */
  async #removeAll(addresses: readonly GuardedAddress[]): Promise<readonly string[]> {
    const results = await Promise.allSettled(addresses.toReversed().map((one) => this.#network.remove(one)));
    const failures = results.flatMap((one) =>
      one.status === "rejected" && !isInterfaceMissing(one.reason) ? [String(one.reason)] : [],
    );
    return failures.length === 0 ? [] : [nameSome(failures, "; ")];
  }

  #daemonEnded(): void {
    if (this.#orphaned) return;
    this.#orphaned = true;
    const { held, units } = this.#duty;
    if (held.length + units.length === 0) process.exit(0);
    if (!this.#duty.expectsSuccessor) return void this.#endFor(held);
    void this.#extendLeases(held).catch((error: unknown) => sendError(String(error)));
    this.#await(held);
  }

  /** Nobody renews the leases now. They must not end before this guard acts, and soon after that if it cannot. */
  async #extendLeases(held: readonly GuardedAddress[]): Promise<void> {
    const judgement = this.#duty.judge(monotonicMs());
    if (judgement.kind !== "rest" || !Number.isFinite(judgement.untilMs)) return;
    const lifetimeMs = (Math.ceil((judgement.untilMs - monotonicMs()) / SECOND_MS) + 1) * SECOND_MS;
    const keys = new Set(held.map(placeKey));
    const short = (await this.#network.list()).filter(
      (one) => keys.has(placeKey(one)) && one.lifetimeMs !== undefined && one.lifetimeMs < lifetimeMs,
    );
    await Promise.all(short.map((one) => this.#network.add({ ...one, lifetimeMs })));
  }

  /** A new daemon gives this sign of life until its own guard holds the addresses. */
  relieved(): void {
    if (!this.#orphaned) return;
    const nowMs = monotonicMs();
    this.#relievedMs ??= nowMs;
    if (nowMs - this.#relievedMs >= GUARD_LIMITS.reliefMs) process.exit(0);
    this.#duty.hear({ kind: "beat", atMs: nowMs }, nowMs);
  }

  /** Leaves the addresses to a new daemon, or removes them when none has come in time. */
  #await(held: readonly GuardedAddress[]): void {
    const nowMs = monotonicMs();
    const judgement = this.#duty.judge(nowMs);
    const waitMs = judgement.kind === "rest" ? judgement.untilMs - nowMs : 0;
    if (waitMs > 0 && Number.isFinite(waitMs)) setTimeout(() => this.#await(held), Math.ceil(waitMs));
    else void this.#endFor(held);
  }

  async #endFor(held: readonly GuardedAddress[]): Promise<never> {
    const judgement = this.#duty.judge(monotonicMs());
    const leftMs = judgement.kind === "rest" ? judgement.untilMs - monotonicMs() : 0;
    // Infinity: they were ended while the daemon hung.
    const ending = Number.isFinite(leftMs) ? this.#endUnits(leftMs) : this.#endingUnits;
    await this.#removing;
    let failures = await this.#removeAll(this.#duty.held);
    for (let round = 1; failures.length > 0 && round < GUARD_LIMITS.removals; round += 1) {
      await new Promise((resolve) => setTimeout(resolve, GUARD_LIMITS.removalPauseMs));
      failures = await this.#removeAll(this.#duty.held);
    }
    if (failures.length === 0) await forgetHandovers(held);
    const names = nameSome(
      held.map((one) => `${one.address}/${one.prefixLength} from ${one.interface}`),
      ", ",
    );
    if (failures.length === 0 && held.length > 0)
      sendError(`the daemon has ended without removing its virtual IPs, so the guard removed ${names}`);
    if (failures.length > 0)
      sendError(
        `the daemon has ended, and the guard could not remove its virtual IPs (${failures.join("; ")}); remove them with \`ip address del\``,
      );
    await ending;
    process.exit(failures.length === 0 ? 0 : 1);
  }
}

/**
 * Removes the rules of switchovers that the daemon did not complete. Not before the addresses are gone, because a silent address would answer
 * without them.
 */
async function forgetHandovers(held: readonly GuardedAddress[]): Promise<void> {
  const addresses = held.filter(({ hasRules }) => hasRules === true);
  if (addresses.length === 0) return;
  const { forgetRules } = await import("../handover-tables.js");
  await forgetRules(addresses).catch((error: unknown) => sendError(String(error)));
}

function isInterfaceMissing(error: unknown): boolean {
  return error instanceof SystoleError && error.code === "INTERFACE_NOT_FOUND";
}

function sendReport(report: GuardReport): void {
  write(STDOUT, reportLine(report));
}

function sendError(sentence: string): void {
  write(STDERR, `systole guard: ${sentence}\n`);
}

/** Ignores errors, because the daemon may have ended. */
function write(descriptor: number, text: string): void {
  try {
    writeSync(descriptor, text);
  } catch {
    // This is only a report. Removing the addresses does not depend on it.
  }
}

const [, , after] = process.argv;
for (const name of IGNORED_SIGNALS) process.on(name, () => undefined);
process.title = GUARD_TITLE;
const libc = loadLibc();
const addresses = new AddressTable(new Rtnetlink(libc));
sendReport({ kind: "ready", priority: becomeUrgent(libc) });
const guard = new Guard(Number(after), addresses);
process.on(RELIEF_SIGNAL, () => guard.relieved());
guard.start();
