// The active node is lost while it is in maintenance; and a node is lost with as many groups as a cluster can have.
import { NODE_NAMES } from "../../../lab-kit/cluster-files.js";
import { MARK_SCRIPT } from "../../../lab-kit/machine-files.js";
import { runningOn } from "../../../lab-kit/many-groups.js";
import { LAUNCHER } from "../../../lab-kit/programs.js";
import { pause } from "../../../lab-kit/wait.js";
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

const DIRECTORY = "/etc/ha.d";

const cutOff: Row = {
  id: "maintenance",
  title: "active node in maintenance, and cut off beyond the switch",
  perform: async (stage) => {
    await stage.lab.systole("cluster1", "node", "maintenance", "master");
    await stage.lab.inject({ kind: "isolate", node: "master" });
    await pause(CUT_MS);
  },
  promised: () => STOPPED_BY_ITSELF,
};

const healed: Row = {
  id: "maintenance-healed",
  title: "… heal",
  perform: async ({ lab }) => {
    await lab.inject({ kind: "mend" });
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

async function untilMarked({ lab }: Stage, name: string): Promise<void> {
  await lab.until(`${name} to run all groups`, () => runningOn(lab.node(name)) === FURTHER_GROUPS);
}

const atTheLimit: Row = {
  id: "at-the-limit",
  title: "power cut of a node with 255 groups, the other one serves",
  perform: async (stage) => {
    await untilMarked(stage, "cluster1");
    await stage.lab.inject({ kind: "power-off", node: "cluster1" });
    await untilMarked(stage, "master");
  },
  promised: () => NOTHING_MOVES,
};

export const OPERATOR_SCENARIOS: readonly Scenario[] = [
  {
    id: cutOff.id,
    rows: [cutOff, healed],
    setUps: ["ping", "witness"],
    prepare: placeByRules,
  },
  {
    id: atTheLimit.id,
    rows: [atTheLimit],
    setUps: ["plain", "ping", "witness"],
    variant: {
      moreGroups: Array.from({ length: FURTHER_GROUPS }, (_, index) => `cluster1 mark::${String(index)}`),
    },
    alone: true,
    prepare: async ({ lab }) => {
      for (const node of lab.nodes) node.write([MARK_SCRIPT]);
    },
  },
];
