// The view "What if": runs `systole simulate` with faults that the user chooses.
import { commandLine } from "@systole/core/command-lines";
import type { Settings, Simulation, StatusDocument } from "@systole/web/documents";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { ask, useAnswer, type Answer } from "./cluster.js";
import {
  Badge,
  Choice,
  Command,
  durationText,
  Missing,
  Section,
  Table,
  EventLines,
  useFirst,
  Words,
} from "./elements.js";
import { groupsOf, membersOf } from "./states.js";

const FAULTS = [
  ["power-off", "loses its power"],
  ["kill", "loses its daemon"],
  ["isolate", "loses its network"],
  ["cut", "is cut off from"],
  ["freeze", "freezes"],
  ["stop", "is stopped by an operator"],
  ["standby", "is put in standby"],
] as const;
const MAX_FAULTS = 4;
const APART_SECONDS = 30;

interface Fault {
  readonly deed: string;
  readonly node: string;
  /** The other end of a cut. */
  readonly other: string;
}

/** The options of `systole simulate`, with their arguments. */
function stepsOf(faults: readonly Fault[]): readonly { deed: string; of: string }[] {
  return faults.map(({ deed, node, other }, index) => ({
    deed,
    of: `${node}${deed === "cut" ? `,${other}` : ""}${index > 0 ? `@${index * APART_SECONDS}` : ""}`,
  }));
}

/** Everything from which a node can be cut off. */
function useEnds(status: StatusDocument): readonly string[] {
  const quorums = useAnswer<Settings>("settings", 60_000)?.value?.quorums ?? [];
  return [...status.nodes.map(({ name }) => name), ...quorums.filter((name) => name !== "majority"), "users"];
}

export function WhatIf({ status }: { status: StatusDocument }): VNode {
  const nodes = membersOf(status).map(({ name }) => name);
  const ends = useEnds(status);
  const faultOf = (node = status.node): Fault => ({
    deed: "power-off",
    node,
    other: ends.find((end) => end !== node) ?? "",
  });
  const [faults, setFaults] = useState<readonly Fault[]>([faultOf(groupsOf(status)[0]?.servers[0])]);
  const [run, setRun] = useState<{ faults: readonly Fault[]; answer?: Answer<Simulation> }>();
  const steps = stepsOf(faults);
  const isRunning = run !== undefined && run.answer === undefined;
  const simulate = async (): Promise<void> => {
    if (isRunning) return;
    setRun({ faults });
    setRun({ faults, answer: await ask("what-if", { steps }) });
  };
  const spared = nodes.find((name) => faults.every(({ node }) => node !== name));
  return (
    <>
      <p class="lead">
        Simulates faults in the cluster as {status.node} sees it now. The real cluster is not touched.
      </p>
      <Section title="Faults">
        {faults.map((fault, index) => (
          <FaultRow
            key={index}
            {...{ fault, index, nodes, ends }}
            changed={(to) => setFaults(faults.with(index, to))}
          />
        ))}
        <div class="row">
          <button type="button" class="primary" aria-disabled={isRunning} onClick={() => void simulate()}>
            Simulate
          </button>
          {faults.length < MAX_FAULTS && (
            <button type="button" onClick={() => setFaults([...faults, faultOf(spared)])}>
              Add a fault
            </button>
          )}
          {faults.length > 1 && (
            <button type="button" onClick={() => setFaults(faults.slice(0, -1))}>
              Remove the last
            </button>
          )}
        </div>
        <Command
          line={["systole simulate", ...steps.map(({ deed, of }) => commandLine`--${deed} ${of}`)].join(" ")}
        />
      </Section>
      {run !== undefined && run.answer?.value === undefined && (
        <Missing answer={run.answer} meanwhile="Simulating" />
      )}
      {run?.faults === faults && run.answer?.value !== undefined && <Result simulation={run.answer.value} />}
    </>
  );
}

interface FaultRowProps {
  readonly fault: Fault;
  readonly index: number;
  readonly nodes: readonly string[];
  readonly ends: readonly string[];
  readonly changed: (fault: Fault) => void;
}

function FaultRow({ fault, index, nodes, ends, changed }: FaultRowProps): VNode {
  return (
    <div class="row fields">
      <Choice
        label={index === 0 ? "Node" : `${APART_SECONDS} s later`}
        value={fault.node}
        options={nodes}
        chosen={(node) => changed({ ...fault, node, other: node === fault.other ? fault.node : fault.other })}
      />
      <Choice
        label="Fault"
        value={fault.deed}
        options={FAULTS}
        chosen={(deed) => changed({ ...fault, deed })}
      />
      {fault.deed === "cut" && (
        <Choice
          label="Other end"
          value={fault.other}
          options={ends.filter((end) => end !== fault.node)}
          chosen={(other) => changed({ ...fault, other })}
        />
      )}
    </div>
  );
}

function Result({ simulation }: { simulation: Simulation }): VNode {
  const { atFirst, acts, assumptions, caveats, complaint } = simulation;
  if (complaint !== undefined) return <p class="note bad">{complaint}</p>;
  return (
    <>
      {caveats.map((text) => (
        <p key={text} class="note warn">
          <Words text={text} />
        </p>
      ))}
      {acts.map((act, index) => (
        <Act key={act.title} act={act} before={acts[index - 1]?.groups ?? atFirst} />
      ))}
      <p class="quiet">Assumed: {assumptions.join("; ")}.</p>
    </>
  );
}

function outageText(servedBy: readonly string[], unservedMs: number, twiceMs: number): string {
  if (servedBy.length === 0) return "does not end";
  if (unservedMs > 0) return durationText(unservedMs);
  return twiceMs > 0 ? "" : "none";
}

function Act({ act, before }: { act: Simulation["acts"][number]; before: Simulation["atFirst"] }): VNode {
  const { title, groups, lines, settled, tookMs } = act;
  const worstFirst = groups.toSorted(
    (one, other) => other.twiceMs - one.twiceMs || other.unservedMs - one.unservedMs,
  );
  const [shown, more] = useFirst(worstFirst, 10);
  const told = lines.map(({ atMs, who, what }) => ({
    time: `${(atMs / 1000).toFixed(1)} s`,
    level: who === "" ? "warn" : "info",
    text: who === "" ? what : `${who}: ${what}`,
  }));
  return (
    <Section
      title={title}
      aside={
        <span class="quiet">
          {settled ? "stable" : "still not stable"} after {durationText(tookMs)}
        </span>
      }
    >
      <Table heads={["Group", "Before", "After", "Outage"]}>
        {shown.map(({ group, servedBy, unservedMs, twiceMs }) => (
          <tr key={group}>
            <th scope="row" class="name">
              {group}
            </th>
            <td>{before.find((one) => one.group === group)?.servedBy.join(", ") || "no node"}</td>
            <td>{servedBy.join(", ") || <Badge state={["no node", "bad"]} />}</td>
            <td>
              {outageText(servedBy, unservedMs, twiceMs)}{" "}
              {twiceMs > 0 && <Badge state={[`split brain for ${durationText(twiceMs)}`, "bad"]} />}
            </td>
          </tr>
        ))}
      </Table>
      {more}
      <details>
        <summary>Step by step</summary>
        <EventLines lines={told} />
      </details>
    </Section>
  );
}
