// The view "Now": the nodes and the groups with their history, and beside them problems, what happened, and the upkeep.
import type { StatusDocument } from "@systole/web/documents";
import type { VNode } from "preact";
import { ActionButton } from "./actions.js";
import { Badge, counted, durationText, linkTo, Section, useFirst, Words } from "./elements.js";
import { Groups } from "./groups.js";
import { colourOf, Happened, PERIODS, useHistory } from "./history.js";
import {
  alertsAbout,
  groupsOf,
  isBanned,
  isCutOff,
  membersOf,
  nodeState,
  type Group,
  type Node,
} from "./states.js";
import { Upkeep } from "./upkeep.js";

type Alert = StatusDocument["alerts"][number];

/** `name`: the period of the history. */
export function Now({ status, name }: { status: StatusDocument; name: string }): VNode {
  const period = PERIODS.has(name) ? name : "1d";
  const history = useHistory(period);
  const [groups, members] = [groupsOf(status), membersOf(status)];
  const online = members.filter((node) => node.state === "active").length;
  return (
    <div class="wall">
      <div>
        <Problems alerts={status.alerts} status={status} />
      </div>
      <div>
        <Groups groups={groups} status={status} history={history?.value} period={period} />
        <Section title="Nodes" count={`${online} of ${members.length} online`}>
          <ul class="cards">
            {members.map((node) => (
              <NodeCard key={node.name} node={node} groups={groups} status={status} />
            ))}
          </ul>
        </Section>
      </div>
      <div>
        <Happened answer={history} period={period} />
        <Upkeep status={status} history={history?.value} />
      </div>
    </div>
  );
}

export function Problems({
  alerts,
  status,
}: {
  alerts: readonly Alert[];
  status: StatusDocument;
}): VNode | null {
  const [shown, more] = useFirst(alerts, 2);
  if (alerts.length === 0) return null;
  return (
    <Section title="Problems">
      <ul class="problems">
        {shown.map((alert) => (
          <Problem key={`${alert.name} ${alert.text}`} alert={alert} status={status} />
        ))}
      </ul>
      {more}
    </Section>
  );
}

export function isAboutLinks({ name }: Alert): boolean {
  return /^(link|carrier|quorum|ping|fence|cut)-/.test(name);
}

function Problem({ alert, status }: { alert: Alert; status: StatusDocument }): VNode {
  const {
    level,
    name,
    about: [subject],
    text,
    advice,
    forMs = 0,
  } = alert;
  const group = groupsOf(status).find((one) => alertsAbout(one, { alerts: [alert] }).length > 0);
  const node = membersOf(status).find((one) => one.name === subject);
  const named = (node ?? group)?.name;
  return (
    <li>
      <Badge state={[level, level === "outage" ? "bad" : "warn"]} />
      <div>
        <strong>
          <Words text={text} />
        </strong>
        {alert.node !== undefined && <span class="quiet"> · reported by {alert.node}</span>}
        {forMs >= 1000 && <span class="quiet"> · for {durationText(forMs)}</span>}
        {advice !== undefined && (
          <p>
            <Words text={advice} />
          </p>
        )}
        <div class="row">
          {named !== undefined && <a href={linkTo("timeline", named)}>What happened to {named}</a>}
          {isAboutLinks(alert) && <a href="#/links">Links and quorum</a>}
          {group?.copies.some(({ state, failures = [] }) => state === "failed" || failures.length > 0) ===
            true && <ActionButton label="Clear failures" action={{ command: "cleanup", name: group.name }} />}
          {name === "maintenance" && (
            <ActionButton
              label="End maintenance"
              action={{ command: "maintenance", on: false, group: subject }}
            />
          )}
        </div>
      </div>
    </li>
  );
}

function NodeCard({
  node,
  groups,
  status,
}: {
  node: Node;
  groups: readonly Group[];
  status: StatusDocument;
}): VNode {
  const { name, state } = node;
  const { record } = status;
  const count = groups.filter(({ servers }) => servers.includes(name)).length;
  // Without a cluster state, only the answering node can give its groups away and take them back.
  const isOwn = name === status.node;
  const hasMode = record?.modes[name] !== undefined;
  const lacksOwn =
    status.coordinator === undefined &&
    status.groups.some(
      ({ key, home, owner, disabledBy }) =>
        home === name && owner !== name && disabledBy === undefined && !isBanned(key, name, status),
    );
  const isAtHand = record === undefined ? isOwn : state === "active";
  const canReturn = hasMode || (isAtHand && lacksOwn && !isCutOff(status));
  const canLeave = isAtHand && !isCutOff(status) && !hasMode && (record !== undefined || count > 0);
  return (
    <li aria-label={name}>
      <div class="row">
        <span
          class={`swatch ${colourOf(
            name,
            membersOf(status).map((one) => one.name),
          )}`}
        />
        <a href={linkTo("timeline", name)}>
          <strong>{name}</strong>
        </a>
        <Badge state={nodeState(node, status)} />
        <span class="quiet">
          {state === "active"
            ? counted(count, "group")
            : isCutOff(status)
              ? "may be serving"
              : "cannot take over"}
        </span>
      </div>
      <div class="row">
        {canLeave && (
          <ActionButton
            label={record === undefined ? "Hand groups over" : "Put in standby"}
            action={{ command: "node-mode", mode: "standby", node: name }}
          />
        )}
        {canReturn && (
          <ActionButton
            label={hasMode ? "Bring online" : "Fail back"}
            action={{ command: "node-mode", mode: "online", node: name }}
          />
        )}
      </div>
    </li>
  );
}
