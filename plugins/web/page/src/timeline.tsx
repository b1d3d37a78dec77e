// The view "Timeline": the events of all nodes, or the chains of causes and effects for one group or node.
import { commandLine } from "@systole/core/command-lines";
import type { EventList, StatusDocument, TimelineList } from "@systole/web/documents";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { ANSWER_MS, useAnswer } from "./cluster.js";
import {
  Badge,
  Choice,
  Command,
  durationText,
  Events,
  linkTo,
  Missing,
  Section,
  EventLines,
  timeText,
  useFirst,
} from "./elements.js";
import { groupsOf, membersOf } from "./states.js";

/** Each request makes every node read its journal. */
const RENEW_MS = 120_000;
const PERIODS = [
  ["1h", "Last hour"],
  ["1d", "Last day"],
  ["7d", "Last week"],
  ["30d", "Last 30 days"],
] as const;

export function TimelineView({ name, status }: { name: string; status: StatusDocument }): VNode {
  const [since, setSince] = useState("1d");
  const groups = groupsOf(status).map((group) => group.name);
  const options = [
    ["", "The whole cluster"] as const,
    ...membersOf(status).map((node) => node.name),
    ...groups,
  ];
  return (
    <>
      <div class="row fields">
        <Choice
          label="Node or group"
          value={name}
          options={options}
          chosen={(one) => location.assign(linkTo("timeline", one))}
        />
        <Choice label="Period" value={since} options={PERIODS} chosen={setSince} />
      </div>
      <Section
        title={name === "" ? "Events, the latest first" : `Changes of ${name}, the latest first`}
        aside={groups.includes(name) && <a href={linkTo("group", name)}>State and actions</a>}
      >
        {name === "" ? <AllEvents since={since} /> : <Timelines name={name} period={{ since }} />}
        <Command line={commandLine`systole ${name === "" ? "events" : ["explain", name]} --since ${since}`} />
      </Section>
    </>
  );
}

function Sources({ seenBy, missing }: Pick<TimelineList, "seenBy" | "missing">): VNode {
  return (
    <>
      <p class="quiet">From the event logs of {seenBy.join(", ")}.</p>
      {missing.map((text) => (
        <p key={text} class="note quiet">
          {text}
        </p>
      ))}
    </>
  );
}

function AllEvents({ since }: { since: string }): VNode {
  const answer = useAnswer<EventList>(`history?since=${since}`, RENEW_MS, ANSWER_MS);
  if (answer?.value === undefined) return <Missing answer={answer} meanwhile="Asking all nodes" />;
  return (
    <>
      <Sources {...answer.value} />
      <Events events={answer.value.events.toReversed()} />
    </>
  );
}

/** Without `period`, only the latest chain of events. */
export function Timelines({
  name,
  period,
}: {
  name: string;
  period?: Readonly<Record<string, string>>;
}): VNode {
  const answer = useAnswer<TimelineList>(
    `timeline?${new URLSearchParams({ name, ...period })}`,
    RENEW_MS,
    ANSWER_MS,
  );
  const timelines = answer?.value?.timelines ?? [];
  // A mark is told from its beginning, and states its gap itself.
  const isMark = period?.["to"] !== undefined;
  const [shown, more] = useFirst(isMark ? timelines : timelines.toReversed(), 5);
  if (answer?.value === undefined) return <Missing answer={answer} meanwhile="Asking all nodes" />;
  return (
    <>
      <Sources {...answer.value} />
      {shown.length === 0 && (
        <p>The event logs have no change in this period, or do not reach back so far.</p>
      )}
      {shown.map(({ beganMs, unservedMs, steps, leftOut }, index) => (
        <article key={index}>
          <h3>
            {timeText(beganMs)}{" "}
            {!isMark && unservedMs > 0 && <Badge state={[`outage of ${durationText(unservedMs)}`, "warn"]} />}
          </h3>
          <EventLines
            lines={steps.map((step) => ({
              ...step,
              time: `+${((Date.parse(step.time) - beganMs) / 1000).toFixed(2)} s`,
            }))}
          />
          {leftOut > 0 && <p class="quiet">{leftOut} events in the middle are left out.</p>}
        </article>
      ))}
      {more}
    </>
  );
}
