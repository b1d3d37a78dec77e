// Finds the cause of a journal entry. The declaration of its event says which earlier ones may cause it, and the nearest that fits counts.
import { DECLARATIONS, typed } from "@systole/core/events";
import type { EventCause } from "@systole/core/ports";
import type { JournalEntry } from "@systole/daemon/internal/host";

/** @limit Event log and history: Entries among which `explain` looks for a cause. No cause is named. */
export const REACH = 1000;
/** Older entries are no causes. Starts and operators' requests may take minutes. */
export const WITHIN_MS = 15 * 60_000;
/** Other nodes follow a claim within this time. So does the work that a request has begun, when the request has been answered. */
const SOON_MS = 5000;

/** An entry with its place among all entries. */
export interface Placed {
  readonly entry: JournalEntry;
  /** The number of entries before it. */
  readonly at: number;
  readonly wallMs: number;
}

/** By the name of an entry: the names of its possible causes, each with its conditions. */
const TABLE = new Map(
  [...DECLARATIONS].map(([name, { causes = {} }]) => [
    name,
    Object.entries(causes).flatMap(([cause, rules]) => [rules].flat().map((rule) => ({ cause, rule }))),
  ]),
);

/** Names of the entries that may be causes. */
export const CAUSES: ReadonlySet<string> = new Set([...TABLE.values()].flat().map(({ cause }) => cause));

/** The latest entries, among which the cause of the next one is searched for. */
export class RecentCauses<Item extends Placed> {
  /** By name, the newest last. */
  private readonly byName = new Map<string, Item[]>();
  /** Entries that cause nothing after a time: a request that was answered, or a state that has changed again. */
  private readonly endsMs = new WeakMap<Item, number>();
  /** By node and event: the last change of the state that the event describes. */
  private readonly states = new Map<string, { readonly state: string; readonly item: Item }>();

  /** Call it for every entry. Returns the latest cause that its declaration allows. Undefined: the entry has no known cause. */
  causeOf(effect: Placed): Item | undefined {
    if (effect.entry.name === "daemon.starting") this.endStates(effect);
    const fitting: Item[] = [];
    for (const { cause, rule } of TABLE.get(effect.entry.name) ?? []) {
      const { when = {}, unless, withinMs = WITHIN_MS } = rule;
      if (!has(effect.entry, when) || (unless !== undefined && has(effect.entry, unless))) continue;
      const first = effect.at - REACH;
      const isTooOld = ({ at, wallMs }: Item): boolean => at < first || effect.wallMs - wallMs > withinMs;
      const isOver = (item: Item): boolean => effect.wallMs > (this.endsMs.get(item) ?? Infinity);
      const found = this.byName
        .get(cause)
        ?.findLast((item) => isTooOld(item) || (fits(rule, effect, item) && !isOver(item)));
      if (found !== undefined && !isTooOld(found)) fitting.push(found);
    }
    const nearest = latestOf(fitting);
    const { name } = typed(effect.entry);
    if (nearest !== undefined && (name === "operator.done" || name === "operator.refused"))
      this.endsMs.set(nearest, effect.wallMs + SOON_MS);
    return nearest;
  }

  /** Call this only for entries that may be causes. */
  add(item: Item): void {
    const { name } = item.entry;
    if (!this.isNews(item)) return;
    const items = this.byName.get(name);
    if (items === undefined) this.byName.set(name, [item]);
    else items.push(item);
  }

  /** Drops entries that are too old to be causes. Call this from time to time. */
  forget(at: number): void {
    for (const [name, items] of this.byName) {
      const left = items.filter((item) => item.at >= at - REACH);
      if (left.length === 0) this.byName.delete(name);
      else this.byName.set(name, left);
    }
  }

  /** A new daemon does not have the states of the last one. */
  private endStates({ entry, wallMs }: Placed): void {
    for (const [key, { item }] of this.states) {
      if (item.entry.node !== entry.node) continue;
      this.endsMs.set(item, wallMs);
      this.states.delete(key);
    }
  }

  /** False if the entry only repeats a state. */
  private isNews(item: Item): boolean {
    const { node, name, fields } = item.entry;
    const state = DECLARATIONS.get(name)
      ?.state?.map((key) => fields[key])
      .join();
    if (state === undefined) return true;
    const last = this.states.get(`${node} ${name}`);
    if (last?.state === state) return false;
    if (last !== undefined) this.endsMs.set(last.item, item.wallMs);
    this.states.set(`${node} ${name}`, { state, item });
    return true;
  }
}

/** A node joins before a peer gives it a group, although their clocks may say the opposite. */
function latestOf<Item extends Placed>(causes: readonly Item[]): Item | undefined {
  const latest = causes.toSorted((one, other) => one.at - other.at).at(-1);
  if (latest?.entry.name !== "node.changed" || !has(latest.entry, { node: "{self}", to: "active" }))
    return latest;
  const isGift = ({ entry, wallMs }: Item): boolean =>
    entry.name === "group.claimed" && entry.node !== latest.entry.node && latest.wallMs - wallMs <= SOON_MS;
  return causes.find(isGift) ?? latest;
}

function has({ node, fields }: JournalEntry, pattern: object, self = node): boolean {
  return Object.entries(pattern).every(([key, values]) =>
    [values].flat().some((value) => (fields[key] ?? null) === (value === "{self}" ? self : value)),
  );
}

function fits(
  { same = {}, names, having = {}, lacking }: EventCause,
  effect: Placed,
  cause: Placed,
): boolean {
  const [own, earlier] = [effect.entry.fields, cause.entry.fields];
  for (const key in same) if (own[key] === undefined || own[key] !== earlier[same[key] ?? key]) return false;
  return (
    isInReach(effect, cause) &&
    (names === undefined ||
      (own[names] !== earlier[names] && [own["about"]].flat().includes(earlier[names]))) &&
    has(cause.entry, having, effect.entry.node) &&
    !(lacking !== undefined && has(cause.entry, lacking, effect.entry.node))
  );
}

/** Cause and effect are of one node. But other nodes follow a claim, see what the owner of a group does, and answer its failure with a claim. */
function isInReach(effect: Placed, cause: Placed): boolean {
  const { node, name, fields } = effect.entry;
  if (node === cause.entry.node) return true;
  const { group, owner } = cause.entry.fields;
  const isSoon = effect.wallMs - cause.wallMs <= SOON_MS;
  const answersFailure = name === "group.claimed" && fields["cause"] === "failed";
  if (isSoon && answersFailure && [fields["about"]].flat().includes(cause.entry.node)) return true;
  const isPromotion = String(group).startsWith(`${String(fields["copyOf"])}!promoted`);
  if (isSoon && isPromotion && (name === "resource.demoted" || name === "group.seen")) return true;
  const follows = isSoon && group !== undefined && group === fields["group"];
  if (cause.entry.name !== "group.claimed")
    return follows && name === "group.seen" && fields["owner"] === cause.entry.node;
  return owner === node || (follows && (name === "group.seen" || name === "resource.stopped"));
}
