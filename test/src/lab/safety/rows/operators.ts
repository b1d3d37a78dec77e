// The active node is lost while it is in maintenance; and a node is lost with as many groups as a cluster can have.
import { LabError, monotonicMs, NODE_NAMES, pause } from "../../index.js";
import { LAUNCHER } from "../../programs.js";
import {
  SERVES_AT_HOME,
  STOPPED_BY_ITSELF,
  NOTHING_MOVES,
  type Row,
  type Scenario,
  type Stage,
} from "../row.js";

/** Several times deadtime. */
const CUT_MS = 5000;
const HEALED_MS = 3000;
/** With the group that users reach: 256. many-groups.lab.test.ts has the maximum of 1000. */
const FURTHER_GROUPS = 255;
const MARKS = "/run/marks";
const DIRECTORY = "/etc/ha.d";
const TAKEN_WITHIN_MS = 60_000;

async function systole({ lab }: Stage, ...words: readonly string[]): Promise<void> {
  await lab.node("cluster1").host.must([process.execPath, LAUNCHER, ...words]);
}

const cutOff: Row = {
  id: "maintenance",
  title: "active node in maintenance, and cut off beyond the switch",
  perform: async (stage) => {
    await systole(stage, "node", "maintenance", "master");
    await stage.lab.cutBeyondSwitch("master");
    await pause(CUT_MS);
  },
  promised: () => STOPPED_BY_ITSELF,
};

const healed: Row = {
  id: "maintenance-healed",
  title: "… heal",
  perform: async ({ lab }) => {
    await lab.mendBeyondSwitch("master");
    await pause(HEALED_MS);
  },
  promised: () => ({ ...SERVES_AT_HOME, ends: ["cluster1"] }),
};

/** Only groups of the policy `placement` can be in maintenance, and those are configured in systole.yaml. */
async function placeByRules({ lab }: Stage): Promise<void> {
  for (const name of NODE_NAMES) {
    const node = lab.node(name);
    await node.host.must([process.execPath, LAUNCHER, "convert", "--out", DIRECTORY, "--force"]);
    for (const file of ["ha.cf", "haresources", "authkeys"]) node.remove(`${DIRECTORY}/${file}`);
    const path = `${DIRECTORY}/systole.yaml`;
    const text = node.read(path).replace("ipfail: true", "ipfail: false");
    node.write([{ path, text: `${text}\npolicy: placement\n` }]);
  }
}

function marksOn({ lab }: Stage, name: "master" | "cluster1"): number {
  const node = lab.node(name);
  return Array.from({ length: FURTHER_GROUPS }, (_, index) => `${MARKS}/${String(index)}`).filter((path) =>
    node.has(path),
  ).length;
}

async function untilMarked(stage: Stage, name: "master" | "cluster1"): Promise<void> {
  const untilMs = monotonicMs() + TAKEN_WITHIN_MS;
  while (marksOn(stage, name) < FURTHER_GROUPS) {
    if (monotonicMs() > untilMs)
      throw new LabError(`${name} runs ${String(marksOn(stage, name))} of ${String(FURTHER_GROUPS)} groups`);
    await pause(50);
  }
}

const atTheLimit: Row = {
  id: "at-the-limit",
  title: "power cut of a node with 255 groups, the other one serves",
  perform: async (stage) => {
    await untilMarked(stage, "cluster1");
    await stage.lab.cutPower("cluster1");
    await untilMarked(stage, "master");
  },
  promised: () => NOTHING_MOVES,
};

const MARK_SCRIPT = `#!/bin/sh
mark=${MARKS}/$1
case $2 in
  start) mkdir -p ${MARKS} && : >"$mark" ;;
  stop) rm -f "$mark" ;;
  status) if [ -e "$mark" ]; then echo running; else echo stopped; exit 3; fi ;;
esac
`;

export const OPERATOR_SCENARIOS: readonly Scenario[] = [
  {
    id: cutOff.id,
    rows: [cutOff, healed],
    setUps: ["ping", "witness"],
    tested: ["ping"],
    prepare: placeByRules,
  },
  {
    id: atTheLimit.id,
    rows: [atTheLimit],
    setUps: ["plain", "ping", "witness"],
    tested: ["ping"],
    variant: {
      moreGroups: Array.from({ length: FURTHER_GROUPS }, (_, index) => `cluster1 mark::${String(index)}`),
    },
    alone: true,
    prepare: async ({ lab }) => {
      for (const name of NODE_NAMES)
        lab.node(name).write([{ path: `${DIRECTORY}/resource.d/mark`, text: MARK_SCRIPT, mode: 0o755 }]);
    },
  },
];
