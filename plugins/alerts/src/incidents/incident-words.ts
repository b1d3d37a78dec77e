// Tells an incident: what has failed, what moved where, how long users waited, and what to do. The length is bounded, whatever has happened.
import { durationText } from "@systole/sdk";
import { clockText, type ConfiguredCluster, dayText } from "@systole/sdk/daemon";
import { shortened } from "../message.js";
import { INCIDENT_LIMITS, isUnserved } from "./correlate.js";
import {
  type Effect,
  type Fault,
  type Incident,
  type IncidentFields,
  isLossOfNode,
  isPresent,
} from "./ledger.js";

/** Lines of one section, and names in one line. */
const MAX_ITEMS = 6;
const MAX_CLAUSE_CHARACTERS = 80;

export interface Teller {
  readonly self: string;
  readonly cluster: string;
  readonly nodes: readonly string[];
  /** Wall time. */
  readonly nowMs: number;
  /** Whether clients are served, also by groups that the incident does not concern. */
  readonly service: string;
}

export function severityOf({ faults, effects }: Incident): IncidentFields["severity"] {
  const isOutage = effects.some(isUnserved) || faults.some((fault) => fault.isOutage && isPresent(fault));
  return isOutage ? "critical" : "warning";
}

/** The next message of the incident. */
export function incidentFields(incident: Incident, teller: Teller): IncidentFields {
  const { id, told, beganMs, merged } = incident;
  const severity = severityOf(incident);
  return {
    incident: id,
    cluster: teller.cluster,
    number: (told?.fields.number ?? 0) + 1,
    severity,
    severities: [...new Set([...(told?.fields.severities ?? []), severity])],
    began: new Date(beganMs).toISOString(),
    title: titleOf(incident, teller),
    text: textOf(incident, teller),
    merged,
  };
}

function wereAllDown({ faults }: Incident, { nodes }: Teller): boolean {
  return nodes.every((name) => faults.some(({ id, node }) => node === name && id.startsWith("daemon.died")));
}

function titleOf(incident: Incident, teller: Teller): string {
  const { faults, effects, told, closedMs } = incident;
  // An update leads with what the reader does not know yet, and leaves out what is over.
  const isUpdate = told !== undefined && closedMs === undefined;
  const isCritical = severityOf(incident) === "critical";
  const news = faults.filter(
    ({ subject, isOutage }) => !isOutage && !isCritical && told?.marks.includes(`0 ${subject}`) === false,
  );
  const current = [
    ...news.filter(({ endedMs = Number.POSITIVE_INFINITY }) => endedMs > (told?.atMs ?? 0)),
    ...faults.filter(isPresent),
  ];
  const causes = (isUpdate && current.length > 0 ? current : faults).filter(({ isOutage }) => !isOutage);
  const { text = "", title = text } = causes[0] ?? current[0] ?? faults[0] ?? {};
  const cause = title.replace(/\.$/, "");
  const more = new Set(causes.map(({ subject }) => subject)).size - 1;
  const what =
    !isUpdate && wereAllDown(incident, teller)
      ? "all nodes were down"
      : `${shortened(cause, MAX_CLAUSE_CHARACTERS)}${more > 0 ? ` (and ${more} more)` : ""}`;
  if (closedMs !== undefined) return `Resolved: ${what}`;
  const prefix = isCritical ? "Outage: " : told === undefined ? "" : "Update: ";
  const outcome =
    causes.length === 0 ? undefined : outcomeOf(effects.filter(({ held }) => held !== "disabled"));
  return `${prefix}${what}${outcome === undefined ? "" : `; ${outcome}`}`;
}

/** The worst that has happened to groups, in a few words. */
function outcomeOf(effects: readonly Effect[]): string | undefined {
  const unserved = effects.filter(isUnserved);
  const moved = effects.filter(({ path }) => path.length > 1);
  const those = [unserved, moved, effects.filter(({ path }) => path.length > 0)].find(
    ({ length }) => length > 0,
  );
  if (those === undefined) return undefined;
  const names =
    those.length > 1 ? `${those.length} groups` : shortened(those[0]?.group ?? "", MAX_CLAUSE_CHARACTERS);
  if (those === unserved) return `${names} ${those.length > 1 ? "are" : "is"} down`;
  const nodes = namesText(those.flatMap(({ path }) => path.slice(-1)));
  if (those === moved && moved.every(({ path }) => path[0] === path.at(-1)))
    return `${names} moved, and back to ${nodes}`;
  return `${names} ${those === moved ? "moved to" : "restarted on"} ${nodes}`;
}

function textOf(incident: Incident, teller: Teller): string {
  const { self, cluster, nowMs, service } = teller;
  const { id, faults, beganMs, calmMs, closedMs, merged } = incident;
  const present = faults.filter(isPresent);
  const endedMs = Math.max(...faults.map((fault) => fault.endedMs ?? nowMs));
  const state =
    closedMs !== undefined
      ? `The incident is over. It began at ${timeText(beganMs)} and lasted ${durationText(Math.max(1000, endedMs - beganMs))}.`
      : `${service} The incident began at ${timeText(beganMs)}.`;
  const advice = (present.length > 0 ? present : faults.filter(({ isOutage }) => !isOutage)).flatMap(
    (fault) => fault.advice ?? [],
  );
  const sections = [
    state,
    wereAllDown(incident, teller)
      ? "Before that, all nodes were down. `systole history` shows for how long."
      : "",
    severityOf(incident) === "critical" && calmMs > INCIDENT_LIMITS.firstCalmMs
      ? `This outage keeps coming back. Its end is reported after ${durationText(calmMs)} without it.`
      : "",
    merged.length > 0 ? "This replaces what the other side of the partition has reported." : "",
    section("What failed", [...present, ...faults].map(faultText)),
    section("Groups", effectLines(incident, teller)),
    section(
      "What to do",
      closedMs === undefined ? [...advice, "Run `systole status` to see the present state."] : [],
    ),
    `Cluster ${cluster}, incident ${id}, reported by ${self}.`,
  ];
  return sections.filter((one) => one !== "").join("\n\n");
}

function section(heading: string, all: readonly string[]): string {
  const lines = firstOf(all);
  return lines.length === 0 ? "" : [`${heading}:`, ...lines.map((line) => `- ${line}`)].join("\n");
}

function faultText({ text, title = text, node, times, endedMs, id, subject, eventMs }: Fault): string {
  // An event has no duration.
  const isOver = endedMs !== undefined && (eventMs === undefined || isLossOfNode({ id }));
  const notes = [
    ...(node === undefined ? [] : [`seen by ${node}`]),
    // The event of a failed resource counts the failures itself.
    ...(times > 1 && (eventMs === undefined || !subject.startsWith("group ")) ? [`${times} times`] : []),
    ...(isOver ? [`until ${clockText(endedMs).slice(0, 8)}`] : []),
  ];
  // The rest of the text may name a consequence, which has ended too.
  const what = isOver ? title : text;
  return notes.length === 0 ? what : `${what} (${notes.join(", ")})`;
}

/** Groups with the same fate share a line. Those that are not served come first. */
function effectLines(incident: Incident, teller: Teller): readonly string[] {
  const [{ effects, faults }, { nowMs }] = [incident, teller];
  const isRepeated = faults.some(({ times }) => times > 1);
  const sorted = [...effects.filter(isUnserved), ...effects.filter((one) => !isUnserved(one))];
  return [...new Set(sorted.map(fateOf))].map((fate) => {
    const those = sorted.filter((one) => fateOf(one) === fate);
    const waits = those.map(({ waitedMs, unservedSinceMs }) =>
      unservedSinceMs === undefined ? waitedMs : nowMs - unservedSinceMs,
    );
    const longestMs = Math.max(...waits);
    // A daemon that has not seen a group served does not know since when it was not.
    const bound =
      those[0]?.path.length === 0 || wereAllDown(incident, teller)
        ? "at least "
        : those.length > 1
          ? "up to "
          : "";
    const wait = `${bound}${durationText(longestMs)}`;
    const users = those.some(isUnserved)
      ? `; users have waited ${wait} so far`
      : longestMs > 0
        ? `; users waited ${wait}${isRepeated ? " in the longest gap" : ""}`
        : "";
    return `${namesText(those.map(({ group }) => group))}: ${fate}${users}`;
  });
}

function fateOf(effect: Effect): string {
  const [first, ...later] = effect.path;
  if (effect.held === "disabled") return "not started again, because it is disabled";
  if (effect.held === "maintenance") return "down, and in maintenance";
  if (isUnserved(effect)) return `down${first === undefined ? "" : `, last on ${effect.path.at(-1)}`}`;
  if (first === undefined) return "served again";
  return later.length === 0 ? `restarted on ${first}` : `moved from ${first} to ${later.join(", then to ")}`;
}

function namesText(names: readonly string[]): string {
  return firstOf(names).join(", ");
}

function firstOf(all: readonly string[]): readonly string[] {
  const items = [...new Set(all)];
  const more = items.length - MAX_ITEMS;
  return more > 1 ? [...items.slice(0, MAX_ITEMS), `and ${more} more`] : items;
}

/** Local time with its offset, because the reader may be elsewhere. */
function timeText(ms: number): string {
  const [, offset = ""] = /GMT(\S+)/.exec(new Date(ms).toTimeString()) ?? [];
  return `${dayText(ms)} ${clockText(ms).slice(0, 8)} ${offset}`;
}

/** For `systole alerts test`: the message that the loss of the first node would cause. */
export function sampleFields(
  cluster: string,
  { self, nodes, groups }: ConfiguredCluster,
  nowMs: number,
): IncidentFields {
  const [lost = self, next = "another node"] = nodes;
  const advice = "Nothing. `systole alerts test` has sent this example.";
  const incident: Incident = {
    id: `test-${nowMs}-${self}`,
    beganMs: nowMs,
    grownMs: nowMs,
    activeMs: nowMs,
    calmMs: 0,
    faults: [{ id: "", subject: "", isOutage: false, text: `${lost} is offline.`, advice, times: 1 }],
    effects: groups.slice(0, 1).map(({ key }) => ({ group: key, path: [lost, next], waitedMs: 5200 })),
    merged: [],
  };
  const fields = incidentFields(incident, { self, cluster, nodes, nowMs, service: "All groups are served." });
  return {
    ...fields,
    title: `Test: ${fields.title}`,
    text: `This is a test. Nothing has happened.\n\n${fields.text}`,
  };
}
