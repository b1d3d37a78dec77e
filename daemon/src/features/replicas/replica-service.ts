// The service `replicas`: gives an operator's order to the replica on this node, and records its author in the journal.
import { logEvent, newEvent } from "@systole/core/events";
import * as v from "valibot";
import { Author } from "../../node/control/author.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import type { Service } from "../../node/peers/service.js";

const Order = v.object({
  kind: v.picklist(["promote", "recopy", "restart"]),
  resource: v.string(),
  author: Author,
  /** With `recopy`: see `--replace-data`. */
  replaceData: v.optional(v.boolean()),
});
export type Order = v.InferOutput<typeof Order>;

export const replicaService: Service<Order> = {
  input: Order,
  forReaders: () => false,
  async answer(
    { kind, resource, author: { user }, replaceData },
    { handle, model, log, from },
  ): Promise<Answer> {
    const fields = { kind, name: resource, node: model().self, from, ...(user !== undefined && { user }) };
    logEvent(log, newEvent("operator.requested", fields));
    const order = kind !== "recopy" ? kind : replaceData === true ? "discard" : "copy";
    const answer = (await handle.replicas?.order(resource, order)) ?? {
      ok: false,
      reason: `${resource} is not a replicated resource`,
    };
    const { reason } = answer;
    if (answer.ok) logEvent(log, newEvent("operator.done", { ...fields, reason }));
    else logEvent(log, newEvent("operator.refused", { ...fields, code: "refused", reason }));
    return answer;
  },
};
