// The difference between the running configuration and another one: what `examine` finds out, and which changes need a restart of the daemon.
import { dirname, join } from "node:path";
import { advised } from "@systole/core/command-lines";
import {
  isSameData,
  obstaclesBetween,
  type ClusterModel,
  type Obstacle,
  type PluginUse,
  type TransportRenewal,
  firstOnes,
} from "@systole/core";
import type { NodeView, SealMode } from "@systole/core/ports";
import { definedFields } from "../../kit/defined-fields.js";
import type { Installation } from "../../kit/machine.js";
import type { GivenFile } from "../config/config-file.js";
import type { EffectiveValue } from "../config/effective-values.js";
import { withoutSettings, SECTION } from "../config/feature-settings.js";
import { Problems, WHOLE_FILE, type Position, type Problem } from "../config/problem.js";
import type { GoodConfig, LoadedConfig, LoadOptions } from "../config/read-config.js";
import type { UsableKeys } from "../config/signing-keys.js";
import type { Settings } from "../config/systole-yaml/plain-settings.js";
import type { ClusterHandle } from "../control/cluster-handle.js";
import type { SettingChange, LoggedChange } from "./change-log.js";
import type { ListedNodes } from "./edit-systole-yaml.js";
import type { GroupChange } from "./group-changes.js";
import type { Mixing } from "./mixed-settings.js";
import type { Revision } from "./revision.js";
import type { Digests } from "./secret-files.js";

/** The configuration that a daemon runs with. */
export interface Running {
  readonly model: ClusterModel;
  readonly effective: readonly EffectiveValue[];
  /** Absent: there is none. */
  readonly systoleYamlText?: string;
  /** It is the whole configuration; there is no ha.cf. */
  readonly isWhole: boolean;
  /** The secret files that this node has of its own, by its `overrides`. */
  readonly ownFiles: readonly string[];
  /** Those with which the daemon has started. Absent with heartbeat's files. */
  readonly start?: StartSettings | undefined;
}

/** What a daemon reads only when it starts: keys of systole.yaml, and the digests of the secret files that plugins get. */
export interface StartSettings {
  readonly settings: Settings;
  readonly files: Digests;
}

export interface ExamineRequest {
  readonly options: Pick<LoadOptions, "haDirectory" | "node" | "insecure">;
  readonly running: Running;
  /** The digests of the secret files that are in use. */
  readonly files?: Digests;
  /** An operator's file, instead of the systole.yaml of the directory. */
  readonly systoleYaml?: GivenFile;
  /** Instead of a file: what all nodes are to run. */
  readonly revision?: Pick<Revision, "text" | "files" | "isPartial">;
  /** Instead of a file: nodes to add to the running configuration, or to delete. */
  readonly nodes?: ListedNodes;
  /** The revision is not recorded yet, so it may still be refused. */
  readonly isChecked?: boolean;
  /** Errors that leave a model do not prevent the change, and a resource without an agent gets one that is not installed. */
  readonly isTolerant?: boolean;
  /** A node whose key comes with this configuration. */
  readonly joining?: string | undefined;
  /** The file must not take these changes back. `behindSinceMs`: as `OwnFiles` has it. */
  readonly history?:
    | { readonly changes: readonly LoggedChange[]; readonly behindSinceMs: number | undefined }
    | undefined;
  /** When the daemon started, by the wall clock. Absent: it looks for new code of its plugins itself. */
  readonly startedAtMs?: number;
}

/** Keys, which the daemon takes over even when other parts of the configuration have errors. */
export interface KeysRead {
  /** The signing keys. */
  readonly signing: UsableKeys | Refused;
  readonly sealing: { readonly mode: SealMode } | Refused;
}

interface Refused {
  /** Why they cannot be used. Never quotes a key. */
  readonly refused: string;
}

export interface Examined {
  readonly keys: KeysRead;
  readonly settingsPath: string;
  readonly resourcesPath: string;
  readonly problems: readonly Problem[];
  /** Absent with errors. */
  readonly change?: Change;
  /** Every setting and secret file that differs from the running one, except keys. */
  readonly settings?: SettingChange[];
  /** Of an operator's file: the secret files that it names, and the digests of those that this node has for all. */
  readonly named?: readonly string[];
  readonly files?: Digests;
}

export interface Change {
  readonly next: Running;
  readonly groups: readonly GroupChange[];
  /** Changes of nodes, placement rules and the settings of features, as a sentence. */
  readonly rules?: string;
  /** Changes that a running daemon cannot take over, each with its line. */
  readonly needsRestart: readonly Problem[];
  /** Changes that no daemon can make in one step. */
  readonly blockers: readonly Problem[];
  /** Why `apply` must not bring an operator's file to all nodes. */
  readonly refusals: readonly Problem[];
  /** As `changedStartKeys`. */
  readonly startKeys: string[];
  /** Absent: this node needs no new daemon. */
  readonly mixing?: Mixing | undefined;
  /** The text that the nodes must run before that of an operator's file. */
  readonly firstStep?: string | undefined;
}

export function runningBy(loaded: LoadedConfig & GoodConfig): Running {
  const { model, effective = [], systoleYamlText, settingsPath, ownFiles = [] } = loaded;
  const isWhole = settingsPath === loaded.resourcesPath;
  return { model, effective, isWhole, ownFiles, ...(systoleYamlText !== undefined && { systoleYamlText }) };
}

export function changesSomething(change: Change | undefined): boolean {
  return change !== undefined && (change.groups.length > 0 || change.rules !== undefined);
}

type Before = Pick<GoodConfig, "model" | "effective">;

/** The keys of systole.yaml by part of the model, where the names differ. */
const KEYS: Readonly<Record<string, string>> = {
  pingNodes: "media.ping",
  failback: "defaults.failback",
  earlyTakeover: "addresses.early-takeover",
  hopFudge: "heartbeat",
  innerSignature: "heartbeat",
  compression: "heartbeat",
  ipfail: "heartbeat",
  clients: "heartbeat",
  clientAccess: "heartbeat",
  uuidFrom: "heartbeat",
  autoJoin: "heartbeat",
  logsRefusedFrames: "heartbeat",
  "providers.transports": "media",
  "providers.fenceDevices": "fence",
  "providers.quorums": "quorum",
  "plugins.agent-ipaddr": "addresses",
  "plugins.api-heartbeat": "heartbeat",
  "plugins.transport-udp": "media",
  "plugins.transport-ping": "media.ping",
  "plugins.transport-serial": "media.serial",
  "plugins.transport-mqtt": "media.mqtt",
};

/** Keys that are no part of the model, and that the daemon reads only when it starts. */
export const READ_AT_START = [
  "logging",
  "security.readers",
  "security.operators",
  "security.keys",
  "security.insecure",
];

/** Both lists are empty if the running daemon can apply the whole change. `changedKeys`: the changed keys of `READ_AT_START`. */
export function obstaclesTo(
  installation: Installation,
  running: Before,
  next: GoodConfig,
  changedKeys: readonly string[],
): Pick<Change, "needsRestart" | "blockers"> {
  const all = obstaclesBetween(
    withoutSettings(installation, running.model),
    withoutSettings(installation, continued(next.model, running.model)),
  );
  const fixed = all.filter(({ kind }) => kind === "fixed");
  // Settings that plugins get besides their own part follow from the others.
  const causes = [
    ...fixed.filter((one) => one.kind === "fixed" && !isPassedToPlugin(one.part, next)),
    ...changedKeys.map((part) => ({ kind: "fixed", part }) as const),
  ];
  const problemsOf = (some: readonly Obstacle[]): readonly Problem[] => [
    ...new Map(some.map((one) => problemOf(one, running, next)).map((one) => [one.message, one])).values(),
  ];
  return {
    needsRestart: problemsOf(causes.length > 0 ? causes : fixed),
    blockers: problemsOf(all.filter(({ kind }) => kind !== "fixed")),
  };
}

/** What prevents the change in the present state of the cluster. */
export function obstaclesInCluster(
  { settingsPath, resourcesPath, change }: Pick<Examined, "settingsPath" | "resourcesPath" | "change">,
  running: Pick<ClusterModel, "nodes" | "arbiter" | "groups">,
  handle: Pick<ClusterHandle, "status">,
  stopsDeleted = false,
): readonly Problem[] {
  if (change === undefined || !changesSomething(change)) return [];
  const { nodes, policy } = handle.status();
  const { model } = change.next;
  const inResources = new Problems(resourcesPath);
  if (policy.isolation?.rule === "beside-heartbeat")
    inResources.error(WHOLE_FILE, "change.needs-restart", BESIDE_HEARTBEAT);
  const living = nodes.filter(({ kind, state }) => kind === "normal" && state !== "dead");
  const added = model.nodes.filter((name) => !running.nodes.includes(name));
  const deleted = stopsDeleted ? [] : running.nodes.filter((name) => !model.nodes.includes(name));
  // An active node has waited for all its peers, except those that were added since.
  const isNeverHeard = ({ state }: NodeView): boolean => state === "init" && nodes[0]?.state === "active";
  const inSettings = new Problems(settingsPath);
  for (const name of deleted.filter((one) => living.some((node) => node.name === one && !isNeverHeard(node))))
    inSettings.error(
      WHOLE_FILE,
      "change.needs-restart",
      living.some((node) => node.name === name && node.state === "init")
        ? `this node has just started, and does not know yet whether ${name} runs; try again in half a minute`
        : `${name} is not in the new configuration, but its daemon runs; run ${advised`systole node delete ${name}`}, which stops and deletes it`,
    );
  const [was, is] = [running.arbiter, model.arbiter];
  const swapsRole = model.nodes.includes(was?.name ?? "") || running.nodes.includes(is?.name ?? "");
  if (
    swapsRole ||
    (was !== undefined && is !== undefined && (was.name !== is.name || was.publicKey !== is.publicKey))
  )
    inSettings.error(WHOLE_FILE, "change.needs-restart", OTHER_ARBITER);
  // A single new node gets its vote when it joins; several new nodes count at once.
  const wouldLose = added.length > 1 && 2 * living.length <= model.nodes.length;
  if (wouldLose && (model.providers.quorums ?? []).length > 0)
    inSettings.error(
      WHOLE_FILE,
      "change.needs-restart",
      `only ${living.length} of ${model.nodes.length} nodes would run, which is no majority; add one node, start it, and then add the next`,
    );
  return [...inResources.found, ...inSettings.found];
}

const OTHER_ARBITER =
  "an arbiter cannot take the place of another member, or give its own to one; run `systole node delete` first";

const BESIDE_HEARTBEAT =
  "a node runs heartbeat, whose protocol does not support changes of running groups and nodes; do a rolling restart of the daemons";

function isPassedToPlugin(part: string, next: GoodConfig): boolean {
  const plugin = pluginOf(part);
  return plugin !== undefined && next.pluginPlace(plugin, []) === undefined;
}

function pluginOf(part: string): string | undefined {
  return part.startsWith("plugins.") ? part.slice("plugins.".length) : undefined;
}

function problemOf(obstacle: Obstacle, running: Before, next: GoodConfig): Problem {
  switch (obstacle.kind) {
    case "fixed":
      return fixedProblem(obstacle.part, running, next);
    case "moved": {
      const { resource, from, to } = obstacle;
      const message = `${resource} moves from group ${from} to group ${to}, and two nodes could run it for a moment; remove it from ${from}, apply that, and then add it to ${to}`;
      return problem(next, placeOf(next, `groups.${to}`), message);
    }
    case "remade": {
      const { group } = obstacle;
      const message = `\`clone\` and \`promotable\` of ${group} cannot be added or removed while it runs; remove the group, apply that, and then add it again`;
      return problem(next, placeOf(next, `groups.${group}`), message);
    }
  }
}

export const BY_KEYS =
  "`systole keys seal` and `systole keys rotate` change the keys of all nodes, and `systole keys reload` reads those of this one";

const NEEDS_RESTART =
  ", which needs a restart; write it on each node, and do a rolling restart of the daemons";

function fixedProblem(part: string, running: Before, next: GoodConfig): Problem {
  const plugin = pluginOf(part);
  const directive = plugin === API ? changedDirective(running.model, next) : undefined;
  const key = directive ?? KEYS[part] ?? part.replace(/^providers\./, "").replace(SECTION, "");
  const at = plugin === undefined ? undefined : next.pluginPlace(plugin, []);
  const values = changedValues(key, running, next);
  const changed = values.find(({ from }) => from?.includes(":")) ?? values[0];
  const what = changed === undefined ? `${key} has changed` : whatChanged(changed);
  const message = `${what}${NEEDS_RESTART}`;
  if (changed?.from?.includes(":") === true) return problem(next, changed.from, message);
  return { ...problem(next, undefined, message), ...(at ?? writtenAt(next, key)) };
}

/** heartbeat's programs are given the directives of ha.cf, of which some have no other place in the model. */
function changedDirective(running: ClusterModel, { model, settingsPath }: GoodConfig): string | undefined {
  if (!settingsPath.endsWith("ha.cf")) return undefined;
  const [before = {}, after = {}] = [running, model].map(
    ({ plugins }) => (plugins.find(({ use }) => use === API)?.with as ApiPart | undefined)?.parameters,
  );
  return Object.keys({ ...before, ...after }).find(
    (name) => name !== "auto_failback" && before[name] !== after[name],
  );
}

/** For ha.cf, the only known position is the line in the origin of the effective value. */
function writtenAt(next: GoodConfig, key: string): Position {
  return next.settingsPath.endsWith("ha.cf") ? WHOLE_FILE : next.keyPlace(...key.split("."));
}

function whatChanged({ key, before, after }: ChangedValue): string {
  if (before === undefined) return `${key} was added`;
  return after === undefined ? `${key} was removed` : `${key} changed from ${before} to ${after}`;
}

interface ChangedValue {
  readonly key: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
  readonly from: string | undefined;
}

function changedValues(key: string, running: Before, next: GoodConfig): readonly ChangedValue[] {
  const below = (values: readonly EffectiveValue[] = []): readonly EffectiveValue[] =>
    values.filter((value) => value.key === key || value.key.startsWith(`${key}.`));
  const [before, after] = [below(running.effective), below(next.effective)];
  const keys = [...new Set([...after, ...before].map((value) => value.key))];
  return keys.flatMap((one) => {
    const texts = [before, after].map((values) =>
      values.filter((value) => value.key === one).map(({ value }) => value),
    );
    if (isSameData(texts[0], texts[1])) return [];
    const [was, is] = texts.map((values) => (values.length === 0 ? undefined : values.join(", ")));
    return [{ key: one, before: was, after: is, from: after.find((value) => value.key === one)?.from }];
  });
}

function placeOf(next: GoodConfig, key: string): string | undefined {
  return next.effective?.find((value) => value.key.startsWith(`${key}.`))?.from;
}

/** `from`: as effective values have it, `systole.yaml:7`. */
function problem({ settingsPath }: GoodConfig, from: string | undefined, message: string): Problem {
  const [, name, line] = /^([^:]+):(\d+)$/.exec(from?.split(" ").at(-1) ?? "") ?? [];
  const problems = new Problems(name === undefined ? settingsPath : join(dirname(settingsPath), name));
  problems.error(
    line === undefined ? WHOLE_FILE : { line: Number(line), column: 1 },
    "change.needs-restart",
    message,
  );
  const [found] = problems.found;
  if (found === undefined) throw new Error("a problem was not kept");
  return found;
}

/** Keys and the mode of sealing are read again by themselves, and scripts find the variables that the daemon has started with. */
const DERIVED_SETTINGS: ReadonlySet<string> = new Set([
  "auth-classic",
  "auth-sealed",
  "agent-lsb",
  "agent-ocf",
  "api-pacemaker",
]);

const API = "api-heartbeat";
const UDP = "transport-udp";

interface ApiPart {
  readonly nodes: readonly string[];
  readonly parameters: Readonly<Record<string, string>>;
  readonly heardOver: readonly string[];
}

interface Medium {
  readonly name: string;
  readonly kind: string;
  readonly interface: string;
  readonly port: number;
  readonly node?: string;
}

/**
 * The model with which a running daemon continues: parts that it gets in another way, or that matter only at its next start, stay as they are.
 */
export function continued(next: ClusterModel, running: ClusterModel): ClusterModel {
  const plugins = next.plugins.map((use) => {
    const before = running.plugins.find((one) => one.use === use.use);
    const stays = DERIVED_SETTINGS.has(use.use) || (use.use === API && passesSameSettings(use, before));
    return before !== undefined && stays ? before : use;
  });
  return keepsMedia(next, running) ? withMediaOf(running, { ...next, plugins }) : { ...next, plugins };
}

/** What a daemon runs until it is replaced: its own model, with the nodes and groups of the next one. */
export function withGroupsOf(next: ClusterModel, running: ClusterModel): ClusterModel {
  const [was, is] = [running.providers, next.providers];
  if (was.policy !== is.policy || was.membership !== is.membership) return running;
  const { nodes, nodeAddresses, arbiter, failback, groups, resources, requests } = next;
  // The quorum comes with the new daemon.
  const placement = next.placement && { ...next.placement, noQuorum: running.placement?.noQuorum };
  const agents = next.plugins.filter(
    ({ use, from }) =>
      from === undefined && use.startsWith("agent-") && !running.plugins.some((one) => one.use === use),
  );
  const live = { nodes, nodeAddresses, arbiter, failback, groups, resources, requests, placement };
  return definedFields({ ...running, ...live, plugins: [...running.plugins, ...agents] }) as ClusterModel;
}

/** `model` with the UDP media of `other`. */
export function withMediaOf(other: ClusterModel, model: ClusterModel): ClusterModel {
  const udp = other.plugins.find(({ use }) => use === UDP);
  const plugins = model.plugins.map((one) => (one.use === UDP ? (udp ?? one) : one));
  return { ...model, plugins, providers: { ...model.providers, transports: other.providers.transports } };
}

/** heartbeat's programs keep the order of nodes, `auto_failback` and media with which the daemon has started. */
function passesSameSettings(use: PluginUse, before: PluginUse | undefined): boolean {
  if (before === undefined) return false;
  const [one, other] = [use, before].map((part) => {
    const { nodes: _nodes, heardOver: _heardOver, parameters, ...rest } = part.with as ApiPart;
    return { ...rest, parameters: { ...parameters, auto_failback: "" } };
  });
  return isSameData(one, other);
}

/** Whether the media differ only in the addresses to which they send, on the same interfaces and ports. Those change while the daemon runs. */
function keepsMedia(next: ClusterModel, running: ClusterModel): boolean {
  const [after, before] = [mediaOf(next), mediaOf(running)];
  const added = after.filter((medium) => !before.some((one) => isSameData(one, medium)));
  const gone = before.filter((medium) => !after.some((one) => isSameData(one, medium)));

  const names = new Set([...added, ...gone].map(({ name }) => name));
  const others = ({ providers }: ClusterModel): readonly string[] =>
    providers.transports.filter((name) => !names.has(name)).toSorted();
  if (!isSameData(others(next), others(running))) return false;
  // A single node has a broadcast in place of `unicast`.
  const isAlone = next.nodes.length === 1 || running.nodes.length === 1;
  const follows = ({ kind }: Medium): boolean => kind === "ucast" || (isAlone && kind === "bcast");
  const goes = ({ node }: Medium): boolean =>
    node === undefined || !next.nodes.includes(node) || added.some((one) => one.node === node);
  const comes = (medium: Medium): boolean =>
    before.some((one) => one.interface === medium.interface && one.port === medium.port && follows(one));
  return [...added, ...gone].every(follows) && gone.every(goes) && added.every(comes);
}

/** What makes the media of a daemon that sends as in `inUse` send as in `next`. Undefined: they are the same. */
export function mediaRenewal(inUse: ClusterModel, next: ClusterModel): TransportRenewal | undefined {
  const [before, after] = [mediaOf(inUse), mediaOf(next)];
  const use = next.plugins.find((one) => one.use === UDP);
  if (use === undefined || isSameData(byName(before), byName(after))) return undefined;
  return { use, before: before.map(({ name }) => name), after: after.map(({ name }) => name) };
}

const byName = (media: readonly Medium[]): object => Object.fromEntries(media.map((one) => [one.name, one]));

function mediaOf({ plugins }: ClusterModel): readonly Medium[] {
  const part = plugins.find(({ use }) => use === UDP)?.with as
    | { readonly media: readonly Medium[] }
    | undefined;
  return part?.media ?? [];
}

/** The answer if no group has changed. Also names plugins with new code, which need a restart. */
export function nothingChanged({ problems }: Pick<Examined, "problems">): string {
  const code = problems
    .filter((problem) => problem.code === "plugin.code-changed")
    .map(({ message }) => message);
  return ["no group has changed", ...code].join("; ");
}

/** `web changed, print added`. */
export function summaryOf(changes: readonly GroupChange[]): string {
  return firstOnes(changes.map(({ group, kind }) => `${group} ${kind}`)).join(", ");
}
