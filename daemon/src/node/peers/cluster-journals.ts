// Fetches the journals of all nodes through the daemon of this machine. Users of the readers' socket may do so too.
import { advised } from "@systole/core/command-lines";
import { SystoleError } from "@systole/core/errors";
import type { Machine } from "../../kit/machine.js";
import { DEFAULT_STATE_DIRECTORY, type OneNode, DEFAULT_RUN_DIRECTORY } from "../../kit/options.js";
import { pause } from "../../kit/time.js";
import {
  checked,
  unansweredAmong,
  unansweredSentences,
  type NodeAnswer,
  type Unanswered,
} from "../control/call-answers.js";
import { entryOf, wallMsOf, type JournalEntry } from "../journal/journal-entry.js";
import { inTime, journalDirectory, lastEntries } from "../journal/read-journal.js";
import { askNode, askNodes, fewAtOnce, unlessDaemonIsDown } from "./ask-nodes.js";
import { JournalPage } from "./journal-service.js";

/** @limit Commands: Characters that `explain` and `events` read of all event logs. Older entries are left out, with a warning. */
const MAX_CHARACTERS = 64 * 1024 * 1024;
const POLL_MS = 500;
/** Clocks that differ by more put the events of two nodes into a wrong order. */
export const CLOCKS_APART_MS = 1000;

export interface JournalQuery {
  /** Default: all nodes. */
  readonly nodes?: readonly string[] | undefined;
  /** Milliseconds since 1970. Default: the whole journal. */
  readonly sinceMs?: number | undefined;
  /** How much of the end of each journal to fetch. Default: the node's share of `MAX_CHARACTERS`. */
  readonly characters?: number;
  /** By node: only later entries are wanted, whatever `sinceMs` says. */
  readonly afterSeq?: Readonly<Record<string, number>>;
}

interface NodeJournal {
  readonly entries: readonly JournalEntry[];
  readonly lastSeq: number;
  readonly isCut: boolean;
}

export interface ClusterJournals {
  /** Of the nodes that have answered, this node first. */
  readonly journals: readonly (readonly JournalEntry[])[];
  /** The `afterSeq` for the next query. */
  readonly afterSeq: Readonly<Record<string, number>>;
  readonly unanswered: readonly Unanswered[];
  /** No journal was cut after this time; 0: none was cut. */
  readonly wholeSinceMs: number;
  /** Sentences about journals that were cut, and about clocks that differ. */
  readonly warnings: readonly string[];
}

/** Throws as `askNodes` does. */
export async function clusterJournals(
  machine: Machine,
  runDirectory: string,
  query: JournalQuery = {},
): Promise<ClusterJournals> {
  const askedMs = machine.clock.wallMs();
  const asked = await askNodes(
    machine,
    runDirectory,
    "journal",
    { afterSeq: query.afterSeq },
    { nodes: query.nodes },
  );
  const lastPages = asked.map((answer) => checked(answer, JournalPage));
  const clocks = lastPages.flatMap((page) => {
    const apartMs = page.ok
      ? Math.max(askedMs - page.value.nowMs, page.value.nowMs - machine.clock.wallMs())
      : 0;
    if (apartMs <= CLOCKS_APART_MS) return [];
    return `the clock of ${page.node} differs from this machine's by ${Math.round(apartMs / 1000)} s, so events may be in a wrong order`;
  });
  const answers = await fewAtOnce(lastPages, (page) =>
    journalEndingWith(machine, page, runDirectory, query, query.characters ?? MAX_CHARACTERS / asked.length),
  );
  const found = answers.flatMap((answer) => (answer.ok ? { node: answer.node, ...answer.value } : []));
  const cut = found
    .filter(({ isCut }) => isCut && query.characters === undefined)
    .map(({ node }) => `older events of ${node} are left out; ${advised`--node ${node}`} reads them`);
  return {
    journals: found.map(({ entries }) => entries),
    afterSeq: { ...query.afterSeq, ...Object.fromEntries(found.map(({ node, lastSeq }) => [node, lastSeq])) },
    unanswered: unansweredAmong(answers),
    wholeSinceMs: Math.max(
      0,
      ...found.map(({ isCut, entries: [first] }) => (isCut && first ? wallMsOf(first) : 0)),
    ),
    warnings: [...clocks, ...cut],
  };
}

async function journalEndingWith(
  machine: Machine,
  last: NodeAnswer<JournalPage>,
  runDirectory: string,
  { sinceMs = 0, afterSeq }: JournalQuery,
  maxCharacters: number,
): Promise<NodeAnswer<NodeJournal>> {
  if (!last.ok) return last;
  const { node } = last;
  const given = afterSeq?.[node];
  // The numbers begin again when a journal is deleted.
  const known = given !== undefined && given > last.value.lastSeq ? 0 : given;
  const isWanted = (entry: JournalEntry): boolean =>
    known === undefined ? wallMsOf(entry) >= sinceMs : entry.seq > known;
  const pages: JournalEntry[][] = [];
  let page = last.value;
  for (let characters = 0; ;) {
    const entries = page.lines.split("\n").flatMap((line) => entryOf(line) ?? []);
    pages.unshift(entries);
    characters += page.lines.length;
    const isWhole = page.begins === undefined || page.lines === "" || !entries.every(isWanted);
    if (isWhole || characters >= maxCharacters) {
      const all = pages.flat();
      const lastSeq = Math.max(all.at(-1)?.seq ?? 0, known ?? 0);
      return { node, ok: true, value: { entries: all.filter(isWanted), lastSeq, isCut: !isWhole } };
    }
    const earlier = checked(
      await askNode(machine, runDirectory, node, "journal", { before: page.begins }),
      JournalPage,
    );
    if (!earlier.ok) return earlier;
    page = earlier.value;
  }
}

export interface JournalOptions extends OneNode {
  readonly runDir: string;
  readonly stateDir: string;
}

/** With another state directory but the default run directory, the journal is a copy that does not belong to this machine's daemon. */
export function isOfDaemon({ runDir, stateDir }: JournalOptions): boolean {
  return stateDir === DEFAULT_STATE_DIRECTORY || runDir !== DEFAULT_RUN_DIRECTORY;
}

/** The journals that a command is asked for. Undefined: it has to read the state directory. Throws when `--node` names a node that cannot be read. */
export async function journalsFor(
  machine: Machine,
  options: JournalOptions,
  part: Pick<JournalQuery, "sinceMs" | "characters">,
): Promise<ClusterJournals | undefined> {
  const { node, runDir, stateDir } = options;
  const query = { ...part, nodes: node === undefined ? undefined : [node] };
  const found = isOfDaemon(options)
    ? await unlessDaemonIsDown(clusterJournals(machine, runDir, query))
    : undefined;
  if (found !== undefined && found.journals.length > 0) return found;
  if (node === undefined) return undefined;
  if (found !== undefined)
    throw new SystoleError("CONTROL_REFUSED", unansweredSentences(found.unanswered).join());
  if (lastEntries(machine, journalDirectory(stateDir)).at(-1)?.node === node) return undefined;
  throw new SystoleError(
    "CONTROL_UNREACHABLE",
    `no daemon on this machine can ask ${node}; start it, or run the command on ${node}`,
  );
}

export interface ClusterEvents extends Omit<ClusterJournals, "journals" | "wholeSinceMs"> {
  /** In the order of time. */
  readonly entries: readonly JournalEntry[];
}

/** The entries that `systole events` prints. Throws as `askNodes` does. */
export async function clusterEvents(
  machine: Machine,
  runDirectory: string,
  query: JournalQuery = {},
): Promise<ClusterEvents> {
  const { journals, wholeSinceMs: _cut, ...rest } = await clusterJournals(machine, runDirectory, query);
  return { entries: [...inTime(journals)], ...rest };
}

/** Yields the new entries twice a second until `signal` aborts, each entry once. Waits while no daemon answers. Without `sinceMs` it begins now. */
export async function* followClusterEvents(
  machine: Machine,
  runDirectory: string,
  { nodes, sinceMs = machine.clock.wallMs(), afterSeq = {} }: JournalQuery,
  signal: AbortSignal,
): AsyncGenerator<ClusterEvents> {
  let query = { nodes, sinceMs, afterSeq };
  while (!signal.aborted) {
    const events = await unlessDaemonIsDown(clusterEvents(machine, runDirectory, query));
    if (events !== undefined) {
      query = { ...query, afterSeq: events.afterSeq };
      yield events;
    }
    await pause(machine.clock, POLL_MS, signal);
  }
}
