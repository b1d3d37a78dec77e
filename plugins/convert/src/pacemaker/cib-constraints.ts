// Reads Pacemaker's colocations, orders and tickets, as relations between resources.
import { MUST_SCORE } from "@systole/sdk";
import { Unreadable, type Statement } from "../statement.js";
import { UNDEFINED_RESOURCE } from "./cib-locations.js";
import { type CibResources, countIn, type Target } from "./cib-resources.js";
import { parseScore, roleOf, type NodeAttributes } from "./cib-values.js";
import type { PacemakerFiles } from "./corosync.js";
import { parseBoolean } from "../values.js";

/** A constraint of Systole, between resources that are not yet divided into groups. */
export interface Relation {
  readonly element: Statement;
  readonly kind: "together" | "apart" | "start-after";
  /** What is placed or started first, and what depends on it. */
  readonly first: Target;
  readonly second: Target;
  readonly score?: number | undefined;
  readonly by?: string | undefined;
  readonly role?: "promoted" | "unpromoted" | undefined;
  readonly forPromotion?: boolean | undefined;
  readonly copies?: number | undefined;
  readonly oneOf?: string | undefined;
}

/** A resource that a constraint names, with its role or action. */
interface Side {
  readonly id: string;
  readonly detail: string | undefined;
}

/** The resource that is placed or started first, and the one that depends on it. */
type Pair = readonly [first: Side, second: Side, terms?: PairTerms];

interface PairTerms {
  /** A label, if one of several first resources is enough. */
  readonly oneOf?: string | undefined;
  /** The set that has both, whose `score` and `kind` override those of the constraint. */
  readonly set?: Statement | undefined;
}

interface ResourceSet {
  readonly set?: Statement;
  readonly sides: readonly Side[];
  readonly isSequential: boolean;
  readonly needsAll: boolean;
}

export const ORDER_LEFT_OUT =
  "This order was left out. A group can start or be promoted after another has started or was promoted, and the reverse order then holds too. Write `start` and `after` if that is enough.";
const MAX_IN_SETS = 200;

function scoreOf(element: Statement, set: Statement | undefined): number | undefined {
  const [own, common] = [set?.one("score"), element.one("score")];
  return (own ?? common)?.as(parseScore);
}

/** The kind of an order, in lower case. */
function kindOf(element: Statement, set: Statement | undefined): string {
  const [own, common] = [set?.value("kind"), element.value("kind")];
  return (own ?? common)?.toLowerCase() ?? (scoreOf(element, set) === 0 ? "optional" : "mandatory");
}

export class Constraints {
  relations: Relation[] = [];
  private labels = 0;

  constructor(
    private readonly files: PacemakerFiles,
    private readonly resources: CibResources,
    private readonly nodes: NodeAttributes,
  ) {
    const { cib } = files;
    for (const element of cib.all("rsc_ticket")) this.ticket(element);
    for (const element of cib.all("rsc_colocation")) this.colocation(element);
    for (const element of cib.all("rsc_order"))
      for (const pair of this.pairsOf(element)) this.order(element, pair);
    this.dropMirrors();
    for (const { element, meta } of resources.families.flatMap(({ members }) => members)) {
      const container = meta.get("container");
      if (container === undefined) continue;
      const pair = [
        { id: container.first, detail: undefined },
        { id: element.first, detail: undefined },
      ] as const;
      this.colocate(container, pair, MUST_SCORE);
      this.order(container, pair);
    }
  }

  /** Of two resources that must each be apart from the other, Pacemaker places that first which comes later in the configuration. */
  private dropMirrors(): void {
    const rank = new Map(this.resources.families.map((family, index) => [family, index]));
    const keyOf = ({ family: one }: Target, { family: other }: Target, by = ""): string =>
      `${rank.get(one)} ${rank.get(other)} ${by}`;
    const isPlain = ({ kind, score, role, forPromotion }: Relation): boolean =>
      kind === "apart" && (score ?? role) === undefined && !forPromotion;
    const written = new Set(
      this.relations.filter(isPlain).map(({ first, second, by }) => keyOf(first, second, by)),
    );
    this.relations = this.relations.filter((one) => {
      const { first, second, by } = one;
      const isEarlier = (rank.get(first.family) ?? 0) < (rank.get(second.family) ?? 0);
      return !(
        isPlain(one) &&
        isEarlier &&
        first.family.isCollocated &&
        second.family.isCollocated &&
        written.has(keyOf(second, first, by))
      );
    });
  }

  private ticket(element: Statement): void {
    const sets = element.all("resource_set").map((set) => this.setOf(set, "role"));
    for (const { id, detail } of [...sets, this.sideOf(element, "rsc", "role")].flatMap(
      ({ sides }) => sides,
    )) {
      const target = this.resources.targetOf(id);
      if (target !== undefined)
        this.resources.forbid(target, roleOf(detail) === "promoted", "it needs a ticket");
    }
    element.report(
      "Systole has no tickets. Use one cluster for all sites, with a witness (docs/guides/two-nodes.md).",
    );
  }

  private sidesOf(id: string, detail: string | undefined): readonly Side[] {
    return this.resources.expanded(id).map((one) => ({ id: one, detail }));
  }

  /** One end of a constraint without sets. A template or tag stands for several resources. */
  private sideOf(element: Statement, key: string, suffix: string): ResourceSet {
    const sides = this.sidesOf(element.value(key) ?? "", element.value(`${key}-${suffix}`));
    return { sides, isSequential: false, needsAll: true };
  }

  private setOf(set: Statement, suffix: string): ResourceSet {
    const isSet = (key: string): boolean => set.all(key).at(-1)?.as(parseBoolean) !== false;
    const detail = set.value(suffix) ?? (suffix === "action" ? "start" : undefined);
    const sides = set.all("resource_ref").flatMap(({ first }) => this.sidesOf(first, detail));
    return {
      set,
      sides: set.value("ordering") === "listed" ? sides.toReversed() : sides,
      isSequential: isSet("sequential"),
      needsAll: isSet("require-all") || suffix !== "action",
    };
  }

  /** The sets of a constraint, each before those that depend on it. */
  private setsOf(element: Statement): readonly ResourceSet[] {
    const isOrder = element.key === "rsc_order";
    const suffix = isOrder ? "action" : "role";
    const written = element.all("resource_set");
    if (written.length === 0)
      return (isOrder ? ["first", "then"] : ["with-rsc", "rsc"]).map((key) =>
        this.sideOf(element, key, suffix),
      );
    const sets = written.map((set) => this.setOf(set, suffix));
    const isUnordered = sets.some(
      (set, at) => written[at]?.one("sorted") !== undefined && set.isSequential && set.sides.length > 1,
    );
    if (!isUnordered) return isOrder ? sets : sets.toReversed();
    element.report(
      "This version of pcs does not print the order within a set, so the constraint was left out. Convert the output of `cibadmin --query`.",
    );
    for (const { id } of sets.flatMap(({ sides }) => sides))
      this.resources.disable(
        this.resources.targetOf(id)?.members ?? [],
        "the order within one of its sets is unknown",
      );
    return [];
  }

  private pairsOf(element: Statement): readonly Pair[] {
    const sets = this.setsOf(element).filter(({ sides }) => sides.length > 0);
    if (sets.flatMap(({ sides }) => sides).length > MAX_IN_SETS)
      throw new Unreadable(element.at, `the constraint names more than ${MAX_IN_SETS} resources; split it`);
    const pairs = sets.flatMap(({ set, sides, isSequential }, position) => {
      const { sides: earlier = [], ...previous } = sets[position - 1] ?? {
        isSequential: false,
        needsAll: true,
      };
      // Members that must be apart, or must not act at once, are bound to all others and not only to their neighbours.
      const isSerial = kindOf(element, set) === "serialize";
      const bindsAll = isSerial || (element.key !== "rsc_order" && (scoreOf(element, set) ?? 0) < 0);
      const leaders = previous.isSequential && previous.needsAll ? earlier.slice(-1) : earlier;
      const oneOf = previous.needsAll || leaders.length < 2 ? undefined : `set-${(this.labels += 1)}`;
      return sides.flatMap((one, index): readonly Pair[] => {
        const outside = isSequential && index > 0 ? [] : leaders;
        const inside =
          isSequential || isSerial ? sides.slice(bindsAll ? 0 : Math.max(0, index - 1), index) : [];
        return [
          ...outside.map((leader): Pair => [leader, one, { oneOf }]),
          ...inside.map((leader): Pair => [leader, one, { set }]),
        ];
      });
    });
    if (pairs.length === 0 && sets.length > 0)
      element.report("This binds no two resources. Fence devices neither start nor have a node.", true);
    return pairs;
  }

  /** Undefined: one of them is not defined. What needs such a resource must not run. */
  private targetsOf(
    element: Statement,
    [one, other]: Pair,
    needs: "start" | "promotion" | undefined,
  ): readonly [Target, Target] | undefined {
    const [first, second] = [one, other].map(({ id }) => this.resources.targetOf(id));
    if (first !== undefined && second !== undefined) return [first, second];
    if (second !== undefined && needs !== undefined)
      this.resources.forbid(second, needs === "promotion", `it needs ${one.id}, which was left out`);
    return element.report(UNDEFINED_RESOURCE);
  }

  private colocation(element: Statement): void {
    if (["rsc", "with-rsc"].every((key) => this.resources.isList(element.peek(key)?.first ?? "")))
      return element.report("Pacemaker ignores a colocation between two templates or tags.", true);
    for (const pair of this.pairsOf(element)) {
      const score = scoreOf(element, pair[2]?.set);
      if (score === undefined)
        this.files.draft.todo(
          "This has no valid score, and was left out. Add one, and convert again.",
          element,
        );
      else if (score !== 0) this.colocate(element, pair, score);
    }
    return undefined;
  }

  private colocate(element: Statement, pair: Pair, score: number): void {
    const [leading, following] = [roleOf(pair[0].detail), roleOf(pair[1].detail)];
    const needs =
      score < MUST_SCORE || following === "unpromoted"
        ? undefined
        : following === "promoted"
          ? "promotion"
          : "start";
    const [first, second] = this.targetsOf(element, pair, needs) ?? [];
    const attribute = element.value("node-attribute");
    if (first === undefined || second === undefined) return;
    const by = attribute === "#uname" || attribute === "#id" ? undefined : attribute;
    if (by !== undefined && ![...this.nodes.values()].every((own) => own.has(by))) {
      this.files.draft.todo(
        "Some nodes lack this attribute. For Pacemaker they are all alike, but for Systole such a node is like no node, not even itself. Give each node a value.",
        element,
      );
      if (score === -MUST_SCORE)
        this.resources.forbid(
          second,
          following === "promoted",
          `nodes without ${by} would not keep it apart from ${first.family.id}`,
        );
    }
    const isUnpromoted = second.family.isPromotable && following === "unpromoted";
    // To have an unpromoted copy on a node is to have the promotion elsewhere. But where none may be, no copy may run: each starts unpromoted.
    const isInverted = isUnpromoted && score > -MUST_SCORE;
    const forPromotion = isInverted || (second.family.isPromotable && following === "promoted");
    const worth = isInverted ? -score : score;
    this.relations.push({
      element,
      kind: worth > 0 ? "together" : "apart",
      first,
      second,
      score: Math.abs(worth) === MUST_SCORE ? undefined : Math.abs(worth),
      by,
      role:
        first.family.isPromotable && (leading === "promoted" || leading === "unpromoted")
          ? leading
          : undefined,
      forPromotion,
    });
    if (score > -MUST_SCORE) return;
    // What must avoid an unpromoted copy waits until the replica on its node is promoted.
    const order = { element, kind: "start-after", score: 1, role: "promoted" } as const;
    if (isUnpromoted) this.relations.push({ ...order, first: second, second: first });
    else if (leading === "unpromoted" && first.family.isPromotable)
      this.relations.push({ ...order, first, second, forPromotion });
  }

  private order(element: Statement, pair: Pair): void {
    const { draft } = this.files;
    const { oneOf, set } = pair[2] ?? {};
    const kind = kindOf(element, set);
    const isSymmetrical = element.one("symmetrical")?.as(parseBoolean) !== false;
    const [{ detail: firstAction = "start" }, { detail: thenAction = firstAction }] = pair;
    const actions = [firstAction, thenAction].map((action) => action.toLowerCase());
    const isReversed = actions.every((action) => /^(stop|demote)$/.test(action));
    if (!isReversed && !actions.every((action) => /^(start|promote)$/.test(action)))
      return draft.todo(ORDER_LEFT_OUT, element);
    const [afterPromotion, forPromotion] = (isReversed ? actions.toReversed() : actions).map((action) =>
      action.endsWith("mote"),
    );
    const isMust = kind === "mandatory" && !isReversed;
    const needs = isMust && oneOf === undefined ? (forPromotion ? "promotion" : "start") : undefined;
    const [first, second] = this.targetsOf(element, isReversed ? [pair[1], pair[0]] : pair, needs) ?? [];
    if (first === undefined || second === undefined) return;
    if (isReversed && isSymmetrical && kind === "mandatory")
      draft.todo(
        "This became an order for groups that stop or start anyway: the stop of one does not stop the other. If one needs the other, delete the `score`.",
        element,
      );
    if (isMust && !isSymmetrical)
      draft.todo(
        "In Systole this order also holds in reverse: the later group stops before the first one. If it must keep running, give the constraint a `score`.",
        element,
      );
    this.relations.push({
      element,
      kind: "start-after",
      first,
      second,
      score: isMust ? undefined : 1,
      role: afterPromotion && first.family.isPromotable ? "promoted" : undefined,
      forPromotion: forPromotion && second.family.isPromotable,
      copies: this.copiesOf(element, first, second),
      oneOf: isMust ? oneOf : undefined,
    });
  }

  /** How many copies of the first resource must run anywhere. Undefined: one, or for an interleaved clone that on its own node. */
  private copiesOf(
    element: Statement,
    { family: first }: Target,
    { family: second }: Target,
  ): number | undefined {
    const needsAll = element.one("require-all")?.as(parseBoolean);
    const least = countIn(first.clone, "clone-min") ?? 0;
    if (least > 1) return least;
    if (first.clone === undefined || second.clone === undefined || first === second) return undefined;
    // Copies that must share their nodes can depend on each other node by node, which is safer.
    const isBound = this.relations.some(
      (one) =>
        one.kind === "together" &&
        one.first.family === first &&
        one.second.family === second &&
        (one.score ?? one.by) === undefined &&
        !one.forPromotion,
    );
    const isInterleaved = second.clone.flag("interleave") === true;
    if (isBound || (isInterleaved && least === 0 && needsAll !== false)) return undefined;
    if (!isInterleaved && needsAll !== false)
      this.files.draft.todo(
        "These clones are not interleaved, but Systole restarts the later one only when no instance of the first one runs. If each instance needs the one on its own node, delete `copies`.",
        element,
      );
    return 1;
  }
}
