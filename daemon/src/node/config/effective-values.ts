// Lists the values in effect on this node, and where each is from: a line of a file, a preset, a default. Without secrets. Pure.
import type { ClusterModel } from "@systole/core";
import { mediumTarget, type ClusterSettings, type TimeName, type WrittenGroup } from "./cluster-settings.js";
import type { Position } from "./problem.js";
import { maskedSetting } from "./secret-settings.js";
import type { ConstraintYaml, FailbackYaml, GroupYaml } from "./systole-yaml/group-schema.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";
import { placementNeeds } from "./systole-yaml/placement.js";
import { DEFAULT_PRESET, writtenDuration } from "./timings.js";

export interface EffectiveValue {
  /** Dotted, as systole.yaml has it. */
  readonly key: string;
  readonly value: string;
  /** `ha.cf:4`, `systole.yaml:7`, `preset lan`, `default`. */
  readonly from: string;
}

interface EffectiveParts {
  readonly model: ClusterModel;
  readonly cluster: ClusterSettings;
  readonly groups: readonly WrittenGroup[];
  readonly systoleYaml: SystoleSettings;
  /** The keys of features and plugins, as they are written. */
  readonly sections: readonly (readonly [string, unknown])[];
  /** Names of the files, not their paths. */
  readonly settingsName: string;
  readonly resourcesName: string;
}

const TIMES: readonly (readonly [
  TimeName,
  "keepaliveMs" | "warnMs" | "deadMs" | "initialDeadMs" | "pingDeadMs",
])[] = [
  ["keepalive", "keepaliveMs"],
  ["warntime", "warnMs"],
  ["deadtime", "deadMs"],
  ["initdead", "initialDeadMs"],
  ["deadping", "pingDeadMs"],
];

/** In the order of systole.yaml's keys. */
export function effectiveValues(parts: EffectiveParts): readonly EffectiveValue[] {
  return [
    ...clusterValues(parts),
    ...mediaValues(parts),
    ...groupValues(parts),
    ...providerValues(parts),
    ...sectionValues(parts),
  ];
}

function sectionValues({ sections, systoleYaml }: EffectiveParts): readonly EffectiveValue[] {
  const rowsOf = (path: readonly string[], value: unknown): readonly EffectiveValue[] =>
    typeof value === "object" && value !== null
      ? Object.entries(value).flatMap(([key, part]) => rowsOf([...path, key], part))
      : [
          {
            key: path.join("."),
            value: String(value),
            from: `${SYSTOLE_YAML}:${systoleYaml.place(...path).line}`,
          },
        ];
  return sections.flatMap(([key, value]) => rowsOf([key], maskedSetting([key], value)));
}

function clusterValues({
  model,
  cluster,
  systoleYaml,
  settingsName,
}: EffectiveParts): readonly EffectiveValue[] {
  const at = ({ line }: Position): string => `${settingsName}:${line}`;
  const preset = systoleYaml.settings.preset ?? DEFAULT_PRESET;
  const otherwise = settingsName === "ha.cf" ? "default" : `preset ${preset}`;
  const { clusterName, watchdog } = cluster;
  return [
    ...(clusterName === undefined
      ? []
      : [{ key: "cluster", value: clusterName.value, from: at(clusterName.at) }]),
    ...TIMES.map(([name, field]) => {
      const written = cluster.times[name];
      const value = writtenDuration(model.timings[field]);
      const isAsDeadtime = name === "deadping" && model.timings.pingDeadMs === model.timings.deadMs;
      const derived = isAsDeadtime ? "as deadtime" : otherwise;
      return { key: `timings.${name}`, value, from: written === undefined ? derived : at(written.at) };
    }),
    ...(watchdog === undefined ? [] : [{ key: "watchdog", value: watchdog.value, from: at(watchdog.at) }]),
    ...cluster.nodes.map(({ value, at: where }) => ({
      key: `nodes.${value}`,
      value: value === model.self ? "this node" : "",
      from: at(where),
    })),
    ...noQuorumValue(model, systoleYaml),
    // With placement each group has a value of its own.
    ...(model.placement === undefined ? [failbackValue(model, cluster, systoleYaml, settingsName)] : []),
  ];
}

function failbackValue(
  model: ClusterModel,
  { failback }: ClusterSettings,
  systoleYaml: SystoleSettings,
  settingsName: string,
): EffectiveValue {
  return {
    key: "defaults.failback",
    value: { on: "auto", off: "manual", legacy: "legacy" }[model.failback],
    from: failbackOrigin(failback?.at, systoleYaml, settingsName),
  };
}

function failbackOrigin(
  at: Position | undefined,
  { settings, place }: SystoleSettings,
  settingsName: string,
): string {
  if (settingsName === "ha.cf") return at === undefined ? "default" : `ha.cf:${at.line}`;
  if (settings.defaults?.failback !== undefined)
    return `${settingsName}:${place("defaults", "failback").line}`;
  const said = Object.entries(settings.groups ?? {}).find(([, group]) => group.failback !== undefined);
  return said === undefined ? "default" : `${settingsName}:${place("groups", said[0], "failback").line}`;
}

function mediaValues({ cluster, settingsName }: EffectiveParts): readonly EffectiveValue[] {
  const kinds = { ucast: "unicast", bcast: "broadcast", mcast: "multicast" } as const;
  const entries = [
    ...cluster.media.map((medium) => ({
      key: `media.${kinds[medium.kind]}`,
      value: [medium.interface, mediumTarget(medium), `port ${medium.port}`].filter(Boolean).join(" "),
      at: medium.at,
    })),
    ...cluster.serialPorts.map(({ device, at }) => ({
      key: "media.serial",
      value: `${device} ${cluster.baud} baud`,
      at,
    })),
    ...cluster.brokers.map(({ name, at }) => ({ key: "media.mqtt", value: name, at })),
    ...cluster.pings.map(({ name, at }) => ({ key: "media.ping", value: name, at })),
  ];
  return entries.map(({ key, value, at }) => ({ key, value, from: `${settingsName}:${at.line}` }));
}

function groupValues({
  model,
  groups,
  resourcesName,
  systoleYaml,
}: EffectiveParts): readonly EffectiveValue[] {
  const ofGroups = model.groups.flatMap(({ key, home, resources, warm }, index) => {
    const line = groups[index];
    const from = `${resourcesName}:${line?.node.line ?? 0}`;
    const prefer = systoleYaml.settings.groups?.[key]?.prefer;
    return [
      ...(model.placement === undefined
        ? [{ key: `groups.${key}.prefer`, value: prefer === undefined ? home : preferText(prefer), from }]
        : placedGroupValues(key, systoleYaml)),
      ...(warm === undefined ? [] : [{ key: `groups.${key}.warm`, value: String(warm), from }]),
      ...resources.map(({ name, agent }, position) => ({
        key: `groups.${key}.resources`,
        value: `${name} (${agent})`,
        from: `${resourcesName}:${line?.resources[position]?.line ?? line?.node.line ?? 0}`,
      })),
    ];
  });
  return [...ofGroups, ...constraintValues(systoleYaml)];
}

function providerValues({ model, systoleYaml }: EffectiveParts): readonly EffectiveValue[] {
  const { settings, place } = systoleYaml;
  const { authenticator, sealer, membership, policy, quorums = [], fenceDevices = [] } = model.providers;
  const rows: readonly (readonly [keyof typeof settings, string | undefined])[] = [
    ["authenticator", authenticator],
    ["security", sealer === undefined ? undefined : (settings.security?.mode ?? "off")],
    ["membership", membership],
    ["policy", policy],
    ["quorum", quorums.join(", ") || undefined],
    ["isolation", model.isolation],
    ["fence", fenceDevices.join(", ") || undefined],
    ["fencing", model.fencing?.byWatchdog === true ? "by watchdog" : undefined],
  ];
  return rows.flatMap(([key, value]) => {
    if (value === undefined) return [];
    const from =
      settings[key] === undefined ? impliedOrigin(key, systoleYaml) : `systole.yaml:${place(key).line}`;
    return [{ key: key === "security" ? "security.mode" : key, value, from }];
  });
}

/** The origin of a key that the file does not set. The policy may be implied by another line. */
function impliedOrigin(key: string, { settings, place }: SystoleSettings): string {
  const [first] = key === "policy" ? placementNeeds(settings) : [];
  return first === undefined ? "default" : `needed by systole.yaml:${place(...first).line}`;
}

const SYSTOLE_YAML = "systole.yaml";

/** Of one group that rules place, besides its resources. A resource in no group has a line of its own. */
function placedGroupValues(key: string, { settings, place }: SystoleSettings): readonly EffectiveValue[] {
  const group = settings.groups?.[key];
  const at = (...path: readonly string[]): string => `${SYSTOLE_YAML}:${place("groups", key, ...path).line}`;
  const row = (name: string, value: string, from: string): EffectiveValue => {
    return { key: `groups.${key}.${name}`, value, from };
  };
  const usual = settings.defaults?.failback;
  const failback = group?.failback ?? usual ?? "manual";
  const failbackFrom =
    group?.failback !== undefined
      ? at("failback")
      : usual === undefined
        ? "default"
        : `${SYSTOLE_YAML}:${place("defaults", "failback").line}`;
  return [
    group?.prefer === undefined
      ? row("prefer", "any node", "default")
      : row("prefer", preferText(group.prefer), at("prefer")),
    ...writtenOf(group ?? {}).map(([name, value]) => row(name, value, at(name))),
    row("failback", failbackText(failback), failbackFrom),
  ];
}

function writtenOf({
  never,
  rules = [],
  "ignore-health": ignoresHealth,
  stickiness,
  clone,
  promotable,
}: Partial<GroupYaml>): readonly (readonly [key: string, value: string])[] {
  const most = clone?.max === undefined ? "" : `, at most ${clone.max}`;
  return [
    ...(never === undefined ? [] : [["never", never.join(", ")] as const]),
    ...(rules.length === 0 ? [] : [["rules", rules.map(ruleText).join("; ")] as const]),
    ...(ignoresHealth === true ? [["ignore-health", "true"] as const] : []),
    ...(stickiness === undefined ? [] : [["stickiness", String(stickiness)] as const]),
    ...(clone === undefined ? [] : [["clone", `${clone["per-node"] ?? 1} on each node${most}`] as const]),
    ...(promotable === undefined ? [] : [["promotable", promotionText(promotable)] as const]),
  ];
}

function ruleText({ never, score, if: condition }: NonNullable<GroupYaml["rules"]>[number]): string {
  if (never !== undefined) return `never if ${never.text}`;
  return `score ${score}${condition === undefined ? "" : ` if ${condition.text}`}`;
}

function promotionText(promotable: NonNullable<GroupYaml["promotable"]>): string {
  const {
    promoted = 1,
    "per-node": perNode,
    "commit-alone": commitsAlone,
    prefer,
    never,
    rules = [],
  } = promotable;
  return [
    `${promoted} promoted`,
    ...(perNode === undefined ? [] : [`at most ${perNode} on a node`]),
    ...(commitsAlone === undefined ? [] : [commitsAlone ? "commits alone" : "commits need a replica"]),
    ...(prefer === undefined ? [] : [`prefer ${preferText(prefer)}`]),
    ...(never === undefined ? [] : [`never on ${never.join(", ")}`]),
    ...rules.map(ruleText),
  ].join("; ");
}

function preferText(prefer: readonly string[] | Readonly<Record<string, number>>): string {
  if (Array.isArray(prefer)) return prefer.join(", ");
  const scores: readonly (readonly [string, number])[] = Object.entries(prefer);
  return scores.map(([node, score]) => `${node} ${score}`).join(", ");
}

function failbackText(failback: FailbackYaml): string {
  return typeof failback === "object" ? `after ${writtenDuration(failback.afterMs)}` : failback;
}

function constraintValues({ settings, place }: SystoleSettings): readonly EffectiveValue[] {
  return (settings.constraints ?? []).map((constraint, position) => ({
    key: "constraints",
    value: constraintText(constraint),
    from: `${SYSTOLE_YAML}:${place("constraints", position).line}`,
  }));
}

function constraintText({ together, apart, start, after, score, by, role }: ConstraintYaml): string {
  const what =
    together !== undefined
      ? `${together.join(" and ")} together`
      : apart !== undefined
        ? `${apart.join(" and ")} apart`
        : `${start} after ${after}`;
  return [
    what,
    ...(by === undefined ? [] : [`by ${by}`]),
    ...(role === undefined ? [] : [`where ${role}`]),
    ...(score === undefined ? [] : [`with score ${score}`]),
  ].join(" ");
}

function noQuorumValue({ placement }: ClusterModel, file: SystoleSettings): readonly EffectiveValue[] {
  if (placement?.noQuorum === undefined) return [];
  const isSaid = file.settings.defaults?.["no-quorum"] !== undefined;
  const from = isSaid ? `${SYSTOLE_YAML}:${file.place("defaults", "no-quorum").line}` : "as isolation";
  return [{ key: "defaults.no-quorum", value: placement.noQuorum, from }];
}
