// Faults of the machine below the daemon: its power, its clock, its processors.
import { cpus } from "node:os";
import { NODE_NAMES, type NodeName } from "../../../lab-kit/cluster-files.js";
import { giveClock } from "../../../lab-kit/lab-node.js";
import { LabError, pause } from "../../../lab-kit/wait.js";
import { deaths, TAKEN_OVER, NOTHING_MOVES, type Row, type Scenario, type Stage } from "../row.js";

const NOTICED_MS = 5000;
/** libfaketime reads the clock once a second, and a wrong death would follow a second later. */
const TURNED_MS = 4000;
/** Tests may use a shorter time than the table. */
const BUSY_S = Number(process.env.SAFETY_BUSY_SECONDS ?? 120);

const powerCut: Row = {
  id: "power-cut",
  title: "power cut of the active node",
  perform: async ({ lab }) => {
    await lab.inject({ kind: "power-off", node: "master" });
    await pause(NOTICED_MS);
  },
  promised: () => TAKEN_OVER,
};

function clock(node: NodeName, offset: "+1h" | "-1h"): Row {
  const which = node === "master" ? "active" : "idle";
  return {
    id: `clock-${which}${offset}`,
    title: `clock of the ${which} node an hour ${offset === "+1h" ? "forward" : "back"}, and right again`,
    perform: async ({ lab }) => {
      const before = deaths(lab);
      for (const hours of offset === "+1h" ? [1, -1] : [-1, 1]) {
        await lab.inject({ kind: "set-clock", node, byMs: hours * 3_600_000 });
        await pause(TURNED_MS);
      }
      if (deaths(lab) > before) throw new LabError(`a node was called dead when the clock of ${node} went`);
    },
    promised: () => NOTHING_MOVES,
  };
}

const busy: Row = {
  id: "busy-machine",
  title: `all processors busy for ${String(BUSY_S)} s, deadtime 500 ms`,
  perform: async ({ lab }) => {
    const before = deaths(lab);
    // On a host of the lab, so that it ends with the lab in any case.
    for (const _ of [...cpus(), ...cpus()])
      lab.gateway.spawn(["timeout", String(BUSY_S), "sh", "-c", "while :; do :; done"], "ignore");
    await pause(BUSY_S * 1000);
    if (deaths(lab) > before) throw new LabError("a node was called dead on a busy machine");
  },
  promised: () => NOTHING_MOVES,
};

export const MACHINE_SCENARIOS: readonly Scenario[] = [
  {
    id: powerCut.id,
    rows: [powerCut],
    setUps: ["plain", "lease", "ping", "fenced", "heartbeat", "keepalived"],
  },
  ...NODE_NAMES.map((node) => ({
    id: `clock-${node}`,
    rows: [clock(node, "+1h"), clock(node, "-1h")],
    setUps: ["plain", "heartbeat", "keepalived"] as const,
    prepare: async ({ lab }: Stage) => giveClock(lab.node(node)),
  })),
  {
    id: busy.id,
    rows: [busy],
    setUps: ["plain", "heartbeat", "keepalived"],
    variant: { deadtimeSeconds: 0.5 },
    alone: true,
  },
];
