// Turns families and their relations into groups and constraints. A family is divided where only a part of it may run, or where an order leads out of
// it and back. What Systole would refuse is disabled, together with everything that needs it.
import { MUST_SCORE, type PlacementConstraint, type PlacementRules } from "@systole/sdk";
import type { FormatRules } from "@systole/sdk/daemon";
import { unlessEmpty, type DraftConstraint, type Mapping } from "../draft.js";
import { resourceKeys } from "./cib-agents.js";
import { ORDER_LEFT_OUT, type Relation } from "./cib-constraints.js";
import type { Locations } from "./cib-locations.js";
import { type CibResources, countIn, type Family, type Primitive, type Target } from "./cib-resources.js";
import { parseScore } from "./cib-values.js";
import type { PacemakerFiles } from "./corosync.js";

/** Members of a family that form one group. */
interface Part extends Target {
  readonly name: string;
  /** Why it must not run. Undefined: it may. */
  readonly disabled: string | undefined;
}

/** A constraint between two parts. Without `relation`, it keeps the parts of one family together or in order. */
interface Link {
  readonly first: Part;
  readonly second: Part;
  readonly terms: Omit<Relation, "element" | "first" | "second">;
  readonly relation?: Relation;
}

export interface GroupsInit {
  readonly files: PacemakerFiles;
  readonly resources: CibResources;
  readonly locations: Locations;
  readonly relations: readonly Relation[];
  readonly nodes: readonly string[];
  /** The health of nodes counts only where a rule asks for it. */
  readonly ignoresHealth: boolean;
}

/** Each round resolves all contradictions that are known, which may reveal further ones. */
const MAX_ROUNDS = 20;

const STOPPED_FOLLOWER =
  "Pacemaker places a group with regard to a stopped one that is bound to it, but a disabled group counts for nothing. Check `prefer` of the group that runs.";
const OUTWEIGHED =
  "In Systole this outweighs a score below 0, and in Pacemaker it does not. If the group must not run on such a node, write `never`.";
const COMPETING =
  "This competes with another colocation or a score below 0, or concerns a clone. Pacemaker weighs that differently, so groups may get other nodes, or none. Compare `systole simulate` with `crm_mon`.";

export class Groups {
  private readonly relations: Set<Relation>;
  /** Members with which a new part begins. */
  private readonly cuts = new Set<Primitive>();

  constructor(private readonly init: GroupsInit) {
    this.relations = new Set(init.relations);
  }

  write(): void {
    const { files, resources } = this.init;
    const { draft } = files;
    for (const family of resources.families) this.disableHomeless(family);
    for (const relation of this.relations) this.disableApartWithin(relation);
    const { parts, links } = this.settled();
    for (const part of parts) {
      draft.groups.set(part.name, { resources: part.members.map(idOf), ...this.keysOf(part) });
      for (const member of part.members)
        draft.resources.set(idOf(member), resourceKeys(member, part.family.isPromotable, files));
    }
    for (const relation of this.relations) this.reportWithinPart(relation, parts);
    this.reportCompeting(links);
    draft.constraints = withoutRepetitions(links).map(constraintKeys);
    draft.disable(
      new Map(parts.flatMap(({ name, disabled }) => (disabled === undefined ? [] : [[name, disabled]]))),
    );
    for (const [{ id }, why] of resources.unpromoted)
      if (draft.groups.has(id))
        draft.todo(
          `${id} has \`promoted: 0\`, because ${why}. Correct that number when an instance may be promoted.`,
        );
  }

  private settled(): { readonly parts: readonly Part[]; readonly links: readonly Link[] } {
    for (let round = 1; ; round += 1) {
      this.disableDependants();
      const byFamily = new Map(this.init.resources.families.map((family) => [family, this.partsOf(family)]));
      const parts = [...byFamily.values()].flat();
      const links = [
        ...[...byFamily.values()].flatMap(linksWithin),
        ...[...this.relations].flatMap((relation) => linksOf(relation, byFamily)),
      ];
      const active = links.filter(({ first, second }) => (first.disabled ?? second.disabled) === undefined);
      const found =
        round < MAX_ROUNDS ? this.init.files.draft.format.contradictionsIn(this.rulesOf(parts, active)) : [];
      if (!found.map((one) => this.resolve(one, active)).includes(true)) return { parts, links };
    }
  }

  /** Disables the first member for which no node is left. */
  private disableHomeless({ members, isCollocated }: Family): void {
    const { locations, resources, nodes } = this.init;
    const excluded = new Set<string>();
    for (const member of members) {
      if (!isCollocated) excluded.clear();
      for (const node of locations.excludedNodes(member)) excluded.add(node);
      if (excluded.size === nodes.length) resources.disable([member], "no node may run it");
    }
  }

  /** Of two members that share a node and must be apart, the later one cannot run. */
  private disableApartWithin({ kind, score, first, second }: Relation): void {
    const { family } = first;
    if (kind !== "apart" || score !== undefined || second.family !== family || !family.isCollocated) return;
    const [earlier, later] = family.members.filter(
      (one) => one === first.members[0] || one === second.members[0],
    );
    if (earlier !== undefined && later !== undefined)
      this.init.resources.disable([later], `it must be apart from ${idOf(earlier)}, which is in its group`);
  }

  private disableDependants(): void {
    const { resources } = this.init;
    const { disabled, unpromoted } = resources;
    const needs = [...this.relations].filter(({ kind, score }) => kind !== "apart" && score === undefined);
    const lostIn = ({ first }: Relation): Primitive | undefined =>
      first.members.find((one) => disabled.has(one));
    for (let count = -1; count < disabled.size + unpromoted.size;) {
      count = disabled.size + unpromoted.size;
      for (const { members, isOrdered } of resources.families) {
        const lost = isOrdered ? members.find((one) => disabled.has(one)) : undefined;
        if (lost !== undefined)
          resources.disable(members.slice(members.indexOf(lost)), `it needs ${idOf(lost)}`);
      }
      for (const need of needs) {
        const lost = lostIn(need);
        const isAlternative = (one: Relation): boolean =>
          one.oneOf === need.oneOf && one.second === need.second;
        if (lost === undefined || (need.oneOf !== undefined && !needs.filter(isAlternative).every(lostIn)))
          continue;
        resources.forbid(need.second, need.forPromotion === true, `it needs ${idOf(lost)}`);
      }
    }
  }

  private partsOf(family: Family): readonly Part[] {
    const { id, members, isCollocated } = family;
    const { disabled } = this.init.resources;
    const lists: Primitive[][] = [];
    for (const member of members) {
      const last = lists.at(-1);
      const continues = last?.[0] !== undefined && disabled.has(last[0]) === disabled.has(member);
      if (continues && isCollocated && !this.cuts.has(member)) last.push(member);
      else lists.push([member]);
    }
    return lists.flatMap(([head, ...rest], index) => {
      if (head === undefined) return [];
      const isWhole = lists.length === 1 || (index === 0 && isCollocated);
      return {
        family,
        members: [head, ...rest],
        name: isWhole ? id : idOf(head),
        disabled: disabled.get(head),
      };
    });
  }

  /** What decides whether the rules contradict each other. */
  private rulesOf(parts: readonly Part[], links: readonly Link[]): PlacementRules {
    const { nodes, locations } = this.init;
    return {
      nodes: nodes.map((name) => ({ name, weight: 1, attributes: {} })),
      groups: parts
        .filter(({ disabled }) => disabled === undefined)
        .map(({ name, members, family }) => ({
          name,
          resources: members.map((member) => ({ name: idOf(member) })),
          never: members.flatMap((member) => locations.excludedNodes(member)),
          ...(family.clone !== undefined && { clone: {} }),
          ...(family.isPromotable && { promotable: { promoted: 1 } }),
        })),
      constraints: links.map(constraintOf),
    };
  }

  /** Returns whether anything has changed. */
  private resolve(
    { message, conflict = message, places }: ReturnType<FormatRules["contradictionsIn"]>[number],
    links: readonly Link[],
  ): boolean {
    const { files, resources } = this.init;
    const relations = places.flatMap(([key, at]) =>
      key === "constraints" ? (links[Number(at)]?.relation ?? []) : [],
    );
    const last = relations.at(-1);
    if (last === undefined) return false;
    // Another contradiction of this round has removed its cause.
    if (!relations.every((one) => this.relations.has(one))) return true;
    const isCircle =
      places.every(([key]) => key === "constraints") && relations.every(({ kind }) => kind === last.kind);
    const before = this.cuts.size;
    if (isCircle) for (const relation of relations) this.cutAround(relation);
    if (this.cuts.size > before) return true;
    const optional = relations.findLast(({ score }) => score !== undefined);
    if (optional !== undefined) this.leaveOut(optional);
    else if (isCircle && last.kind === "together") {
      const surplus = relations.findLast(({ forPromotion }) => forPromotion) ?? last;
      const { element, first, second, forPromotion } = surplus;
      this.relations.delete(surplus);
      if (forPromotion)
        this.relations.add({
          ...surplus,
          first: second,
          second: first,
          role: "promoted",
          forPromotion: false,
        });
      files.draft.todo(
        `These groups are bound in both directions, and only one direction was converted. Check that ${second.family.id} may ${forPromotion ? "be promoted" : "run"} without ${first.family.id}.`,
        element,
      );
    } else resources.disable(last.second.members, conflict);
    return true;
  }

  private leaveOut(order: Relation): void {
    this.relations.delete(order);
    // An address that goes with a promoted copy outlasts its demotion anyway (docs/explanation/virtual-ips.md).
    const isKept =
      order.forPromotion && order.first.members.every(({ type }) => /^(IPaddr2?|IPv6addr)$/.test(type));
    if (!isKept) this.init.files.draft.todo(ORDER_LEFT_OUT, order.element);
  }

  /** Lets the part of the first resource end with it, and that of the second begin with it. */
  private cutAround({ first, second }: Relation): void {
    const next =
      first.family.members[first.family.members.findLastIndex((one) => first.members.includes(one)) + 1];
    const [head] = second.members;
    if (next !== undefined && !first.family.isPromotable) this.cuts.add(next);
    if (head !== undefined && head !== second.family.members[0] && !second.family.isPromotable)
      this.cuts.add(head);
  }

  /** A relation within one group is dropped. That is worth a comment if the group does not do the same. */
  private reportWithinPart({ element, kind, first, second }: Relation, parts: readonly Part[]): void {
    if (first.family !== second.family) return;
    const [one, other] = [first, second].map(({ members }) => members[0]);
    const members = parts.find((part) => part.members.some((member) => member === one))?.members ?? [];
    const [earlier = 0, later = 0] = [one, other].map((member) =>
      members.findIndex((each) => each === member),
    );
    if (later < 0) return;
    const { draft } = this.init.files;
    if (kind === "start-after" && earlier > later) draft.todo(ORDER_LEFT_OUT, element);
    if (kind === "apart" && earlier !== later)
      draft.todo(
        "These resources are in one group, so this was left out. If they must be apart, divide the group.",
        element,
      );
  }

  /** Reports the colocations whose outcome depends on details of Pacemaker's arithmetic that Systole does not share. */
  private reportCompeting(links: readonly Link[]): void {
    const { files, locations } = this.init;
    const all = links.filter(
      ({ first, relation }) =>
        relation !== undefined && relation.kind !== "start-after" && first.disabled === undefined,
    );
    const ends = all.flatMap(({ first, second }) => [first, second]);
    const isContested = (part: Part): boolean =>
      part.family.clone !== undefined || ends.indexOf(part) !== ends.lastIndexOf(part);
    for (const { first, second, terms, relation } of all) {
      const report = (text: string): void => files.draft.todo(text, relation?.element);
      const { prefer, never, rules } = locations.preferencesOf(second.members, false);
      const avoids = [...(prefer?.values() ?? [])].some((score) => score < 0);
      if (second.disabled !== undefined) {
        if ((prefer ?? never ?? rules) !== undefined) report(STOPPED_FOLLOWER);
      } else if (terms.kind === "together" && terms.score === undefined) {
        if (avoids) report(OUTWEIGHED);
      } else if (avoids || isContested(first) || isContested(second)) report(COMPETING);
    }
  }

  private keysOf({ family, members }: Part): Mapping {
    const { files, resources, locations, ignoresHealth } = this.init;
    const { clone, isPromotable, isCollocated } = family;
    const isExempt = members.map(({ meta }) => meta.flag("allow-unhealthy-nodes")).every(Boolean);
    const keys = {
      ...locations.preferencesOf(members, false, !isCollocated),
      "ignore-health": ignoresHealth || isExempt || undefined,
      stickiness: stickinessOf(members, clone !== undefined, files),
    };
    if (clone === undefined) return keys;
    const unlessOne = (count: number | undefined): number | undefined => (count === 1 ? undefined : count);
    const [max, perNode] = [countIn(clone, "clone-max"), countIn(clone, "clone-node-max")];
    // Pacemaker runs several copies on a node only if it can tell them apart.
    const isUnique = (perNode ?? 1) > 1 && clone.flag("globally-unique") === true;
    const copies = { max, "per-node": isUnique ? perNode : undefined };
    clone.get("interleave");
    clone.get("clone-min");
    if (!isPromotable) return { ...keys, clone: copies };
    const [wanted = 1, promotedPerNode] = [
      countIn(clone, "promoted-max", "master-max"),
      countIn(clone, "promoted-node-max", "master-node-max"),
    ];
    const promoted =
      resources.unpromoted.has(family) || promotedPerNode === 0 ? 0 : Math.min(wanted, max ?? wanted);
    const promotable = {
      promoted: unlessOne(promoted),
      "per-node": unlessOne(promotedPerNode || 1),
      ...locations.preferencesOf(members, true, true),
    };
    return { ...keys, clone: unlessEmpty(copies), promotable };
  }
}

function idOf({ element }: Primitive): string {
  return element.first;
}

/** Both systems add up the stickiness of all members, but Systole has one value for them. */
function stickinessOf(
  members: readonly Primitive[],
  isClone: boolean,
  { properties }: PacemakerFiles,
): number {
  const usual = properties.get("default-resource-stickiness");
  const parse = (text: string): number | undefined => (text.startsWith("-") ? undefined : parseScore(text));
  const each = members.map(
    ({ meta }) => (meta.get("resource-stickiness") ?? usual)?.as(parse) ?? Number(isClone),
  );
  return each.includes(MUST_SCORE)
    ? MUST_SCORE
    : Math.ceil(each.reduce((sum, one) => sum + one, 0) / each.length);
}

function linksWithin(parts: readonly Part[]): readonly Link[] {
  return parts.flatMap((second, index) => {
    const first = parts[index - 1];
    if (first === undefined) return [];
    const { isCollocated, isOrdered } = first.family;
    const kinds = [
      ...(isCollocated ? ["together" as const] : []),
      ...(isOrdered ? ["start-after" as const] : []),
    ];
    return kinds.map((kind) => ({ first, second, terms: { kind } }));
  });
}

/** Parts that are bound to each other need only one constraint: with the last part that is needed, and the first one that depends on it. */
function linksOf(relation: Relation, byFamily: ReadonlyMap<Family, readonly Part[]>): readonly Link[] {
  const partsIn = ({ family, members }: Target): readonly Part[] =>
    (byFamily.get(family) ?? []).filter((part) => part.members.some((one) => members.includes(one)));
  const { kind, score } = relation;
  const [all, dependent] = [partsIn(relation.first), partsIn(relation.second)];
  const isNeed = kind !== "apart" && score === undefined;
  const needed = isNeed ? all : (unlessEmpty(all.filter(({ disabled }) => disabled === undefined)) ?? all);
  const firsts = relation.first.family.isCollocated ? needed.slice(-1) : needed;
  const seconds = relation.second.family.isCollocated ? dependent.slice(0, 1) : dependent;
  return firsts.flatMap((first) =>
    seconds.flatMap((second) => (first === second ? [] : [{ first, second, terms: relation, relation }])),
  );
}

/** The scores of colocations add up; anything else counts once. */
function withoutRepetitions(links: readonly Link[]): readonly Link[] {
  const keyOf = (link: Link, index: number): string =>
    link.terms.score !== undefined && link.terms.kind !== "start-after"
      ? String(index)
      : JSON.stringify(constraintKeys(link));
  return [...new Map(links.map((link, index) => [keyOf(link, index), link])).values()];
}

function constraintOf({
  first,
  second,
  terms: { kind, score, by, role, forPromotion },
}: Link): PlacementConstraint {
  const common = {
    ...(score !== undefined && { score }),
    ...(role === "promoted" && { role }),
    ...(forPromotion && { forPromotion }),
  };
  if (kind === "start-after") return { kind, start: second.name, after: first.name, ...common };
  return {
    kind,
    names: [first.name, second.name],
    ...common,
    ...(by !== undefined && { by }),
    ...(role !== undefined && { role }),
  };
}

function constraintKeys({ first, second, terms }: Link): DraftConstraint {
  const { kind, score, by, role, forPromotion, copies, oneOf } = terms;
  const names =
    kind === "start-after"
      ? { start: second.name, after: first.name }
      : { [kind]: [first.name, second.name] };
  return { ...names, score, by, role, for: forPromotion ? "promotion" : undefined, copies, "one-of": oneOf };
}
