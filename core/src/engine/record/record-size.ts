// Each part of the record has its own size limit, so that one part cannot use up the space of the others.
import type { ClusterRecord } from "../../ports/index.js";
import { PLACEMENT_LIMITS, RECORD_LIMITS } from "../limits.js";
import { asciiJson } from "../read-json.js";

/** What an operator can do when a part is full. */
const PARTS = {
  modes: "bring nodes back with `systole node online`",
  maintenance: "put the whole cluster into maintenance instead",
  wishes: "end some with `systole clear GROUP`",
  attributes: "write them into the configuration instead",
  clusterAttributes: "delete some",
  disabled: "remove groups from the configuration instead",
  failures: "forget some with `systole cleanup`",
  values: "the plugins that keep them must delete some",
} as const;

/** Why `next` cannot be recorded. Undefined: it can. A part that is too large already may stay, and shrink. */
export function overfull(before: ClusterRecord, next: ClusterRecord): string | undefined {
  const { recordPartBytes: most } = PLACEMENT_LIMITS;
  for (const [name, advice] of Object.entries(PARTS)) {
    const part = name as keyof typeof PARTS;
    if (next[part] === before[part]) continue;
    const bytes = asciiJson(next[part] ?? "").length;
    if (bytes > most && bytes > asciiJson(before[part] ?? "").length)
      return `the cluster state has no room for more ${part}: it would be ${bytes} bytes, and ${most} are the most; ${advice}`;
  }
  return undefined;
}

/** Why a witness that is the only voter could not keep `next`. Undefined: it can. */
export function tooLongForWitness(before: ClusterRecord, next: ClusterRecord): string | undefined {
  const [{ witnessedBytes: most }, bytes] = [RECORD_LIMITS, asciiJson(next).length];
  if (bytes <= most || bytes <= asciiJson(before).length) return undefined;
  return `the cluster state would have ${bytes} bytes, and its only voter keeps ${most}; shorten the configuration, or delete attributes`;
}
