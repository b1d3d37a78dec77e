// The address is changed from outside: by an operator on the node, or by another machine in the network.
import { CLUSTER_ADDRESS } from "../../../lab-kit/cluster-files.js";
import { pause } from "../../../lab-kit/wait.js";
import { NOTHING_MOVES, type Row, type Scenario, type Stage } from "../row.js";
import type { SetUpId } from "../set-up.js";

const EVERYWHERE: readonly SetUpId[] = ["plain", "lease", "heartbeat", "keepalived"];
/** Monitors run every 10 s: a fault that only they notice is not repaired at once. */
const NOTICED_MS = 12_000;
/** A node announces its address for a while after it has taken it. */
const ANNOUNCED_MS = 15_000;
/** The kernel reports the removal, and the address is put back at once. A busy machine takes longer; a monitor would need up to 10 s. */
const PUT_BACK_MS = 4000;
/** The address is announced a second after the foreign claim and again while the claims last. A busy machine takes longer. */
const ANNOUNCED_AGAIN_MS = 15_000;

const deleted: Row = {
  id: "deleted",
  title: "address deleted by hand",
  perform: async ({ lab }) => {
    await lab.inject({ kind: "crash", node: "master", resource: CLUSTER_ADDRESS });
    await pause(NOTICED_MS);
  },
  promised: () => ({ ...NOTHING_MOVES, gapMs: PUT_BACK_MS }),
};

/** Sends announcements for the cluster's address, which the gateway itself does not have. */
async function claim({ lab }: Stage): Promise<void> {
  const settings = "echo 1 > ip_nonlocal_bind; echo 0 > ip_forward";
  await lab.gateway.must(["sh", "-c", `cd /proc/sys/net/ipv4 && ${settings}`]);
  await lab.gateway.must(["arping", "-U", "-c", "3", "-I", "eth0", CLUSTER_ADDRESS]);
}

const claimed: Row = {
  id: "claimed",
  title: "another machine claims the address by ARP",
  perform: async (stage) => {
    await pause(ANNOUNCED_MS);
    await claim(stage);
    await pause(NOTICED_MS);
  },
  promised: () => ({ ...NOTHING_MOVES, gapMs: ANNOUNCED_AGAIN_MS }),
};

export const ADDRESS_SCENARIOS: readonly Scenario[] = [
  { id: deleted.id, rows: [deleted], setUps: EVERYWHERE },
  { id: claimed.id, rows: [claimed], setUps: EVERYWHERE },
];
