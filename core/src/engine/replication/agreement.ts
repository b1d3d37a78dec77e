// When a ballot or a sync set counts. With consensus that is when the cluster state has it. Without, every node must have it on its disk, which is a
// quorum that meets any other, so nodes need not agree on which of the two applies. Of two nodes with fencing, one that is fenced is excused.
import { type Facts, heardPeers, type Note, type Peer, type ReplicaStep, save, wait } from "./facts.js";
import {
  compareSyncSets,
  forkOf,
  isSameBallot,
  isSameLedger,
  type Ledger,
  latestOf,
  type SyncSet,
} from "./sync-set.js";

/** The step that saves what the record or a peer knows better. Undefined: they know nothing new. */
export function learnStep(facts: Facts): ReplicaStep | undefined {
  const { note, cannotSave } = facts;
  const latest = latestKnown(facts);
  if (isSameLedger(note, latest)) return undefined;
  if (compareSyncSets(note.syncSet, latest.syncSet) === 0) return save(facts, latest);
  // For a primary that has recorded that it goes on alone, the disk of a peer does the work of its own.
  const isOwn = note.ballot.leader === facts.self && isSameBallot(note.ballot, latest.ballot);
  const isHeld = isOwn && heardPeers(facts).some(({ report }) => isSameLedger(latest, report));
  // After a forced promotion, data that was about to be replaced may have writes that the new primary lacks.
  const isUnrelated = note.syncSet && latest.syncSet && forkOf(note.syncSet, latest.syncSet) === undefined;
  const doubt = isUnrelated && note.replacing && ({ replacing: "copy", expendable: undefined } as const);
  return {
    kind: cannotSave && isHeld && latest.syncSet?.count === 0 ? "remember" : "save",
    note: { ...note, ...latest, ...doubt, isCommitted: undefined, lastCommitted: undefined },
  };
}

/** The part of a note that proposes a sync set. */
export function proposed(facts: Facts, syncSet: Omit<SyncSet, "wallMs">): Partial<Note> {
  const { note, hasConsensus, era, wallMs } = facts;
  return {
    syncSet: { ...syncSet, wallMs, era: hasConsensus ? era : undefined },
    isCommitted: undefined,
    lastCommitted: (isCommitted(facts) ? undefined : note.lastCommitted) ?? note.syncSet,
  };
}

export function isCommitted({ note, recorded }: Pick<Facts, "note" | "recorded">): boolean {
  return note.isCommitted === true || compareSyncSets(note.syncSet, recorded?.syncSet) === 0;
}

export function latestKnown(facts: Facts): Ledger {
  const { note, recorded = note } = facts;
  return latestOf([recorded, ...heardPeers(facts).map(({ report }) => report), note]);
}

export const CANNOT_SAVE = "cannot write to its state directory";

type AgreementFacts = Pick<Facts, "peers" | "hasConsensus" | "hasFencing">;

/** Whether the nodes can agree while one is missing. Otherwise a standby never takes over by itself. */
export function canAgreeWithoutOne({ hasConsensus, hasFencing, peers }: AgreementFacts): boolean {
  return hasConsensus || (hasFencing && peers.length === 1);
}

/**
 * A fenced node has lost its memory of this one, so it cannot excuse this one in turn before it has heard all that was decided without it.
 */
function isExcused({ report, isFenced }: Peer, { hasFencing, peers }: AgreementFacts): boolean {
  return report === undefined && isFenced && hasFencing && peers.length === 1;
}

/** Why this node cannot begin an election now. Undefined: it can. */
export function whyNoElection(facts: AgreementFacts): string | undefined {
  const missing = facts.peers.filter((peer) => peer.report === undefined && !isExcused(peer, facts));
  if (facts.hasConsensus) return undefined;
  const unable = heardPeers(facts).find(({ report }) => report.cannotSave);
  if (missing.length === 0) return unable && `${unable.name} ${CANNOT_SAVE}`;
  const names = missing.map(({ name }) => name).join(", ");
  return canAgreeWithoutOne(facts)
    ? `${names} is unreachable, and may have gone on alone`
    : `${names} is unreachable, and may have gone on alone, which only a third vote or fencing rules out`;
}

/** Begins an election above every known one. */
export function openStep(facts: Facts): ReplicaStep {
  const { self, note, hasConsensus } = facts;
  const ballot = { term: note.ballot.term + 1, leader: self };
  if (hasConsensus) return { kind: "record", ledger: { ballot, syncSet: note.syncSet } };
  const why = whyNoElection(facts);
  return why === undefined ? save(facts, { ballot }) : wait("waiting", why);
}

/** The step that makes this node's ballot count. Undefined: no lower one can commit any more, and this node knows what they have committed. */
export function prepareStep(facts: Facts): ReplicaStep | undefined {
  return agreeStep(facts, (other) => isSameBallot(facts.note.ballot, other?.ballot));
}

/** The step that commits this node's sync set. Undefined: every later election will know it. */
export function commitStep(facts: Facts): ReplicaStep | undefined {
  const { note, recorded } = facts;
  if (note.isCommitted === true || isSameLedger(note, recorded)) return undefined;
  return agreeStep(facts, (other) => isSameLedger(note, other)) ?? save(facts, { isCommitted: true });
}

function agreeStep(facts: Facts, agrees: (other: Ledger | undefined) => boolean): ReplicaStep | undefined {
  const { note, recorded, peers, hasConsensus } = facts;
  if (agrees(recorded)) return undefined;
  if (hasConsensus) return { kind: "record", ledger: { ballot: note.ballot, syncSet: note.syncSet } };
  const missing = peers.filter((peer) => !agrees(peer.report) && !isExcused(peer, facts));
  if (missing.length === 0) return undefined;
  return wait("promoting", `${missing.map(({ name }) => name).join(", ")} has not agreed yet`);
}
