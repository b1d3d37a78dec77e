// Whether a copy can be elected without a loss. The election, the promotion scores and the forecast all ask here.
import { CANNOT_SAVE, isCommitted, whyNoElection } from "./agreement.js";
import { isOnNode, namesOfCopy, nodesOf } from "./copy-names.js";
import { type Facts, type HeardPeer, heardPeers } from "./facts.js";
import { ROLLED_BACK } from "./rollback.js";
import { covers, isSameBallot, type SyncSet } from "./sync-set.js";

/** What a copy with current data knows. For a forecast, its report stands for its note. */
export type Candidacy = Pick<
  Facts,
  "self" | "peers" | "note" | "recorded" | "era" | "hasConsensus" | "hasFencing"
>;

/** Why an election would not end now, as a sentence. Undefined: it would. */
export function whyNotElectable(candidacy: Candidacy, syncSet: SyncSet): string | undefined {
  const names = [...namesOfCopy(candidacy.self, candidacy.note.copyId), ...namesOf(sealable(candidacy))];
  return (
    whyUndecided(candidacy, syncSet) ?? whyUncovered(names, syncSet, candidacy) ?? whyNoElection(candidacy)
  );
}

/** The peers that would seal themselves for a new ballot. */
export function sealable(facts: Pick<Facts, "peers">): readonly HeardPeer[] {
  return heardPeers(facts).filter((peer) => whyNotSealed(peer) === undefined);
}

/** The peers that would seal themselves, and are not about to stop. */
export function stayingPeers(facts: Pick<Facts, "peers">): readonly HeardPeer[] {
  return sealable(facts).filter(({ report }) => !report.isLeaving);
}

function whyNotSealed({ name, report, isMaintained }: HeardPeer): string | undefined {
  if (report.data === "foreign" && report.isNew === true)
    return `${name} has data of an unknown age, because its state directory was lost`;
  if (report.data !== "current") return `${name} has other data now`;
  if (report.isRolledBack === true) return `the replica on ${name} ${ROLLED_BACK}`;
  if (isMaintained) return `the replica on ${name} is in maintenance`;
  if (report.cannotSave === true) return `${name} ${CANNOT_SAVE}`;
  if (report.isAvailable) return undefined;
  return `the replica on ${name} ${report.state === "failed" ? "has failed" : "is stopped"}`;
}

export function namesOf(peers: readonly HeardPeer[]): readonly string[] {
  return peers.flatMap(({ name, report }) => namesOfCopy(name, report.copyId));
}

/** Names the copies that are needed besides `available`. Undefined: none is. */
export function whyUncovered(
  available: readonly string[],
  syncSet: SyncSet,
  { peers }: Pick<Facts, "peers">,
): string | undefined {
  if (covers(available, syncSet)) return undefined;
  const missing = nodesOf([syncSet.leader, ...syncSet.nodes.filter((name) => !available.includes(name))]);
  const [why] = heardPeers({ peers }).flatMap((peer) =>
    missing.includes(peer.name) ? (whyNotSealed(peer) ?? []) : [],
  );
  return `only ${missing.join(" or ")} may have the latest writes${why === undefined ? "" : `, and ${why}`}`;
}

/** Why there may be acknowledged writes of which the sync set knows nothing. No seal helps then: an operator must decide. */
export function whyUndecided(candidacy: Candidacy, syncSet: SyncSet): string | undefined {
  const forks = forksKnown(candidacy);
  if (forks.length > 0)
    return `the data on ${forks.join(" and ")} was promoted or restored by hand, and may have writes that no other replica has`;
  const gone = mayHaveGoneOn(candidacy, syncSet);
  return gone.length === 0
    ? undefined
    : `${gone.join(" or ")} may have gone on without the other replicas, and no node is left that would know`;
}

/** A fork is remembered while its node is silent, deleted or replaced. */
export function forksKnown(facts: Pick<Facts, "peers" | "note">): readonly string[] {
  const heard = heardPeers(facts).filter(({ report }) => report.isNew !== true);
  return [
    ...(facts.note.forks ?? []).filter((node) => !heard.some(({ name }) => name === node)),
    ...heard.flatMap(({ name, report }) => (report.isForked === true ? name : [])),
  ].toSorted();
}

/**
 * The nodes that may have committed a later sync set, which was lost with them. Within one era the record loses nothing. Otherwise only its leader
 * surely remembers a sync set, so there is doubt if the nodes that are gone could have had a primary among themselves.
 */
export function mayHaveGoneOn(candidacy: Candidacy, syncSet: SyncSet): readonly string[] {
  const { self, peers, note, recorded, hasFencing } = candidacy;
  const hasEraEnded = isOfFormerEra(syncSet, candidacy);
  if (syncSet.era !== undefined && !hasEraEnded) return [];
  // Without consensus, `whyNoElection` waits for a member that is silent.
  const remembering = peers.filter(({ report }) => (report ? report.isNew !== true : !hasEraEnded));
  const present = [self, ...remembering.map(({ name }) => name)];
  const isGone = (name: string): boolean => !present.some((node) => isOnNode(name, node));
  if ((hasEraEnded || hasFencing) && !isSameBallot(note.ballot, syncSet) && isGone(note.ballot.leader))
    return [note.ballot.leader];
  // A proposal that was never committed has not bound them.
  const ofEra = recorded?.syncSet?.era === syncSet.era ? recorded?.syncSet : undefined;
  const committed = hasEraEnded ? ofEra : isCommitted(candidacy) ? undefined : note.lastCommitted;
  return nodesOf(
    [syncSet, committed ?? syncSet].flatMap((one) => {
      const gone = [one.leader, ...one.nodes].filter(isGone);
      return covers(gone, one) ? gone : [];
    }),
  );
}

export function isOfFormerEra(syncSet: SyncSet, { era }: Pick<Facts, "era">): boolean {
  return (syncSet.era ?? era) < era;
}
