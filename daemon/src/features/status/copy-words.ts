// The words for the copies of a replicated resource in `systole status` and `systole monitor`.
import { bytesText, percentText } from "../../node/status/replication.js";
import type { Copy, Replication } from "../../node/status/replication-schema.js";

/** `synchronous, lag 0 B` */
export function detailsOf({ state, isSynchronous, lagBytes, progress }: Copy): string {
  return [
    ...(state === "following" ? [isSynchronous ? "synchronous" : "asynchronous"] : []),
    ...(lagBytes === undefined ? [] : [`lag ${bytesText(lagBytes)}`]),
    ...(progress === undefined ? [] : [`${percentText(progress)} done`]),
  ].join(", ");
}

export function failoverText({ primary, isFailoverSafe, why }: Replication): string {
  if (primary === undefined) return `there is no primary: ${why}`;
  return isFailoverSafe ? "a failover would be safe now" : `a failover would not be safe now: ${why}`;
}
