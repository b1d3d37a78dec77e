// The history of the cluster, from the records of all nodes: what `systole history --json` prints, and the page shows.
import { changesIn, lengthOf, type Period, type Span, spansIn } from "@systole/core/spans";
import {
  askNodes,
  checked,
  type Machine,
  nameOfCluster,
  type NodeAnswer,
  ownStatus,
  type Unanswered,
  unansweredAmong,
} from "@systole/daemon/internal/host";
import type { StatusDocument } from "@systole/daemon/internal";
import { jobMark, marksOf, type Mark } from "./marks.js";
import { NodeHistory, type Job } from "./node-history.js";
import { withUnreachable } from "./unreachable.js";

const ANSWER_MS = 5000;

export interface GroupHistory {
  readonly name: string;
  /** Of the time in which it was expected to be served and is known, rounded down to three decimals. Null: there is no such time. */
  readonly servedPercent: number | null;
  readonly unservedMs: number;
  readonly spans: readonly Span[];
}

/** The period begins later than was asked if the records do. */
export interface HistoryDocument extends Period {
  readonly schemaVersion: 1;
  readonly cluster: string;
  readonly groups: readonly GroupHistory[];
  readonly marks: readonly Mark[];
  /** The latest update and the latest drill, even if they were before the period. */
  readonly latest: readonly Mark[];
  readonly unanswered: readonly Unanswered[];
}

/** Throws as `askNodes` does. */
export async function clusterHistory(
  machine: Machine,
  runDirectory: string,
  sinceMs: number,
): Promise<HistoryDocument> {
  const { status } = await ownStatus(machine, runDirectory);
  const answers = await askNodes(machine, runDirectory, "history", { sinceMs }, { timeoutMs: ANSWER_MS });
  const records = answers.map((answer) => checked(answer, NodeHistory));
  return historyDocument(status, records, { fromMs: sinceMs, toMs: machine.clock.wallMs() });
}

export function historyDocument(
  status: Pick<StatusDocument, "cluster" | "nodes" | "groups">,
  answers: readonly NodeAnswer<NodeHistory>[],
  asked: Period,
): HistoryDocument {
  const records = new Map(answers.flatMap((one) => (one.ok ? [[one.node, one.value] as const] : [])));
  const firstMs = Math.min(asked.toMs, ...[...records.values()].flatMap(({ watch }) => watch[0]?.atMs ?? []));
  const period = { fromMs: Math.min(asked.toMs, Math.max(asked.fromMs, firstMs)), toMs: asked.toMs };
  const copied = new Map(status.groups.map(({ key, copyOf }) => [copyOf ?? key, copyOf !== undefined]));
  const spansOf = spansIn(records, period, records.size === answers.length);
  const groups = [...copied].map(([name, hasCopies]) =>
    groupHistory(name, withUnreachable(name, spansOf(name, hasCopies), records)),
  );
  const changes = groups.flatMap(({ name, spans }) => changesIn(name, spans, copied.get(name) === true));
  const jobs = jobsAmong([...records.values()].flatMap((record) => record.jobs));
  const latest = ["update", "drill"].flatMap((kind) => jobs.findLast((job) => job.kind === kind) ?? []);
  return {
    schemaVersion: 1,
    cluster: nameOfCluster(status),
    ...period,
    groups,
    marks: marksOf(
      changes,
      jobs.filter(({ result }) => result !== "refused"),
      [...records.values()].flatMap(({ actions = [] }) => actions),
      period,
    ),
    latest: latest.map((job) => jobMark(job, [], period)),
    unanswered: unansweredAmong(answers),
  };
}

function groupHistory(name: string, spans: readonly Span[]): GroupHistory {
  const [servedMs, unservedMs] = [lengthOf(spans, "served"), lengthOf(spans, "unserved")];
  const allMs = servedMs + unservedMs;
  const servedPercent = allMs === 0 ? null : Math.floor((100_000 * servedMs) / allMs) / 1000;
  return { name, servedPercent, unservedMs, spans };
}

/** Each job once, in the order of time. A node that was down has missed its beginning or its end. */
function jobsAmong(copies: readonly Job[]): readonly Job[] {
  const hasEnded = ({ result }: Job): number => Number(result !== "running" && result !== "stopped");
  const jobs = new Map<string, Job>();
  for (const copy of copies) {
    const known = jobs.get(copy.id) ?? copy;
    const isBetter =
      (hasEnded(copy) - hasEnded(known) || (hasEnded(copy) ? -1 : 1) * (copy.atMs - known.atMs)) > 0;
    jobs.set(copy.id, { ...(isBetter ? copy : known), fromMs: Math.min(copy.fromMs, known.fromMs) });
  }
  return [...jobs.values()].toSorted((one, other) => one.fromMs - other.fromMs);
}
