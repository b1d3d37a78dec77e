// Records many times a second which nodes have the cluster's address and answer for it. It reads /proc/PID/net of a process in each host, because
// starting a program for each sample would be too slow.
import { readFileSync } from "node:fs";
import type { Host } from "./host.js";
import { Silence } from "./silence.js";
import { monotonicMs } from "./wait.js";

interface WatchedHost {
  readonly name: string;
  readonly host: Pick<Host, "pid" | "enter">;
}

interface Change {
  readonly atMs: number;
  readonly holders: readonly string[];
}

const CHANGE_LIMIT = 10_000;

export class HolderLog {
  private changes: Change[] = [];
  private timer: NodeJS.Timeout | undefined;
  private readonly listeners = new Set<(holders: readonly string[]) => void>();
  private silences: ReadonlyMap<string, Silence> = new Map();

  constructor(
    private readonly hosts: readonly WatchedHost[],
    private readonly address: string,
    private readonly everyMs = 5,
  ) {}

  start(): void {
    this.silences = new Map(
      this.hosts.map(({ name, host }) => [name, new Silence(this.address, (argv) => host.enter(argv))]),
    );
    this.sample();
    this.timer = setInterval(() => this.sample(), this.everyMs);
  }

  stop(): void {
    clearInterval(this.timer);
    for (const silence of this.silences.values()) silence.close();
  }

  /** Returns a function that removes the listener. */
  onChange(listener: (holders: readonly string[]) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  /** Takes a sample and returns the nodes that have the address. */
  now(): readonly string[] {
    this.sample();
    return this.changes.at(-1)?.holders ?? [];
  }

  /** When the present holders became the only ones, in monotonic ms. */
  unchangedSinceMs(): number {
    return this.changes.at(-1)?.atMs ?? monotonicMs();
  }

  /** How long in `fromMs..toMs` the number of holders satisfied `matches`, in ms; exact to the sampling interval. */
  timeWith(matches: (count: number) => boolean, fromMs: number, toMs: number): number {
    let totalMs = 0;
    for (const [index, change] of this.changes.entries()) {
      const untilMs = Math.min(this.changes[index + 1]?.atMs ?? toMs, toMs);
      const sinceMs = Math.max(change.atMs, fromMs);
      if (matches(change.holders.length) && untilMs > sinceMs) totalMs += untilMs - sinceMs;
    }
    return totalMs;
  }

  private sample(): void {
    const answers = ({ name, host }: WatchedHost): boolean =>
      this.silences.get(name)?.isSilent !== true && holdsAddress(host.pid, this.address);
    const found = this.hosts.filter(answers);
    const last = this.changes.at(-1);
    const isNew = found.some(({ name }) => last?.holders.includes(name) !== true);
    const holders = (isNew && found.length > 1 ? this.confirmed(found) : found).map(({ name }) => name);
    if (last !== undefined && last.holders.join() === holders.join()) return;
    this.changes.push({ atMs: monotonicMs(), holders });
    if (this.changes.length > CHANGE_LIMIT) this.changes = this.changes.slice(CHANGE_LIMIT / 2);
    for (const listener of this.listeners) listener(holders);
  }

  /**
   * A sample is no snapshot: hosts are read one after the other, and news of a silence can be late. So the kernels are asked before a second holder
   * counts. The hosts that pass twice have all answered between the two readings.
   */
  private confirmed(hosts: readonly WatchedHost[]): readonly WatchedHost[] {
    const answers = ({ name, host }: WatchedHost): boolean =>
      this.silences.get(name)?.isSilentNow() !== true && holdsAddress(host.pid, this.address);
    const once = hosts.filter(answers);
    return once.length > 1 ? once.filter(answers) : once;
  }
}

/** True when the kernel of the host with process `pid` has `address`. False when the process has ended. */
export function holdsAddress(pid: number, address: string): boolean {
  try {
    return readFileSync(`/proc/${String(pid)}/net/fib_trie`, "latin1").includes(`|-- ${address}\n`);
  } catch {
    return false;
  }
}
