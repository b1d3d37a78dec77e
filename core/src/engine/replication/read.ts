// Reads notes, reports and the value in the cluster state, which are JSON.
import { type Confirmers, parsedJson, type ReplicaState } from "../../ports/index.js";
import type { CopySettings } from "../../ports/replication.js";
import {
  count,
  fields,
  flag,
  ifValid,
  listOf,
  mapOf,
  maybe,
  name,
  oneOf,
  type Read,
  text,
  time,
} from "../read-json.js";
import type { Note, Report } from "./facts.js";
import type { Ballot, Ledger, SyncSet } from "./sync-set.js";

const BALLOT = { term: count, leader: text };
const CONFIRMERS = { nodes: listOf(name), count };
const ballot = fields<Ballot>(BALLOT);
const history = listOf(fields<SyncSet["history"][number]>({ ...BALLOT, start: count }));
const syncSet = fields<SyncSet>({
  ...BALLOT,
  ...CONFIRMERS,
  revision: count,
  identity: text,
  era: maybe(count),
  history,
  isOnlyCopy: maybe(flag),
  wallMs: time,
});
const LEDGER = { ballot, syncSet: maybe(syncSet) };
const NOTED = { ...LEDGER, copyId: maybe(text), forks: maybe(listOf(name)), wasRemoved: maybe(flag) };

function fromJson<Value>(read: Read<Value>): (written: string | undefined) => Value | undefined {
  return (written) => (written === undefined ? undefined : ifValid(read, parsedJson(written)));
}

export const readLedger = fromJson(fields<Ledger>(LEDGER));

/** The settings that the primary of a database has published. A later `number` replaces an earlier one. */
export interface PublishedSettings {
  readonly identity: string;
  readonly number: number;
  readonly values: CopySettings;
}

export const readSettings = fromJson(
  fields<PublishedSettings>({ identity: text, number: count, values: mapOf(text, text) }),
);

export const readNote = fromJson(
  fields<Note>({
    ...NOTED,
    isCommitted: flag,
    lastCommitted: maybe(syncSet),
    lineage: maybe(ballot),
    follows: maybe(ballot),
    replacing: maybe(oneOf("rewind", "copy")),
    expendable: maybe(oneOf("all", "if-synchronous")),
  }),
);

export const readReport = fromJson(
  fields<Report>({
    ...NOTED,
    name,
    isNew: flag,
    cannotSave: flag,
    isForked: flag,
    outage: maybe(text),
    // A later version may know further states.
    state: text as Read<ReplicaState>,
    why: maybe(text),
    progress: maybe(time),
    data: oneOf("none", "unused", "foreign", "incomplete", "earlier", "current"),
    position: maybe(count),
    timeline: maybe(count),
    reached: maybe(mapOf(count)),
    isRolledBack: flag,
    settingsNumber: maybe(count),
    filesDigest: maybe(text),
    isSealed: flag,
    sealedAt: maybe(count),
    latestWriteMs: maybe(time),
    isAvailable: flag,
    isStopped: flag,
    isLeaving: flag,
    mayLead: flag,
    isClosed: flag,
    followers: maybe(mapOf(count)),
    stuckFollowers: maybe(listOf(name)),
    lateFollowers: maybe(listOf(name)),
    isLate: flag,
    confirmers: maybe(fields<Confirmers>(CONFIRMERS)),
    joining: maybe(listOf(name)),
    obstacle: maybe(text),
    restartFor: maybe(text),
    isDormant: flag,
    port: maybe(count),
    sourceAddresses: maybe(listOf(text)),
    notice: maybe(text),
    trouble: maybe(text),
    lacks: maybe(text),
    subscribers: maybe(listOf(text)),
    unreplicated: maybe(text),
  }),
);
