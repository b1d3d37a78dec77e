// Groups that run on many nodes. Each copy, such as `exporter@alpha`, has its own claim, whose owner is the copy's node or no node. Only that node
// knows the copy's resources, so no other node checks or stops them. Further claims, such as `db!promoted`, say which copies are promoted; any node
// can own those.
import {
  type GroupMember,
  type GroupSpec,
  type GroupView,
  nameInInstance,
  type PlacementGroup,
  type PlacementRules,
  type RunState,
} from "../../ports/index.js";
import { copyKey, placeOf, promotedBy, promotionKey } from "../ownership/copy-claims.js";
import { movesAfter } from "../rules/node-scores.js";
import { isClone } from "../rules/situation.js";
import type { Wish } from "../runner/maintenance.js";
import type { OperationInit } from "../runner/operation.js";
import { Runner, type RunnerInit } from "../runner/runner.js";

/** Expands each configured group: a group that runs once stays as it is, any other becomes its copies and promotion claims. */
export function withCopies(
  groups: readonly GroupSpec[],
  { groups: rules, nodes }: PlacementRules,
  self: string,
): readonly GroupSpec[] {
  const names = nodes.map(({ name }) => name);
  const byName = new Map(rules.map((rule) => [rule.name, rule]));
  return groups.flatMap((group) => {
    const rule = byName.get(group.key);
    if (!isClone(rule)) return [group];
    const promotions = Array.from({ length: rule?.promotable?.promoted ?? 0 }, (_, index) => ({
      key: promotionKey(group.key, index + 1),
      home: group.home,
      resources: [],
    }));
    const copies = names.flatMap((node) =>
      placesOn(rule).map((place) => ({
        key: copyKey(group.key, node, place),
        home: node,
        resources: node === self ? group.resources.map((member) => memberOf(member, place)) : [],
        copyOf: group.key,
        ...(group.isStateless && { isStateless: group.isStateless }),
      })),
    );
    return [...copies, ...promotions];
  });
}

/**
 * Turns the views of claims into views for people: copies get their group's name, their role and their resources, and promotion claims are left out.
 * `groups`: as for `withCopies`.
 */
export function groupViews(
  views: readonly GroupView[],
  copies: readonly GroupSpec[],
  groups: readonly GroupSpec[],
): readonly GroupView[] {
  const groupOf = new Map(copies.map(({ key, copyOf }) => [key, copyOf]));
  const membersOf = new Map(groups.map(({ key, resources }) => [key, resources]));
  const promotionsOf = new Map<string, GroupView[]>();
  for (const view of views) {
    const promoted = promotedBy(view.key);
    if (promoted !== undefined) promotionsOf.set(promoted, [...(promotionsOf.get(promoted) ?? []), view]);
  }
  return views.flatMap((view) => {
    if (promotedBy(view.key) !== undefined) return [];
    const copyOf = groupOf.get(view.key);
    if (copyOf === undefined) return [view];
    const members = membersOf.get(copyOf) ?? [];
    const told = members.map(({ name, agent }) => ({ name, agent, state: view.state }));
    const promotions = promotionsOf.get(copyOf) ?? [];
    const here = promotions.filter(({ owner, state }) => owner === view.home && state === "started");
    const promotion = here[placeOf({ ...view, copyOf }) - 1];
    // Unless something is the matter with the copy, it is of more interest why it was promoted than why it runs.
    const { why, cause, about } =
      (view.cause === "placement" && view.state === "started" && promotion) || view;
    return [
      {
        ...view,
        copyOf,
        resources: view.resources.length > 0 ? view.resources : told,
        ...(promotion && {
          role: "promoted" as const,
          why,
          ...(cause && { cause }),
          ...(about && { about }),
        }),
        ...(promotions.length > 0 && { promotable: true as const }),
      },
    ];
  });
}

function placesOn(rule: PlacementGroup | undefined): readonly number[] {
  return Array.from({ length: rule?.clone?.perNode ?? 1 }, (_, index) => index + 1);
}

function memberOf(member: GroupMember, place: number): GroupMember {
  return place === 1 ? member : { ...member, name: nameInInstance(member.name, place) };
}

interface OwnGroup {
  readonly spec: GroupSpec;
  readonly runner: Runner;
}

/** The runners of this node's groups and copies, without those of promotion claims. */
export class OwnGroups {
  all: OwnGroup[] = [];
  /** By group: the keys of the promotion claims that require this node's copy to be promoted. */
  private readonly raisedBy = new Map<string, Set<string>>();
  /** A cache of `promotableCopies`. */
  readonly #promotable = new Map<string, readonly Runner[]>();

  constructor(
    private readonly self: string,
    private readonly rules: () => PlacementRules,
    /** The value of an attribute of this node. */
    private readonly attribute: (name: string) => string | undefined,
  ) {}

  /** Sets the groups of this node. */
  follow(groups: readonly OwnGroup[]): void {
    this.all = groups.filter(({ spec }) => promotedBy(spec.key) === undefined);
    this.#promotable.clear();
  }

  /** Must be called for a copy before the promotion claims of its group. */
  runnerOf(init: OperationInit & { readonly group: GroupSpec }): Runner {
    const { group: spec } = init;
    const promotes = promotedBy(spec.key);
    const copies = (): readonly Runner[] => this.promotableCopies(promotes ?? "");
    if (promotes !== undefined && copies().length > 0) {
      const raisedBy = this.raisedBy.get(promotes) ?? new Set();
      this.raisedBy.set(promotes, raisedBy);
      return new PromotionRunner({ ...init, movesAfter, copies, raisedBy });
    }
    const rule =
      spec.copyOf === undefined ? undefined : this.rules().groups.find(({ name }) => name === spec.copyOf);
    const runner = new Runner({
      ...init,
      movesAfter,
      promotable: rule?.promotable !== undefined,
      attribute: this.attribute,
    });
    this.all.push({ spec, runner });
    this.#promotable.clear();
    return runner;
  }

  /** The copies on this node that may be promoted, in the order in which they are. */
  private promotableCopies(group: string): readonly Runner[] {
    const known = this.#promotable.get(group);
    if (known !== undefined) return known;
    const perNode = this.rules().groups.find(({ name }) => name === group)?.promotable?.perNode ?? 1;
    const runners = this.all
      .filter(({ spec }) => spec.copyOf === group && spec.home === this.self)
      .filter(({ spec, runner }) => placeOf(spec) <= perNode || runner.promotion.role() === "promoted")
      .map(({ runner }) => runner);
    this.#promotable.set(group, runners);
    return runners;
  }

  /** By group: how suitable its agents consider this node for a promotion. */
  scores(): Readonly<Record<string, number>> {
    const said = this.all.flatMap(({ spec: { copyOf = "" }, runner }) => {
      const score = runner.promotion.score();
      return score === undefined ? [] : [[copyOf, score] as const];
    });
    return Object.fromEntries(said);
  }
}

interface PromotionRunnerInit extends RunnerInit {
  /** The runners of the copies on this node that may be promoted. */
  readonly copies: () => readonly Runner[];
  /** Keys of all claims that require a promotion on this node. Each promotes one more copy, as long as there is one. */
  readonly raisedBy: Set<string>;
}

/**
 * Carries out a promotion claim such as `db!promoted`. The claim has no resources of its own: this runner promotes and demotes a copy on this node.
 */
class PromotionRunner extends Runner {
  private readonly copies: () => readonly Runner[];
  private readonly raisedBy: Set<string>;

  constructor(init: PromotionRunnerInit) {
    super(init);
    this.copies = init.copies;
    this.raisedBy = init.raisedBy;
  }

  override want(wish: Wish, nowMs: number, urgent = false): void {
    if (wish === "run") this.raisedBy.add(this.key);
    else this.raisedBy.delete(this.key);
    for (const [index, copy] of this.copies().entries())
      if (index < this.raisedBy.size) copy.setRole("promoted", nowMs);
      else copy.setRole("started", nowMs, urgent);
  }

  override adopt(): void {
    this.raisedBy.add(this.key);
    this.ownCopy()?.promotion.adopt();
  }

  override wanted(): Wish {
    return this.raisedBy.has(this.key) ? "run" : "stop";
  }

  override state(): RunState {
    if (this.wanted() === "run")
      return this.ownCopy()?.promotion.role() === "promoted" ? "started" : "starting";
    const surplus = this.copies().slice(this.raisedBy.size);
    return surplus.every(({ promotion }) => promotion.isDemoted()) ? "stopped" : "stopping";
  }

  private ownCopy(): Runner | undefined {
    const copies = this.copies();
    return copies[[...this.raisedBy].indexOf(this.key)] ?? copies.at(-1);
  }
}
