// The view "Links and quorum": how this node hears its peers, and what decides when they lose each other.
import type { Fencing, Settings, StatusDocument } from "@systole/web/documents";
import type { VNode } from "preact";
import { ANSWER_MS, useAnswer } from "./cluster.js";
import { Badge, durationText, Events, Missing, Section, Table, timeText, Words } from "./elements.js";
import { membersOf, nodeState } from "./states.js";

const RENEW_MS = 5000;

export function Links({ status }: { status: StatusDocument }): VNode {
  const answer = useAnswer<Settings>("settings", RENEW_MS);
  const settings = answer?.value;
  return (
    <>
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
  const refused = Object.entries(counters.framesRefused).map(([reason, count]) => `${count} ${reason}`);
  return (
    <Section title={`Peers, as ${self} hears them`}>
      {settings !== undefined && (
        <p class="quiet">
          Each node sends a status message every {durationText(settings.keepaliveMs)}. It is late after{" "}
          {durationText(settings.warnMs)}; after {durationText(settings.deadMs)} of silence the node counts as
          dead.
        </p>
      )}
      <Table heads={["Peer", "Links", "Late messages"]}>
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
                        : [`${name} silent`, "bad"]
                    }
                  />
                ))}
              </td>
              <td>
                {node.late === undefined
                  ? "none"
                  : `${node.late.times}; longest silence ${durationText(node.late.longestMs)}`}
                {node.late !== undefined && settings !== undefined && (
                  <small>{Math.round((100 * node.late.longestMs) / settings.deadMs)} % of deadtime</small>
                )}
              </td>
            </tr>
          ))}
      </Table>
      <dl>
        <dt>Interfaces of {self}</dt>
        <dd>
          {health?.carriers.map((one) => `${one.interface}: link ${one.state}`).join(", ") || "not known"}
        </dd>
        <dt>Longest delay of its timers</dt>
        <dd>
          {health === undefined ? "not known" : `${durationText(health.lateMs)} in the last five minutes`}
        </dd>
        <dt>Refused frames</dt>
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
        These third votes decide which nodes may serve when the nodes do not reach each other.{" "}
        {members.filter(({ state }) => state === "active").length} of {members.length} nodes are active.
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
          None is configured. <a href="#/what-if">What if</a> shows the effect of a cut between the nodes.
        </p>
      ) : (
        <Table heads={["Name", "Kind", "State"]}>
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
                        ? ["answers", "good"]
                        : ["silent", "bad"]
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
