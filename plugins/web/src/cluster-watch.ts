// What `systole web` knows of the cluster: the status, which it asks the daemon for, and the events, which it follows.
import { errorText } from "@systole/core/errors";
import {
  alertsIn,
  summaryOf,
  askNode,
  askReading,
  followEvents,
  type JournalEntry,
  type Machine,
  pause,
  wallMsOf,
} from "@systole/daemon/internal/host";
import type { FenceDocument, StatusDocument } from "@systole/daemon/internal";
import { MoveCounters } from "./move-counters.js";
import type { UiQuestion, Settings } from "./ui-questions.js";

/** A daemon that does not answer for so long counts as not working. */
const ANSWER_MS = 2000;
/** An answer is cached for this long, so that many load balancers cost the daemon no more than one. */
const FRESH_MS = 200;
/** The pause before the next attempt while no daemon answers. */
const AGAIN_MS = 1000;
/** The list of fence devices is cached, because making it calls every device. */
const DEVICES_EVERY_MS = 60_000;
const DEVICES_ANSWER_MS = 30_000;
/** Entries that are kept for replay to a browser that reconnects. */
const MAX_RECENT = 1000;

export interface Seen {
  readonly status: StatusDocument & { readonly alerts: ReturnType<typeof alertsIn> };
  readonly version: string;
  /** The process id of the daemon. */
  readonly pid: number;
}

type Devices = Extract<FenceDocument, { kind: "list" }>["devices"];
type Listener = (entry: JournalEntry) => void;

export class ClusterWatch {
  readonly #startedMs: number;
  readonly #listeners = new Set<Listener>();
  #recent: readonly JournalEntry[] = [];
  /** Cached answers, by whether peers were asked too. */
  readonly #asked = new Map<boolean, { readonly answer: Promise<Seen>; readonly atMs: number }>();
  #devices: Devices | undefined;
  #devicesListed: Promise<void> | undefined;
  #devicesAskedMs = Number.NEGATIVE_INFINITY;
  readonly counters = new MoveCounters();

  constructor(
    private readonly machine: Machine,
    private readonly runDirectory: string,
  ) {
    this.#startedMs = machine.clock.wallMs();
  }

  /** Rejects with `CONTROL_UNREACHABLE` or `CONTROL_REFUSED` if no daemon answers in time. `peers`: with the problems that they report. */
  seen(peers = false): Promise<Seen> {
    const nowMs = this.machine.clock.nowMs();
    const last = this.#asked.get(peers);
    if (last !== undefined && nowMs - last.atMs <= FRESH_MS) return last.answer;
    const answer = this.#askForStatus(peers);
    this.#asked.set(peers, { answer, atMs: nowMs });
    return answer;
  }

  async #askForStatus(peers: boolean): Promise<Seen> {
    const answer = await askReading(
      this.machine,
      this.runDirectory,
      { command: "status", peers },
      { timeoutMs: ANSWER_MS },
    );
    if (!answer.ok || answer.status === undefined)
      throw new Error(answer.reason ?? "the daemon's answer has no status");
    const { status, version, pid } = answer;
    const alerts = alertsIn(status);
    // A daemon older than 2.0 sends no summary.
    return {
      status: { ...status, alerts, summary: status.summary ?? summaryOf({ ...status, alerts }) },
      version,
      pid,
    };
  }

  /** Asks the service `page` of this node's daemon. Rejects with the reason if there is no answer. */
  async ask(question: UiQuestion, timeoutMs: number): Promise<unknown> {
    const { node } = (await this.seen()).status;
    const answer = await askNode(this.machine, this.runDirectory, node, "page", question, timeoutMs);
    if (!answer.ok) throw new Error(answer.reason);
    return answer.value;
  }

  async settings(): Promise<Settings> {
    return (await this.ask({ kind: "settings" }, ANSWER_MS)) as Settings;
  }

  /** As `devices`, but waits for the first list. */
  async listedDevices(): Promise<Devices | undefined> {
    if (this.devices() === undefined) await this.#devicesListed;
    return this.#devices;
  }

  /** The fence devices as the daemon has listed them last. Undefined: not known yet. */
  devices(): Devices | undefined {
    const nowMs = this.machine.clock.nowMs();
    if (nowMs - this.#devicesAskedMs >= DEVICES_EVERY_MS) {
      this.#devicesAskedMs = nowMs;
      this.#devicesListed = this.#askForDevices();
    }
    return this.#devices;
  }

  async #askForDevices(): Promise<void> {
    const options = { timeoutMs: DEVICES_ANSWER_MS };
    const answer = await askReading(
      this.machine,
      this.runDirectory,
      { command: "fence-list" },
      options,
    ).catch(() => undefined);
    this.#devices = answer?.ok === true && answer.fence?.kind === "list" ? answer.fence.devices : undefined;
  }

  /** The number of the latest event; 0 if there was none. */
  get lastSeq(): number {
    return this.#recent.at(-1)?.seq ?? 0;
  }

  /** Calls `listener` for each event, beginning with those after `afterSeq` that are still in memory. Returns a function that unsubscribes. */
  listen(listener: Listener, afterSeq = Number.POSITIVE_INFINITY): () => void {
    for (const entry of this.#recent) if (entry.seq > afterSeq) listener(entry);
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Follows the daemon's events until `signal` aborts, also over restarts of the daemon. `logError` is called when a daemon refuses. */
  async follow(signal: AbortSignal, logError: (reason: string) => void): Promise<void> {
    let lastError = "";
    while (!signal.aborted) {
      const afterSeq = this.lastSeq;
      try {
        await followEvents(this.machine, this.runDirectory, {
          signal,
          afterSeq,
          received: (line) => "entry" in line && this.#take(line.entry),
        });
      } catch (error) {
        const reason = errorText(error);
        if (reason !== lastError) logError(reason);
        lastError = reason;
      }
      await pause(this.machine.clock, AGAIN_MS, signal);
    }
  }

  #take(entry: JournalEntry): void {
    this.#recent = [...this.#recent.slice(1 - MAX_RECENT), entry];
    if (wallMsOf(entry) >= this.#startedMs) this.counters.take(entry);
    for (const listener of this.#listeners) listener(entry);
  }
}
