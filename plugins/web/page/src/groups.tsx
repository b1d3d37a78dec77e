// The section "Groups": who serves each group now, and its history. Many groups stand in several columns.
import type { HistoryDocument, StatusDocument } from "@systole/web/documents";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { Placement, Replicas, Risks } from "./replicas.js";
import { Badge, durationText, linkTo, Section, timeText, useFirst } from "./elements.js";
import { Legend, PERIODS, Strip } from "./history.js";
import { alertsAbout, membersOf, troubleOf, type Group } from "./states.js";

/** So many fit a screen of 1920 by 1080. */
const FIRST_GROUPS = 60;
/** So many fit it with their resources and reasons. */
const FEW_GROUPS = 8;

interface GroupsProps {
  readonly groups: readonly Group[];
  readonly status: StatusDocument;
  readonly history: HistoryDocument | undefined;
  readonly period: string;
}

function resourcesOf({ copies }: Group): readonly string[] {
  return copies[0]?.resources.map(({ name }) => name) ?? [];
}

export function Groups({ groups, status, history, period }: GroupsProps): VNode {
  const [filter, setFilter] = useState("");
  const wanted = filter.trim().toLowerCase();
  const found = groups
    .filter((group) =>
      [group.name, ...group.servers, ...resourcesOf(group)].join(" ").toLowerCase().includes(wanted),
    )
    .map((group) => ({
      group,
      rank: group.isServed || group.isDisabled ? Math.sign(alertsAbout(group, status).length) : 2,
    }))
    .toSorted((one, other) => other.rank - one.rank);
  const [shown, more] = useFirst(found, FIRST_GROUPS);
  const controls = (
    <div class="row">
      {history !== undefined && <span class="quiet">since {timeText(history.fromMs)}</span>}
      <nav aria-label="Period">
        {[...PERIODS].map(([name, word]) => (
          <a key={name} href={linkTo("", name)} aria-current={name === period ? "true" : undefined}>
            {word}
          </a>
        ))}
      </nav>
      {(groups.length > FEW_GROUPS || filter !== "") && (
        <input
          type="search"
          aria-label="Filter groups"
          placeholder="Group, resource or node"
          value={filter}
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
      )}
    </div>
  );
  const served = groups.filter((group) => troubleOf(group) === undefined).length;
  const { length: unmonitored } = status.summary.unmonitored;
  const count = `${served} of ${groups.length} served${unmonitored > 0 ? `, ${unmonitored} not monitored` : ""}`;
  return (
    <Section title="Groups" count={count} aside={controls}>
      <ul class={found.length > FEW_GROUPS ? "groups many" : "groups"}>
        {shown.map(({ group, rank }) => (
          <GroupItem key={group.name} group={group} hasProblem={rank > 0} status={status} history={history} />
        ))}
      </ul>
      {found.length === 0 && (
        <p class="quiet">{wanted === "" ? "No group is configured." : "No group matches."}</p>
      )}
      {more}
      <Legend nodes={membersOf(status).map(({ name }) => name)} />
    </Section>
  );
}

function GroupItem({
  group,
  hasProblem,
  status,
  history,
}: Pick<GroupsProps, "status" | "history"> & { group: Group; hasProblem: boolean }): VNode {
  const { name, servers } = group;
  const past = history?.groups.find((one) => one.name === name);
  const members = membersOf(status);
  const isLate = members.some((node) => node.silentMs !== undefined && servers.includes(node.name));
  const who = servers.length > 3 ? `${servers.length} nodes` : servers.join(", ");
  const remark = isLate ? ", unreachable" : hasProblem ? ", has a problem" : "";
  return (
    <li aria-label={name}>
      <div class="heading">
        <a href={linkTo("group", name)} title={name}>
          {name}
        </a>
        <Badge state={troubleOf(group) ?? [who + remark, remark === "" ? "good" : "warn"]} />
        <span class="quiet detail">
          {resourcesOf(group)
            .filter((resource) => resource !== name)
            .join(", ")}
        </span>
        {typeof past?.servedPercent === "number" && (
          <span class="share" title={`not served for ${durationText(past.unservedMs)}`}>
            {past.servedPercent} %
          </span>
        )}
      </div>
      {history === undefined || past === undefined ? (
        <div class="strip" />
      ) : (
        <Strip group={past} history={history} nodes={members.map((node) => node.name)} />
      )}
      {group.replication !== undefined && !group.isDisabled && <Replicas replication={group.replication} />}
      <small class="detail">
        <Placement group={group} /> {group.risks?.length !== 0 && <Risks group={group} />}
      </small>
    </li>
  );
}
