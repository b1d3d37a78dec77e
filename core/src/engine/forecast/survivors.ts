// What the nodes that survive some losses would be permitted to do: to serve, to start groups, and to commit to the cluster state.
import type { IsolationPolicy, VotingRule } from "../../ports/index.js";
import { isMajority } from "../consensus/rules.js";
import { type Promises, votesOf } from "../isolation/promises.js";
import { rowFor, sightOf, type QuorumVote, verdictOfPings } from "../isolation/table.js";
import { NO_OTHER_NODE } from "../reason.js";
import { nameOfVoter, quorumFor, type Roll } from "../record/voters.js";
import type { Blocker, Loss } from "./outlook.js";

/** What decides about the quorum of every node. */
export interface QuorumRules {
  readonly members: readonly string[];
  readonly isolation: IsolationPolicy;
  /** How each quorum counts. Undefined: it grants while its check passes. */
  readonly votings: readonly (VotingRule | undefined)[];
  /** The lease of the watchdog ends without the quorum. */
  readonly leaseNeedsQuorum: boolean;
}

/** What only one node knows, because each has its own way to its peers, to a witness and to a fence device. Plain data. */
export interface LocalView {
  readonly node: string;
  /** That node, and the peers that it reaches. */
  readonly present: readonly string[];
  /** The peers that the node reaches only through another node. Absent: none. */
  readonly relayed?: readonly string[] | undefined;
  /** Nodes that have left, and do not count until they return. */
  readonly gaveWay: readonly string[];
  /** Those of them that have left their vote behind. Absent: none. */
  readonly promises?: Promises | undefined;
  readonly roll: Roll;
  /** Why a quorum does not answer. */
  readonly silence?: string | undefined;
  /** The node that holds the lease of a witness. */
  readonly leaseHolder?: string | undefined;
  /** Whether a ping node answers. Undefined: there is none. */
  readonly pinged?: boolean | undefined;
  /** Nodes that wait to be fenced. */
  readonly unfenced: readonly string[];
  /** Nodes whose fence would fail, each with the reason. */
  readonly fenceFailures: readonly (readonly [string, string])[];
}

/** `winner`: the node that would have the lease of a witness. */
type Side = QuorumRules & LocalView & { readonly winner: string | undefined };

interface Permissions {
  /** Set if every group would stop. */
  readonly noService: Blocker | undefined;
  /** Set if no further group could start. */
  readonly noStart: Blocker | undefined;
  readonly whyNoRecord: string | undefined;
  /** The holder of the lease, if it is among the losses. All groups may stop until a survivor has the lease. */
  readonly lostHolder?: string | undefined;
  readonly needsLease: boolean;
}

export interface Prospects extends Omit<Permissions, "noStart" | "needsLease"> {
  /** Survivors that would stop their groups, while the others go on. */
  readonly outcasts: readonly string[];
  /** The survivors on which no further group could start. */
  readonly noStarts: readonly (readonly [string, Blocker])[];
}

/** The nodes and witnesses that no longer run. */
export function goneAfter(losses: readonly Loss[]): readonly string[] {
  return namesOf(losses, "lost", "stopped", "deleted");
}

function namesOf(losses: readonly Loss[], ...ways: readonly Loss["how"][]): readonly string[] {
  return losses.flatMap(({ how, name }) => (ways.includes(how) ? name : []));
}

/**
 * `localViews`: one of each node that is there. There are several results if survivors that do not reach each other would race for the lease of a
 * witness, would each serve, or are about to fence each other.
 */
export function prospectsOf(
  rules: QuorumRules,
  before: readonly LocalView[],
  losses: readonly Loss[],
): readonly Prospects[] {
  const gone = goneAfter(losses);
  const localViews = withoutRelays(before, gone);
  const left = localViews.filter(({ node }) => !gone.includes(node));
  const holder = holderAmong(left);
  const askers = left.filter(
    (one) => permissionsOf({ ...rules, ...one, winner: undefined }, losses, localViews).needsLease,
  );
  const rivals = askers
    .filter(({ present }) => askers.some(({ node }) => !present.includes(node)))
    .map(({ node }) => node);
  const winners = rivals.length === 0 ? [undefined] : rivals.includes(holder ?? "") ? [holder] : rivals;
  const all = winners.flatMap((winner) => prospectsWith(winner, rules, localViews, losses));
  const victims = left.flatMap(({ node }) => (left.some((one) => one.unfenced.includes(node)) ? node : []));
  if (victims.length === 0) return all;
  const fenced = prospectsOf(rules, localViews, [
    ...losses,
    ...victims.map((name) => ({ how: "lost", name }) as const),
  ]);
  return [...all, ...fenced.map((one) => ({ ...one, outcasts: [...one.outcasts, ...victims] }))];
}

/** Two nodes lose each other with the last node through which they are in touch. */
function withoutRelays(localViews: readonly LocalView[], gone: readonly string[]): readonly LocalView[] {
  const cuts = localViews.flatMap(({ node, relayed = [] }) => relayed.map((peer) => [node, peer]));
  if (cuts.length === 0) return localViews;
  const isCut = (one: string, other: string): boolean =>
    cuts.some((cut) => cut.includes(one) && cut.includes(other));
  return localViews.map((one) => {
    const { node, present } = one;
    const isLost = (peer: string): boolean => {
      if (peer === node || !isCut(node, peer)) return false;
      const relays = present.filter((third) => !isCut(node, third) && !isCut(third, peer));
      return relays.length > 0 && relays.every((third) => gone.includes(third));
    };
    return { ...one, present: present.filter((peer) => !isLost(peer)) };
  });
}

function holderAmong(localViews: readonly LocalView[]): string | undefined {
  return localViews.find(({ node, leaseHolder }) => leaseHolder === node)?.node;
}

function prospectsWith(
  winner: string | undefined,
  rules: QuorumRules,
  localViews: readonly LocalView[],
  losses: readonly Loss[],
): readonly Prospects[] {
  const gone = goneAfter(losses);
  const reachOf = ({ present }: LocalView): number => present.filter((name) => !gone.includes(name)).length;
  // A node whose last question was not answered does not know the holder.
  const holder = holderAmong(localViews);
  const survivors = localViews
    .filter(({ node }) => !gone.includes(node))
    .toSorted((one, other) => reachOf(other) - reachOf(one))
    .map((one) => ({
      ...one,
      ...permissionsOf(
        { ...rules, ...one, leaseHolder: one.leaseHolder ?? holder, winner },
        losses,
        localViews,
      ),
    }));
  // As in `coordinatorOf`.
  const coordinator = survivors.find(({ noService }) => noService === undefined);
  if (coordinator === undefined) {
    const [{ noService = NO_NODE, whyNoRecord: why } = {}] = survivors;
    return [{ noService, whyNoRecord: why, outcasts: [], noStarts: [] }];
  }
  // Without a quorum, survivors that it does not reach go on by themselves.
  const others = survivors.filter(
    ({ node, noService }) => noService === undefined && !coordinator.present.includes(node),
  );
  return [coordinator, ...others].map((head) => {
    const side = survivors.filter(
      ({ node, noService }) => noService === undefined && head.present.includes(node),
    );
    return {
      noService: undefined,
      whyNoRecord: head.whyNoRecord,
      lostHolder: head.lostHolder,
      outcasts: survivors.flatMap((one) => (side.includes(one) ? [] : one.node)),
      noStarts: side.flatMap(({ node, noStart = head.noStart }) =>
        noStart ? [[node, noStart] as const] : [],
      ),
    };
  });
}

const NO_NODE: Blocker = { cause: "placement", why: NO_OTHER_NODE };

function permissionsOf(side: Side, losses: readonly Loss[], localViews: readonly LocalView[]): Permissions {
  const { isolation } = side;
  const [gone, deleted] = [goneAfter(losses), namesOf(losses, "deleted")];
  const members = side.members.filter((name) => !deleted.includes(name));
  const present = new Set(side.present);
  const left = members.filter((name) => present.has(name) && !gone.includes(name));
  const stopped = namesOf(losses, "stopped");
  const answerWith = (nodes: readonly string[], promises: Promises): QuorumOutcome =>
    answerTo(votesOf(nodes, promises), members, gone, side);
  // Nodes stop before the other losses happen.
  const staying = members.filter((name) => present.has(name) && !stopped.includes(name));
  const { promises: before = [] } = side;
  const isOutvoted = answerWith(staying, before).verdict === "denied" && side.winner === undefined;
  const givesWay =
    isolation === "release" && (isOutvoted || answerWith(left, before).verdict === "unreachable");
  // A node gives way to all that it reaches, which may be more than this side does.
  const heirsOf = (name: string): readonly string[] =>
    (localViews.find(({ node }) => node === name)?.present ?? members).filter(
      (one) => members.includes(one) && !stopped.includes(one),
    );
  const promises = [...before, ...(givesWay ? stopped : []).map((name) => [name, heirsOf(name)] as const)];
  const { verdict, why, isLease = false } = answerWith(left, promises);
  const gaveWay = [...side.gaveWay, ...(givesWay ? stopped : [])];
  const counted = members.filter((name) => !gaveWay.includes(name) || left.includes(name));
  const sight = sightOf(counted.length - 1, left.length - 1, gaveWay.length > 0);
  const quorum = side.votings.length > 0 ? verdict : verdictOfPings(side.pinged, sight);
  const lapses = side.leaseNeedsQuorum && left.length < counted.length && quorum !== "granted";
  const row = rowFor({ self: lapses ? "lapsed" : "present", sight, quorum, carrier: "up", isolation });
  const lost = namesOf(losses, "lost");
  // A node that runs leaves its commits behind before it is deleted.
  const noRecord = whyNoRecord(
    side.roll,
    gone.filter((name) => !deleted.includes(name) || !side.present.includes(name)),
  );
  // The others are without a quorum until that lease has ended, and must then catch up with the record.
  const isStranded = noRecord !== undefined && lost.includes(side.leaseHolder ?? "");
  const needsLease = isLease && sight !== "all";
  // A holder that stops gives the lease back, but the others may be refused before that.
  const lostHolder = needsLease
    ? namesOf(losses, "lost", "stopped").find((name) => name === side.leaseHolder)
    : undefined;
  const mayStrand: Blocker | undefined =
    noRecord !== undefined && lostHolder !== undefined
      ? { cause: "uncertain", why: `${lostHolder} has the lease, and ${noRecord}` }
      : undefined;
  const noQuorum = { cause: "quorum", why: isStranded ? noRecord : why } as const;
  return {
    noService: left.length === 0 ? NO_NODE : row.serve === "no" || isStranded ? noQuorum : mayStrand,
    noStart: row.take === "no" ? noQuorum : unfenced(side, lost, deleted),
    whyNoRecord: noRecord,
    lostHolder,
    needsLease,
  };
}

interface QuorumOutcome {
  readonly verdict: QuorumVote;
  /** The reason, if that is no grant. */
  readonly why: string;
  /** A witness would be asked, and answer. */
  readonly isLease?: boolean;
}

/** The answer of all quorums to the nodes that are `left`. */
function answerTo(
  left: readonly string[],
  members: readonly string[],
  gone: readonly string[],
  { votings, roll, silence, pinged, winner }: Side,
): QuorumOutcome {
  if (votings.length === 0) return { verdict: verdictOfPings(pinged, "none"), why: "no ping node answers" };
  const lack = `${left.join(", ")} would have no quorum`;
  const hasVote = (name: string): boolean =>
    left.includes(name) ||
    gone.includes(name) ||
    Object.keys(roll.voters).some((id) => nameOfVoter(id) === name);
  const ofService = (witnesses: readonly string[] = []): QuorumOutcome => {
    if (winner !== undefined && !left.includes(winner))
      return { verdict: "denied", why: `${lack}, because ${winner} would have the lease` };
    const silent = witnesses.filter((name) => gone.includes(name) || roll.silent.includes(name));
    // The check of a quorum fails with any one of its witnesses, but a majority of them is enough.
    const failure = witnesses.length > 1 ? undefined : silence;
    if (failure !== undefined) return { verdict: "unreachable", why: `${lack} (${failure})` };
    const answers = silent.length === 0 || 2 * silent.length < witnesses.length;
    return {
      verdict: answers ? "granted" : "unreachable",
      why: `${lack} without ${silent.join(", ")}`,
      isLease: answers && witnesses.length > 0,
    };
  };
  const answers = votings.map((voting): QuorumOutcome => {
    const verdict = voting && quorumFor(left, voting.shrinks ? members.filter(hasVote) : members, voting);
    return verdict === "granted" || verdict === "denied"
      ? { verdict, why: lack }
      : ofService(voting?.witnesses);
  });
  const first = (wanted: QuorumVote) => answers.find(({ verdict }) => verdict === wanted);
  const isLease = answers.some((one) => one.isLease);
  return { ...(first("denied") ?? first("unreachable") ?? { verdict: "granted", why: lack }), isLease };
}

function unfenced(side: Side, lost: readonly string[], deleted: readonly string[]): Blocker | undefined {
  const waiting = side.unfenced.find((name) => !deleted.includes(name));
  const why =
    waiting === undefined
      ? side.fenceFailures.find(([name]) => lost.includes(name))?.[1]
      : `${waiting} must be fenced first`;
  return why === undefined ? undefined : { cause: "fencing", why };
}

function whyNoRecord({ voters, troubles }: Roll, gone: readonly string[]): string | undefined {
  const ids = Object.keys(voters);
  const left = ids.filter((id) => !gone.includes(nameOfVoter(id)));
  const able = left.flatMap((id) => (troubles[id] === undefined ? { id } : []));
  if (ids.length === 0 || isMajority(voters, able)) return undefined;
  const reasons = left.flatMap((id) => troubles[id] ?? []).join(", ");
  return `the voters that are left could not write the cluster state${reasons && ` (${reasons})`}`;
}
