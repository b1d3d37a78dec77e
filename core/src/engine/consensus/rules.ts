// Consensus on one value: Raft's terms and votes without a log, as in Elasticsearch's formal model ZenWithTerms. These functions are all that safety
// depends on; replica.ts decides when to call them.
//
// Invariants:
// - A term has at most one leader, so a position names at most one proposal.
// - Every proposal that is later than a committed one of its era is derived from it.
//
// Rules:
// 1. A voter votes only for a term above its own, and so once in a term.
// 2. A candidate counts only the votes of voters whose accepted proposal is not later than its own. With a quorum it leads, until it restarts.
// 3. A leader derives each proposal from the one that it has accepted last.
// 4. A voter accepts only a proposal of its present term, and only a later one than it has.
// 5. A proposal is committed when a quorum has accepted it in its term. While the voters change, a quorum is a majority of the old and of the new ones.
// 6. The voters change only when their last change is committed, and a majority of the new ones has voted for this leader.
//
// The caller makes each `Report` from a `Voter` that is on disk, and gives a voter that has lost its disk a new id.

/** Ordered by era, term and version. The era changes only with `found`. */
export interface Position {
  readonly era: number;
  readonly term: number;
  readonly version: number;
}

/** The number of votes by the id of each voter. Committing none ends the era. */
export type Voters = Readonly<Record<string, number>>;

export interface Proposal<Value> extends Position {
  readonly leader: string;
  readonly voters: Voters;
  /** The voters that were committed when it was proposed. */
  readonly formerVoters: Voters;
  readonly value: Value;
}

/** The state that a voter keeps on its disk. `committed` is never later than `accepted`. */
export interface Voter<Value> {
  readonly id: string;
  readonly term: number;
  /** The candidate for which it has voted in `term`. */
  readonly vote: string;
  readonly accepted?: Proposal<Value> | undefined;
  readonly committed?: Proposal<Value> | undefined;
}

/** A voter without its values. It is at once a request for votes, a vote, an acceptance and the news of a commit, and may be repeated freely. */
export interface Report {
  readonly id: string;
  readonly term: number;
  readonly vote: string;
  readonly accepted: Position;
  readonly committed: Position;
}

export interface Candidate<Value> {
  readonly voter: Voter<Value>;
  /** The term of the last `campaign` since the voter started. It is not saved. */
  readonly campaignTerm: number | undefined;
  /** Its own report included. */
  readonly reports: readonly Report[];
}

const ORIGIN: Position = { era: 0, term: 0, version: 0 };

/** Positive if `one` is later. */
export function compare(one: Position = ORIGIN, other: Position = ORIGIN): number {
  return one.era - other.era || one.term - other.term || one.version - other.version;
}

export function positionOf({ era, term, version }: Position = ORIGIN): Position {
  return { era, term, version };
}

export function newVoter<Value>(id: string): Voter<Value> {
  return { id, term: 0, vote: "" };
}

export function reportOf({ id, term, vote, accepted, committed }: Voter<unknown>): Report {
  return { id, term, vote, accepted: positionOf(accepted), committed: positionOf(committed) };
}

// Each function that returns a voter returns the same object if nothing changes.

/** Rule 1. */
export function castVote<Value>(voter: Voter<Value>, { term, vote }: Report): Voter<Value> {
  return term > voter.term ? { ...voter, term, vote } : voter;
}

/** Begins a term. A candidate that is behind continues from the proposal that it has `fetched`, as in the first phase of Paxos. */
export function campaign<Value>(voter: Voter<Value>, fetched?: Proposal<Value>): Voter<Value> {
  const accepted = laterOf(voter.accepted, fetched);
  return { ...voter, term: Math.max(voter.term, accepted?.term ?? 0) + 1, vote: voter.id, accepted };
}

/** Rule 4. */
export function accept<Value>(voter: Voter<Value>, proposal: Proposal<Value>): Voter<Value> {
  if (proposal.term !== voter.term) return voter;
  return compare(proposal, voter.accepted) > 0 ? { ...voter, accepted: proposal } : voter;
}

/** Takes a proposal that is known to be committed. */
export function learn<Value>(voter: Voter<Value>, proposal: Proposal<Value>): Voter<Value> {
  if (compare(proposal, voter.committed) <= 0) return voter;
  return { ...voter, accepted: laterOf(proposal, voter.accepted), committed: proposal };
}

/** Rule 5. Any voter may draw the conclusion. */
export function commit<Value>(voter: Voter<Value>, reports: readonly Report[]): Voter<Value> {
  const { accepted } = voter;
  if (accepted === undefined || isSettled(voter)) return voter;
  const acceptances = reports.filter(
    (one) => one.term === accepted.term && compare(one.accepted, accepted) === 0,
  );
  return isQuorum(voter, acceptances) ? learn(voter, accepted) : voter;
}

/** Rule 2, and one proposal at a time. */
export function mayPropose(candidate: Candidate<unknown>): boolean {
  const { voter, campaignTerm } = candidate;
  if (campaignTerm !== voter.term) return false;
  if (voter.accepted?.term !== voter.term) return isQuorum(voter, votesFor(candidate));
  // A candidate that has lost accepts the proposals of the winner.
  return voter.accepted.leader === voter.id && isSettled(voter) && !isEmpty(voter.accepted.voters);
}

/** Rule 6. */
export function mayChangeVoters(candidate: Candidate<unknown>, voters: Voters): boolean {
  if (!isSettled(candidate.voter)) return false;
  return isEmpty(voters) || isMajority(voters, votesFor(candidate));
}

/** Rule 3. The leader accepts its own proposal, which may be sent at once. The voters stay as they are unless rule 6 allows the `wanted` ones. */
export function propose<Value>(
  candidate: Candidate<Value>,
  derive: (last: Value) => Value,
  wanted?: Voters,
): Voter<Value> {
  const { voter } = candidate;
  const last = voter.accepted;
  if (last === undefined || !mayPropose(candidate)) return voter;
  return accept(voter, {
    era: last.era,
    term: voter.term,
    version: last.version + 1,
    leader: voter.id,
    voters: wanted !== undefined && mayChangeVoters(candidate, wanted) ? wanted : last.voters,
    formerVoters: committedVoters(voter),
    value: derive(last.value),
  });
}

/**
 * Begins an era if all `reports` vote for the candidate: the first one, or one after a majority was lost for good, like etcd's `--force-new-cluster`.
 * The caller must know that the voters outside `reports` will commit nothing.
 */
export function found<Value>(
  { voter, campaignTerm, reports }: Candidate<Value>,
  value: Value,
  voters: Voters,
): Voter<Value> {
  const { id, term } = voter;
  if (campaignTerm !== term || reports.some((one) => one.term !== term || one.vote !== id)) return voter;
  const era = Math.max(voter.accepted?.era ?? 0, ...reports.map(({ accepted }) => accepted.era)) + 1;
  const formerVoters = isEmpty(voters) ? { [id]: 1 } : voters;
  return accept(voter, { era, term, version: 1, leader: id, voters, formerVoters, value });
}

export function isQuorum(voter: Voter<unknown>, present: readonly Pick<Report, "id">[]): boolean {
  const proposed = voter.accepted?.voters ?? {};
  return isMajority(committedVoters(voter), present) && (isEmpty(proposed) || isMajority(proposed, present));
}

export function isMajority(voters: Voters, present: readonly Pick<Report, "id">[]): boolean {
  let lead = 0;
  for (const [id, votes] of Object.entries(voters))
    lead += present.some((one) => one.id === id) ? votes : -votes;
  return lead > 0;
}

/** The voter knows that its accepted proposal is committed. */
export function isSettled({ accepted, committed }: Voter<unknown>): boolean {
  return compare(accepted, committed) === 0;
}

export function isEmpty(voters: Voters = {}): boolean {
  return Object.keys(voters).length === 0;
}

function committedVoters(voter: Voter<unknown>): Voters {
  return (isSettled(voter) ? voter.accepted?.voters : voter.accepted?.formerVoters) ?? {};
}

function votesFor({ voter, reports }: Candidate<unknown>): readonly Report[] {
  const votes = reports.filter(({ term, vote }) => term === voter.term && vote === voter.id);
  return votes.filter(({ accepted }) => compare(accepted, voter.accepted) <= 0);
}

function laterOf<Item extends Position>(one: Item | undefined, other: Item | undefined): Item | undefined {
  return compare(other, one) > 0 ? other : one;
}
