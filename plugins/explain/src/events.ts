// `systole events`: prints the entries of the journals of all nodes, and with --follow new ones as they are written.
import { SystoleError } from "@systole/core/errors";
import type { Clock } from "@systole/core/ports";
import {
  clockText,
  type ClusterEvents,
  dayText,
  EXIT_CODES,
  followClusterEvents,
  followEvents,
  inTime,
  isOfDaemon,
  journalDirectory,
  type JournalEntry,
  type JournalOptions,
  journalsFor,
  type Machine,
  type Output,
  paint,
  pause,
  readJournal,
  sanitize,
  type Style,
  type Terminal,
  unansweredSentences,
  wallMsOf,
} from "@systole/daemon/internal/host";
import { entrySentence } from "@systole/sdk/daemon";

export interface EventsOptions extends JournalOptions {
  /** Milliseconds since 1970. Absent: with `follow` only new entries, else all. */
  readonly since?: number;
  readonly follow?: boolean;
  readonly json?: boolean;
}

/** Pause before the next attempt while no daemon answers. */
const AGAIN_MS = 500;

/** Resolves to the exit code. `signal` ends `--follow`. */
export async function events(
  machine: Machine,
  options: EventsOptions,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<number> {
  const reader = new EventReader(machine, options, terminal);
  const { follow = false, since = follow ? Number.POSITIVE_INFINITY : 0 } = options;
  const cluster = await journalsFor(machine, options, { sinceMs: since });
  if (cluster !== undefined) reader.takeAll({ ...cluster, entries: [...inTime(cluster.journals)] });
  const isKept = cluster !== undefined || reader.readKept(Number.isFinite(since));
  if (cluster === undefined && isKept && isOfDaemon(options) && options.node === undefined)
    reader.warn("no daemon on this machine can ask the other nodes, so their events are missing");
  if (!follow) return isKept ? EXIT_CODES.ok : EXIT_CODES.error;
  const ended = new AbortController();
  const following = AbortSignal.any([signal, ended.signal]);
  await Promise.all([
    ...(options.node === undefined ? [followOwn(machine.clock, reader, following)] : []),
    reader.followCluster(following),
  ]).finally(() => ended.abort());
  return EXIT_CODES.ok;
}

/** This node's entries arrive at once, and also while its daemon starts and stops. */
async function followOwn(clock: Clock, reader: EventReader, signal: AbortSignal): Promise<void> {
  let isWaiting = false;
  while (!signal.aborted) {
    const wasThere = await reader.follow(signal);
    if (!signal.aborted && (wasThere || !isWaiting)) reader.warn("no daemon answers; waiting until one does");
    isWaiting = true;
    await pause(clock, AGAIN_MS, signal);
    // The last entries of a daemon that has stopped are only in its journal.
    if (!signal.aborted) reader.readKept(true);
  }
}

class EventReader {
  /** By node. This node is the first, unless `--node` names another. */
  private readonly lastSeq = new Map<string, number>();
  private previous: Omit<ClusterEvents, "entries"> | undefined;

  constructor(
    private readonly machine: Machine,
    private readonly options: EventsOptions,
    private readonly terminal: Terminal,
  ) {}

  /** Prints the journal's new entries. Returns whether there is a journal that this user may read. */
  readKept(isShown: boolean): boolean {
    try {
      let isKept = false;
      for (const entry of readJournal(this.machine, journalDirectory(this.options.stateDir))) {
        isKept = true;
        this.take(entry, isShown);
      }
      if (!isKept && this.options.follow !== true)
        this.warn("there is no event log yet; a daemon creates it when it starts");
      return isKept;
    } catch (error) {
      if (!(error instanceof SystoleError)) throw error;
      if (this.lastSeq.size === 0) this.warn(error.message);
      return false;
    }
  }

  /** Prints new entries until the daemon stops. Resolves to whether it could be reached. */
  follow(signal: AbortSignal): Promise<boolean> {
    const [afterSeq] = this.lastSeq.values();
    return followEvents(this.machine, this.options.runDir, {
      signal,
      ...(afterSeq !== undefined && { afterSeq }),
      received: (line) => {
        if ("entry" in line) this.take(line.entry, true);
        else
          this.warn(
            `${line.missed} entries are missing here, because they came faster than they could be printed`,
          );
      },
    });
  }

  async followCluster(signal: AbortSignal): Promise<void> {
    if (!isOfDaemon(this.options)) return;
    const { runDir, node, since } = this.options;
    const query = {
      nodes: node === undefined ? undefined : [node],
      sinceMs: since,
      afterSeq: Object.fromEntries(this.lastSeq),
    };
    for await (const found of followClusterEvents(this.machine, runDir, query, signal)) this.takeAll(found);
  }

  /** Names a node that does not answer once, and again only after it has answered. */
  takeAll({ entries, ...found }: ClusterEvents): void {
    const { previous, lastSeq } = this;
    const reached = Object.entries(found.afterSeq);
    // The numbers begin again when a journal is deleted.
    for (const [node, seq] of reached)
      if (!lastSeq.has(node) || seq < (previous?.afterSeq[node] ?? 0)) lastSeq.set(node, 0);
    for (const entry of entries) this.take(entry, true);
    for (const [node, seq] of reached) lastSeq.set(node, Math.max(seq, lastSeq.get(node) ?? 0));
    const lost = found.unanswered.filter(
      ({ node }) => !previous?.unanswered.some((one) => one.node === node),
    );
    for (const text of [...unansweredSentences(lost), ...(previous === undefined ? found.warnings : [])])
      this.warn(sanitize(text));
    this.previous = found;
  }

  private take(entry: JournalEntry, isShown: boolean): void {
    const { since = 0, json } = this.options;
    if (entry.seq <= (this.lastSeq.get(entry.node) ?? 0)) return;
    this.lastSeq.set(entry.node, entry.seq);
    if (!isShown || wallMsOf(entry) < since) return;
    const { out } = this.terminal;
    out.write(`${json === true ? JSON.stringify(entry) : entryText(entry, out)}\n`);
  }

  warn(text: string): void {
    this.terminal.err.write(`systole events: ${text}\n`);
  }
}

const STYLES: Readonly<Record<JournalEntry["level"], Style>> = { info: "dim", warn: "yellow", error: "red" };

/** Time, level, node, the event as a sentence, and its name. */
export function entryText(entry: JournalEntry, output: Output): string {
  const ms = wallMsOf(entry);
  const level = paint(output, STYLES[entry.level], entry.level.padEnd(5));
  const said = sanitize(entrySentence(entry));
  return `${dayText(ms)} ${clockText(ms)} ${level} ${said} ${paint(output, "dim", `(${sanitize(entry.name)})`)}`;
}
