// Writes the cluster of a script as a few lines, and reads these lines: one for the nodes and their settings, one for each group, and those of
// placement rules. Without a line for a group, the cluster has the group `web` with an address and nginx.
//   cluster alpha bravo, around nothing, deadtime 1s, keepalive 100ms, auto_failback on
import type { GroupMember, GroupSpec, OnFail, PlacementConstraint } from "@systole/core/ports";
import {
  type GroupPlace,
  GUARDED_AGENT,
  PROMOTING_AGENT,
  type Scene,
  type ScenePlacement,
  spanText,
  SPECIALITIES,
  type Speciality,
  type Protection,
} from "@systole/sim";
import { parseSpan } from "./parse-fault.js";

export interface SceneAndSeed {
  readonly scene: Scene;
  readonly seed: number;
}

const AROUND: readonly string[] = [
  "nothing",
  "ping",
  "fencing",
  "witness",
  "majority",
] satisfies Protection[];
const ON_FAIL: readonly OnFail[] = ["restart", "move", "stop", "ignore", "fence"];
const DEFAULTS = { seed: 1, media: "eth0", operations: "10ms" };

export function isSceneLine(line: string): boolean {
  return /^(cluster|group) /.test(line) || isPlacementLine(line);
}

export function sceneLines({ scene, seed }: SceneAndSeed): readonly string[] {
  const { nodes, around, deadMs, keepaliveMs, failback, media, operationMs, groups } = scene;
  const { heartbeats = [], special, placement } = scene;
  const parts = [
    `cluster ${nodes.join(" ")}`,
    ...(heartbeats.length === 0 ? [] : [`heartbeat ${heartbeats.join(" ")}`]),
    `around ${around}`,
    `deadtime ${spanText(deadMs)}`,
    `keepalive ${spanText(keepaliveMs)}`,
    `auto_failback ${failback}`,
    ...(media.join(" ") === DEFAULTS.media ? [] : [`media ${media.join(" ")}`]),
    ...(spanText(operationMs) === DEFAULTS.operations ? [] : [`operations ${spanText(operationMs)}`]),
    ...(special === undefined ? [] : [["special", ...special].join(" ")]),
    ...(seed === DEFAULTS.seed ? [] : [`seed ${seed}`]),
  ];
  const rules = placement === undefined ? [] : placementLines(placement);
  return [parts.join(", "), ...groups.map(groupLine), ...rules];
}

function groupLine({ key, home, resources, warm }: GroupSpec): string {
  const members = resources.map(({ name, agent }) => (name === agent ? name : `${name}(${agent})`));
  const { monitorEveryMs, failureTimeoutMs, onFail, migrationThreshold } = resources[0]?.rules ?? {};
  const handed = resources.filter(({ canHandOver }) => canHandOver).map(({ name }) => name);
  return [
    `group ${key} at home on ${home}: ${members.join(" ")}`,
    ...(monitorEveryMs === undefined ? [] : [`watched every ${spanText(monitorEveryMs)}`]),
    ...(failureTimeoutMs === undefined ? [] : [`failures forgotten after ${spanText(failureTimeoutMs)}`]),
    ...(onFail === undefined ? [] : [`on-fail ${onFail}`]),
    ...(migrationThreshold === undefined ? [] : [`migration-threshold ${migrationThreshold}`]),
    ...(handed.length === 0 ? [] : [`hands over ${handed.join(" ")}`]),
    ...(warm === true ? ["warm"] : []),
  ].join(", ");
}

/** Reads the lines of a cluster. Throws an error that says what is missing or wrong. */
export function parseScene(lines: readonly string[]): SceneAndSeed {
  const [first = "", ...others] = lines;
  const parts = partsOf(first);
  const setting = (key: string, defaultValue?: string): string => {
    const value = parts.get(key) ?? defaultValue;
    if (value === undefined) throw new Error(`"${first}" lacks the setting ${key}`);
    return value;
  };
  const nodes = setting("cluster").split(" ");
  const around = setting("around");
  const failback = setting("auto_failback");
  if (!isAround(around)) throw new Error(`around ${around}: write one of ${AROUND.join(", ")}`);
  if (failback !== "on" && failback !== "off" && failback !== "legacy")
    throw new Error(`auto_failback ${failback}: write on, off or legacy`);
  const heartbeats = parts.get("heartbeat")?.split(" ");
  const groups = others.filter((line) => !isPlacementLine(line));
  const placement = parsePlacement(others.filter(isPlacementLine));
  const scene: Scene = {
    around,
    nodes,
    groups: groups.length === 0 ? [defaultGroup(nodes[0] ?? "")] : groups.map(parseGroup),
    failback,
    keepaliveMs: parseSpan(setting("keepalive")),
    deadMs: parseSpan(setting("deadtime")),
    media: setting("media", DEFAULTS.media).split(" "),
    operationMs: parseSpan(setting("operations", DEFAULTS.operations)),
    ...(parts.has("special") && { special: parseSpecialities(setting("special")) }),
    ...(heartbeats !== undefined && { heartbeats }),
    ...(placement !== undefined && { placement }),
  };
  return { scene, seed: Number(setting("seed", String(DEFAULTS.seed))) };
}

function parseSpecialities(text: string): readonly Speciality[] {
  return text
    .split(" ")
    .filter((word) => word !== "")
    .map((word) => {
      const known = SPECIALITIES.find((one) => one === word);
      if (known === undefined) throw new Error(`special ${word}: write some of ${SPECIALITIES.join(", ")}`);
      return known;
    });
}

/** Reads the settings between commas: the first word of each is its name, the others are its value. */
function partsOf(line: string): ReadonlyMap<string, string> {
  const parts = line.split(", ").map((part) => part.split(" "));
  return new Map(parts.map(([key = "", ...rest]) => [key, rest.join(" ")]));
}

function isAround(text: string): text is Protection {
  return AROUND.includes(text);
}

/** The group of a cluster without group lines: an address and nginx. */
function defaultGroup(home: string): GroupSpec {
  return parseGroup(`group web at home on ${home}: web(${GUARDED_AGENT}) nginx, watched every 1s`);
}

function parseGroup(line: string): GroupSpec {
  const [, key, home, members] = /^group (\S+) at home on (\S+): ([^,]+)/.exec(line) ?? [];
  if (key === undefined || home === undefined || members === undefined)
    throw new Error(
      `"${line}" does not describe a group; write: group web at home on alpha: web(${GUARDED_AGENT}) nginx`,
    );
  const watched = /, watched every (\S+?)(,|$)/.exec(line)?.[1];
  const forgotten = /, failures forgotten after (\S+?)(,|$)/.exec(line)?.[1];
  const failed = /, on-fail (\S+?)(,|$)/.exec(line)?.[1];
  const onFail = ON_FAIL.find((known) => known === failed);
  const threshold = /, migration-threshold (\d+?)(,|$)/.exec(line)?.[1];
  const rules = {
    ...(watched !== undefined && { monitorEveryMs: parseSpan(watched) }),
    ...(forgotten !== undefined && { failureTimeoutMs: parseSpan(forgotten) }),
    ...(onFail !== undefined && { onFail }),
    ...(threshold !== undefined && { migrationThreshold: Number(threshold) }),
  };
  const handed = /, hands over ([^,]+)/.exec(line)?.[1]?.split(" ") ?? [];
  const resources = members.split(" ").map((text) => parseMember(text, rules, handed));
  return { key, home, resources, ...(line.endsWith(", warm") && { warm: true }) };
}

function parseMember(
  text: string,
  rules: NonNullable<GroupMember["rules"]>,
  handed: readonly string[],
): GroupMember {
  const [, name = text, agent = text] = /^(.+)\((.+)\)$/.exec(text) ?? [];
  return {
    name,
    agent,
    rules,
    // Only the agent for addresses can tell whether another host has the resource.
    ...(agent === GUARDED_AGENT && { tellsElsewhere: true, canProbe: true }),
    ...(agent === PROMOTING_AGENT && { canPromote: true }),
    ...(handed.includes(name) && { canHandOver: true, ...(agent === GUARDED_AGENT && { isAddress: true }) }),
  };
}

// Placement rules have one line for the sites, one for each group, and one for each constraint:
//   sites north alpha bravo, south charlie
//   where web: prefer alpha=100 bravo=50, never charlie, stickiness 10, failback after 5s, on many nodes, at most 2, 2 on a node
//   rule start web after db promoted · rule together db web by site · rule apart web mail worth 50

type Prefer = NonNullable<GroupPlace["prefer"]>;

function isPlacementLine(line: string): boolean {
  return /^(sites|where|rule) /.test(line);
}

function placementLines({ sites, groups, constraints }: ScenePlacement): readonly string[] {
  const names = [...new Set(Object.values(sites))];
  const parts = names.map((site) => [site, ...Object.keys(sites).filter((node) => sites[node] === site)]);
  return [
    ...(parts.length === 0 ? [] : [`sites ${parts.map((words) => words.join(" ")).join(", ")}`]),
    ...Object.entries(groups).map(([group, settings]) => `where ${group}: ${placeText(settings)}`),
    ...constraints.map((one) => `rule ${ruleText(one)}`),
  ];
}

/** Returns undefined if there are no lines of placement rules. */
function parsePlacement(lines: readonly string[]): ScenePlacement | undefined {
  if (lines.length === 0) return undefined;
  const rest = (verb: string): readonly string[] =>
    lines.filter((line) => line.startsWith(`${verb} `)).map((line) => line.slice(verb.length + 1));
  const sites = rest("sites").flatMap((line) =>
    line.split(", ").flatMap((part) => {
      const [site = "", ...nodes] = part.split(" ");
      return nodes.map((node) => [node, site] as const);
    }),
  );
  const groups = rest("where").map((line) => {
    const [group = "", text = ""] = line.split(": ");
    return [group, parseGroupPlace(text)] as const;
  });
  return {
    sites: Object.fromEntries(sites),
    groups: Object.fromEntries(groups),
    constraints: rest("rule").map(parseRule),
  };
}

function placeText({ prefer, never, stickiness, failback, clone, promotable }: GroupPlace): string {
  const parts = [
    ...(prefer === undefined ? [] : [`prefer ${preferText(prefer)}`]),
    ...(never === undefined ? [] : [`never ${never.join(" ")}`]),
    ...(stickiness === undefined ? [] : [`stickiness ${stickiness}`]),
    ...(failback === undefined ? [] : [`failback ${failbackText(failback)}`]),
    ...(clone === undefined ? [] : ["on many nodes"]),
    ...(clone?.max === undefined ? [] : [`at most ${clone.max}`]),
    ...(clone?.perNode === undefined ? [] : [`${clone.perNode} on a node`]),
    ...(promotable === undefined ? [] : [`${promotable.promoted} promoted`]),
  ];
  return parts.length === 0 ? "anywhere" : parts.join(", ");
}

function preferText(prefer: Prefer): string {
  const isList = (preferred: Prefer): preferred is readonly string[] => Array.isArray(preferred);
  if (isList(prefer)) return prefer.join(" ");
  return Object.entries(prefer)
    .map(([node, score]) => `${node}=${score}`)
    .join(" ");
}

function failbackText(failback: NonNullable<GroupPlace["failback"]>): string {
  return typeof failback === "string" ? failback : `after ${spanText(failback.afterMs)}`;
}

function parseGroupPlace(text: string): GroupPlace {
  const match = (pattern: RegExp): string | undefined => pattern.exec(text)?.[1];
  const prefer = match(/prefer ([^,]+)/)?.split(" ");
  const never = match(/never ([^,]+)/)?.split(" ");
  const stickiness = match(/stickiness (\d+)/);
  const failback = match(/failback ([^,]+)/);
  const max = match(/at most (\d+)/);
  const perNode = match(/(\d+) on a node/);
  const promoted = match(/(\d+) promoted/);
  const counts = { ...(max && { max: Number(max) }), ...(perNode && { perNode: Number(perNode) }) };
  return {
    ...(prefer !== undefined && { prefer: parsePrefer(prefer) }),
    ...(never !== undefined && { never }),
    ...(stickiness !== undefined && { stickiness: Number(stickiness) }),
    ...(failback !== undefined && { failback: parseFailback(failback) }),
    ...(text.includes("on many nodes") && { clone: counts }),
    ...(promoted !== undefined && { promotable: { promoted: Number(promoted) } }),
  };
}

function parsePrefer(words: readonly string[]): Prefer {
  if (!words.some((word) => word.includes("="))) return words;
  return Object.fromEntries(words.map((word) => [word.split("=")[0], Number(word.split("=")[1])]));
}

function parseFailback(text: string): NonNullable<GroupPlace["failback"]> {
  if (text === "auto" || text === "manual") return text;
  return { afterMs: parseSpan(text.slice("after ".length)) };
}

function ruleText(one: PlacementConstraint): string {
  const role = "role" in one && one.role !== undefined ? ` ${one.role}` : "";
  const score = one.score === undefined ? "" : ` worth ${one.score}`;
  if (one.kind === "start-after") return `start ${one.start} after ${one.after}${role}${score}`;
  const by = one.by === undefined ? "" : ` by ${one.by}`;
  return `${one.kind} ${one.names.join(" ")}${role}${by}${score}`;
}

function parseRule(text: string): PlacementConstraint {
  const [, kind, first, second] = /^(start|together|apart) (\S+) (?:after )?(\S+)/.exec(text) ?? [];
  if (kind === undefined || first === undefined || second === undefined)
    throw new Error(
      `"rule ${text}" does not describe a constraint; write for example: rule start web after db, or: rule apart web db by site`,
    );
  const worth = / worth (\d+)/.exec(text)?.[1];
  const score = worth === undefined ? {} : { score: Number(worth) };
  const role = / promoted( |$)/.test(text) ? { role: "promoted" as const } : {};
  if (kind === "start") return { kind: "start-after", start: first, after: second, ...role, ...score };
  const by = / by (\S+)/.exec(text)?.[1];
  const common = { names: [first, second] as const, ...score, ...(by !== undefined && { by }) };
  return kind === "apart" ? { kind, ...common } : { kind: "together", ...common, ...role };
}

// Durations have a unit: 100ms, 1.5s, 2min, 1h.
