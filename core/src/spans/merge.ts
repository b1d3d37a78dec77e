// Merges what the nodes have seen of one group into one sequence of spans.
//
// At each moment, only nodes whose daemons ran are asked, and nodes that were cut off only if there are no others. Each of them knows best whether it
// served itself. Any other node served if one of them saw that. If its daemon did not run, all must have seen it, because one may have been lost
// before it could notice. While a node's record is missing, nodes that were cut off or frozen are not asked at all: the missing node may have served.
import { entryAt, type Fault, type NodeTracks, SEAM_MS, type Serving, type Watch } from "./track.js";

export const NO_DAEMON = "no daemon ran";
export const ALL_IN_STANDBY = "all online nodes were in standby";

/** Its fault is the failure with which it began. */
export interface Span extends Readonly<Fault> {
  readonly fromMs: number;
  readonly toMs: number;
  /** `off`: the group is disabled, in maintenance, or waits for its first start. `unknown`: no node that answers has a record. */
  readonly state: "served" | "unserved" | "off" | "unknown";
  /** With `unserved`: the node on which it runs although clients cannot reach it. */
  readonly nodes: readonly string[];
}

/** One node's record of the group. */
interface Account {
  readonly node: string;
  readonly watch: readonly Watch[];
  readonly track: readonly Serving[];
}

export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

/** From the last time when a group was served as it should be, to the next. */
export interface Change extends Period, Readonly<Fault> {
  readonly group: string;
  readonly from: readonly string[];
  /** Empty: no node has served it since. */
  readonly to: readonly string[];
  readonly unservedMs: number;
  /** For how long several nodes served a group that must run once. */
  readonly twiceMs: number;
  /** Where it ran all the time, while clients could not reach it. Absent: it did not. */
  readonly ranOn?: readonly string[];
}

/** Returns a function that gives the spans of a group, which cover the period without holes. `records`: by node. `isComplete`: no node's record is missing. */
export function spansIn(
  records: ReadonlyMap<string, NodeTracks>,
  period: Period,
  isComplete = true,
): (group: string, hasCopies: boolean) => readonly Span[] {
  const nodes = [...records].map(([node, { watch, groups }]) => {
    return { node, watch, tracks: new Map(groups.map(({ name, track }) => [name, track])) };
  });
  return (group, hasCopies) => {
    const accounts = nodes.map(({ node, watch, tracks }) => ({
      node,
      watch,
      track: tracks.get(group) ?? [],
    }));
    return spansOf(accounts, period, hasCopies, isComplete);
  };
}

function spansOf(
  accounts: readonly Account[],
  period: Period,
  hasCopies: boolean,
  isComplete: boolean,
): readonly Span[] {
  const changes = accounts.flatMap(({ watch, track }) => [...watch, ...track].map(({ atMs }) => atMs));
  const inPeriod = changes.filter((atMs) => atMs > period.fromMs && atMs < period.toMs);
  const moments = [...new Set([period.fromMs, ...inPeriod])].toSorted((one, other) => one - other);
  const spans = joined(
    moments.map((fromMs, index) => ({
      fromMs,
      toMs: moments[index + 1] ?? period.toMs,
      ...standingAt(accounts, fromMs, isComplete),
    })),
  );
  // A node that was cut off or paused hears of a handover long after it.
  const handovers = accounts.flatMap(({ watch, track }) =>
    track.filter(({ atMs, isHandedOver }) => isHandedOver === true && entryAt(watch, atMs)?.view === "whole"),
  );
  const isSeam = ({ fromMs, toMs, state, nodes }: Span, next: Span): boolean => {
    if (toMs - fromMs >= SEAM_MS) return false;
    if (state !== "unserved") return nodes.length > 1 && !hasCopies && next.state === "served";
    return next.state === "off" || (next.state === "served" && handovers.some(({ atMs }) => atMs === fromMs));
  };
  return joined(
    spans.map((span, index) => {
      const next = spans[index + 1];
      // A returning node briefly knows of no active node, which is no outage.
      if (
        span.state === "unserved" &&
        span.toMs - span.fromMs < SEAM_MS &&
        next !== undefined &&
        spans[index - 1]?.state === "unknown"
      )
        return { fromMs: span.fromMs, toMs: span.toMs, state: "unknown", nodes: [] };
      return next !== undefined && isSeam(span, next)
        ? { ...span, state: next.state, nodes: next.nodes }
        : span;
    }),
  );
}

function standingAt(
  accounts: readonly Account[],
  atMs: number,
  isComplete: boolean,
): Omit<Span, keyof Period> {
  const views = accounts.flatMap(({ node, watch, track }) => {
    const [seen, serving] = [entryAt(watch, atMs), entryAt(track, atMs)];
    return seen === undefined || serving === undefined ? [] : { node, ...seen, serving };
  });
  const whole = views.filter(({ view }) => view === "whole");
  if (!isComplete && whole.length === 0 && views.some(({ view }) => view === "cut-off"))
    return { state: "unknown", nodes: [] };
  const asked = whole.length > 0 ? whole : views.filter(({ view }) => view === "cut-off");
  if (asked.length === 0) {
    const members = views.flatMap((one) => one.members ?? []);
    const isKnown = views.length > 0 && members.every((name) => views.some(({ node }) => node === name));
    return isKnown ? { state: "unserved", nodes: [], fault: NO_DAEMON } : { state: "unknown", nodes: [] };
  }
  const isVouchedFor = (one: string): boolean =>
    views.some(({ node, view }) => node === one && view === "none")
      ? asked.every(({ serving }) => serving.nodes.includes(one))
      : !asked.some(({ node }) => node === one);
  const served = asked.flatMap(({ node, serving }) =>
    serving.nodes.filter((one) => one === node || isVouchedFor(one)),
  );
  const nodes = [...new Set(served)].toSorted();
  const idle = asked.filter(({ serving }) => serving.nodes.length === 0);
  const isOff = idle.length > 0 && idle.every(({ serving }) => serving.isOff);
  const state = nodes.length > 0 ? "served" : isOff ? "off" : "unserved";
  const causes = state === "unserved" ? idle : asked.filter(({ serving }) => serving.atMs === atMs);
  // In a partial cut, a node considers a peer lost that goes on with the others.
  const fault = firstFault(
    causes.flatMap(({ serving }) => (whole.some(({ node }) => node === serving.offlineNode) ? [] : serving)),
  );
  const isInStandby = state === "unserved" && idle.some(({ serving }) => serving.isInStandby);
  return { state, nodes, ...(isInStandby && { fault: ALL_IN_STANDBY }), ...fault };
}

function firstFault(all: readonly (Readonly<Fault> | undefined)[]): Fault | undefined {
  const { fault, offlineNode } = all.find((one) => one?.fault !== undefined) ?? {};
  return fault === undefined ? undefined : { fault, ...(offlineNode !== undefined && { offlineNode }) };
}

/** Makes one of neighbours with the same state and nodes. */
function joined(spans: readonly Span[]): readonly Span[] {
  const result: Span[] = [];
  for (const span of spans) {
    const last = result.at(-1);
    if (last?.state !== span.state || last.nodes.join() !== span.nodes.join()) {
      result.push(span);
      continue;
    }
    // Nodes notice a failure at different times.
    const isSameChange = span.state === "unserved" || span.fromMs - last.fromMs < SEAM_MS;
    result[result.length - 1] = { ...last, ...(isSameChange && firstFault([last, span])), toMs: span.toMs };
  }
  return result;
}

/** Copies that come and go are no change while one of them stays. */
export function changesIn(group: string, spans: readonly Span[], hasCopies: boolean): readonly Change[] {
  const changes: Change[] = [];
  let before: Span | undefined;
  let trouble: Span[] = [];
  const end = (after: Span | undefined): void => {
    const [from, to] = [before?.nodes ?? [], after?.nodes ?? []];
    const isMove = from.length > 0 && to.length > 0 && !from.some((node) => to.includes(node));
    const first = trouble[0] ?? (isMove ? after : undefined);
    if (first !== undefined) {
      const hasRun = trouble.length > 0 && trouble.every(({ nodes }) => nodes.length === 1);
      const why = { ...firstFault([...trouble, after]), ...(hasRun && { ranOn: first.nodes }) };
      const period = { fromMs: first.fromMs, toMs: trouble.at(-1)?.toMs ?? first.fromMs };
      const times = { unservedMs: lengthOf(trouble, "unserved"), twiceMs: lengthOf(trouble, "served") };
      changes.push({ group, ...period, from, to, ...times, ...why });
    }
    [before, trouble] = [after, []];
  };
  for (const span of spans)
    if (span.state === "unserved" || (span.nodes.length > 1 && !hasCopies)) trouble.push(span);
    else end(span);
  end(undefined);
  return changes;
}

export function lengthOf(spans: readonly Span[], state: Span["state"]): number {
  return spans.reduce((sum, span) => sum + (span.state === state ? span.toMs - span.fromMs : 0), 0);
}
