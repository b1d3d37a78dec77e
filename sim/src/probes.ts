// Simulates the answers to a probe of an address.
//
//   the address is on                          the probe is answered   with proof
//   a machine that runs, and can be reached    yes, unless it is lost  yes
//   a machine that is off, frozen or cut off   only by a proxy         no
//
// A cut on one medium stops only heartbeats, as a firewall does. The question before a first start passes every cut, so that a cut can stand for a
// wrong key.
import type { AgentOrder, OperationResult } from "@systole/core/ports";
import type { Network } from "./network.js";
import type { SimNode } from "./node.js";

export interface Segment {
  readonly nodes: ReadonlyMap<string, SimNode>;
  readonly network: Network;
  readonly squatted: ReadonlySet<string>;
  readonly proxied: ReadonlySet<string>;
  readonly probeLoss: number;
  random(): number;
}

export function askNetwork(segment: Segment, asker: SimNode, order: AgentOrder): OperationResult {
  const { resource, probeMs, needsProof = false } = order;
  const isProbe = probeMs !== undefined;
  const answer = (host: string, isProven: boolean): OperationResult => ({
    ok: true,
    state: "running",
    reason: `${host} answers for ${resource}`,
    // A node that has the address would answer its own echo request.
    ...(needsProof && !asker.running.has(resource) && !asker.idle.has(resource) && { isProven }),
    ...(isProbe && { canForward: true }),
  });
  if (isProbe && isLost(segment)) return { ok: true, state: "stopped" };
  if (segment.squatted.has(resource)) return answer("another host", true);
  const { network } = segment;
  for (const { name, isAwake, running } of segment.nodes.values()) {
    if (name === asker.name || !isAwake || !running.has(resource)) continue;
    if (!isProbe || (network.reaches(asker.name, name) && network.reaches(name, asker.name)))
      return answer(name, true);
  }
  return segment.proxied.has(resource) ? answer("a switch", false) : { ok: true, state: "stopped" };
}

/** Half a round has two questions, and each can be lost on its way there or back. */
function isLost(segment: Segment): boolean {
  const ofQuestion = 1 - (1 - segment.network.impairment.loss) ** 2;
  const share = Math.max(segment.probeLoss, ofQuestion ** 2);
  return share > 0 && segment.random() < share;
}
