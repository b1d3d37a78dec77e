// Chooses the voters from the members and the witnesses, so that the side that may serve can also change the record.
import type { VotingRule } from "../../ports/index.js";
import type { Voters } from "../consensus/rules.js";
import { RECORD_LIMITS } from "../limits.js";
import { count, fields, flag, listOf, mapOf, maybe, oneOf, type Read, text } from "../read-json.js";
import { byName, entryOf } from "./settings.js";

export const readVotingRule = fields({
  weights: maybe(mapOf(count, text)),
  tieBreaker: maybe((value, place) => (value === "lowest" ? value : listOf(text)(value, place))),
  shrinks: flag,
  witnesses: maybe(listOf(text)),
  witnessRole: maybe(oneOf("tie", "pair", "any", "only")),
  splitsInTwo: flag,
}) as Read<VotingRule>;

/** The id of a voter is its name and a word that tells its disk from earlier ones. */
export function voterId(name: string, disk: string): string {
  return `${name}/${disk}`;
}

export function nameOfVoter(id: string): string {
  return id.slice(0, id.lastIndexOf("/"));
}

/** Why a cluster of so many members has no voters, as a sentence. Undefined: it has. */
export function whyNoVoters(rule: VotingRule | undefined, members: number): string | undefined {
  if (rule === undefined)
    return "the cluster has no quorum with voters; configure `majority`, a witness or etcd";
  const { witnesses = [], witnessRole, splitsInTwo = false } = rule;
  if (members > 2 || witnessRole === "only") return undefined;
  if (members === 2 && witnesses.length > 0 && !splitsInTwo) return undefined;
  return "a majority needs three nodes, or two and a witness";
}

/** What the quorum would answer to these members. `witness`: it is granted if the witnesses answer. */
export function quorumFor(
  side: readonly string[],
  members: readonly string[],
  rule: VotingRule,
): "granted" | "denied" | "witness" {
  const { witnesses = [], witnessRole: role = "tie", splitsInTwo = false } = rule;
  const isPair = members.length === 2;
  const hasWitness = witnesses.length > 0 && (role !== "pair" || isPair);
  if (side.length === 0) return "denied";
  if (isPair && splitsInTwo) return "granted";
  const lead = 2 * totalOf(side, rule) - totalOf(members, rule);
  if (hasWitness && (role !== "tie" || lead === 0)) return "witness";
  return lead > 0 || (lead === 0 && side.includes(tieBreakerAmong(members, rule) ?? ""))
    ? "granted"
    : "denied";
}

/** The voters, and which of them could vote now. */
export interface Roll {
  /** Empty without consensus. */
  readonly voters: Voters;
  /** By the id of a voter: why it could not, as a sentence. */
  readonly troubles: Readonly<Record<string, string | undefined>>;
  /** The witnesses that do not answer, with or without a vote. */
  readonly silent: readonly string[];
}

export interface Electorate {
  /** In the order in which they are preferred. */
  readonly members: readonly string[];
  /** Members that have been missing for long. */
  readonly gone: readonly string[];
  /** The ids that are heard now. */
  readonly heard: readonly string[];
  readonly present: Voters;
}

/** A member or witness that has never been heard has no vote. */
export function chooseVoters(rule: VotingRule | undefined, electorate: Electorate): Voters {
  const { members, heard, present } = electorate;
  if (rule === undefined || whyNoVoters(rule, members.length) !== undefined) return {};
  const ids = new Map([...Object.keys(present), ...heard].map((id) => [nameOfVoter(id), id]));
  const known = members.filter((name) => ids.has(name) && weightOf(name, rule) > 0);
  const { witnessRole: role = "tie" } = rule;
  const isNeeded = role === "tie" ? totalOf(known, rule) % 2 === 0 : role !== "pair" || known.length === 2;
  const witnesses = isNeeded ? (rule.witnesses ?? []).filter((name) => ids.has(name)) : [];
  const seats =
    role === "only" && witnesses.length > 0 ? 0 : Math.max(2, RECORD_LIMITS.voters - witnesses.length);
  const nodes = seated(known, seats, rule, electorate);
  // All witnesses together weigh as much as one vote, and the tie-breaker half a vote more than its own.
  const unit = 2 * Math.max(1, witnesses.length);
  const breaker = witnesses.length > 0 ? undefined : tieBreakerAmong(nodes, rule);
  const votes = [
    ...nodes.map((name) => [name, unit * weightOf(name, rule) + Number(name === breaker)] as const),
    ...witnesses.map((name) => [name, role === "any" ? 2 * Math.max(1, nodes.length - 1) : 2] as const),
  ];
  return byName(votes.map(([name, number]) => [ids.get(name) ?? name, number]));
}

/** A node that is gone gives its seat to the next one. */
function seated(
  known: readonly string[],
  seats: number,
  rule: VotingRule,
  { gone, present }: Electorate,
): readonly string[] {
  const sitting = Object.keys(present).map(nameOfVoter);
  const rank = (name: string): number => (gone.includes(name) ? 2 - Number(sitting.includes(name)) : 0);
  const left = known.filter((name) => !gone.includes(name)).length;
  const most = rule.shrinks === true ? Math.max(left, rule.tieBreaker === undefined ? 3 : 2) : seats;
  return known
    .toSorted((one, other) => rank(one) - rank(other) || weightOf(other, rule) - weightOf(one, rule))
    .slice(0, Math.min(seats, most));
}

function tieBreakerAmong(nodes: readonly string[], { tieBreaker = [] }: VotingRule): string | undefined {
  return tieBreaker === "lowest" ? nodes.toSorted()[0] : tieBreaker.find((name) => nodes.includes(name));
}

function weightOf(name: string, { weights }: VotingRule): number {
  return entryOf(weights, name) ?? 1;
}

function totalOf(nodes: readonly string[], rule: VotingRule): number {
  return nodes.reduce((sum, name) => sum + weightOf(name, rule), 0);
}
