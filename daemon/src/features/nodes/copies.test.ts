// Tests when a node must stay for its copy, and what a cluster with a replicated service promises.
import type { ClusterModel } from "@systole/core";
import { expect, it } from "vitest";
import type { Copy } from "../../node/status/replication-schema.js";
import { isIndispensable } from "./copies.js";
import { failoverSentence } from "../../node/config/quorum-sentence.js";

const PRIMARY: Copy = { node: "", state: "primary", isCurrent: true, isSynchronous: false, mayLead: true };
const STANDBY: Copy = { ...PRIMARY, state: "following" };
const COPYING: Copy = { ...PRIMARY, state: "copying", isCurrent: false, mayLead: false };

it.each<[Record<string, Copy>, boolean]>([
  [{ alpha: PRIMARY, bravo: STANDBY }, false],
  [{ alpha: PRIMARY, bravo: COPYING }, true],
  [{ alpha: PRIMARY, bravo: { ...STANDBY, mayLead: false } }, true],
  [{ alpha: STANDBY, bravo: PRIMARY }, false],
  [{ alpha: STANDBY, bravo: COPYING }, true],
  [{ alpha: COPYING, bravo: STANDBY }, false],
  [{}, false],
])("with %j, alpha must stay: %s", (copies, expected) => {
  expect(isIndispensable("alpha", new Map(Object.entries(copies)))).toBe(expected);
});

it.each<[number, boolean, readonly string[], string]>([
  [1, false, [], "nothing can take over. Two nodes switch over, but do not fail over"],
  [2, false, [], "do not fail over automatically; add a witness"],
  [2, true, [], "takes over automatically"],
  [2, false, ["pdu"], "takes over automatically"],
  [3, false, [], "takes over automatically"],
])("%i nodes, consensus %s, fence devices %j: %s", (count, hasConsensus, fenceDevices, expected) => {
  const nodes = ["alpha", "bravo", "charlie"].slice(0, count);
  const model = { nodes, plugins: [], providers: { quorums: ["majority"], fenceDevices } };
  expect(failoverSentence(model as unknown as ClusterModel, hasConsensus)).toContain(expected);
});
