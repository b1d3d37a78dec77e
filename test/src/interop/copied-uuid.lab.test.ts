// Systole starts from a copy of the disk of its peer, which runs heartbeat.
import type { Act } from "../lab-kit/acts.js";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import type { LabNode } from "../lab-kit/lab-node.js";
import { peerOf } from "../lab-kit/pair.js";
import { LabError } from "../lab-kit/wait.js";
import { COLD_START, start, stop } from "./acts.js";
import { HEARTBEAT_ON_MASTER } from "./chain-run.js";
import { describeChain } from "./describe-chain.js";
import { problemNamed } from "./strangers.js";
import { PATIENT, systoleNodes, unharmed } from "./unharmed.js";

const HEARTBEATS_FILE = "/var/lib/heartbeat/hb_uuid";
const SYSTOLES_FILE = "/var/lib/systole/uuid";

/** Both files end with the uuid; returned as base64. */
function uuidOf({ host, implementation }: LabNode): Promise<string> {
  const path = implementation === "systole" ? SYSTOLES_FILE : HEARTBEATS_FILE;
  return host.must(["sh", "-c", `tail -c 16 ${path} | base64`]);
}

/** Starts `copy`, which is stopped, with the uuid of its peer. */
function startAsCopy(copy: NodeName, expected: NodeName): Act {
  const one = start(copy, expected);
  return {
    ...one,
    title: `${one.title} with the uuid of the other node`,
    perform: async (lab) => {
      const uuid = await uuidOf(lab.node(peerOf(copy)));
      // Without a file of its own, Systole uses heartbeat's.
      const copying = `rm -f ${SYSTOLES_FILE}*; base64 -d > ${HEARTBEATS_FILE}`;
      await lab.node(copy).host.must(["sh", "-c", copying], uuid);
      await one.perform(lab);
    },
  };
}

/** Systole names the two nodes with the same uuid, and nothing moves. */
function namesTheCopy(): Act {
  return unharmed("uuid-named", "the copied uuid is named", async (lab) => {
    await problemNamed(lab, "have the same uuid");
    for (const name of systoleNodes(lab)) {
      const named = lab
        .node(name)
        .read("/var/log/ha-log")
        .split("\n")
        .find((line) => line.includes("node.uuid-copied"));
      if (named === undefined || !NODE_NAMES.every((node) => named.includes(node)))
        throw new LabError(`the log of ${name} says: ${String(named)}`);
    }
  });
}

describeChain(
  {
    name: "copied uuid",
    variant: PATIENT,
    acts: [
      COLD_START,
      stop("cluster1", "master"),
      startAsCopy("cluster1", "master"),
      namesTheCopy(),
      stop("master", "cluster1"),
      start("master", "master"),
    ],
  },
  [HEARTBEAT_ON_MASTER],
);
