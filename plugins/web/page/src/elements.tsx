// Elements that several views use. Text from nodes is only ever inserted as text.
import type { ComponentChildren, VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import type { Answer, Told } from "./cluster.js";
import type { State } from "./states.js";

export function linkTo(view: string, name: string): string {
  return `#/${view}/${encodeURIComponent(name)}`;
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

export function durationText(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120_000) return `${Number((ms / 1000).toFixed(ms < 10_000 ? 1 : 0))} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}

export function Section(props: {
  title: string;
  count?: string;
  aside?: ComponentChildren;
  children: ComponentChildren;
}): VNode {
  return (
    <section aria-label={props.title}>
      <div class="row spread">
        <h2>
          {props.title} {props.count !== undefined && <span class="count">{props.count}</span>}
        </h2>
        {props.aside}
      </div>
      {props.children}
    </section>
  );
}

export function Table({ heads, children }: { heads: readonly string[]; children: ComponentChildren }): VNode {
  return (
    <div class="wide">
      <table>
        <thead>
          <tr>
            {heads.map((head) => (
              <th key={head}>{head}</th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

export function Badge({ state: [word, tone] }: { state: State }): VNode {
  return <span class={`badge ${tone}`}>{word}</span>;
}

/** Shows `commands` in a sentence as code. */
export function Words({ text }: { text: string }): VNode {
  return (
    <>{text.split("`").map((part, index) => (index % 2 === 1 ? <code key={index}>{part}</code> : part))}</>
  );
}

/** Stands in the place of an answer that has not arrived, or has failed. */
export function Missing({
  answer,
  meanwhile,
}: {
  answer: Answer<unknown> | undefined;
  meanwhile: string;
}): VNode {
  if (answer?.problem === undefined)
    return (
      <p class="quiet" role="status">
        {meanwhile} …
      </p>
    );
  return (
    <p class="note bad" role="alert">
      <Words text={answer.problem} />
    </p>
  );
}

/** The first items of a long list, and a button that shows the others. */
export function useFirst<Item>(
  items: readonly Item[],
  count: number,
): readonly [readonly Item[], VNode | null] {
  const [showsAll, setShowsAll] = useState(false);
  if (items.length <= count) return [items, null];
  const button = (
    <button type="button" class="more" onClick={() => setShowsAll(!showsAll)}>
      {showsAll ? `Show the first ${count}` : `Show all ${items.length}`}
    </button>
  );
  return [showsAll ? items : items.slice(0, count), button];
}

/** A command with a button that copies it. */
export function Command({ line }: { line: string }): VNode {
  const code = useRef<HTMLElement>(null);
  const [result, setResult] = useState<{ line: string; word: string }>();
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(line);
      setResult({ line, word: "Copied" });
    } catch {
      // Browsers have no clipboard for pages from other hosts without TLS.
      if (code.current !== null) getSelection()?.selectAllChildren(code.current);
      setResult({ line, word: "Selected" });
    }
  };
  return (
    <div class="command">
      <code ref={code}>{line}</code>
      <button type="button" aria-live="polite" onClick={() => void copy()}>
        {result?.line === line ? result.word : "Copy"}
      </button>
    </div>
  );
}

/** Local time, with the date unless it is today. */
export function timeText(time: string | number): string {
  const date = new Date(time);
  const clock = date.toLocaleTimeString("en-GB");
  return date.toDateString() === new Date().toDateString()
    ? clock
    : `${date.toLocaleDateString("sv")} ${clock}`;
}

/** `time` is shown as it is. */
export function EventLines({ lines }: { lines: readonly Told[] }): VNode {
  const [shown, more] = useFirst(lines, 40);
  return (
    <>
      <ol class="timeline">
        {shown.map(({ time, level, text }, index) => (
          <li key={index} data-level={level}>
            <span class="quiet">{time}</span>
            <span>
              <Words text={text} />
            </span>
          </li>
        ))}
      </ol>
      {more}
    </>
  );
}

export function Events({ events }: { events: readonly Told[] }): VNode {
  if (events.length === 0) return <p class="quiet">No events.</p>;
  return <EventLines lines={events.map((event) => ({ ...event, time: timeText(event.time) }))} />;
}

interface ChoiceProps {
  readonly label: string;
  readonly value: string;
  readonly options: readonly (string | readonly [value: string, text: string])[];
  readonly chosen: (value: string) => void;
}

export function Choice({ label, value, options, chosen }: ChoiceProps): VNode {
  const pairs = options.map((option) => (typeof option === "string" ? [option, option] : option));
  return (
    <label>
      <span>{label}</span>
      <select value={value} onChange={({ currentTarget }) => chosen(currentTarget.value)}>
        {pairs.map(([name, text]) => (
          <option key={name} value={name}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}
