// The view of one group: its resources, its state on each node, its actions, and its latest change.
import type { StatusDocument } from "@systole/web/documents";
import type { VNode } from "preact";
import { ActionButton } from "./actions.js";
import { ReplicaState, Failover, Placement, Risks } from "./replicas.js";
import { Badge, counted, linkTo, Section, Table } from "./elements.js";
import { Problems } from "./now.js";
import {
  alertsAbout,
  groupsOf,
  membersOf,
  nodeState,
  RUN_STATES,
  stateOn,
  troubleOf,
  type Group,
  type Node,
} from "./states.js";
import { Timelines } from "./timeline.js";

export function GroupView({ name, status }: { name: string; status: StatusDocument }): VNode {
  const group = groupsOf(status).find((one) => one.name === name);
  if (group === undefined)
    return (
      <p class="note quiet">
        There is no group {name}. <a href="#/">Show all groups</a>
      </p>
    );
  return (
    <>
      <p class="lead">
        <Badge state={troubleOf(group) ?? [`served by ${group.servers.join(", ")}`, "good"]} />{" "}
        {group.replication !== undefined && !group.isDisabled && <Failover replication={group.replication} />}{" "}
        <Placement group={group} /> <Risks group={group} />
      </p>
      <GroupActions group={group} status={status} />
      <Problems alerts={alertsAbout(group, status)} status={status} />
      <Section title="Nodes">
        <Table heads={["Node", "This group", "Actions"]}>
          {membersOf(status).map((node) => (
            <NodeRow key={node.name} node={node} group={group} status={status} />
          ))}
        </Table>
      </Section>
      <Section title="Resources, in the order in which they start">
        <Table heads={["Resource", "Node", "State"]}>
          {group.copies.flatMap(({ key, owner, resources }) =>
            resources.map(({ name, agent, state, reason, failures = 0 }) => (
              <tr key={`${key} ${name}`}>
                <th scope="row">
                  {name}
                  <small>agent {agent}</small>
                </th>
                <td>{owner ?? "–"}</td>
                <td>
                  <Badge state={group.isMonitored ? RUN_STATES[state] : ["not monitored", "warn"]} />{" "}
                  {failures > 0 && counted(failures, "failure")}
                  <small>{reason}</small>
                </td>
              </tr>
            )),
          )}
        </Table>
      </Section>
      <Section title="Latest change" aside={<a href={linkTo("timeline", name)}>Earlier changes</a>}>
        <Timelines name={name} />
      </Section>
    </>
  );
}

/** It is moved and restarted as a whole. */
function isOne({ copies, replication }: Group): boolean {
  return replication !== undefined || copies.every(({ copyOf }) => copyOf === undefined);
}

function GroupActions({ group, status: { record } }: { group: Group; status: StatusDocument }): VNode {
  const { name } = group;
  const isMaintained = record?.maintenance === "cluster" || record?.maintenance.includes(name) === true;
  return (
    <div class="row">
      {group.isServed && isOne(group) && !isMaintained && (
        <ActionButton label="Restart" action={{ command: "restart", name }} />
      )}
      <ActionButton label="Clear failures" action={{ command: "cleanup", name }} />
      {record?.wishes.some((wish) => wish.group === name) === true && (
        <ActionButton label="Clear moves and bans" action={{ command: "clear", group: name }} />
      )}
      {record !== undefined && record.maintenance !== "cluster" && (
        <ActionButton
          label={isMaintained ? "End maintenance" : "Begin maintenance"}
          action={{ command: "maintenance", on: !isMaintained, group: name }}
        />
      )}
    </div>
  );
}

function NodeRow({ node, group, status }: { node: Node; group: Group; status: StatusDocument }): VNode {
  const { name } = node;
  const state = stateOn(group, name, status);
  const copy = group.replication?.copies.find((one) => one.node === name);
  const failed = group.copies.flatMap(({ failures = [] }) => failures).find((one) => one.node === name);
  const wish = status.record?.wishes.find(
    (one) => one.group === group.name && one.node === name && one.role === undefined,
  )?.kind;
  return (
    <tr>
      <th scope="row">
        {name}
        <small>{nodeState(node, status)[0]}</small>
      </th>
      <td>
        {copy === undefined ? (
          state === undefined ? (
            "–"
          ) : (
            <Badge state={state} />
          )
        ) : (
          <ReplicaState copy={copy} />
        )}
        {copy?.why !== undefined && <small>{copy.why}</small>}
        {failed !== undefined && (
          <small>
            {counted(failed.count, "failure")}
            {failed.reason !== undefined && `; the last: ${failed.reason}`}
          </small>
        )}
        {wish === "move" && (
          <small>
            {group.servers.includes(name)
              ? "moved here by an operator"
              : "preferred by an operator, but not running here"}
          </small>
        )}
      </td>
      <td>
        <div class="row">
          {isOne(group) && !group.servers.includes(name) && (
            <ActionButton label="Move here" action={{ command: "move", group: group.name, to: name }} />
          )}
          {status.record !== undefined && wish !== "ban" && (
            <ActionButton label="Ban" action={{ command: "ban", group: group.name, node: name }} />
          )}
        </div>
      </td>
    </tr>
  );
}
