// The rules for a node that does not reach all peers, as a table: the first row that matches decides. docs/internals/engine-rules.md prints the table, and a test
// compares both.
import type { IsolationPolicy } from "../../ports/index.js";

/** How many peers are heard and hear this node. `left`: all peers have left the cluster and given way to this node. */
export type Sight = "all" | "some" | "none" | "left";

/** The answer of the quorum. `none`: no quorum is configured. `asked`: it has not answered yet. */
export type QuorumVote = "none" | "asked" | "granted" | "denied" | "unreachable";

/** `peers`: those that count. `haveGivenWay`: others have left, and do not. */
export function sightOf(peers: number, heard: number, haveGivenWay: boolean): Sight {
  if (peers === 0 && haveGivenWay) return "left";
  return heard === peers ? "all" : heard === 0 ? "none" : "some";
}

/** Without a quorum, a ping node only shows whether this node is isolated. `pinged`: undefined if there is none. */
export function verdictOfPings(pinged: boolean | undefined, sight: Sight): QuorumVote {
  if (pinged === undefined || sight === "some") return "none";
  return pinged ? "granted" : "unreachable";
}

export interface Situation {
  /**
   * `returned`: this node was suspended for longer than deadtime and has heard no peer since. `gave-way`: it left peers behind that run groups
   * without a quorum, and has heard none of them since. `lapsed`: it fences by watchdog and would serve, but has no lease.
   */
  readonly self: "present" | "returned" | "gave-way" | "lapsed";
  readonly sight: Sight;
  readonly quorum: QuorumVote;
  /** `lost`: none of the interfaces to the cluster has a link. */
  readonly carrier: "up" | "lost";
  readonly isolation: IsolationPolicy;
}

/** Whether this node may run its own groups. `unchanged`: as before. */
export type Serve = "yes" | "no" | "unchanged";
/** Whether this node may take over the groups of silent nodes. */
export type Take = "yes" | "after a fence" | "no";

type Condition = { readonly [Field in keyof Situation]?: readonly Situation[Field][] };

export interface Row {
  readonly id: string;
  readonly when: Condition;
  readonly serve: Serve;
  readonly take: Take;
  /** For people, about this node. */
  readonly why: string;
}

const ALONE: Condition = { sight: ["none"] };

export const ROWS: readonly Row[] = [
  {
    id: "gave-way",
    when: { self: ["gave-way"] },
    serve: "no",
    take: "no",
    why: "when this node left, its peers could not reach the quorum and went on without it, so it waits for one of them, or for `systole fence confirm NODE` about each",
  },
  {
    id: "lapsed",
    when: { self: ["lapsed"] },
    serve: "no",
    take: "no",
    why: "the peers may be about to count this node as fenced, because they have not confirmed its heartbeats, and it has no quorum or no empty mailbox to rely on",
  },
  {
    id: "returned",
    when: { ...ALONE, self: ["returned"] },
    serve: "no",
    take: "no",
    why: "this node stood still for longer than deadtime, and serves nothing until it has reached its peers or waited for them",
  },
  {
    id: "in-company",
    when: { sight: ["all"] },
    serve: "yes",
    take: "yes",
    why: "this node reaches all its peers",
  },
  {
    id: "left-behind",
    when: { sight: ["left"] },
    serve: "yes",
    take: "yes",
    why: "all peers have left the cluster, and serve nothing until they reach this node",
  },
  {
    id: "frozen",
    when: { quorum: ["denied", "unreachable"], isolation: ["freeze"] },
    serve: "yes",
    take: "no",
    why: "without a quorum, this node keeps its groups and takes no others",
  },
  {
    id: "outvoted",
    when: { sight: ["some"], quorum: ["denied"] },
    serve: "no",
    take: "no",
    why: "this node cannot reach some peers, and the reachable nodes have no quorum",
  },
  {
    id: "in-part-asked",
    when: { sight: ["some"], quorum: ["asked"] },
    serve: "unchanged",
    take: "no",
    why: "this node cannot reach some peers, and the quorum has not answered yet",
  },
  {
    id: "in-part-released",
    when: { sight: ["some"], quorum: ["unreachable"], isolation: ["release"] },
    serve: "no",
    take: "no",
    why: "this node cannot reach some peers or the quorum, so another node may be serving",
  },
  {
    id: "in-part-fencing",
    when: { sight: ["some"], quorum: ["unreachable"], isolation: ["fence"] },
    serve: "yes",
    take: "after a fence",
    why: "this node cannot reach some peers, and fences them before it takes over their groups",
  },
  {
    id: "in-part",
    when: { sight: ["some"] },
    serve: "yes",
    take: "yes",
    why: "this node reaches some of its peers",
  },
  {
    id: "denied",
    when: { ...ALONE, quorum: ["denied"] },
    serve: "no",
    take: "no",
    why: "this node reaches no peer and has no quorum",
  },
  {
    id: "granted-fence",
    when: { ...ALONE, quorum: ["granted"], isolation: ["fence"] },
    serve: "yes",
    take: "after a fence",
    why: "this node reaches no peer but has the quorum, and fences its peers before it takes over their groups",
  },
  {
    id: "granted",
    when: { ...ALONE, quorum: ["granted"] },
    serve: "yes",
    take: "yes",
    why: "this node reaches no peer but has the quorum",
  },
  {
    id: "cut-off",
    when: { ...ALONE, carrier: ["lost"], isolation: ["release"] },
    serve: "no",
    take: "no",
    why: "this node has no link on any cluster interface",
  },
  {
    id: "cut-off-held",
    when: { ...ALONE, carrier: ["lost"] },
    serve: "yes",
    take: "no",
    why: "this node has no link on any cluster interface, so it keeps its groups and takes no others",
  },
  {
    id: "asked",
    when: { ...ALONE, quorum: ["asked"] },
    serve: "unchanged",
    take: "no",
    why: "this node reaches no peer, and the quorum has not answered yet",
  },
  {
    id: "released",
    when: { ...ALONE, isolation: ["release"] },
    serve: "no",
    take: "no",
    why: "this node reaches no peer and no quorum, so another node may be serving",
  },
  {
    id: "fencing",
    when: { ...ALONE, isolation: ["fence"] },
    serve: "yes",
    take: "after a fence",
    why: "this node reaches no peer, and fences its peers before it takes over their groups",
  },
  {
    id: "held",
    when: ALONE,
    serve: "yes",
    take: "yes",
    why: "this node reaches no peer, and `isolation` is `hold`, so it serves, and so may a peer that is not fenced",
  },
];

/** The first row that matches. */
export function rowFor(situation: Situation): Row {
  const index = CONDITIONS.findIndex((when) =>
    when.every(([field, allowed]) => allowed.includes(situation[field])),
  );
  const row = ROWS[index];
  if (row === undefined) throw new Error("the table of isolation has a hole");
  return row;
}

/** The conditions of each row. */
const CONDITIONS = ROWS.map(({ when }) => Object.entries(when) as [keyof Situation, readonly string[]][]);
