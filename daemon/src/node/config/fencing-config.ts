// What the configuration says of fencing: heartbeat's `stonith` lines, and `fence` and `fencing` of systole.yaml. How both are checked, and what a
// node then does. Pure. heartbeat has one device a node: the last line that applies to it.
import {
  DEFAULT_FENCING_RULES,
  FENCING_LIMITS,
  type FenceHook,
  type FenceLevel,
  type FencingConfig,
  type PluginUse,
} from "@systole/core";
import { didYouMean } from "@systole/sdk";
import {
  MAX_STONITH_LINES,
  STONITH_TYPE,
  type ClusterSettings,
  type StonithLine,
} from "./cluster-settings.js";
import type { Position, Problems } from "./problem.js";
import type { FencingYaml } from "./systole-yaml/fencing-schema.js";
import { writtenIsolation } from "./systole-yaml/isolation.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";
import type { SystoleYaml } from "./systole-yaml/schema.js";
import type { DirectiveReader } from "./heartbeat-files/directive-reader.js";

/** The name of the device that the `stonith` lines make, in systole.yaml and in `systole fence list`. */
const STONITH_DEVICE = "stonith";
const STONITH_PLUGIN = "fence-stonith";
/** Default delay before fencing for the side that runs fewer resources, when two sides see each other dead. */
const PRIORITY_DELAY_MS = 5000;

// What this node does.

/** Devices for every node without levels of its own: those under `fence`, otherwise `own`, those of `stonith` lines. */
function commonDevices({ fence }: SystoleYaml, own: readonly string[]): readonly string[] {
  return fence ?? own;
}

/** Every device that is needed, each once. */
export function fenceDevices(settings: SystoleYaml, own: readonly string[]): readonly string[] {
  const ofLevels = Object.values(settings.fencing?.nodes ?? {}).flatMap(({ levels = [] }) => levels.flat());
  return [...new Set([...commonDevices(settings, own), ...ofLevels])];
}

/** Whether nodes are fenced, by a device or by their watchdogs. */
export function hasFencing(settings: SystoleYaml, own: readonly string[]): boolean {
  return settings.fencing?.watchdog === true || fenceDevices(settings, own).length > 0;
}

export function fencingConfig(settings: SystoleYaml, own: readonly string[]): FencingConfig {
  const fencing: FencingYaml = settings.fencing ?? {};
  const nodes = Object.entries(fencing.nodes ?? {}).map(([name, node]) => ({
    name: name.toLowerCase(),
    ...node,
  }));
  return {
    action: fencing.action ?? "reset",
    timeoutMs: fencing.timeout ?? FENCING_LIMITS.executeMs,
    levels: commonDevices(settings, own).map((device) => [device]),
    nodes: Object.fromEntries(
      nodes.flatMap(({ name, levels }) => (levels === undefined ? [] : [[name, levels.map(levelOf)]])),
    ),
    rules: {
      delayMs: Object.fromEntries(
        nodes.flatMap(({ name, delay }) => (delay === undefined ? [] : [[name, delay]])),
      ),
      priorityDelayMs: fencing["priority-delay"] ?? PRIORITY_DELAY_MS,
      retryMs: fencing.retry?.first ?? DEFAULT_FENCING_RULES.retryMs,
      longestRetryMs: fencing.retry?.longest ?? DEFAULT_FENCING_RULES.longestRetryMs,
      attempts: fencing.retry?.attempts ?? DEFAULT_FENCING_RULES.attempts,
    },
    ...(fencing.watchdog === true && { byWatchdog: true }),
    ...(fencing["watchdog-timeout"] !== undefined && { watchdogMs: fencing["watchdog-timeout"] }),
    before: (fencing.before ?? []).map(({ required = false, ...hook }) => hookOf(hook, required)),
    after: (fencing.after ?? []).map((hook) => hookOf(hook, false)),
  };
}

/** Path of the place in systole.yaml that names the device first. */
export function fenceDevicePath(
  name: string,
  { fence = [], fencing }: SystoleYaml,
): readonly PropertyKey[] | undefined {
  const place = fence.indexOf(name);
  if (place !== -1) return ["fence", place];
  for (const [node, { levels = [] }] of Object.entries(fencing?.nodes ?? {})) {
    const level = levels.findIndex((one) => levelOf(one).includes(name));
    if (level !== -1) return ["fencing", "nodes", node, "levels", level];
  }
  return undefined;
}

function levelOf(level: string | readonly string[]): FenceLevel {
  return typeof level === "string" ? [level] : level;
}

type WrittenHook = NonNullable<FencingYaml["after"]>[number];

function hookOf({ program, args = [], timeout }: WrittenHook, required: boolean): FenceHook {
  return { program, args, timeoutMs: timeout ?? FENCING_LIMITS.hookMs, required };
}

// Devices that ha.cf names.

/** `stonith TYPE FILE`: the file holds the parameters on one line. */
export const readStonith: DirectiveReader = ({ directive, parameters }, draft, problems) => {
  const [type, file, ...others] = parameters;
  if (type === undefined || file === undefined || others.length > 0) {
    const message =
      "write the type of the device and the file with its parameters: `stonith TYPE /etc/ha.d/FILE`";
    return problems.error(others[0] ?? directive, "stonith.incomplete", message);
  }
  if (!file.text.startsWith("/"))
    return problems.error(
      file,
      "path.relative",
      `"${file.text}" is not a full path; a full path begins with /`,
    );
  addStonith(
    draft.stonith,
    { from: "*", type: type.text, configFile: file.text, at: directive },
    type,
    problems,
  );
};

/** `stonith_host HOST TYPE PARAMETERS`: HOST is the node that may use the device, or `*`. */
export const readStonithHost: DirectiveReader = ({ directive, parameters, rest }, draft, problems) => {
  const [from, type] = parameters;
  if (from === undefined || type === undefined) {
    const message =
      "write the node that may use the device, its type and its parameters: `stonith_host * TYPE PARAMETERS`";
    return problems.error(directive, "stonith.incomplete", message);
  }
  const afterHost = rest.slice(rest.indexOf(from.text) + from.text.length);
  const written = afterHost.slice(afterHost.indexOf(type.text) + type.text.length).trim();
  addStonith(
    draft.stonith,
    { from: from.text.toLowerCase(), type: type.text, parameters: written, at: directive },
    type,
    problems,
  );
};

function addStonith(lines: StonithLine[], line: StonithLine, type: Position, problems: Problems): void {
  if (!STONITH_TYPE.test(line.type)) {
    const message = `"${line.type}" cannot be a type; write one that \`stonith -L\` lists, such as external/ipmi`;
    problems.error(type, "stonith.invalid-type", message);
  } else if (lines.length >= MAX_STONITH_LINES) {
    problems.error(line.at, "stonith.too-many", `more than ${MAX_STONITH_LINES} lines; delete some`);
  } else {
    lines.push(line);
  }
}

/** The lines that this node may use, in the order of the file; the last one counts. */
function linesFor(self: string, { stonith }: Pick<ClusterSettings, "stonith">): readonly StonithLine[] {
  return stonith.filter(({ from }) => from === "*" || from === self);
}

/** The plugin with the device that this node uses; undefined when no line applies to it. */
export function stonithPlugin(
  self: string,
  cluster: Pick<ClusterSettings, "stonith">,
): PluginUse | undefined {
  const line = linesFor(self, cluster).at(-1);
  if (line === undefined) return undefined;
  const { type, parameters, configFile } = line;
  // The plugin gets only lines for this node: only here the node's name in the cluster is known.
  const device = { type, from: "*", ...(configFile === undefined ? { parameters } : { configFile }) };
  return { use: STONITH_PLUGIN, with: { devices: { [STONITH_DEVICE]: device } } };
}

/** Names of the devices that the `stonith` lines give this node. */
export function ownFenceDevices(self: string, cluster: Pick<ClusterSettings, "stonith">): readonly string[] {
  return linesFor(self, cluster).length === 0 ? [] : [STONITH_DEVICE];
}

/** Warns of lines that are not used, and of fencing without a quorum. `quorum`: that of systole.yaml. */
export function checkStonith(
  self: string,
  cluster: Pick<ClusterSettings, "stonith" | "nodes" | "pings">,
  quorum: readonly string[] | undefined,
  problems: Problems,
): void {
  const lines = linesFor(self, cluster);
  const used = lines.at(-1);
  for (const { at } of lines.slice(0, -1)) {
    const message = `only the device in line ${used?.at.line} is used, as in heartbeat; for several devices, configure the plugin fence-stonith and \`fence\` in systole.yaml`;
    problems.warning(at, "stonith.replaced", message);
  }
  if (used !== undefined && isUnguided(cluster, quorum))
    problems.warning(used.at, "fencing.no-quorum", UNGUIDED);
  const [first] = cluster.stonith;
  if (used !== undefined || first === undefined) return;
  const message = `no stonith line applies to ${self}, so it cannot fence other nodes; add a line for ${self}, or for *`;
  problems.warning(first.at, "stonith.not-here", message);
}

// With two nodes and no quorum, the node that runs the groups fences first, and it may be the one that has lost the network.

const UNGUIDED =
  "without a ping node or a quorum, a node that has lost its network fences the healthy node, and then no node serves; add a ping node to `media`, or a `quorum` to systole.yaml";

function isUnguided(
  { nodes, pings }: Pick<ClusterSettings, "nodes" | "pings">,
  quorum: readonly string[] = [],
): boolean {
  return nodes.length > 1 && pings.length === 0 && quorum.length === 0;
}

// Checks of systole.yaml.

interface FencingContext {
  readonly self: string;
  readonly cluster: Pick<ClusterSettings, "nodes" | "pings" | "stonith">;
  readonly isExecutableFile: (path: string) => boolean;
}

/** Checks `fencing` of systole.yaml against the cluster: the cluster would wait forever for a node that no device can fence. */
export function checkFencing(
  file: SystoleSettings,
  { self, cluster, isExecutableFile }: FencingContext,
  problems: Problems,
): void {
  const { settings, place } = file;
  const own = ownFenceDevices(self, cluster);
  const hasDevices = hasFencing(settings, own);
  if (!hasDevices) {
    checkOnFail(file, problems);
    checkIsolation(file, problems);
  }
  if (own.length > 0) checkPluginOnce(file, problems);
  const named = settings.fence !== undefined ? ["fence"] : settings.fencing?.nodes && ["fencing", "nodes"];
  if (hasDevices && named !== undefined && isUnguided(cluster, settings.quorum))
    problems.warning(place(...named), "fencing.no-quorum", UNGUIDED);
  if (settings.fencing === undefined) return;
  if (!hasDevices) {
    const message =
      "`fencing` needs a device; add one to `fence`, write `watchdog: true` here, or delete `fencing`";
    return problems.error(place("fencing"), "yaml.no-fence-device", message);
  }
  const nodes = cluster.nodes.map(({ value }) => value);
  checkNodes(
    file,
    nodes,
    settings.fencing.watchdog === true || commonDevices(settings, own).length > 0,
    problems,
  );
  checkHooks(file, isExecutableFile, problems);
  const { first, longest } = settings.fencing.retry ?? {};
  if (first !== undefined && longest !== undefined && first > longest) {
    const message = "the longest pause is shorter than the first one; increase it";
    problems.error(place("fencing", "retry", "longest"), "yaml.invalid-value", message);
  }
}

/** Without fencing, `on-fail: fence` would only stop the resource. */
function checkOnFail({ settings, place }: SystoleSettings, problems: Problems): void {
  const places = [
    { path: ["defaults"], rules: settings.defaults },
    ...Object.entries(settings.resources ?? {}).map(([name, rules]) => ({
      path: ["resources", name],
      rules,
    })),
  ];
  for (const { path, rules } of places) {
    if (rules?.["on-fail"] !== "fence") continue;
    const message =
      "`on-fail: fence` needs a fence device; add one to `fence`, or write restart, move, stop or ignore";
    problems.error(place(...path, "on-fail"), "yaml.no-fence-device", message);
  }
}

/** A node without quorum that keeps its groups runs them twice until the side with quorum has fenced it. */
function checkIsolation({ settings, place }: SystoleSettings, problems: Problems): void {
  const written = writtenIsolation(settings);
  if (written?.policy !== "fence" && written?.policy !== "freeze") return;
  const message = `${written.sentence}, which needs a fence device; add one to \`fence\`, or write isolation: hold or release`;
  problems.error(place(...written.path), "yaml.no-fence-device", message);
}

/** A plugin has one configuration, and the `stonith` lines are one. */
function checkPluginOnce({ settings, place }: SystoleSettings, problems: Problems): void {
  const position = (settings.plugins ?? []).findIndex(
    ({ use }) => use.replace(/^@systole\//, "") === STONITH_PLUGIN,
  );
  if (position === -1) return;
  const message = `a stonith line of ha.cf already configures ${STONITH_PLUGIN}; write its device here, and delete the line`;
  problems.error(place("plugins", position, "use"), "yaml.duplicate", message);
}

/** `hasCommon`: there are devices for every node that has no levels of its own. */
function checkNodes(
  { settings, place }: SystoleSettings,
  nodes: readonly string[],
  hasCommon: boolean,
  problems: Problems,
): void {
  const written = Object.entries(settings.fencing?.nodes ?? {});
  for (const [name] of written) {
    if (nodes.includes(name.toLowerCase())) continue;
    const advice = didYouMean(name, nodes) || `; its nodes are: ${nodes.join(", ")}`;
    const message = `the cluster has no node "${name}"${advice}`;
    problems.error(place("fencing", "nodes", name), "yaml.node-unknown", message);
  }
  if (hasCommon) return;
  const covered = written.flatMap(([name, { levels }]) => (levels === undefined ? [] : [name.toLowerCase()]));
  for (const node of nodes.filter((name) => !covered.includes(name))) {
    const message = `no device can fence ${node}; add \`levels\` for it to \`fencing.nodes\`, or a device to \`fence\``;
    problems.error(place("fencing", "nodes"), "yaml.no-fence-device", message);
  }
}

function checkHooks(
  { settings, place }: SystoleSettings,
  isExecutableFile: FencingContext["isExecutableFile"],
  problems: Problems,
): void {
  for (const when of ["before", "after"] as const) {
    for (const [position, { program }] of (settings.fencing?.[when] ?? []).entries()) {
      if (isExecutableFile(program)) continue;
      const message = `this machine has no program ${program}; install it, or delete the entry`;
      problems.error(place("fencing", when, position, "program"), "yaml.program-missing", message);
    }
  }
}
