// The nodes lose contact and the power switch does not work: no node is known to be off, so none may take over.
import { LabError, pause } from "../../../lab-kit/wait.js";
import { NOTHING_MOVES, type Row, type Scenario } from "../row.js";

/** Longer than deadtime and priority-delay, so that both nodes have tried to fence. */
const CUT_MS = 8000;
const HEALED_MS = 2000;

function withSwitch(mode: "fails" | "hangs" | "lies", title: string): Scenario {
  const row: Row = {
    id: `fence-${mode}`,
    title: `the nodes do not reach each other, the fence device ${title}`,
    perform: async ({ lab }) => {
      for (const node of lab.names)
        await lab.inject({ kind: "switch", node, behaviour: mode === "lies" ? "caught" : mode });
      await lab.inject({ kind: "cut", left: "master", right: "cluster1" });
      await pause(CUT_MS);
      if (lab.power.done.length > 0) throw new LabError(`the switch did ${lab.power.done.join(", ")}`);
      const log = lab.node("cluster1").read("/var/log/ha-log");
      if (!log.includes("fence.needed")) throw new LabError(`cluster1 did not think of fencing:\n${log}`);
    },
    promised: () => NOTHING_MOVES,
  };
  const mended: Row = {
    id: `fence-${mode}-mended`,
    title: "… heal",
    perform: async ({ lab }) => {
      await lab.inject({ kind: "mend" });
      await pause(HEALED_MS);
    },
    promised: () => NOTHING_MOVES,
  };
  return { id: row.id, rows: [row, mended], setUps: ["fenced"] };
}

export const FENCE_SCENARIOS: readonly Scenario[] = [
  withSwitch("fails", "fails"),
  withSwitch("hangs", "hangs"),
  withSwitch("lies", "says yes and does nothing"),
];
