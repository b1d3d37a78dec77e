// Which steps of a copy operators hear of.
import { nodesOf } from "../../engine/replication/copy-names.js";
import type { Facts, ReplicaStep } from "../../engine/replication/facts.js";
import { isSameBallot, isSameConfirmers } from "../../engine/replication/sync-set.js";
import { newEvent } from "../../events/index.js";
import type { EngineEvent } from "../../ports/index.js";

/** `before`: the facts when the step began. */
export function eventOfStep(
  resource: string,
  step: ReplicaStep,
  before: Facts,
  nowMs: number,
): EngineEvent | undefined {
  switch (step.kind) {
    case "rewind":
    case "copy": {
      const fields = { resource, from: step.source.node, tookMs: Math.round(nowMs - before.nowMs) };
      return newEvent(step.kind === "copy" ? "replica.copied" : "replica.rewound", fields);
    }
    case "confirm": {
      const { nodes, count } = step.confirmers;
      if (nodes.length === 0 && count > 0) return undefined;
      if (count > 0) return newEvent("replica.synchronous", { resource, nodes: nodesOf(nodes), count });
      const isNew = !isSameConfirmers(before.copy.confirmers, step.confirmers);
      return isNew ? newEvent("replica.alone", { resource }) : undefined;
    }
    case "save": {
      const { syncSet, lineage } = step.note;
      if (
        syncSet?.leader !== before.self ||
        !isSameBallot(lineage, syncSet) ||
        isSameBallot(lineage, before.note.lineage)
      )
        return undefined;
      const { term, history } = syncSet;
      if (history.length > 1)
        return newEvent("replica.elected", { resource, term, position: history.at(-1)?.start ?? 0 });
      return step.note.isCommitted === true ? newEvent("replica.forced", { resource, term }) : undefined;
    }
    default:
      return undefined;
  }
}
