// The field of every status message in which nodes exchange more than claims: a line of JSON.
import {
  type AttributeValues,
  type Message,
  NOTIFIED_ACTIONS,
  textField,
  isRecord,
  parsedJson,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import {
  asciiJson,
  attempt,
  fields,
  flag,
  ifValid,
  isCount,
  listOf,
  mapOf,
  name,
  object,
  oneOf,
  type Read,
  text,
  variant,
} from "../read-json.js";
import { ATTRIBUTE } from "../record/read-record.js";
import { encodeRecordStatus, type PeerRecord, readRecordStatus } from "../record/record-status.js";
import type { Call, CallsStatus, OpenCall } from "./calls.js";
import type { CopyRole } from "./transitions.js";

export interface PlacementStatus extends PeerRecord {
  /**
   * The version of the record according to which the node has made all its claims. 0: it has not, or another node
   * decides.
   */
  readonly settled: number;
  /** How suitable the node's agents consider it for promoting each group. */
  readonly scores: Readonly<Record<string, number>>;
  /** The latest version of the record whose configuration the node uses. */
  readonly follows: number;
  readonly agents: AgentsStatus;
}

/** What the agents of different nodes share. */
export interface AgentsStatus extends CallsStatus {
  /** Those that the node keeps until its reboot. */
  readonly attributes: AttributeValues;
  readonly roles: readonly CopyRole[];
}

/** Empty parts are left out. */
export function encodePlacementStatus({
  stamp,
  settled,
  scores,
  follows,
  agents,
  status,
}: PlacementStatus): string {
  const filled = Object.entries(agents).filter(([, part]) => Object.keys(part).length > 0);
  return asciiJson([
    stamp.version,
    stamp.by,
    settled,
    scores,
    follows,
    Object.fromEntries(filled),
    encodeRecordStatus(status),
  ]);
}

/** Undefined when the message has no such field, or an invalid one. */
export function readPlacementStatus(message: Message, field: string): PlacementStatus | undefined {
  const written = textField(message, field);
  if (written === undefined || written.length > LIMITS.longestReportBytes) return undefined;
  const parsed = parsedJson(written);
  const [version, by, settled, scores, follows, agents, status]: unknown[] = Array.isArray(parsed)
    ? parsed
    : [];
  if (!isCount(version) || typeof by !== "string" || !isCount(settled) || !isCount(follows)) return undefined;
  const shared = ifValid(readAgents, agents);
  const record = ifValid(readRecordStatus, status);
  if (shared === undefined || record === undefined) return undefined;
  return {
    stamp: { version, by },
    settled,
    scores: wholeNumbers(scores),
    follows,
    agents: shared,
    status: record,
  };
}

export const readAgents: Read<AgentsStatus> = (value, place) => {
  const { attributes = {}, roles = [], calls = [], answers = [] } = object(value, place);
  return {
    attributes: mapOf(text)(attributes, "attributes"),
    roles: listOf(copyRole)(roles, "roles"),
    calls: listOf(openCalls)(calls, "calls").flat(),
    answers: listOf(text)(answers, "answers"),
  };
};

const copyRole = fields<CopyRole>({ copy: text, resource: text, role: oneOf("started", "promoted") });

/** Empty for a call that only a later version knows. */
const openCalls: Read<readonly OpenCall[]> = (value, place) => {
  const { id, to, call: written } = object(value, place);
  const read = attempt(() => call(written, place));
  if ("why" in read) return [];
  return [{ id: text(id, place), call: read.value, ...(to !== undefined && { to: name(to, place) }) }];
};

const nodes = listOf(name);
const call = variant<Call>({
  write: ATTRIBUTE,
  rate: { group: text },
  notify: {
    resource: text,
    when: oneOf("pre", "post"),
    action: oneOf(...NOTIFIED_ACTIONS),
    wasPromoted: flag,
    transition: fields({
      promoted: nodes,
      unpromoted: nodes,
      demote: nodes,
      stop: nodes,
      start: nodes,
      promote: nodes,
    }),
  },
});

function wholeNumbers(value: unknown): Readonly<Record<string, number>> {
  const entries = isRecord(value) ? Object.entries(value) : [];
  return Object.fromEntries(entries.filter((one): one is [string, number] => Number.isSafeInteger(one[1])));
}
