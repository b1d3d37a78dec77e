// The section "Updates and checks": the latest update and drill, copied files, and the findings of `systole doctor`.
import type { HistoryDocument, StatusDocument, Upkeep as Known } from "@systole/web/documents";
import type { VNode } from "preact";
import { useAnswer } from "./cluster.js";
import { counted, Section, timeText, useFirst, Words } from "./elements.js";
import { toneOf } from "./history.js";

const RENEW_MS = 15_000;

export function Upkeep({
  status,
  history,
}: {
  status: StatusDocument;
  history: HistoryDocument | undefined;
}): VNode {
  const known = useAnswer<Known>("upkeep", RENEW_MS)?.value;
  const latest = (kind: string): VNode => {
    const mark = history?.latest.find((one) => one.kind === kind);
    if (mark === undefined)
      return <span class="quiet">{history === undefined ? "…" : "none on record"}</span>;
    return (
      <span class={toneOf(mark) === "warn" ? "warn" : ""}>
        {timeText(mark.fromMs)}: {mark.result}
      </span>
    );
  };
  return (
    <Section title="Updates and checks">
      <dl>
        <dt>Last update</dt>
        <dd>{latest("update")}</dd>
        <dt>Last failover drill</dt>
        <dd>
          {latest("drill")}
          {known?.nextDrillAtMs !== undefined && `; the next at ${timeText(known.nextDrillAtMs)}`}
        </dd>
        <dt>File sync</dt>
        <dd>{known === undefined ? "…" : <Files known={known} status={status} />}</dd>
        <dt>Doctor</dt>
        <dd>
          <Doctor doctor={known?.doctor} />
        </dd>
      </dl>
    </Section>
  );
}

function Files({
  known: { synced, filesChangedAtMs },
  status,
}: {
  known: Known;
  status: StatusDocument;
}): VNode {
  const failing = status.alerts.flatMap(({ name, about }) => (name === "files-not-copied" ? about : []));
  if (failing.length > 0) return <span class="warn">not copied: {[...new Set(failing)].join(", ")}</span>;
  if (synced.length === 0) return <span class="quiet">not configured</span>;
  return (
    <>
      copies the files of {synced.length > 3 ? counted(synced.length, "group") : synced.join(", ")}
      {filesChangedAtMs !== undefined && `; last change at ${timeText(filesChangedAtMs)}`}
    </>
  );
}

function Doctor({ doctor }: { doctor: Known["doctor"] }): VNode {
  const byText = new Map<string, { advice: string; nodes: string[] }>();
  for (const { text, advice, node } of doctor?.findings ?? [])
    byText.set(text, {
      advice,
      nodes: [...(byText.get(text)?.nodes ?? []), ...(node === undefined ? [] : [node])],
    });
  const [shown, more] = useFirst([...byText], 2);
  if (doctor === undefined) return <span class="quiet">not examined yet</span>;
  if (doctor.findings === undefined)
    return <Words text={`has failed at ${timeText(doctor.atMs)}; run \`systole doctor\` to see why`} />;
  return (
    <>
      <span class={byText.size > 0 ? "warn" : ""}>
        {timeText(doctor.atMs)}: {byText.size === 0 ? "no further findings" : counted(byText.size, "finding")}
      </span>
      {shown.map(([text, { advice, nodes }]) => (
        <p key={text}>
          <Words text={nodes.length === 0 ? text : `${nodes.join(", ")}: ${text}`} />
          <small>
            <Words text={advice} />
          </small>
        </p>
      ))}
      {more}
    </>
  );
}
