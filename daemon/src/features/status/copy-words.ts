// The words for the copies of a replicated resource in `systole status` and `systole monitor`.
import { bytesText, percentText, positionText } from "../../node/status/replication.js";
import type { Copy, Replication } from "../../node/status/replication-schema.js";
import { switchoverCosts } from "../../node/status/switchover-costs.js";

/** `synchronous, lag 0 B, timeline 3, WAL 0/5000148` */
export function detailsOf(copy: Copy): string {
  const { state, isSynchronous, lagBytes, progress } = copy;
  return [
    ...(state === "following" ? [isSynchronous ? "synchronous" : "asynchronous"] : []),
    ...(lagBytes === undefined ? [] : [`lag ${bytesText(lagBytes)}`]),
    ...(progress === undefined ? [] : [`${percentText(progress)} done`]),
    positionText(copy) ?? [],
  ]
    .flat()
    .join(", ");
}

export function failoverText(replication: Replication): string {
  const { primary, isFailoverSafe, why, copies } = replication;
  if (primary === undefined) return `there is no primary, because ${why}`;
  if (!isFailoverSafe) return `a failover would not be safe now, because ${why}`;
  const ready = copies.flatMap(({ node, mayLead, lacks }) => (mayLead && lacks === undefined ? node : []));
  const effects = switchoverCosts(replication, ready).map(({ effect }) => effect);
  return effects.length === 0
    ? "a failover would be safe now"
    : `a failover would keep every commit now, but ${effects.join(", and ")}`;
}
