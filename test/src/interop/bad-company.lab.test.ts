// Foreign clusters, wrong clocks, and huge or broken messages beside a real heartbeat: no daemon ends, and nothing moves.
// @module-tag soak
import type { Act } from "../lab-kit/acts.js";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { giveClock } from "../lab-kit/lab-node.js";
import type { Lab } from "../lab-kit/lab.js";
import { pause } from "../lab-kit/wait.js";
import { COLD_START } from "./acts.js";
import { fuzzed } from "./broken-frames.js";
import { describeChain } from "./describe-chain.js";
import { largeMessages, oversizedTalk } from "./large-messages.js";
import { foreignKey, foreignNames } from "./strangers.js";
import { PATIENT, unharmed } from "./unharmed.js";

const HOUR_MS = 3_600_000;

/** From its next start on each daemon has its own clock, which is still right. */
function giveClocks(one: Act): Act {
  return {
    ...one,
    perform: (lab) => {
      for (const name of NODE_NAMES) giveClock(lab.node(name));
      return one.perform(lab);
    },
  };
}

function setBackAnHour(node: NodeName): Act {
  return unharmed(`clock-${node}`, `the clock of ${node} set back an hour`, (lab) =>
    turn(lab, node, -HOUR_MS),
  );
}

function setRight(node: NodeName): Act {
  return unharmed(`clock-right-${node}`, `the clock of ${node} set right`, (lab) => turn(lab, node, HOUR_MS));
}

async function turn(lab: Lab, node: NodeName, byMs: number): Promise<void> {
  await lab.inject({ kind: "set-clock", node, byMs });
  await pause(1000); // The daemon reads its clock within a second.
}

/** heartbeat logs everything that it refuses, and messages that are too large for a datagram. */
const WHAT_IT_MAY_SAY = [
  /^ERROR: MSG(\[N\] :|: Dumping)/,
  /^ERROR: (authtoken does not match|netstring authentication failed)/,
  /^ERROR: process_status_message: bad node \[alien\]/,
  /^ERROR: .*Message too long$/,
];

describeChain({
  name: "bad company",
  variant: PATIENT,
  acts: [
    giveClocks(COLD_START),
    foreignKey(),
    foreignNames(),
    setBackAnHour("master"),
    setRight("master"),
    setBackAnHour("cluster1"),
    largeMessages(),
    fuzzed(),
    oversizedTalk(),
  ],
  allowed: WHAT_IT_MAY_SAY,
});
