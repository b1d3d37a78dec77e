// Sorts findings and changes of groups into incidents. Pure. Faults that begin close together are one incident.
import { LASTING_MS } from "./findings.js";
import type { GroupChange } from "./group-changes.js";
import {
  type Effect,
  type Fault,
  type Finding,
  type Incident,
  isLossOfNode,
  isOpen,
  isPresent,
} from "./ledger.js";

export const INCIDENT_LIMITS = {
  /** A fault joins an incident that got one within this time. */
  joinMs: 120_000,
  /** The calm that ends an incident. It is four times as long for each recent incident with the same subject. */
  firstCalmMs: 30_000,
  longestCalmMs: 3_600_000,
  /** The calm after an outage grows only when the subject has had more outages than this within `flappingMs`. */
  outages: 3,
  flappingMs: 3_600_000,
  /** Closed incidents are remembered for this long, and this many. */
  rememberMs: 6 * 3_600_000,
  closed: 20,
  /** @limit Alerts: Open incidents. New faults join the latest one. */
  open: 20,
  /** @limit Alerts: Faults of one incident. Further ones are left out. */
  faults: 200,
  /** Nodes in the path of a group. */
  path: 4,
} as const;

export interface Observation {
  readonly self: string;
  /** Wall time. */
  readonly nowMs: number;
  readonly findings: readonly Finding[];
  /** Nodes whose findings are missing. What only they can see stays as it was. */
  readonly unheard: readonly string[];
  readonly changes: readonly GroupChange[];
}

/** The clock may have been set back, or another node's may have given the time. */
export const elapsedMs = (sinceMs: number, nowMs: number): number => Math.abs(nowMs - sinceMs);

/** Whether the fault is present, or has ended so recently that it may come back. */
export function isLive({ endedMs }: Fault, { calmMs }: Incident, nowMs: number): boolean {
  return endedMs === undefined || elapsedMs(endedMs, nowMs) < calmMs;
}

export function correlate(before: readonly Incident[], seen: Observation): readonly Incident[] {
  const { nowMs } = seen;
  const closed = before
    .filter(
      ({ closedMs }) => closedMs !== undefined && elapsedMs(closedMs, nowMs) < INCIDENT_LIMITS.rememberMs,
    )
    .slice(-INCIDENT_LIMITS.closed);
  const open = before.filter(isOpen).map((incident) => withFindings(incident, seen));
  for (const { state, ...finding } of [...seen.findings, ...relapsesIn(open, seen)]) {
    const has = (one: Incident): boolean =>
      mayTake(one, finding) &&
      one.faults.some((fault) => fault.id === finding.id && isLive(fault, one, nowMs));
    if ((state !== "lasting" && state !== "past") || open.some(has)) continue;
    const fault: Fault = { ...finding, times: 1, ...(state === "past" && { endedMs: nowMs }) };
    const host = hostFor(fault, open, nowMs) ?? newIncident(fault, [...closed, ...open], seen);
    const faults = [...host.faults.filter(({ id }) => id !== fault.id), fault];
    if (faults.length > INCIDENT_LIMITS.faults) continue;
    const grown = { ...host, faults, grownMs: nowMs, activeMs: nowMs };
    if (open.includes(host)) open[open.indexOf(host)] = grown;
    else open.push(grown);
  }
  const active = open.findLast((one) => mayChangeGroups(one, nowMs));
  const waitedFor = unservedIn(open);
  const isNews = ({ group, held, to }: GroupChange): boolean =>
    held === undefined && !waitedFor.has(group) && (to !== undefined || !active || !isToldAsWarning(active));
  const others = seen.changes.filter(isNews);
  return [...closed, ...open.map((one) => withChanges(one, one === active ? others : [], seen))];
}

function unservedIn(open: readonly Incident[]): ReadonlySet<string> {
  return new Set(open.flatMap(({ effects }) => effects.filter(isUnserved).map(({ group }) => group)));
}

/** Groups that are down after a message has called an outage over. The status takes them for moving, which is no finding, for a minute. */
function relapsesIn(open: readonly Incident[], { changes, nowMs }: Observation): readonly Finding[] {
  const active = open.findLast((one) => mayChangeGroups(one, nowMs));
  if (active === undefined || !isToldAsWarning(active) || !hadOutage(active)) return [];
  const waitedFor = unservedIn(open);
  return changes
    .filter(({ to, held, waitedMs }) => to === undefined && held === undefined && waitedMs >= LASTING_MS)
    .filter(({ group }) => !waitedFor.has(group))
    .map(({ group }) => ({
      id: `relapse ${group}`,
      subject: `group ${group}`,
      isOutage: true,
      text: `${group} is down.`,
      state: "past",
    }));
}

/** An incident whose faults have ended stays open for a while, but causes no further moves. */
function mayChangeGroups({ activeMs, faults }: Incident, nowMs: number): boolean {
  const { joinMs, firstCalmMs } = INCIDENT_LIMITS;
  return elapsedMs(activeMs, nowMs) < (faults.some(isPresent) ? joinMs : firstCalmMs);
}

export const isUnserved = ({ unservedSinceMs }: Effect): boolean => unservedSinceMs !== undefined;

/** Ends the faults that have gone, and counts those that are back. */
function withFindings(incident: Incident, { findings, unheard, nowMs }: Observation): Incident {
  let { activeMs } = incident;
  const faults = incident.faults.map((fault): Fault => {
    if (!isLive(fault, incident, nowMs) || unheard.includes(fault.node ?? "")) return fault;
    if (!isPresent(fault) && !mayTake(incident, fault)) return fault;
    const { state, ...finding } = findings.find(({ id }) => id === fault.id) ?? {
      ...fault,
      state: undefined,
    };
    const isThere = state !== undefined && state !== "past";
    const hasNewEvent = finding.eventMs !== undefined && finding.eventMs !== fault.eventMs;
    const isBack = hasNewEvent || (isThere && !isPresent(fault));
    if (!isBack && isThere === isPresent(fault))
      // A countdown in the text is not worth a write.
      return !isThere || withoutNumbers(finding.text) === withoutNumbers(fault.text)
        ? fault
        : { ...fault, ...finding };
    activeMs = nowMs;
    return {
      ...fault,
      ...finding,
      times: fault.times + Number(isBack),
      endedMs: isThere ? undefined : nowMs,
    };
  });
  return { ...incident, faults, activeMs };
}

const withoutNumbers = (text: string): string => text.replaceAll(/[\d.]+/g, "");

/** Its readers know it as a small matter, and may not read its updates. */
const isToldAsWarning = ({ told }: Incident): boolean => told?.fields.severity === "warning";

const hadOutage = ({ told }: Incident): boolean => told?.fields.severities.includes("critical") === true;

const mayTake = (incident: Incident, { isOutage }: Pick<Fault, "isOutage">): boolean =>
  !isOutage || !isToldAsWarning(incident);

/** An outage, or the loss of a node, never becomes an update of something smaller. */
function hostFor(fault: Fault, open: readonly Incident[], nowMs: number): Incident | undefined {
  const isRecent = (atMs: number): boolean => elapsedMs(atMs, nowMs) < INCIDENT_LIMITS.joinMs;
  const hosts = open.filter((one) => mayTake(one, fault));
  const isSmaller = (one: Incident): boolean => isLossOfNode(fault) && isToldAsWarning(one);
  return (
    hosts.findLast(
      ({ faults, activeMs }) => isRecent(activeMs) && faults.some((one) => one.subject === fault.subject),
    ) ??
    hosts.findLast((one) => isRecent(one.grownMs) && !isSmaller(one)) ??
    (open.length >= INCIDENT_LIMITS.open ? open.at(-1) : undefined)
  );
}

function newIncident(
  { subject }: Fault,
  earlier: readonly Incident[],
  { self, nowMs, changes }: Observation,
): Incident {
  const { firstCalmMs, longestCalmMs, outages, flappingMs } = INCIDENT_LIMITS;
  const calmMsAfter = (repeats: number): number =>
    Math.min(firstCalmMs * 4 ** Math.max(0, repeats), longestCalmMs);
  const alike = earlier.filter(({ faults }) => faults.some((one) => one.subject === subject));
  const flaps = alike.filter((one) => hadOutage(one) && elapsedMs(one.activeMs, nowMs) < flappingMs);
  // Users have waited before the fault was noticed.
  const waits = changes.flatMap(({ waitedMs, held }) =>
    held === undefined && waitedMs < INCIDENT_LIMITS.joinMs ? waitedMs : [],
  );
  return {
    id: `${new Date(nowMs).toISOString().replaceAll(/[-:]|\.\d+/g, "")}-${self}`,
    beganMs: nowMs - Math.max(0, ...waits),
    grownMs: nowMs,
    activeMs: nowMs,
    calmMs: calmMsAfter(alike.filter((one) => !isOpen(one)).length),
    outageCalmMs: calmMsAfter(flaps.length - outages),
    faults: [],
    effects: [],
    merged: [],
  };
}

/** Adds `added`, and follows the groups that the incident has left unserved. The same change may be offered many times. */
function withChanges(
  incident: Incident,
  added: readonly GroupChange[],
  { changes, nowMs }: Observation,
): Incident {
  const effects = new Map(incident.effects.map((effect) => [effect.group, effect]));
  const followed = changes.filter(({ group }) => effects.get(group)?.unservedSinceMs !== undefined);
  for (const { group, path, waitedMs, unservedSinceMs } of incident.effects)
    // It is served again, and this daemon has not seen when.
    if (unservedSinceMs !== undefined && !followed.some((one) => one.group === group))
      effects.set(group, { group, path, waitedMs: Math.max(waitedMs, nowMs - unservedSinceMs) });
  for (const change of [...added, ...followed])
    effects.set(change.group, changed(effects.get(change.group), change, nowMs));
  const after = [...effects.values()];
  return JSON.stringify(after) === JSON.stringify(incident.effects)
    ? incident
    : { ...incident, effects: after, activeMs: nowMs };
}

function changed(effect: Effect | undefined, change: GroupChange, nowMs: number): Effect {
  const { group, from, to, held } = change;
  const {
    path = from === "" ? [] : [from],
    waitedMs = 0,
    unservedSinceMs = nowMs - change.waitedMs,
  } = effect ?? {};
  if (held === "disabled")
    return { group, path, waitedMs: Math.max(waitedMs, nowMs - unservedSinceMs), held };
  if (to === undefined) return { group, path, waitedMs, unservedSinceMs, held };
  // A switchover may have brought it to `from` since the last change.
  const isKnown = path.at(-1) === to && (from === "" || from === to || path.at(-2) === from);
  const steps = from === "" || from === to || path.at(-1) === from ? [to] : [from, to];
  return {
    group,
    path: isKnown ? path : [...path, ...steps].slice(-INCIDENT_LIMITS.path),
    waitedMs: Math.max(waitedMs, change.waitedMs),
  };
}
