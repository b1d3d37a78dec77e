// Which copies could acknowledge writes after a loss. It asks the rules of the primary and of the election, from where each remaining copy stands.
import { canAgreeWithoutOne, CANNOT_SAVE, whyNoElection } from "./agreement.js";
import { mayCommitAlone } from "./alone.js";
import { nodesOf } from "./copy-names.js";
import {
  type Candidacy,
  forksKnown,
  mayHaveGoneOn,
  namesOf,
  sealable,
  stayingPeers,
  whyNotElectable,
  whyUncovered,
} from "./electable.js";
import {
  type Facts,
  type HeardPeer,
  heardPeers,
  livePrimary,
  nameOf,
  type Peer,
  REPLICATION_LIMITS,
} from "./facts.js";
import { confirmersAmong, covers, implies, latestOf, type Ledger, type SyncSet } from "./sync-set.js";

/** The cluster from outside: `peers` are all its nodes. */
export type Copies = Omit<Candidacy, "self" | "note"> & Pick<Facts, "commitsAlone">;

export interface CopyLoss {
  readonly nodes: readonly string[];
  /** `lost`: at once, or frozen. `stopped`: in order. `deleted`: for good, and in order if it is heard. */
  readonly how: "lost" | "stopped" | "deleted";
  /** Why the remaining voters could not change the cluster state. */
  readonly whyNoRecord?: string | undefined;
}

export interface CopyForecast {
  /** The nodes whose copy could acknowledge writes, with none lost. Only that of the primary, if it goes on. */
  readonly primaries: readonly string[];
  /** Without `primaries`: why not, as a sentence. */
  readonly why?: string;
  /** The writes that the remaining copies may lack. */
  readonly mayLose?: string;
}

export function ledgerOf({ peers, recorded }: Pick<Facts, "peers" | "recorded">): Ledger {
  return latestOf([recorded, ...peers.map(({ report }) => report)].filter((one) => one !== undefined));
}

export function forecastOf(before: Copies, loss: CopyLoss): CopyForecast {
  const ledger = ledgerOf(before);
  const { syncSet } = ledger;
  if (syncSet === undefined) return { primaries: [], why: "no replica has been chosen as the first" };
  const [copies, primary] = [after(before, loss), livePrimary({ ...before, note: ledger })];
  const whyNoRecord = copies.hasConsensus && loss.how !== "deleted" ? loss.whyNoRecord : undefined;
  const members = copies.peers.filter(
    ({ name }) => loss.how !== "deleted" || !loss.nodes.includes(name),
  ).length;
  const whyAlone = (name: string): string | undefined =>
    mayCommitAlone(members, copies.commitsAlone, syncSet) ||
    stayingPeers(copies).some((one) => one.name !== name)
      ? undefined
      : `the commits of ${name} would wait for a standby`;
  if (primary !== undefined && !loss.nodes.includes(primary.name)) {
    const why = whyNotGoingOn(primary, copies, syncSet, whyNoRecord) ?? whyAlone(primary.name);
    return why === undefined ? { primaries: [primary.name] } : { primaries: [], why };
  }
  const candidates = stayingPeers(copies);
  const obstacles = candidates.map(
    (one) =>
      whyNotElectable(candidacyOf(one, copies, ledger), syncSet) ??
      whyNoRecord ??
      (primary && whyBehind(one, primary, covers(namesOf(candidates), syncSet))) ??
      (primary && one.report.lacks && `${one.name} lacks ${one.report.lacks}`) ??
      (primary && whyAlone(one.name)),
  );
  const primaries = candidates.flatMap(({ name }, index) => (obstacles[index] === undefined ? name : []));
  if (primaries.length > 0) return { primaries };
  const why =
    (primary && loss.how === "lost" ? whyNoFailover(primary, copies) : undefined) ??
    obstacles[0] ??
    whyNoRecord ??
    whyUncovered(namesOf(sealable(copies)), syncSet, copies) ??
    "no other replica could be promoted";
  const remaining = loss.how === "deleted" ? after(copies, { ...loss, how: "lost" }) : copies;
  const mayLose = writesAtStake(remaining, ledger, syncSet);
  return { primaries, why, ...(mayLose !== undefined && { mayLose }) };
}

function after(copies: Copies, { nodes, how, whyNoRecord }: CopyLoss): Copies {
  const peers = copies.peers.flatMap((peer): readonly Peer[] => {
    if (!nodes.includes(peer.name)) return [peer];
    if (how === "lost") return [{ ...peer, report: undefined, isAlive: false, isFenced: copies.hasFencing }];
    if (peer.report === undefined) return how === "deleted" ? [] : [peer];
    // It is sealed before it leaves, unless it hangs.
    const isAvailable = peer.report.isAvailable && peer.report.outage === undefined;
    return [{ ...peer, isMaintained: false, report: { ...peer.report, isAvailable, isLeaving: true } }];
  });
  const isForced = how === "deleted" && whyNoRecord !== undefined;
  return { ...copies, peers, era: copies.era + Number(isForced) };
}

function candidacyOf({ name, report }: HeardPeer, copies: Copies, ledger: Ledger): Candidacy {
  const peers = copies.peers.filter((peer) => peer.name !== name);
  return { ...copies, self: name, peers, note: { ...report, ...ledger } };
}

/** `isCovered`: nothing must be fetched from the primary. */
function whyBehind(standby: HeardPeer, primary: HeardPeer, isCovered: boolean): string | undefined {
  const lagBytes = primary.report.followers?.[nameOf(standby)];
  if (lagBytes === undefined)
    return isCovered ? undefined : `${standby.name} does not follow ${primary.name}`;
  return lagBytes > REPLICATION_LIMITS.nearBytes ? `${standby.name} is far behind` : undefined;
}

function whyNotGoingOn(
  primary: HeardPeer,
  copies: Copies,
  syncSet: SyncSet,
  whyNoRecord: string | undefined,
): string | undefined {
  const { name, report } = primary;
  if (report.outage !== undefined) return `${name} acknowledges no write, because ${report.outage}`;
  const staying = heardPeers(copies).flatMap((peer) => (peer.report.isLeaving ? [] : nameOf(peer)));
  const confirming = staying.filter((one) => report.confirmers?.nodes.includes(one));
  if (implies(confirmersAmong(confirming, copies.peers.length), syncSet)) return undefined;
  const hasHelp = copies.hasConsensus && heardPeers(copies).some((peer) => peer.report.cannotSave !== true);
  const why =
    whyNoRecord ??
    whyNoElection(candidacyOf(primary, copies, report)) ??
    (report.cannotSave === true && !hasHelp ? `it ${CANNOT_SAVE}` : undefined);
  return why && `${name} could not record that it goes on with fewer standbys, because ${why}`;
}

/** The two usual reasons, in plainer words than the election has. */
function whyNoFailover(primary: HeardPeer, copies: Copies): string | undefined {
  if (primary.report.confirmers?.nodes.length === 0)
    return `no standby confirms the writes of ${primary.name}`;
  return canAgreeWithoutOne(candidacyOf(primary, copies, primary.report))
    ? undefined
    : "without a third vote or fencing, a standby takes over only in a switchover";
}

/** Undefined: the copies that are heard have every write among them. */
function writesAtStake(copies: Copies, ledger: Ledger, syncSet: SyncSet): string | undefined {
  const { leader, nodes, count, wallMs } = syncSet;
  const since = `${new Date(wallMs).toISOString().slice(0, 19).replace("T", " ")} UTC`;
  const current = heardPeers(copies).filter(({ report }) => report.data === "current");
  if (current[0] === undefined) return `all that ${leader} has acknowledged since this data was copied`;
  const [candidacy, names] = [candidacyOf(current[0], copies, ledger), namesOf(current)];
  const forks = forksKnown(candidacy);
  if (forks.length > 0) return `all that was written on ${forks.join(" or ")} since it was promoted by hand`;
  const whileAway = (others: readonly string[]): string =>
    `all that ${others.join(" or ")} has acknowledged while this replica did not follow, at most since ${since}`;
  const gone = mayHaveGoneOn(candidacy, syncSet);
  const silent = copies.peers.flatMap(({ name, report }) => (report === undefined ? name : []));
  if (gone.length > 0) return whileAway(gone);
  if (covers(names, syncSet))
    return silent.length > 0 ? whyNoElection(candidacy) && whileAway(silent) : undefined;
  if (count > 0) return whileAway(nodesOf([leader, ...nodes.filter((name) => !names.includes(name))]));
  return canAgreeWithoutOne(candidacy)
    ? `all that ${leader} has acknowledged since ${since}, when it went on without a standby`
    : whileAway([leader]);
}
