// The shortest test of a cluster of Systole and heartbeat: both nodes start at once, one takes over, and the group returns home. Two
// clusters run at the same time, with the programs on opposite nodes.
import { expect, it } from "vitest";
import { COLD_START, start, stop } from "./acts.js";
import { HEARTBEAT_ON_MASTER, SYSTOLE_ON_MASTER } from "./chain-run.js";
import { CHAIN_TIMEOUT_MS, describeInterop, problemsOf } from "./describe-chain.js";

const WAYS_ROUND = [
  { pairing: HEARTBEAT_ON_MASTER, medium: "ucast", auth: "md5" },
  { pairing: SYSTOLE_ON_MASTER, medium: "mcast", auth: "sha1" },
] as const;

describeInterop("gate", () => {
  for (const { pairing, medium, auth } of WAYS_ROUND) {
    it.concurrent(`${pairing.id} over ${medium} with ${auth}`, { timeout: CHAIN_TIMEOUT_MS }, async () => {
      // No act waits for deadtime, so it can be long enough for a busy machine.
      const variant = { medium, auth, deadtimeSeconds: 5 };
      const acts = [COLD_START, stop("master", "cluster1"), start("master", "master")];
      expect(await problemsOf({ name: "gate", variant, acts }, pairing)).toEqual([]);
    });
  }
});
