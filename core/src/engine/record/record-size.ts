// Each part of the record has its own size limit, so that one part cannot use up the space of the others.
import type { ClusterRecord } from "../../ports/index.js";
import { PLACEMENT_LIMITS, RECORD_LIMITS } from "../limits.js";
import { asciiJson } from "../read-json.js";
import { settingTexts } from "./record-words.js";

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

/**
 * Why `next` cannot be recorded. Undefined: it can. A part that is too large already may stay, and shrink. `olderNode`: a node that needs the whole
 * record in one datagram.
 */
export function overfull(before: ClusterRecord, next: ClusterRecord, olderNode?: string): string | undefined {
  const { recordPartBytes, olderRecordPartBytes } = PLACEMENT_LIMITS;
  const most = olderNode === undefined ? recordPartBytes : olderRecordPartBytes;
  const upgrade = olderNode === undefined ? "" : `upgrade Systole on ${olderNode}, or `;
  for (const [name, advice] of Object.entries(PARTS)) {
    const part = name as keyof typeof PARTS;
    if (next[part] === before[part]) continue;
    const bytes = asciiJson(next[part] ?? "").length;
    if (bytes > most && bytes > asciiJson(before[part] ?? "").length)
      return `the cluster record has no room for more ${part}: it would be ${bytes} bytes, and ${most} are the most; ${upgrade}${advice}`;
  }
  const later =
    olderNode === undefined
      ? undefined
      : laterSettings(next).find((one) => !laterSettings(before).includes(one));
  if (later !== undefined)
    return `${olderNode} runs an older Systole, which would forget that ${later}; upgrade that node first`;
  const isNew = next.configuration !== before.configuration;
  return isNew ? tooLongFor(olderNode, next.configuration ?? "") : undefined;
}

/** The settings that Systole 1.0 and earlier do not know. */
function laterSettings(record: ClusterRecord): readonly string[] {
  const wishes = record.wishes.filter(({ role }) => role !== undefined);
  return settingTexts({ ...record, modes: {}, maintenance: [], attributes: {}, failures: {}, wishes });
}

/** Why a node with Systole 1.0 or earlier cannot get this configuration. Undefined: it can, or there is no such node. */
export function tooLongFor(olderNode: string | undefined, configuration: string): string | undefined {
  const { olderConfigurationBytes: most } = PLACEMENT_LIMITS;
  const bytes = olderNode === undefined ? 0 : asciiJson(configuration).length;
  if (bytes <= most) return undefined;
  return `${olderNode} runs an older Systole, which takes a configuration of at most ${most} bytes, and this one has ${bytes}; upgrade that node first`;
}

/** Why a witness that is the only voter could not keep `next`. Undefined: it can. */
export function tooLongForWitness(before: ClusterRecord, next: ClusterRecord): string | undefined {
  const [{ witnessedBytes: most }, bytes] = [RECORD_LIMITS, asciiJson(next).length];
  if (bytes <= most || bytes <= asciiJson(before).length) return undefined;
  return `the cluster record would have ${bytes} bytes, and its only voter keeps ${most}; shorten the configuration, or delete attributes`;
}
