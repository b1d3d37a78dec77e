// Asks the daemon of this machine for the state with which a simulation begins.
import { createHash } from "node:crypto";
import type { ClusterModel } from "@systole/core";
import { errorText } from "@systole/core/ports";
import type { Service, StatusDocument } from "@systole/daemon/internal";
import { askNode, type Machine, ownStatus, unlessDaemonIsDown } from "@systole/daemon/internal/host";
import * as v from "valibot";

const ANSWER_MS = 5000;

/** The status of the running cluster, or why the simulation begins with a fresh one. */
export type Start = { readonly status: StatusDocument } | { readonly freshBecause: string };

/** Covers all that decides where groups run. */
function digestOf(model: ClusterModel): string {
  const { nodes, pingNodes, groups, placement, failback, isolation, timings, providers } = model;
  const parts = [nodes.toSorted(), pingNodes, groups, placement, failback, isolation, timings];
  return createHash("sha256")
    .update(JSON.stringify([...parts, providers.quorums, providers.fenceDevices]))
    .digest("hex");
}

/** Answers with the digest of the configuration that the daemon runs. */
export const simulateService: Service<unknown> = {
  input: v.unknown(),
  forReaders: () => true,
  answer: (_question, { model }) => digestOf(model()),
};

/** `model`: the configuration that is simulated. Never rejects. */
export async function startOf(machine: Machine, runDirectory: string, model: ClusterModel): Promise<Start> {
  try {
    const { status } = (await unlessDaemonIsDown(ownStatus(machine, runDirectory, { peers: true }))) ?? {};
    if (status === undefined) return { freshBecause: "no daemon answers on this machine" };
    const answer = await askNode(machine, runDirectory, status.node, "simulate", {}, ANSWER_MS);
    if (!answer.ok)
      return { freshBecause: `the daemon does not report its configuration (${answer.reason})` };
    return answer.value === digestOf(model)
      ? { status }
      : { freshBecause: "the daemon runs another configuration" };
  } catch (error) {
    return { freshBecause: `the daemon cannot be asked (${errorText(error)})` };
  }
}
