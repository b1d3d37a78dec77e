// Finds contradictions in the rules of placement before they are used, so that a configuration can be refused with its line numbers.
import {
  MUST_SCORE,
  type NodePreferences,
  type PlacementConstraint,
  type PlacementGroup,
  type PlacementRules,
} from "../../ports/index.js";
import { LIMITS, PLACEMENT_LIMITS } from "../limits.js";
import { isMust, namesIn, startOrder } from "./dependencies.js";
import { preferenceFor } from "./node-scores.js";
import { groupNames, isClone } from "./situation.js";
import type { ColocationRule } from "./colocation-rules.js";

/** Empty when the rules can be fulfilled, as far as that is known without the state of the nodes. If a name is wrong, nothing else is checked. */
export function contradictionsIn(rules: PlacementRules): readonly Contradiction[] {
  const names = nameContradictions(rules);
  if (names.length > 0) return names;
  return [
    ...circleContradictions(rules),
    ...colocationContradictions(rules),
    ...nowhereContradictions(rules),
  ];
}

/** Path to a value in the rules as an operator writes them, with groups by name: `["constraints", 2]`, `["groups", "web", "never"]`. */
export type RulesPath = readonly (string | number)[];

export interface Contradiction {
  /** A sentence that says what is wrong and what to write instead. */
  readonly message: string;
  /** Of constraints that cannot all hold: the message without its advice. */
  readonly conflict?: string;
  /** At least one. When two rules contradict each other, the paths of both. */
  readonly places: readonly RulesPath[];
}

/** The path as people write it: `constraints[2]`, `groups.web.never`. */
export function pathText(path: RulesPath): string {
  return path
    .map((key, place) => (typeof key === "number" ? `[${key}]` : place === 0 ? key : `.${key}`))
    .join("");
}

/** Finds unknown and duplicate names, and constraints between a group and itself. */
function nameContradictions(rules: PlacementRules): readonly Contradiction[] {
  const tooMany = boundsPassed(rules);
  // Rules beyond the bounds are not checked further.
  if (tooMany.length > 0) return tooMany;
  return [
    ...unknownNodes(rules),
    ...usedTwice(rules),
    ...constraintNames(rules),
    ...promotedCounts(rules),
    ...missingRoles(rules),
  ];
}

function boundsPassed({ nodes, groups, constraints }: PlacementRules): readonly Contradiction[] {
  const lists = [
    ["nodes", nodes.length, LIMITS.nodes],
    ["groups", groups.length, PLACEMENT_LIMITS.placementGroups],
    ["constraints", constraints.length, PLACEMENT_LIMITS.placementConstraints],
  ] as const;
  return [
    ...lists
      .filter(([, count, most]) => count > most)
      .map(([key, count, most]) => ({
        message: `there are ${count} ${key}, and at most ${most} are allowed`,
        places: [[key]],
      })),
    ...groups
      .filter(({ clone }) => (clone?.perNode ?? 1) > PLACEMENT_LIMITS.instancesPerNode)
      .map(({ name }) => ({
        message: `${name} wants more than ${PLACEMENT_LIMITS.instancesPerNode} instances on a node`,
        places: [["groups", name, "clone"]],
      })),
  ];
}

function unknownNodes({ nodes, groups }: PlacementRules): readonly Contradiction[] {
  const known = new Set(nodes.map(({ name }) => name));
  const check = (name: string, of: NodePreferences, path: RulesPath): readonly Contradiction[] => {
    const { prefer = [], never = [] } = of;
    const preferred: readonly string[] = Array.isArray(prefer) ? prefer : Object.keys(prefer);
    const unknown = Object.entries({ prefer: preferred, never }).flatMap(([key, names]) =>
      names
        .filter((node) => !known.has(node))
        .map((node) => ({
          message: `${name}: ${key} names ${node}, which is not among the nodes (${[...known].join(", ")})`,
          places: [[...path, key]],
        })),
    );
    const both = Array.isArray(prefer) ? preferred.filter((node) => never.includes(node)) : [];
    return [
      ...unknown,
      ...both.map((node) => ({
        message: `${name} prefers ${node} and is never to run there: leave it out of one of both`,
        places: [
          [...path, "prefer"],
          [...path, "never"],
        ],
      })),
    ];
  };
  return groups.flatMap((group) => [
    ...check(group.name, group, ["groups", group.name]),
    ...check(`the promotion of ${group.name}`, group.promotable ?? {}, ["groups", group.name, "promotable"]),
  ]);
}

/** A resource belongs to one group, and no name is used twice. */
function usedTwice({ groups }: PlacementRules): readonly Contradiction[] {
  const found: Contradiction[] = [];
  const owners = new Map<string, RulesPath>();
  for (const { name, resources } of groups) {
    if (resources.length === 0)
      found.push({ message: `${name} has no resources: name one, or remove it`, places: [["groups", name]] });
    const own = new Set([name, ...resources.map((resource) => resource.name)]);
    for (const one of own) {
      const before = owners.get(one);
      const here: RulesPath = one === name ? ["groups", name] : ["groups", name, "resources"];
      if (before === undefined) owners.set(one, here);
      else
        found.push({
          message: `${one} is there twice: a name stands for one group or resource`,
          places: [before, here],
        });
    }
    if (new Set(resources.map((resource) => resource.name)).size < resources.length)
      found.push({ message: `${name} names a resource twice`, places: [["groups", name, "resources"]] });
  }
  return found;
}

/** A message lists the groups if there are no more than this. */
const MAX_NAMED = 10;

function constraintNames({ groups, constraints }: PlacementRules): readonly Contradiction[] {
  const groupOf = groupNames(groups);
  return constraints.flatMap((one, index): readonly Contradiction[] => {
    const names = namesIn(one);
    const unknown = names.filter((name) => !groupOf.has(name));
    if (unknown.length > 0)
      return [...new Set(unknown)].map((name) => ({
        message: `${name} is neither a group nor a resource${groups.length > MAX_NAMED ? "" : `; the groups are ${groups.map((group) => group.name).join(", ")}`}`,
        places: [["constraints", index]],
      }));
    const [first, second] = names.map((name) => groupOf.get(name));
    if (first !== second || first === undefined) return [];
    return [
      {
        message: `${names.join(" and ")} are one group, ${first}: its resources are together, and start in its own order`,
        places: [
          ["constraints", index],
          ["groups", first],
        ],
      },
    ];
  });
}

function promotedCounts({ groups }: PlacementRules): readonly Contradiction[] {
  return groups.flatMap(({ name, clone, promotable }) =>
    promotable === undefined || clone?.max === undefined || promotable.promoted <= clone.max
      ? []
      : [
          {
            message: `${name} is to have ${promotable.promoted} promoted and only ${clone.max} instances`,
            places: [
              ["groups", name, "promotable"],
              ["groups", name, "clone"],
            ],
          },
        ],
  );
}

/** A constraint on the promotion of a group that is never promoted would have no effect. */
function missingRoles({ groups, constraints }: PlacementRules): readonly Contradiction[] {
  const promotable = groupNames(groups.filter((group) => group.promotable !== undefined));
  return constraints.flatMap((one, index) => {
    const [, name] = namesIn(one);
    if (one.forPromotion !== true || promotable.has(name)) return [];
    const message = `${name} is not promotable, so a constraint cannot be for its promotion`;
    return [{ message, places: [["constraints", index]] }];
  });
}

/** Mandatory constraints of one kind. Both kinds may apply to the same groups, directly or through other groups. */
function tiesOf(rules: PlacementRules, kind: ColocationRule["kind"]): readonly Link[] {
  return linksOf(
    rules,
    (one) =>
      one.kind === kind &&
      isMust(one) &&
      one.forPromotion !== true &&
      (kind === "together" || one.role === undefined),
  );
}

function colocationContradictions(rules: PlacementRules): readonly Contradiction[] {
  const together = tiesOf(rules, "together");
  const clones = new Set(rules.groups.filter(isClone).map(({ name }) => name));
  return tiesOf(rules, "apart").flatMap((apart) => {
    // Constraints join groups in both directions. A clone ends a chain: two groups that are bound to it may be with different instances.
    const links = together
      .filter(({ by }) => by === undefined || by === apart.by)
      .flatMap((tie) => [
        { ...tie, tie },
        { ...tie, tie, from: tie.to, to: tie.from },
      ])
      .filter(({ from }) => from === apart.from || !clones.has(from));
    const chain = shortestWay(apart.from, apart.to, links);
    if (chain === undefined) return [];
    const words = chain.map(({ tie }) => `${tie.from} with ${tie.to}`).join(", ");
    const conflict = `${apart.from} and ${apart.to} must be apart, and must be together (${words})`;
    return ofConstraints(conflict, [...chain, apart], "remove one of both, or give one a score");
  });
}

/** One group that depends on another. In a circle of such links no group could start, or be placed, first. */
interface Link {
  readonly index: number;
  readonly one: PlacementConstraint;
  readonly from: string;
  readonly to: string;
  /** Of `together` and `apart`. */
  readonly by: string | undefined;
}

function placeOfLink({ index }: Link): RulesPath {
  return ["constraints", index];
}

/** One contradiction for each constraint that closes a circle with earlier ones: the shortest such circle. */
function circleContradictions(rules: PlacementRules): readonly Contradiction[] {
  const starts = circlesIn(
    linksOf(rules, ({ kind, forPromotion }) => kind === "start-after" && !forPromotion),
  );
  const colocations = circlesIn(
    linksOf(rules, ({ kind, score }) => kind === "together" && score === undefined),
  );
  return [
    ...starts.map((circle) => circleOf(circle, "starts after", "none of them could start first")),
    ...colocations.map((circle) =>
      circleOf(circle, "is placed where it finds", "none of them could be placed first"),
    ),
    ...promotionCircles(rules),
    ...(starts.length === 0 ? promotionsAfterThemselves(rules) : []),
  ];
}

/** The circles of orders that pass through a constraint for a promotion. */
function promotionsAfterThemselves(rules: PlacementRules): readonly Contradiction[] {
  if (!rules.constraints.some(({ forPromotion }) => forPromotion)) return [];
  const links = linksOf(rules, ({ kind }) => kind === "start-after");
  const orders = links.map(({ one, from, to }) => ({ ...one, after: from, start: to }));
  const kept = new Set<unknown>(startOrder(orders));
  return links
    .filter((_, at) => !kept.has(orders[at]))
    .map((link) => {
      const { from, to } = link;
      return ofConstraints(
        `${to} comes after ${from}, which waits for ${to} through a promotion: that is a circle`,
        [link],
      );
    });
}

/** An instance can be promoted only after it has started, so it must not start after something that waits for its promotion. */
function promotionCircles(rules: PlacementRules): readonly Contradiction[] {
  const musts = linksOf(
    rules,
    ({ kind, score, forPromotion }) => kind !== "apart" && score === undefined && !forPromotion,
  );
  return musts.flatMap((link): readonly Contradiction[] => {
    const way = isPromoted(link) ? shortestWay(link.to, link.from, musts) : undefined;
    if (way === undefined) return [];
    const circle = [link, ...way];
    const end = `${link.from} can be promoted only after it has started`;
    return [ofConstraints(`${circle.map(needText).join(", ")}: that is a circle, and ${end}`, circle)];
  });
}

function isPromoted({ one }: Link): boolean {
  return one.role === "promoted";
}

function needText(link: Link): string {
  const { one, from, to } = link;
  if (one.kind === "start-after")
    return `${to} starts after ${from}${isPromoted(link) ? " is promoted" : ""}`;
  return `${to} runs only where ${from} ${isPromoted(link) ? "is promoted" : "does"}`;
}

function circleOf(circle: readonly Link[], verb: string, end: string): Contradiction {
  const chain = circle.map(({ from, to }) => `${to} ${verb} ${from}`);
  return ofConstraints(`${chain.join(", ")}: that is a circle, so ${end}`, circle);
}

function ofConstraints(
  conflict: string,
  links: readonly Link[],
  advice = "remove one of the constraints",
): Contradiction {
  return { message: `${conflict}; ${advice}`, conflict, places: links.map(placeOfLink) };
}

function linksOf(
  { groups, constraints }: PlacementRules,
  counts: (one: PlacementConstraint) => boolean,
): readonly Link[] {
  const groupOf = groupNames(groups);
  return constraints.flatMap((one, index) => {
    if (!counts(one)) return [];
    const [first, second] = namesIn(one);
    const by = one.kind === "start-after" ? undefined : one.by;
    return [{ index, one, by, from: groupOf.get(first) ?? first, to: groupOf.get(second) ?? second }];
  });
}

function circlesIn(links: readonly Link[]): readonly (readonly Link[])[] {
  const kept: Link[] = [];
  const circles: (readonly Link[])[] = [];
  for (const link of links) {
    const way = shortestWay(link.to, link.from, kept);
    if (way === undefined) kept.push(link);
    else circles.push([...way, link]);
  }
  return circles;
}

function shortestWay<One extends Link>(
  from: string,
  to: string,
  links: readonly One[],
): readonly One[] | undefined {
  const seen = new Set([from]);
  let ways: (readonly One[])[] = [[]];
  while (ways.length > 0) {
    const longer: (readonly One[])[] = [];
    for (const way of ways) {
      for (const link of links) {
        if (link.from !== (way.at(-1)?.to ?? from) || (seen.has(link.to) && link.to !== to)) continue;
        if (link.to === to) return [...way, link];
        seen.add(link.to);
        longer.push([...way, link]);
      }
    }
    ways = longer;
  }
  return undefined;
}

/** Groups that no node may run, either by themselves or together with the groups that they are bound to. */
function nowhereContradictions(rules: PlacementRules): readonly Contradiction[] {
  const alone = rules.groups.flatMap((group) => nowhereAlone(group, rules));
  return alone.length > 0 ? alone : nowhereTogether(rules);
}

function nowhereAlone(group: PlacementGroup, rules: PlacementRules): readonly Contradiction[] {
  if (allowed(group, rules).length > 0) return [];
  return [
    {
      message: `no node may run ${group.name}: every one of them is excluded`,
      places: [...exclusions(group), ["nodes"]],
    },
  ];
}

/** Combines groups that must run on one node as long as a common node is left. */
function nowhereTogether(rules: PlacementRules): readonly Contradiction[] {
  const byName = new Map(rules.groups.map((group) => [group.name, group]));
  const ties = tiesOf(rules, "together").filter(
    ({ by, from, to }) => by === undefined && !isClone(byName.get(from)) && !isClone(byName.get(to)),
  );
  const sets = new Map(
    rules.groups.map((group) => [group.name, { nodes: allowed(group, rules), members: [group] }]),
  );
  const found: Contradiction[] = [];
  for (const { from, to, index } of ties) {
    const one = sets.get(from);
    const other = sets.get(to);
    if (one === undefined || other === undefined || one === other) continue;
    const nodes = one.nodes.filter((node) => other.nodes.includes(node));
    if (nodes.length === 0) {
      const [left, right] = [one, other].map(({ members }) => members.map(({ name }) => name).join(" with "));
      found.push({
        message: `${from} and ${to} must be together, and no node may run both (${left}: ${one.nodes.join(", ")}; ${right}: ${other.nodes.join(", ")})`,
        places: [["constraints", index], ...[...one.members, ...other.members].flatMap(exclusions)],
      });
      continue;
    }
    const joined = { nodes, members: [...one.members, ...other.members] };
    for (const { name } of joined.members) sets.set(name, joined);
  }
  return found;
}

function allowed(group: PlacementGroup, { nodes }: PlacementRules): readonly string[] {
  return nodes
    .map(({ name }) => name)
    .filter((node) => group.never?.includes(node) !== true && preferenceFor(group, node) > -MUST_SCORE);
}

function exclusions(group: PlacementGroup): readonly RulesPath[] {
  const scores = Array.isArray(group.prefer) ? [] : Object.values(group.prefer ?? {});
  return [
    ...(group.never === undefined ? [] : [["groups", group.name, "never"]]),
    ...(scores.some((score) => score <= -MUST_SCORE) ? [["groups", group.name, "prefer"]] : []),
  ];
}
