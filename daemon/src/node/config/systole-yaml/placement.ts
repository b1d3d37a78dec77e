// Where groups run, as systole.yaml says it: which policy the file needs, the rules that the policy is given, and what in them contradicts itself.
// `policy: haresources` knows one home of each group; everything more needs `policy: placement`. Pure.
import { contradictionsIn, type RulesPath } from "@systole/core";
import { MUST_SCORE } from "@systole/core/ports";
import type {
  IsolationPolicy,
  NodePreferences,
  PlacementConstraint,
  PlacementGroup,
  PlacementNode,
  PlacementResource,
  PlacementRules,
  RecoveryRules,
} from "@systole/core/ports";
import { definedFields } from "../../../kit/defined-fields.js";
import { memberNames, type WrittenGroup } from "../cluster-settings.js";
import type { Position, Problems } from "../problem.js";
import type { ConstraintYaml, FailbackYaml, GroupYaml } from "./group-schema.js";
import type { ResourceRules } from "./resource-schema.js";
import { noQuorumOf } from "./isolation.js";
import type { SystoleSettings } from "./parse-systole-yaml.js";
import type { SystoleYaml } from "./schema.js";

type SettingPath = readonly PropertyKey[];

export const PLACEMENT = "placement";
/** heartbeat's policy: each group has one home, and one failback holds for all. */
export const HARESOURCES = "haresources";

/** As `policy` says, else `placement` when something in the file needs it; undefined: heartbeat's policy is enough. */
export function policyOf(settings: SystoleYaml): string | undefined {
  return settings.policy ?? (placementNeeds(settings).length > 0 ? PLACEMENT : undefined);
}

/** For a whole configuration: refuses rules that heartbeat's policy does not support. */
export function checkPolicy({ settings, place }: SystoleSettings, problems: Problems): void {
  if (policyOf(settings) === PLACEMENT) return checkIpfail({ settings, place }, problems);
  if (settings.policy !== HARESOURCES) return;
  const { line } = place("policy");
  for (const path of placementNeeds(settings)) {
    const message = `\`${dotted(path)}\` needs policy: placement, but line ${line} sets haresources; delete one of the two`;
    problems.error(place(...path), "yaml.needs-placement", message);
  }
}

/** Placement rules ignore ping nodes. */
function checkIpfail({ settings, place }: SystoleSettings, problems: Problems): void {
  if (settings.heartbeat?.ipfail !== true) return;
  const [first = ["policy"]] = settings.policy === undefined ? placementNeeds(settings) : [];
  const message = `ipfail needs policy: haresources, but line ${place(...first).line} needs placement; delete one of the two`;
  problems.error(place("heartbeat", "ipfail"), "yaml.contradiction", message);
}

/** Beside ha.cf and haresources: refuses placement rules, because the groups are in haresources. */
export function checkPlacementBeside({ settings, place }: SystoleSettings, problems: Problems): void {
  // Groups and constraints are reported elsewhere.
  const needs = placementNeeds(settings).filter(([key]) => key === "nodes" || key === "defaults");
  const paths = [...(settings.policy === PLACEMENT ? [["policy"]] : []), ...needs];
  for (const path of paths) {
    const message = `\`${dotted(path)}\` needs groups in this file, but they are in haresources; convert all files with \`systole convert\`, or delete it`;
    problems.error(place(...path), "yaml.needs-placement", message);
  }
}

export function dotted(path: SettingPath): string {
  return path.filter((step) => typeof step === "string").join(".");
}

/** Paths of what only `placement` can do. */
export function placementNeeds(settings: SystoleYaml): readonly SettingPath[] {
  const { nodes = {}, groups = {}, constraints = [], defaults } = settings;
  const found: SettingPath[] = [];
  for (const [name, node] of Object.entries(nodes))
    for (const key of ["site", "attributes"] as const)
      if (node[key] !== undefined) found.push(["nodes", name, key]);
  for (const [name, group] of Object.entries(groups)) {
    if (hasAnOrder(group, settings)) found.push(["groups", name, "prefer"]);
    for (const key of ["never", "rules", "ignore-health", "stickiness", "clone", "promotable"] as const)
      if (group[key] !== undefined) found.push(["groups", name, key]);
  }
  if (constraints.length > 0) found.push(["constraints"]);
  for (const key of ["no-quorum", "health"] as const)
    if (defaults?.[key] !== undefined) found.push(["defaults", key]);
  return [...found, ...failbackNeeds(settings)];
}

/** With two nodes the second follows from the first. */
function hasAnOrder({ prefer }: GroupYaml, { nodes = {} }: SystoleYaml): boolean {
  if (prefer === undefined) return false;
  return !Array.isArray(prefer) || (prefer.length > 1 && Object.keys(nodes).length > 2);
}

/** haresources has one failback for all groups, and no delay. */
function failbackNeeds({ groups = {}, resources = {}, defaults }: SystoleYaml): readonly SettingPath[] {
  const usual = defaults?.failback ?? "manual";
  const grouped = new Set(Object.values(groups).flatMap((group) => group.resources));
  const hasMore = Object.keys(resources).some((name) => !grouped.has(name));
  const all = [...Object.values(groups).map(({ failback = usual }) => failback), ...(hasMore ? [usual] : [])];
  const isOne = new Set(all).size <= 1 && !all.some((failback) => typeof failback === "object");
  if (isOne) return [];
  return [
    ...(typeof usual === "object" ? [["defaults", "failback"]] : []),
    ...Object.entries(groups).flatMap(([name, { failback = usual }]) =>
      failback === usual ? [] : [["groups", name, "failback"]],
    ),
  ];
}

/** What the policy is given, names of nodes in lower case. `isolation`: the policy that holds. */
export function placementRulesOf(
  settings: SystoleYaml,
  groups: readonly WrittenGroup[],
  isolation: IsolationPolicy = "release",
): PlacementRules {
  const names = memberNames(groups);
  const { health } = settings.defaults ?? {};
  const { red = -MUST_SCORE, yellow = 0, green = 0, base = 0 } = health ?? {};
  return {
    nodes: Object.entries(settings.nodes ?? {}).map(([name, node]) => nodeOf(name, node)),
    groups: groups.map((group) => groupOf(group, names, settings)),
    constraints: (settings.constraints ?? []).map(constraintOf),
    noQuorum: noQuorumOf(settings, isolation),
    ...(health !== undefined && { health: { red, yellow, green, base } }),
  };
}

function nodeOf(
  name: string,
  { weight = 1, site, attributes = {} }: NonNullable<SystoleYaml["nodes"]>[string],
): PlacementNode {
  return definedFields({ name: name.toLowerCase(), weight, site, attributes });
}

function groupOf(
  { key = "", resources }: WrittenGroup,
  names: ReturnType<typeof memberNames>,
  settings: SystoleYaml,
): PlacementGroup {
  const group = settings.groups?.[key];
  const { stickiness, clone, promotable } = group ?? {};
  return definedFields({
    name: key,
    resources: resources.map((word) => resourceOf(names.get(word) ?? word.text, word.text, settings)),
    ...preferencesOf(group ?? {}),
    ...(group?.["ignore-health"] === true && { ignoresHealth: true }),
    stickiness,
    failback: failbackOf(group?.failback ?? settings.defaults?.failback),
    clone: clone && definedFields({ max: clone.max, perNode: clone["per-node"] }),
    promotable: promotable && {
      ...definedFields({
        promoted: promotable.promoted ?? 1,
        perNode: promotable["per-node"],
        commitsAlone: promotable["commit-alone"],
      }),
      ...preferencesOf(promotable),
    },
  });
}

function preferencesOf({
  prefer,
  never,
  rules,
}: Pick<GroupYaml, "prefer" | "never" | "rules">): NodePreferences {
  const lower = (name: string): string => name.toLowerCase();
  return definedFields({
    prefer: Array.isArray(prefer)
      ? prefer.map(lower)
      : prefer && Object.fromEntries(Object.entries(prefer).map(([name, score]) => [lower(name), score])),
    never: never?.map(lower),
    rules: rules?.map((rule) => ({ score: rule.score ?? -MUST_SCORE, ...(rule.never ?? rule.if) })),
  });
}

/** The failure rules that decide where a resource may run. */
function resourceOf(name: string, written: string, { defaults, resources }: SystoleYaml): PlacementResource {
  const all = { ...recoveryRules(defaults), ...recoveryRules(resources?.[written]) };
  const { onFail, migrationThreshold, failureTimeoutMs } = all;
  const rules = definedFields({ onFail, migrationThreshold, failureTimeoutMs });
  return { name, ...(Object.keys(rules).length > 0 && { rules }) };
}

/** In systole.yaml the default is no failback. */
function failbackOf(failback: FailbackYaml = "manual"): NonNullable<PlacementGroup["failback"]> {
  return failback === "legacy" ? "auto" : failback;
}

function constraintOf(written: ConstraintYaml): PlacementConstraint {
  const { together, apart, start = "", after = "", score, by, role, copies, "one-of": oneOf } = written;
  const common = { score, ...(written.for !== undefined && ({ forPromotion: true } as const)) };
  const names = together ?? apart;
  if (names !== undefined)
    return definedFields({ kind: together === undefined ? "apart" : "together", names, ...common, by, role });
  const promoted = role === "promoted" ? role : undefined;
  return definedFields({ kind: "start-after", start, after, ...common, role: promoted, copies, oneOf });
}

/** Refuses rules that contradict each other, with the lines of all of them. Unknown names are reported elsewhere. */
export function checkContradictions(
  { settings, place }: SystoleSettings,
  groups: readonly WrittenGroup[],
  problems: Problems,
): void {
  const placeOf = (path: RulesPath): Position => {
    const [first, name] = path;
    const isImplied = first === "groups" && settings.groups?.[String(name)] === undefined;
    return isImplied ? place("resources", String(name)) : place(...path);
  };
  for (const { message, places } of contradictionsIn(placementRulesOf(settings, groups))) {
    const [at = place("groups"), ...others] = places.map(placeOf);
    const further = others.filter(({ line }) => line !== at.line).map(({ line }) => line);
    const where = further.length === 0 ? "" : ` (see also line ${further.join(" and ")})`;
    problems.error(at, "yaml.contradiction", `${message}${where}`);
  }
}

/** What systole.yaml says about failures and times of resources, as the engine has it; only what is written. */
export function recoveryRules(rules: ResourceRules = {}): Partial<RecoveryRules> {
  const { monitor, timeouts } = rules;
  const { start, stop, promote, demote, monitor: status } = timeouts ?? {};
  return definedFields({
    monitorEveryMs: monitor?.every,
    promotedMonitorEveryMs: monitor?.promoted,
    graceMs: monitor?.grace,
    onFail: rules["on-fail"],
    migrationThreshold: rules["migration-threshold"],
    failureTimeoutMs: rules["failure-timeout"],
    operationTimeoutMs: timeouts && definedFields({ start, stop, promote, demote, status }),
  });
}
