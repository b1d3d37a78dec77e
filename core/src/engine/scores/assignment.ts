// Turns the instances of a placement into the owner that each claim should have.
import type { GroupSpec } from "../../ports/index.js";
import { type Index, indexOf } from "../lookups.js";
import { placeOf, promotedBy } from "../ownership/copy-claims.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import { because, type Reason } from "../reason.js";
import type { PlacedInstance, Placement } from "../rules/outcome.js";

/** The owner that a claim should have according to the placement. */
export interface Assigned {
  /** Undefined: no node. */
  readonly owner: string | undefined;
  readonly why: Reason;
  /** The group is in maintenance or cannot be reached: its claim stays as it is. */
  readonly leftAlone: boolean;
}

/** By the key of each claim. */
export function assignmentOf(
  groups: readonly GroupClaim[],
  { instances }: Pick<Placement, "instances">,
): ReadonlyMap<string, Assigned> {
  const byGroup = indexOf(instances, ({ group }) => [group]);
  const promotions = groups.filter(({ spec }) => promotedBy(spec.key) !== undefined);
  const raisedFor = (group: GroupClaim): readonly PlacedInstance[] =>
    byGroup(promotedBy(group.spec.key) ?? "").filter((one) => one.role === "promoted");
  const isOwn =
    ({ claim }: GroupClaim) =>
    ({ node }: PlacedInstance): boolean =>
      node === claim.owner;
  // A claim on a promotion keeps its owner while that node stays promoted.
  const kept = promotions.filter((group) => raisedFor(group).some(isOwn(group)));
  const others = promotions.filter((group) => !kept.includes(group));
  const taken = new Set<PlacedInstance>();
  return new Map([
    ...groups
      .filter((group) => !promotions.includes(group))
      .map((group) => assigned(group, placesFor(group, byGroup), byGroup, new Set())),
    ...kept.map((group) => assigned(group, raisedFor(group).filter(isOwn(group)), byGroup, taken)),
    ...others.map((group) => assigned(group, raisedFor(group), byGroup, taken)),
  ]);
}

/** For a copy only the instances on its own node count: the second copy gets the second instance. */
function placesFor({ spec }: GroupClaim, byGroup: Index<PlacedInstance>): readonly PlacedInstance[] {
  const { key, copyOf, home } = spec;
  const own = byGroup(copyOf ?? key);
  return copyOf === undefined ? own : own.filter(({ node }) => node === home).slice(placeOf(spec) - 1);
}

/** Takes the first instance that no other claim has taken. */
function assigned(
  { spec }: GroupClaim,
  fitting: readonly PlacedInstance[],
  byGroup: Index<PlacedInstance>,
  taken: Set<PlacedInstance>,
): readonly [string, Assigned] {
  const one = fitting.find((instance) => !taken.has(instance));
  if (one !== undefined) taken.add(one);
  const why = one === undefined ? whyNot(spec, byGroup) : whyThere(spec, one);
  return [spec.key, { owner: one?.node, leftAlone: one?.leftAlone === true, why }];
}

function whyThere({ key }: GroupSpec, one: PlacedInstance): Reason {
  return promotedBy(key) !== undefined && one.cause === "placement" && one.node !== undefined
    ? because("placement", [], `${one.node} has the highest score for a promotion`)
    : reasonOf(one);
}

function reasonOf({ cause, about, why }: PlacedInstance): Reason {
  return { cause, about, text: why };
}

/** Why a claim has no owner, even though other copies of the group may run. */
function whyNot({ key, copyOf }: GroupSpec, byGroup: Index<PlacedInstance>): Reason {
  const promotes = promotedBy(key);
  const own = byGroup(promotes ?? copyOf ?? key);
  const unfit = promotes === undefined ? undefined : own.find((one) => one.whyNotPromoted !== undefined);
  if (unfit?.whyNotPromoted !== undefined) return because("placement", [], unfit.whyNotPromoted);
  const nowhere = own.find(({ node }) => node === undefined);
  if (nowhere !== undefined) return reasonOf(nowhere);
  return because("placement", [], "enough instances of it run on other nodes");
}
