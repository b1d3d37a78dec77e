// The view "Links and quorum": how this node reaches its peers, and what decides when they lose each other.
import type { Fencing, Settings, StatusDocument } from "@systole/web/documents";
import type { VNode } from "preact";
import { ANSWER_MS, useAnswer } from "./cluster.js";
import { Badge, durationText, Events, Missing, Section, Table, timeText, Words } from "./elements.js";
import { isAboutLinks, Problems } from "./now.js";
import { membersOf, nodeState } from "./states.js";

const RENEW_MS = 5000;
/** The reasons that occur in a healthy cluster. */
const DROPPED: Readonly<Record<string, string>> = {
  stale: "out of date",
  duplicate: "received twice (normal with several links)",
};

export function Links({ status }: { status: StatusDocument }): VNode {
  const answer = useAnswer<Settings>("settings", RENEW_MS);
  const settings = answer?.value;
  return (
    <>
      <Problems alerts={status.alerts.filter(isAboutLinks)} status={status} />
      <Peers status={status} settings={settings} />
      <Section title="Witnesses, quorums and ping nodes">
        {settings === undefined ? (
          <Missing answer={answer} meanwhile="Asking for the settings" />
        ) : (
          <Quorums status={status} configured={settings.quorums} />
        )}
      </Section>
      <Section title="Fence devices">
        <Devices />
      </Section>
    </>
  );
}

function Peers({ status, settings }: { status: StatusDocument; settings: Settings | undefined }): VNode {
  const { node: self, health, counters } = status;
  const refused = Object.entries(counters.framesRefused).map(
    ([reason, count]) => `${count} ${DROPPED[reason] ?? reason}`,
  );
  return (
    <Section title={`Peers, as ${self} sees them`}>
      {settings !== undefined && (
        <p class="quiet">
          Each node sends a heartbeat every {durationText(settings.keepaliveMs)}. It is late after{" "}
          {durationText(settings.warnMs)}. A node that is unreachable for {durationText(settings.deadMs)}{" "}
          (deadtime) is offline.
        </p>
      )}
      <Table heads={["Peer", "Links", "Late heartbeats"]}>
        {membersOf(status)
          .filter(({ name }) => name !== self)
          .map((node) => (
            <tr key={node.name}>
              <th scope="row">
                {node.name}
                <small>{nodeState(node, status)[0]}</small>
              </th>
              <td>
                {node.links.map(({ name, state }) => (
                  <Badge
                    key={name}
                    state={
                      state === "up" && node.state !== "dead"
                        ? [`${name} up`, "good"]
                        : [`${name} down`, "bad"]
                    }
                  />
                ))}
              </td>
              <td>
                {node.late === undefined
                  ? "none"
                  : `${node.late.times}; longest gap ${durationText(node.late.longestMs)}`}
              </td>
            </tr>
          ))}
      </Table>
      <dl>
        <dt>Interfaces of {self}</dt>
        <dd>
          {health?.carriers.map((one) => `${one.interface}: link ${one.state}`).join(", ") || "not known"}
        </dd>
        <dt>Longest stall of its daemon</dt>
        <dd>
          {health === undefined ? "not known" : `${durationText(health.lateMs)} in the last five minutes`}
        </dd>
        <dt>Dropped packets</dt>
        <dd>{refused.join(", ") || "none"}</dd>
      </dl>
    </Section>
  );
}

function Quorums({ status, configured }: { status: StatusDocument; configured: readonly string[] }): VNode {
  const { node, nodes, isolation, quorums = [] } = status;
  const members = membersOf(status);
  const votes = [
    ...nodes
      .filter(({ kind }) => kind === "ping")
      .map(({ name, state }) => ({ name, kind: "ping node", answers: state === "ping", detail: "" })),
    ...configured.map((name) => {
      const check = quorums.find((one) => one.name === name);
      const last = isolation?.quorum.find((one) => one.name === name);
      const answers = check?.answers ?? (last && last.answer !== "unreachable");
      return { name, kind: "quorum", answers, detail: check?.reason ?? last?.reason ?? last?.answer };
    }),
  ];
  return (
    <>
      <p class="quiet">
        In a network partition, a node asks these whether it may serve. A ping node only tests the node's own
        network, and has no vote. {members.filter(({ state }) => state === "active").length} of{" "}
        {members.length} nodes are online.
      </p>
      {isolation !== undefined && (
        <p>
          <Badge
            state={isolation.serves ? [`${node} may serve`, "good"] : [`${node} must not serve`, "bad"]}
          />{" "}
          {isolation.why}
        </p>
      )}
      {votes.length === 0 ? (
        <p>
          None is configured. <a href="#/what-if">What if</a> shows the effect of a network partition.
        </p>
      ) : (
        <Table heads={["Name", "Kind", `From ${node}`]}>
          {votes.map(({ name, kind, answers, detail }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>{kind}</td>
              <td>
                <Badge
                  state={
                    answers === undefined
                      ? ["not asked yet", "quiet"]
                      : answers
                        ? ["reachable", "good"]
                        : ["unreachable", "bad"]
                  }
                />{" "}
                {detail}
              </td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

function Devices(): VNode {
  const answer = useAnswer<Fencing>("fencing", RENEW_MS, ANSWER_MS);
  if (answer?.value?.devices === undefined) return <Missing answer={answer} meanwhile="Asking the devices" />;
  const { devices, records } = answer.value;
  if (devices.length === 0)
    return (
      <p>None is configured, so an unreachable node is not switched off before its groups are taken over.</p>
    );
  const events = records.toReversed().map(({ atWallMs, node, by, ok, how }) => ({
    time: new Date(atWallMs).toISOString(),
    level: ok ? "info" : "error",
    text: `${by} ${ok ? "fenced" : "could not fence"} ${node}: ${how}`,
  }));
  return (
    <>
      <Table heads={["Device", "State", "Last used"]}>
        {devices.map(({ name, nodes, problem }) => {
          const last = records.findLast(({ steps }) => steps.some(({ device }) => device === name));
          return (
            <tr key={name}>
              <th scope="row">
                {name}
                <small>{nodes.join(", ")}</small>
              </th>
              <td>
                <Badge state={problem === undefined ? ["answers", "good"] : ["fails", "bad"]} />
                <small>{problem}</small>
              </td>
              <td>
                {last === undefined ? (
                  <Words text="no record; `systole fence test NODE` checks it" />
                ) : (
                  timeText(last.atWallMs)
                )}
              </td>
            </tr>
          );
        })}
      </Table>
      {events.length > 0 && <Events events={events} />}
    </>
  );
}
