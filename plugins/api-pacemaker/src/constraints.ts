// Location constraints that forbid the promotion on all nodes but some, as the handlers of DRBD write them.
//
// A constraint is a ban on promotion for each other node, and an attribute of the cluster that keeps its id. It is shown only as far as its bans are
// in force, so a handler never relies on one that an operator has cleared.
import type { RecordedWish } from "@systole/sdk";
import { EXIT, Exit, unsupported } from "./call.js";
import type { ClusterState } from "./cluster-state.js";
import { xml, type Xml } from "./xml.js";

/** The value of such an attribute is the role as it was written, the group, and the banned nodes. */
const ATTRIBUTE_PREFIX = "constraint:";

export interface Constraint {
  readonly id: string;
  readonly role: string;
  readonly group: string;
  readonly banned: readonly string[];
}

export function constraintsOf(state: ClusterState): readonly Constraint[] {
  const bans = state.wishes.filter(({ kind, role }) => kind === "ban" && role === "promoted");
  return Object.entries(state.attributes.cluster).flatMap(([name, value]) => {
    const [role = "", group = "", ...nodes] = value.split(" ");
    const banned = nodes.filter((node) => bans.some((ban) => ban.group === group && ban.node === node));
    if (!name.startsWith(ATTRIBUTE_PREFIX) || banned.length === 0) return [];
    return { id: name.slice(ATTRIBUTE_PREFIX.length), role, group, banned };
  });
}

export function constraintXml({ id, role, group, banned }: Constraint, state: ClusterState): Xml {
  const allowed = state.nodes.filter(({ name }) => !banned.includes(name));
  const expressions = allowed.map(({ name }) =>
    xml("expression", { attribute: "#uname", operation: "ne", value: name, id: `${id}-${name}` }),
  );
  return xml("rsc_location", { rsc: `${group}-clone`, id }, [
    xml("rule", { role, score: "-INFINITY", id: `${id}-rule` }, expressions),
  ]);
}

function parseConstraint({ tag, attributes, children }: Xml, state: ClusterState): Constraint {
  const [rule, ...others] = children;
  const { role = "", score, "boolean-op": joint = "and" } = rule?.attributes ?? {};
  const { id, rsc } = attributes;
  const isBan = /^(Master|Promoted)$/.test(role) && score === "-INFINITY" && joint === "and";
  if (tag !== "rsc_location" || !id || !rsc || rule === undefined || others.length > 0 || !isBan)
    unsupported("constraints other than a ban on promotion");
  const allowed = rule.children.map(({ attributes: { attribute, operation, value = "" } }) =>
    attribute === "#uname" && operation === "ne"
      ? state.node(value).name
      : unsupported("a ban by anything but the names of nodes"),
  );
  const banned = state.nodes.map(({ name }) => name).filter((name) => !allowed.includes(name));
  return { id, role, group: state.groupOf(rsc).name, banned };
}

/** Adds or replaces a constraint. New bans come before old ones end. */
export async function placeConstraint(element: Xml, state: ClusterState, signal: AbortSignal): Promise<void> {
  const { id, role, group, banned } = parseConstraint(element, state);
  const before = constraintsOf(state).find((one) => one.id === id);
  const value = [role, group, ...banned].join(" ");
  await allWritten([
    state.write({ lifetime: "forever", name: ATTRIBUTE_PREFIX + id, value }, signal),
    ...banned.map((node) => state.record({ kind: "wish", wish: banOf(group, node) })),
  ]);
  if (before !== undefined) await endBans(before, constraintsOf(state), state);
  // Two nodes that have banned each other at the same time must not both go on.
  const self = state.node().name;
  const isBanned = state.wishes.some((wish) => wish.role && wish.group === group && wish.node === self);
  if (isBanned && !banned.includes(self))
    throw new Exit(EXIT.outdated, `${group} must not be promoted on ${self} itself`);
}

export async function removeConstraint(id: string, state: ClusterState, signal: AbortSignal): Promise<void> {
  const all = constraintsOf(state);
  const others = all.filter((one) => one.id !== id);
  const constraint = all.find((one) => one.id === id);
  if (constraint !== undefined) await endBans(constraint, others, state);
  await state.write({ lifetime: "forever", name: ATTRIBUTE_PREFIX + id }, signal);
}

/** A ban stays while one of `remaining` needs it, such as that of another disk in the same group. */
async function endBans(
  { group, banned }: Constraint,
  remaining: readonly Constraint[],
  state: ClusterState,
): Promise<void> {
  const needed = remaining.flatMap((other) => (other.group === group ? other.banned : []));
  for (const node of banned)
    if (!needed.includes(node)) await state.record({ kind: "revoke", wish: banOf(group, node) });
}

function banOf(group: string, node: string): RecordedWish {
  return { kind: "ban", group, node, role: "promoted" };
}

/** A refusal says that nothing takes effect, so it is passed on only if every write was refused. */
async function allWritten(writes: readonly Promise<void>[]): Promise<void> {
  const results = await Promise.allSettled(writes);
  const errors = results.flatMap((result): unknown[] =>
    result.status === "rejected" ? [result.reason] : [],
  );
  if (errors.length === 0) return;
  const refusals = errors.filter((error) => error instanceof Exit && error.exitCode !== EXIT.timeout);
  const [first] = errors;
  throw refusals.length < writes.length && first instanceof Exit
    ? new Exit(EXIT.timeout, first.message)
    : first;
}
