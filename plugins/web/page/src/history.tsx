// The history as a picture: the strip of a group with its marks, the list of what happened, and the view of one mark.
import type { GroupHistory, HistoryDocument, Mark } from "@systole/web/documents";
import type { VNode } from "preact";
import { useAnswer, type Answer } from "./cluster.js";
import {
  Badge,
  counted,
  durationText,
  linkTo,
  Missing,
  Section,
  Table,
  timeText,
  useFirst,
} from "./elements.js";
import type { Tone } from "./states.js";
import { Timelines } from "./timeline.js";

const RENEW_MS = 30_000;
const NODE_COLOURS = 8;
/** A failure is noticed, and a timeline ends, a little after the times of its mark. */
const TIMELINE_MARGIN_MS = 3000;

export const PERIODS = new Map([
  ["1h", "hour"],
  ["1d", "day"],
  ["30d", "month"],
]);

const KINDS: Readonly<Record<Mark["kind"], readonly [sign: string, noun: string]>> = {
  outage: ["!", "outage"],
  failover: ["F", "failover"],
  update: ["U", "update"],
  drill: ["D", "drill"],
  move: ["M", "switchover"],
};
const SPAN_WORDS = {
  unserved: "not served",
  off: "disabled, in maintenance or not started",
  unknown: "no record",
} as const;

export function useHistory(period: string): Answer<HistoryDocument> | undefined {
  return useAnswer<HistoryDocument>(`served?since=${period}`, RENEW_MS);
}

export function toneOf({ kind, result = "" }: Mark): Tone {
  if (kind === "outage" || kind === "failover") return "bad";
  return ["stopped", "failed", "refused", "abandoned"].includes(result) ? "warn" : "quiet";
}

/** The class that gives a node its colour. `nodes`: all, in their order. */
export function colourOf(node: string, nodes: readonly string[]): string {
  return nodes.includes(node) ? `node${nodes.indexOf(node) % NODE_COLOURS}` : "former";
}

function linkToMark({ kind, fromMs }: Mark, group = ""): string {
  return linkTo("mark", `${kind} ${fromMs} ${group}`);
}

/** The latest mark comes first. The others follow from new to old, with switchovers last. */
function byImportance(marks: readonly Mark[]): readonly Mark[] {
  const rankOf = (mark: Mark): number => Number(mark.kind === "move" && mark !== marks.at(-1));
  return marks.toReversed().toSorted((one, other) => rankOf(one) - rankOf(other));
}

function latestFirst(marks: readonly Mark[]): readonly Mark[] {
  return marks.toSorted((one, other) => other.fromMs - one.fromMs);
}

interface StripProps {
  readonly group: GroupHistory;
  readonly history: HistoryDocument;
  readonly nodes: readonly string[];
}

export function Strip({ group: { name, spans }, history, nodes }: StripProps): VNode {
  const { fromMs, toMs } = history;
  const percent = (ms: number): number => (100 * ms) / Math.max(1, toMs - fromMs);
  const own = history.marks.filter(({ groups }) => groups.includes(name));
  // Marks that are close in time stand side by side: each is at least its own width to the left of the next.
  const rights: string[] = [];
  const marks = latestFirst(byImportance(own).slice(0, 12)).map((mark, index, { length }) => {
    rights.push(`${percent(toMs - Math.max(fromMs, mark.fromMs))}% - ${index + 0.5} * var(--mark)`);
    const right = `min(max(0%, ${rights.join(", ")}) + ${index} * var(--mark), 100% - ${length - index} * var(--mark))`;
    return { mark, right };
  });
  return (
    <div class="strip">
      {spans.map((span) => {
        const servers = span.nodes.join(", ");
        const [node = "", ...others] = span.nodes;
        const what = span.state === "served" ? `served by ${servers}` : SPAN_WORDS[span.state];
        return (
          <span
            key={span.fromMs}
            class={
              span.state !== "served" ? span.state : others.length > 0 ? "several" : colourOf(node, nodes)
            }
            style={{ left: `${percent(span.fromMs - fromMs)}%`, right: `${percent(toMs - span.toMs)}%` }}
            title={`${timeText(span.fromMs)}: ${what} for ${durationText(span.toMs - span.fromMs)}`}
          >
            {percent(span.toMs - span.fromMs) > 2 * servers.length && servers}
          </span>
        );
      })}
      {marks.map(({ mark, right }) => {
        const title = `${KINDS[mark.kind][1]} at ${timeText(mark.fromMs)}: ${mark.text}`;
        return (
          <a
            key={linkToMark(mark)}
            class={`mark ${toneOf(mark)}`}
            style={{ right }}
            href={linkToMark(mark, name)}
            title={title}
            aria-label={title}
            tabIndex={-1}
          >
            {KINDS[mark.kind][0]}
          </a>
        );
      })}
    </div>
  );
}

export function Legend({ nodes }: { nodes: readonly string[] }): VNode {
  const colours = [
    ...nodes.slice(0, NODE_COLOURS).map((node) => [colourOf(node, nodes), node]),
    ["several", "several nodes"],
    ...Object.entries(SPAN_WORDS),
  ];
  return (
    <small class="legend" aria-label="Legend">
      {colours.map(([colour, meaning]) => (
        <span key={meaning}>
          <span class="strip">
            <span class={colour} />
          </span>
          {meaning}
        </span>
      ))}
      {Object.values(KINDS).map(([sign, noun]) => (
        <span key={sign}>
          <strong>{sign}</strong> {noun}
        </span>
      ))}
    </small>
  );
}

export function Happened({
  answer,
  period,
}: {
  answer: Answer<HistoryDocument> | undefined;
  period: string;
}): VNode {
  const { marks = [], unanswered = [] } = answer?.value ?? {};
  const [shown, more] = useFirst(byImportance(marks), 5);
  const counts = Object.entries(KINDS).flatMap(([kind, [, noun]]) => {
    const { length } = marks.filter((mark) => mark.kind === kind);
    return length === 0 ? [] : counted(length, noun);
  });
  return (
    <Section title={`In the last ${PERIODS.get(period)}`}>
      {answer?.value === undefined ? (
        <Missing answer={answer} meanwhile="Asking all nodes" />
      ) : (
        <p>
          <strong>{counts.join(", ") || "Nothing has happened."}</strong>
        </p>
      )}
      <ul class="happened">
        {latestFirst(shown).map((mark) => (
          <li key={linkToMark(mark)}>
            <span class={`mark ${toneOf(mark)}`} title={KINDS[mark.kind][1]}>
              {KINDS[mark.kind][0]}
            </span>
            <div>
              <a href={linkToMark(mark)}>{timeText(mark.fromMs)}</a> {mark.text}
            </div>
          </li>
        ))}
      </ul>
      {more}
      {unanswered.length > 0 && (
        <p class="note warn">
          This history lacks what {unanswered.map(({ node }) => node).join(", ")} saw, and may change when all
          nodes answer.
        </p>
      )}
    </Section>
  );
}

/** `name`: as `linkToMark` makes it. */
export function MarkView({ name }: { name: string }): VNode {
  const [kind, time, ...rest] = name.split(" ");
  const answer = useHistory("30d");
  // The time of a mark shifts a little when a further node answers.
  const distance = ({ fromMs }: Mark): number => Math.abs(fromMs - Number(time));
  const [mark] = (answer?.value?.marks ?? [])
    .filter((one) => one.kind === kind && distance(one) < 60_000)
    .toSorted((one, other) => distance(one) - distance(other));
  const [changes, more] = useFirst(mark?.changes ?? [], 10);
  if (answer?.value === undefined) return <Missing answer={answer} meanwhile="Asking all nodes" />;
  if (mark === undefined) return <p class="note quiet">The history of the last month has no such entry.</p>;
  const group = rest.join(" ") || mark.groups[0];
  const toMs = Math.max(mark.toMs, ...mark.changes.map((change) => change.toMs));
  const previous = answer.value.marks.findLast(
    (one) => one.toMs < mark.fromMs && one.groups.includes(group ?? ""),
  );
  return (
    <>
      <p class="lead">
        <Badge state={[KINDS[mark.kind][1], toneOf(mark)]} /> {timeText(mark.fromMs)}: {mark.text}
      </p>
      {group !== undefined && (
        <Section title={`Timeline of ${group}`}>
          <Timelines
            name={group}
            period={{
              from: `${mark.fromMs - TIMELINE_MARGIN_MS}`,
              to: `${toMs + TIMELINE_MARGIN_MS}`,
              after: `${Math.round(previous?.toMs ?? 0)}`,
            }}
          />
        </Section>
      )}
      {changes.length > 0 && (
        <Section title="Groups">
          <Table heads={["Group", "Time", "From", "To", "Not served for"]}>
            {changes.map((change) => (
              <tr key={`${change.group} ${change.fromMs}`}>
                <th scope="row">
                  <a href={linkToMark(mark, change.group)}>{change.group}</a>
                </th>
                <td>{timeText(change.fromMs)}</td>
                <td>{change.from.join(", ") || "–"}</td>
                <td>{change.to.join(", ") || "–"}</td>
                <td>{change.unservedMs > 0 ? durationText(change.unservedMs) : "no gap"}</td>
              </tr>
            ))}
          </Table>
          {more}
        </Section>
      )}
    </>
  );
}
