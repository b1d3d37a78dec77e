// What a copy knows when it decides, what it tells the others, and the steps that it can take.
import type { Confirmers, CopySource, CopyState, Expendable, ReplicaState } from "../../ports/index.js";
import { copyName } from "./copy-names.js";
import { type Ballot, isSameBallot, type Ledger, type SyncSet } from "./sync-set.js";

export const REPLICATION_LIMITS = {
  /** @limit Databases: Terms that a replica may miss. It is copied again instead of rewound. */
  history: 16,
  /** @limit Databases: Wait of a new primary for standbys that are about to catch up. It begins without them, and adds them later. */
  gatherMs: 2000,
  /** @limit Databases: Time for which commits wait for a standby whose stream has ended. The primary goes on without it. */
  reconnectMs: 2000,
  /** @limit Databases: WAL that a standby has yet to apply. It is not promoted while another replica is ahead by more. */
  nearBytes: 64 * 1024 * 1024,
  /** @limit Databases: Time without progress of a replica that has work. For a primary the status shows an outage, and a standby is not promoted. */
  stallMs: 4000,
  /** A candidate that has fetched nothing for `stuck` leaves the role to the copy that is ahead. It may try again after `retry`. */
  fetchMs: { stuck: 5000, retry: 30_000 },
  /** A primary that has lost its role waits so long before it stands again, because the cluster is about to name another node. */
  standBackMs: 3000,
  /** A former primary waits so long with its start while the others elect, because on a shared host it would slow them down. */
  holdStartMs: 2000,
  /** The pause before a failed step is repeated doubles from the least to the most. */
  retryMs: { least: 250, most: 10_000 },
  /** A failure counts against a copy for so long after its pause, and is forgotten after `forgetMs` without another. */
  lingerMs: 5000,
  forgetMs: 60_000,
} as const;

/** What a node keeps on its disk. It is saved before it is told or acted on. */
export interface Note extends Ledger {
  /** `syncSet` was committed without the cluster state. */
  readonly isCommitted?: boolean | undefined;
  /** While `syncSet` is a proposal of this node: the one that others may still go by. */
  readonly lastCommitted?: SyncSet | undefined;
  /** The data of which `lineage` and `replacing` speak. Empty: there was none. Absent: it is not known yet. */
  readonly copyId?: string | undefined;
  /** The log of this copy is a prefix of the log of that primary. Absent: the data is not known to be the cluster's. */
  readonly lineage?: Ballot | undefined;
  /** It is also a prefix of the log of this candidate, and so of its log as primary if it becomes that. */
  readonly follows?: Ballot | undefined;
  /** The data is being replaced, and counts for nothing. */
  readonly replacing?: "rewind" | "copy" | undefined;
  /** With `replacing`. Absent: the data may have acknowledged writes that the primary lacks, so it must be kept. */
  readonly expendable?: Expendable | undefined;
  /** The other nodes that have reported `isForked`. */
  readonly forks?: readonly string[] | undefined;
  /** The resource has left the configuration, and has had no primary since. */
  readonly wasRemoved?: boolean | undefined;
}

/** `current`: a prefix of the latest primary's log. `earlier`: of an earlier one's. `foreign`: users have stored it, and it is not known to be the cluster's. */
export type Data = "none" | "unused" | "foreign" | "incomplete" | "earlier" | "current";

/** What a node tells the others. It begins with a part of its note. */
export interface Report extends Ledger, Pick<Note, "copyId" | "forks" | "wasRemoved"> {
  /** The name under which it streams. */
  readonly name: string;
  /** The node remembers no copy of its own: it is new, or has lost its state. */
  readonly isNew?: boolean | undefined;
  /** See `isForked`. */
  readonly isForked?: boolean | undefined;
  readonly cannotSave?: boolean | undefined;
  /** Why this primary acknowledges no write. */
  readonly outage?: string | undefined;
  readonly state: ReplicaState;
  readonly why?: string | undefined;
  readonly progress?: number | undefined;
  readonly data: Data;
  readonly position?: number | undefined;
  readonly timeline?: number | undefined;
  /** These two are as in rollback.ts. */
  readonly reached?: Readonly<Record<string, number>> | undefined;
  readonly isRolledBack?: boolean | undefined;
  /** The number of the shared settings that it has. */
  readonly settingsNumber?: number | undefined;
  readonly filesDigest?: string | undefined;
  /** Since its promise it has been drained: it confirms nothing for a lower ballot, and `position` includes all that it ever did. */
  readonly isSealed: boolean;
  /** It is as good as sealed, but still applies its log, which ends here at the latest. */
  readonly sealedAt?: number | undefined;
  readonly latestWriteMs?: number | undefined;
  /** Its data is current, and its server runs or is about to. */
  readonly isAvailable: boolean;
  /** Its server has ended, so nothing can be fetched from it. */
  readonly isStopped?: boolean | undefined;
  /** It is about to stop. */
  readonly isLeaving: boolean;
  readonly mayLead: boolean;
  readonly isClosed?: boolean | undefined;
  readonly followers?: CopyState["followers"] | undefined;
  readonly stuckFollowers?: readonly string[] | undefined;
  readonly lateFollowers?: readonly string[] | undefined;
  /** It is among the primary's `lateFollowers`. */
  readonly isLate?: boolean | undefined;
  readonly confirmers?: Confirmers | undefined;
  /** The new standbys among `confirmers`. They may still lack writes that were acknowledged without them. */
  readonly joining?: readonly string[] | undefined;
  readonly obstacle?: string | undefined;
  readonly restartFor?: string | undefined;
  readonly isDormant?: boolean | undefined;
  readonly port?: number | undefined;
  /** Absent: it runs a release before 2.0. */
  readonly sourceAddresses?: readonly string[] | undefined;
  readonly notice?: string | undefined;
  readonly trouble?: string | undefined;
  readonly lacks?: string | undefined;
  readonly subscribers?: readonly string[] | undefined;
  readonly unreplicated?: string | undefined;
}

export interface Peer {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly isAlive: boolean;
  readonly isMaintained: boolean;
  /** Undefined: it is unreachable. A report may be of any age. */
  readonly report: Report | undefined;
  /** This daemon has had its reports until it went silent, and it has been fenced since. */
  readonly isFenced: boolean;
}

export interface Facts {
  readonly self: string;
  /** All other nodes of the cluster. */
  readonly peers: readonly Peer[];
  readonly hasConsensus: boolean;
  readonly hasFencing: boolean;
  /** See `PromotionRules`. */
  readonly commitsAlone: boolean | undefined;
  /** See rollback.ts. */
  readonly reached: Readonly<Record<string, number>>;
  /** See `AgreementView.era`. */
  readonly era: number;
  /** The value in the cluster state, as far as this node has learnt it. */
  readonly recorded: Ledger | undefined;
  readonly note: Note;
  /** The disk of the note is full or hangs, so this node can promise nothing. */
  readonly cannotSave: boolean;
  /** Observed after the last step of the agent has ended. */
  readonly copy: CopyState;
  /** What placement wants of this copy. Any number of nodes may believe at once that they should be the primary. */
  readonly wish: "stopped" | "leaving" | "standby" | "primary";
  /** Another node may be promoted already, so a stop waits for nothing. */
  readonly isUrgent: boolean;
  readonly isMaintained: boolean;
  /** A demotion or a stop is under way. It ends the server in maintenance too, where nothing is started for it. */
  readonly isStopOrdered?: boolean;
  readonly nowMs: number;
  readonly wallMs: number;
}

export type ReplicaStep =
  | { readonly kind: "save"; readonly note: Note }
  /** As `save`, but only in memory. */
  | { readonly kind: "remember"; readonly note: Note }
  /** Compare-and-set against `Facts.recorded`. */
  | { readonly kind: "record"; readonly ledger: Ledger }
  /** `settingsFrom`: see `ReplicatingAgent.fetchSettings`. */
  | { readonly kind: "start"; readonly mayBeDormant: boolean; readonly settingsFrom?: CopySource | undefined }
  | { readonly kind: "found"; readonly isForced: boolean }
  /** To the other copies that is no more than a pause of the primary. */
  | { readonly kind: "restart" }
  | { readonly kind: "stop"; readonly urgent: boolean }
  | { readonly kind: "follow"; readonly source: CopySource | undefined }
  | { readonly kind: "lead" | "confirm"; readonly confirmers: Confirmers }
  | {
      readonly kind: "rewind" | "copy";
      readonly source: CopySource;
      readonly ballot: Ballot;
      readonly expendable: Expendable | undefined;
    }
  | { readonly kind: "wait"; readonly state: ReplicaState; readonly why?: string | undefined };

/** `promote`: see `forcedStep`. `copy`: the data is replaced, whatever it is. `discard`: and deleted if it cannot be kept. `restart`: of the primary, which stays that. */
export type Order = "promote" | "copy" | "discard" | "restart";

/** What a daemon remembers between steps. Losing it costs only time. */
export interface Memory {
  /** As it was last set. `unknown`: an earlier daemon has set it, or an attempt has failed. */
  source: CopySource | undefined | "unknown";
  /** See `Report.isSealed`. */
  sealedFor: Ballot | undefined;
  /** See `Report.sealedAt`. */
  detachedFor: Ballot | undefined;
  /** Since when this candidate has tried to fetch the log after `position`. */
  fetching: { readonly position: number; readonly sinceMs: number } | undefined;
  /** Since when this candidate has had every acknowledged write. */
  completeSinceMs: number | undefined;
  /** Those for which `confirm` has last succeeded. */
  confirmed: Confirmers | undefined;
  /** The same, but also while that server is being stopped. */
  enforced: Confirmers | undefined;
  /** By node: when the primary last saw its standby stream, or began to expect that. */
  readonly streamedAtMs: Map<string, number>;
  standsBackUntilMs: number;
  /** The step `lead` is under way. */
  isPromoting: boolean;
  /** The data was prepared by `found`. */
  isFounded: boolean;
  /** What an operator has asked for, until it has begun. */
  order: Order | undefined;
  /** How a rewind or copy has ended, until the note says so. */
  replaced: Ballot | "impossible" | undefined;
}

export function wait(state: ReplicaState, why?: string): ReplicaStep {
  return { kind: "wait", state, why };
}

export function save({ note }: Facts, change: Partial<Note>): ReplicaStep {
  return { kind: "save", note: { ...note, ...change } };
}

export function dataOf({ self, note: { syncSet, lineage, replacing, copyId }, copy }: Facts): Data {
  const isOther = copy.copyId !== undefined && copyId !== undefined && copy.copyId !== copyId;
  // A rewind or copy makes a standby, so an operator has put any other data there.
  if (replacing !== undefined && !(isOther && copy.isPrimary === true)) return "incomplete";
  if (copy.identity === undefined) return "none";
  // A copy that was promoted by hand has a log of its own.
  const isKnown =
    copy.identity === syncSet?.identity && !isOther && (copy.isPrimary !== true || lineage?.leader === self);
  if (lineage === undefined || !isKnown) return copy.isUsed === false ? "unused" : "foreign";
  return isSameBallot(lineage, syncSet) ? "current" : "earlier";
}

/** An agent that has ids gives one only to complete data. */
export function hasWholeData({ note, copy }: Facts): boolean {
  return copy.identity !== undefined && (note.replacing === undefined || copy.copyId !== undefined);
}

export type HeardPeer = Peer & { readonly report: Report };

export function heardPeers({ peers }: Pick<Facts, "peers">): readonly HeardPeer[] {
  return peers.filter((peer): peer is HeardPeer => peer.report !== undefined);
}

/** The other node that serves as the primary of this node's ballot. */
export function livePrimary(facts: Pick<Facts, "peers" | "note">): HeardPeer | undefined {
  const { ballot } = facts.note;
  return heardPeers(facts).find(
    ({ name, report }) =>
      name === ballot.leader && report.state === "primary" && isSameBallot(report.ballot, ballot),
  );
}

/** The name under which this copy streams. */
export function ownName({ self, note }: Facts): string {
  return copyName(self, note.copyId);
}

/** The name under which the copy of a peer streams. */
export function nameOf({ name, report }: Peer): string {
  return report?.name ?? name;
}

export function sourceOf({ name, addresses }: Peer, facts: Facts): CopySource {
  const [self, { term }] = [ownName(facts), facts.note.ballot];
  return { node: name, addresses: addresses.length > 0 ? addresses : [name], self, term };
}

/** The step that sets the source of the standby. Undefined: it has that one. */
export function followStep(source: CopySource | undefined, memory: Memory): ReplicaStep | undefined {
  return JSON.stringify(source) === JSON.stringify(memory.source) ? undefined : { kind: "follow", source };
}

/** The step towards a standby that receives nothing and has applied everything. Undefined: it is one. */
export function drainStep({ copy }: Facts, memory: Memory): ReplicaStep | undefined {
  const applies = copy.isDrained === true ? undefined : wait("recovering", "it applies the WAL that it has");
  return followStep(undefined, memory) ?? applies;
}

/** Whether the sync set has no newer ballot above it. */
export function isEstablished(note: Note): note is Note & { readonly syncSet: SyncSet } {
  return isSameBallot(note.syncSet, note.ballot);
}

/** Whether a node of release 1.2 has sent the report. */
export const isOfEarlierRelease = ({ sourceAddresses }: Report): boolean => sourceAddresses === undefined;
