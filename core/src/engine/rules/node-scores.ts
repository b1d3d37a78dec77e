// The score of each node for one group by itself: preferences, attributes, requests of operators, failures, and stickiness to the present node.
import {
  MUST_SCORE,
  type NodePreferences,
  type PlacementGroup,
  type RecoveryRules,
} from "../../ports/index.js";
import { because, cannotServe, type Reason } from "../reason.js";
import { healthIn, meets, scoreIn } from "./attributes.js";
import { type FailureRecord, type Situation, recoveryOf } from "./situation.js";

/** Difference in score between two neighbouring places in a list of preferred nodes. */
const ORDER_STEP = 100;
/** The default is 1 for each resource, up to this sum, so that it never outweighs `ORDER_STEP`. */
const MOST_DEFAULT_STICKINESS = 64;
/** Higher than any sum of preferences, and lower than `MUST_SCORE`. */
export const MANUAL_STICKINESS = 100_000;

export interface Location {
  readonly scores: Scores;
  /** When a better node that has come back no longer has to wait. */
  readonly againAtMs: number;
}

/** What is ignored because no node could run the group otherwise: its failures, or obstacles too. */
export type LastResort = "failures" | "obstacles";

export function locationOf(group: PlacementGroup, situation: Situation, ignored?: LastResort): Location {
  const lastResort = ignored !== undefined;
  const obstacles = ignored === "obstacles" ? [] : situation.obstaclesOf(group.name);
  const scores = new Map<string, NodeScore>();
  for (const { name } of situation.nodes) {
    let score = withPreferences(healthOf(group, name, situation), group, name, situation, "it");
    score = withWishes(score, group, name, situation);
    const obstacle = obstacles.find(({ node }) => node === name);
    if (obstacle !== undefined) score = plus(score, -MUST_SCORE, cannotServe(name, obstacle.reason));
    const isSpared = lastResort || isIrreplaceable(group, name, situation);
    const exhausted = isSpared ? undefined : exhaustedOn(group, name, situation.failures);
    if (exhausted !== undefined) score = plus(score, -MUST_SCORE, because("failed", [name], exhausted));
    scores.set(name, score);
  }
  const againAtMs = holdBack(scores, group, situation);
  for (const node of new Set(situation.runningOf(group.name).map(({ node }) => node))) {
    const score = scores.get(node);
    if (score !== undefined) scores.set(node, plus(score, stayingIn(group, lastResort)));
  }
  return { scores: favouringMusts(scores), againAtMs };
}

/** A mandatory `together` makes all nodes with a copy of a clone mandatory. A node that is so by itself must still win among them. */
export function favouringMusts(scores: Scores): Scores {
  const favoured = new Map(scores);
  for (const [node, own] of scores)
    if (own.score >= MUST_SCORE) favoured.set(node, { ...own, rest: own.rest + MUST_SCORE / 2 });
  return favoured;
}

/** The copy on the node is promoted, and too few others could be. Its failures then do not stop it, although other copies run. */
function isIrreplaceable({ name, promotable }: PlacementGroup, node: string, situation: Situation): boolean {
  if (promotable === undefined) return false;
  if (!situation.runningOf(name).some((one) => one.node === node && one.role === "promoted")) return false;
  const fit = situation.state.promotion.filter(({ group, score }) => group === name && score >= 0);
  return fit.some((one) => one.node === node) && fit.length <= promotable.promoted;
}

/** The score of a node for promoting the group. The preferences of the group itself cannot outweigh an objection to the promotion. */
export function promotionScoreOf(
  group: PlacementGroup,
  node: string,
  situation: Situation,
  rating = 0,
): NodeScore {
  const configured = withPreferences(
    plus(NO_SCORE, rating),
    group.promotable ?? {},
    node,
    situation,
    "its promotion",
  );
  const score = withWishes(configured, group, node, situation, "promoted");
  return score.score < 0 ? score : withPreferences(score, group, node, situation, "it");
}

/** The group's own preferences and rules keep it off the node. */
export function isForbidden(group: PlacementGroup, node: string, situation: Situation): boolean {
  return withPreferences(NO_SCORE, group, node, situation, "it").score < 0;
}

function withPreferences(
  before: NodeScore,
  preferences: NodePreferences,
  node: string,
  situation: Situation,
  subject: "it" | "its promotion",
): NodeScore {
  const forbids = (why = ""): Reason =>
    because("placement", [node], `the configuration forbids ${subject} on ${node}${why}`);
  const fixed = preferences.never?.includes(node) === true ? -MUST_SCORE : preferenceFor(preferences, node);
  let sum = plus(before, fixed, forbids());
  const attributes = situation.attributesOf(node);
  for (const { score, condition, text } of preferences.rules ?? []) {
    if (condition !== undefined && !meets(condition, node, attributes)) continue;
    sum =
      typeof score === "number"
        ? plus(sum, score, forbids(text && ` while ${text}`))
        : plus(sum, scoreIn(attributes.get(score), situation.rules.health), forbids(` because of ${score}`));
  }
  return sum;
}

function healthOf({ ignoresHealth }: PlacementGroup, node: string, situation: Situation): NodeScore {
  const { health } = situation.rules;
  if (health === undefined || ignoresHealth === true) return NO_SCORE;
  return healthIn(situation.attributesOf(node)).reduce(
    (sum, [name, value]) =>
      plus(sum, scoreIn(value, health), because("placement", [node], `${name} of ${node} is ${value}`)),
    plus(NO_SCORE, health.base),
  );
}

export function preferenceFor({ prefer }: NodePreferences, node: string): number {
  if (prefer === undefined) return 0;
  if (!Array.isArray(prefer)) return new Map(Object.entries(prefer)).get(node) ?? 0;
  const place = prefer.indexOf(node);
  return place < 0 ? 0 : (prefer.length - place) * ORDER_STEP;
}

/** A move counts for every role, a ban for its own. */
function withWishes(
  score: NodeScore,
  group: PlacementGroup,
  node: string,
  { wishes }: Situation,
  role?: "promoted",
): NodeScore {
  const here = wishes.filter((wish) => wish.group === group.name && wish.node === node);
  const banned = `an operator has banned ${role === undefined ? "it from" : "its promotion on"} ${node}`;
  return here.reduce((sum, wish) => {
    if (wish.kind === "move") return plus(sum, MOVED);
    return wish.role === role ? plus(sum, -MUST_SCORE, because("operator", [node], banned)) : sum;
  }, score);
}

function stayingIn(group: PlacementGroup, lastResort: boolean): number {
  if (group.failback === "manual" || lastResort) return MANUAL_STICKINESS;
  const { stickiness, resources } = group;
  return stickiness === undefined
    ? Math.min(resources.length, MOST_DEFAULT_STICKINESS)
    : stickiness * resources.length;
}

/** Until a node has been back for `failback.afterMs`, it scores lower than the node on which the group runs. */
function holdBack(scores: Map<string, NodeScore>, group: PlacementGroup, situation: Situation): number {
  const { failback } = group;
  let againAtMs = Number.POSITIVE_INFINITY;
  if (typeof failback !== "object") return againAtMs;
  const here = situation
    .runningOf(group.name)
    .map(({ node }) => node)
    .filter((node) => situation.standingOf(node) === "online");
  const current = Math.max(...here.map((node) => scores.get(node)?.score ?? -MUST_SCORE));
  if (here.length === 0 || current <= -MUST_SCORE) return againAtMs;
  for (const { name, standing, onlineSinceMs } of situation.state.nodes) {
    const score = scores.get(name);
    if (standing !== "online" || here.includes(name) || score === undefined || score.score < current)
      continue;
    if (score.score >= MUST_SCORE || onlineSinceMs === undefined) continue;
    const freeAtMs = onlineSinceMs + failback.afterMs;
    if (freeAtMs <= situation.state.nowMs) continue;
    againAtMs = Math.min(againAtMs, freeAtMs);
    scores.set(name, plus(NO_SCORE, addScores(current, -1)));
  }
  return againAtMs;
}

// Arithmetic of scores as in Pacemaker: `-MUST_SCORE` overrides `MUST_SCORE`, and both override any sum.

/** The score of a node for a group. */
export interface NodeScore {
  readonly score: number;
  /** The sum of the finite scores. It decides between nodes whose score is `MUST_SCORE`. */
  readonly rest: number;
  /** Why the group cannot run on this node. Set only if the score is `-MUST_SCORE`. */
  readonly barred?: Reason;
}

export type Scores = ReadonlyMap<string, NodeScore>;

export function addScores(one: number, other: number): number {
  if (one <= -MUST_SCORE || other <= -MUST_SCORE) return -MUST_SCORE;
  if (one >= MUST_SCORE || other >= MUST_SCORE) return MUST_SCORE;
  return Math.max(-MUST_SCORE, Math.min(MUST_SCORE, one + other));
}

/** Scales a score, with halves rounded away from 0. */
export function partOf(score: number, factor: number): number {
  const part = Math.sign(score * factor) * Math.round(Math.abs(score * factor));
  return Math.max(-MUST_SCORE, Math.min(MUST_SCORE, part));
}

export const NO_SCORE: NodeScore = { score: 0, rest: 0 };
/** The node of an operator's move. It also wins among the nodes that stickiness or a constraint has made mandatory, such as all those with a copy of a clone. */
const MOVED: NodeScore = { score: MUST_SCORE, rest: 10 * MUST_SCORE };

/** Returns `one` plus `part` times `added`. `barred`: why `added` excludes the node; the reason of `one` takes precedence. */
export function plus(one: NodeScore, added: number | NodeScore, barred?: Reason, part = 1): NodeScore {
  const other = typeof added === "number" ? { score: added, rest: finite(added) } : added;
  const score = addScores(one.score, partOf(other.score, part));
  const rest = one.rest + partOf(other.rest, part);
  const reason = one.barred ?? barred;
  return score > -MUST_SCORE || reason === undefined ? { score, rest } : { score, rest, barred: reason };
}

function finite(score: number): number {
  return Math.abs(score) >= MUST_SCORE ? 0 : score;
}

/** For sorting: the better score comes first. */
export function compareScores(one: NodeScore, other: NodeScore): number {
  return other.score - one.score || other.rest - one.rest;
}

/** Why the group should not run on a node, as a sentence. Undefined: it may. */
export function exhaustedOn(
  group: PlacementGroup,
  node: string,
  failures: readonly FailureRecord[],
): string | undefined {
  for (const resource of group.resources) {
    const failure = failures.find((one) => one.node === node && one.resource === resource.name);
    if (failure === undefined) continue;
    if (failure.start === true) return `${resource.name} could not be started on ${node}`;
    if (failure.count >= movesAfter(recoveryOf(resource)))
      return `${resource.name} failed ${times(failure.count)} on ${node}`;
  }
  return undefined;
}

/** Why the group must stay stopped until a cleanup. Undefined: it need not. */
export function keptDown(group: PlacementGroup, failures: readonly FailureRecord[]): string | undefined {
  for (const resource of group.resources) {
    if (recoveryOf(resource).onFail !== "stop") continue;
    const failure = failures.find((one) => one.resource === resource.name);
    if (failure !== undefined)
      return `${resource.name} failed on ${failure.node} and its on-fail is stop, so it stays down until \`systole cleanup\``;
  }
  return undefined;
}

function times(count: number): string {
  return count === 1 ? "once" : `${count} times`;
}

/** Number of failures on a node after which a group runs there only when no other node can run it. */
export function movesAfter({ onFail, migrationThreshold }: RecoveryRules): number {
  if (onFail === "ignore") return Number.POSITIVE_INFINITY;
  return onFail === "restart" ? migrationThreshold || Number.POSITIVE_INFINITY : 1;
}
