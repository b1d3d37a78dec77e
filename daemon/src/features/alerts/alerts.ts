// Sends alerts about the events in this node's journal to the receivers of `alerts`. A small file remembers which alerts were sent, so that a new daemon
// goes on where the last one has ended, however it ended.
import { createHash } from "node:crypto";
import type { AlertReceiver, ClusterModel } from "@systole/core";
import type { Clock, Logger, Processes, Store } from "@systole/core/ports";
import type { Journal } from "../../node/journal/journal.js";
import type { JournalEntry } from "../../node/journal/journal-entry.js";
import { readJournal } from "../../node/journal/read-journal.js";
import { isChosen } from "./alert-events.js";
import { ALERT_LIMITS, AlertQueue } from "./alert-queue.js";
import { OwnAlerts, type KnownNodes } from "./own-alerts.js";
import { prepareFor, receiverName, sendAlert } from "./send-alert.js";

/** The name of the small file in the state directory. */
const STATE = "alerts";
/** Entries of the last daemon that are read before the rest of this one gets its turn. */
const ENTRIES_AT_ONCE = 50;

interface AlertsInit {
  /** This node. */
  readonly node: string;
  readonly recent: Pick<Journal["recent"], "after" | "listen">;
  readonly journalDirectory: string;
  readonly store: Pick<Store, "read" | "write">;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called when the first program is needed. */
  readonly processes: () => Processes;
}

/** What the next daemon needs to know. */
interface Sent extends KnownNodes {
  /** The number of the last entry that was looked at. */
  readonly upTo: number;
  /** The numbers of the alerts that still wait, by receiver. */
  readonly waiting: Readonly<Record<string, readonly number[]>>;
}

interface Line {
  readonly receiver: AlertReceiver;
  readonly queue: AlertQueue;
}

type AlertedModel = Pick<ClusterModel, "nodes" | "groups" | "alerts">;

export class Alerts {
  private readonly slots = new Slots(ALERT_LIMITS.atOnce);
  private model: AlertedModel | undefined;
  private readonly own: OwnAlerts;
  private lines: ReadonlyMap<string, Line> = new Map();
  private processes: Processes | undefined;
  private endListening = (): void => undefined;
  /** Entries that wait until those of the last daemon were looked at. */
  private arrived: JournalEntry[] | undefined = [];
  private upTo = 0;
  private beginning: Promise<void> | undefined;
  private hasState = false;
  private isChanged = false;
  private saving: Promise<void> | undefined;
  private isClosed = false;

  constructor(private readonly init: AlertsInit) {
    this.own = new OwnAlerts(init.node);
  }

  /** Call it once, when the journal has begun. Returns at once. */
  begin(model: AlertedModel): void {
    const { recent } = this.init;
    const arrived = [...recent.after(0).entries];
    this.arrived = arrived;
    this.endListening = recent.listen((entry) => {
      if (this.arrived === undefined) this.take(entry);
      else this.arrived.push(entry);
    });
    this.model = model;
    this.own.nodes = model.nodes;
    this.lines = this.linesOf(model);
    this.beginning = this.takeOver((arrived[0]?.seq ?? 1) - 1);
  }

  /** Changes the receivers while the daemon runs. A new or changed one is told what happens from now on. */
  use(model: AlertedModel): void {
    this.model = model;
    this.own.nodes = model.nodes;
    const before = this.lines;
    this.lines = this.linesOf(model);
    const removed = [...before].filter(([id]) => !this.lines.has(id));
    for (const [, { queue }] of removed) void queue.close();
    this.changed();
  }

  /** Waits a moment for what is being sent, and writes down what is left. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.endListening();
    await this.beginning;
    const queues = [...this.lines.values()].map(({ queue }) => queue);
    const { clock } = this.init;
    const cancel = clock.wakeAt(clock.nowMs() + ALERT_LIMITS.farewellMs, () => {
      for (const queue of queues) queue.abandon();
    });
    await Promise.all(queues.map((queue) => queue.close()));
    cancel();
    this.changed();
    await this.saving;
  }

  private linesOf({ alerts = [] }: AlertedModel): ReadonlyMap<string, Line> {
    return new Map(
      alerts.map((receiver) => {
        const id = createHash("sha256").update(JSON.stringify(receiver)).digest("hex").slice(0, 16);
        return [id, this.lines.get(id) ?? { receiver, queue: this.queueFor(receiver) }];
      }),
    );
  }

  private queueFor(receiver: AlertReceiver): AlertQueue {
    const { clock, log } = this.init;
    prepareFor(receiver);
    return new AlertQueue({
      clock,
      log,
      receiver: receiverName(receiver),
      changed: () => this.changed(),
      send: (entry, signal) =>
        this.slots.run(() => {
          const processes = (this.processes ??= this.init.processes());
          const { nodes = [], groups = [] } = this.model ?? {};
          return sendAlert(receiver, entry, { processes, nodes, groups }, signal);
        }),
    });
  }

  /** `lastSeq`: the last entry of the last daemon. */
  private async takeOver(lastSeq: number): Promise<void> {
    try {
      const sent = await this.readState();
      if (sent !== undefined) await this.resume(sent, lastSeq);
    } catch (error) {
      const advice = "alerts of the last daemon that were not sent are lost";
      this.init.log.warn("alert.state-unusable", { reason: String(error), advice });
    }
    // The next daemon looks at the remaining entries.
    if (this.isClosed) return;
    for (let entry = this.arrived?.shift(); entry !== undefined; entry = this.arrived?.shift())
      this.take(entry);
    this.arrived = undefined;
    this.changed();
  }

  /** Goes on where the last daemon has ended: with alerts that still wait, and with entries that it did not look at. */
  private async resume(sent: Sent, lastSeq: number): Promise<void> {
    const { upTo, waiting } = sent;
    this.own.known = sent;
    if (upTo >= lastSeq && Object.values(waiting).every(({ length }) => length === 0)) return;
    let count = 0;
    for (const entry of readJournal(this.init.journalDirectory)) {
      if (this.isClosed) return;
      if (entry.seq > lastSeq) continue;
      if (entry.seq > upTo) this.take(entry, (id) => waiting[id] !== undefined);
      else
        for (const [id, { queue }] of this.lines)
          if (waiting[id]?.includes(entry.seq) === true) queue.add(entry);
      count += 1;
      if (count % ENTRIES_AT_ONCE === 0) await new Promise((resolve) => setImmediate(resolve));
    }
  }

  /** `isTold`: whether a receiver is told of it. A new one is not told of the past. */
  private take(entry: JournalEntry, isTold: (id: string) => boolean = () => true): void {
    for (const alert of this.own.next(entry))
      for (const [id, { receiver, queue }] of this.lines)
        if (isChosen(alert, receiver.on) && isTold(id)) queue.add(alert);
    this.upTo = entry.seq;
  }

  /** Absent before the first alert. Rejects when the file is damaged. */
  private async readState(): Promise<Sent | undefined> {
    const bytes = await this.init.store.read(STATE);
    if (bytes === undefined) return undefined;
    this.hasState = true;
    return JSON.parse(new TextDecoder().decode(bytes)) as Sent;
  }

  private changed(): void {
    this.isChanged = true;
    const isNeeded = this.hasState || this.lines.size > 0;
    if (isNeeded && this.arrived === undefined) this.saving ??= this.save();
  }

  private async save(): Promise<void> {
    while (this.isChanged) {
      this.isChanged = false;
      const waiting = Object.fromEntries([...this.lines].map(([id, { queue }]) => [id, queue.numbers]));
      const sent: Sent = { upTo: this.upTo, waiting, ...this.own.known };
      try {
        await this.init.store.write(STATE, new TextEncoder().encode(JSON.stringify(sent)));
        this.hasState = true;
      } catch (error) {
        this.init.log.warn("alert.state-not-written", { reason: String(error) });
      }
    }
    this.saving = undefined;
  }
}

/** Lets a few run at the same time, and the others wait for their turn. */
class Slots {
  private readonly waiting: (() => void)[] = [];

  constructor(private free: number) {}

  async run<Value>(work: () => Promise<Value>): Promise<Value> {
    if (this.free > 0) this.free -= 1;
    else await new Promise<void>((resolve) => this.waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.waiting.shift();
      if (next === undefined) this.free += 1;
      else next();
    }
  }
}
