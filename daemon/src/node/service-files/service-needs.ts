// Asks the agents what their services keep on disk, and decides which of it may be copied to other nodes and which stays behind.
import { join, resolve } from "node:path";
import { type ClusterModel, specOf } from "@systole/core";
import { type Files, regularText } from "@systole/core/files";
import { type ResourceAgent, type ResourceSpec, type ServiceNeeds } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { oncePerProcess } from "../../kit/once-per-process.js";
import { timeLimit } from "../../kit/time.js";
import { DISK } from "../config/known-services.js";
import { typeOf } from "../config/resource-risks.js";
import { writtenGroup, groupOfMember } from "../config/written-groups.js";
import { type Found, newFinding } from "../problems/problems.js";
import { trustedPath, isExcluded, NETWORK_FILE_SYSTEMS } from "./file-list.js";
import { ownLinesOf, ownLineText, ownLineAdvice } from "./own-lines.js";
import { ownValuesOf, MAX_SEARCHED_BYTES } from "./own-values.js";
import { isWithin } from "./sync-rule.js";
import { Scanner } from "./scanner.js";

const ASK_MS = 20_000;
/** A directory with more entries is not replaced by them, because `paths` is a short list. */
const MAX_SPLIT = 24;
/** It reads a file again only after a change. */
const scanner = oncePerProcess((machine) => new Scanner(machine));

/** What makes a machine itself: its name, accounts, disks, network, keys, the certificate that Debian makes for it, and the authorities that it trusts. */
const OF_THE_MACHINE = [
  /^\/etc\/(?:hostname|hosts|mailname|machine-id|machine-info|os-release|localtime|timezone|environment|locale\.conf|default\/locale)$/,
  /^\/etc\/(?:passwd|shadow|group|gshadow|subuid|subgid|sudoers|nsswitch|fstab|crypttab|mtab|resolv|krb5\.keytab)(?:$|[-.])/,
  /^\/etc\/(?:ha\.d|network|netplan|NetworkManager|systemd\/network|sysconfig\/network[\w-]*|iscsi|lvm|udev|security|pam\.d|selinux)(?:$|\/)/,
  /^\/var\/lib\/systole\/|\/dhclient[-.]|\/ssh_host_|_host_key$|\/ssl-cert-snakeoil\.|\/ca-(?:certificates|bundle|trust)\b/,
];
const isOfTheMachine = (path: string): boolean => OF_THE_MACHINE.some((pattern) => pattern.test(path));
/** Directories in which many programs have files. */
const SHARED =
  /^(?:\/usr\/local)?\/etc(?:\/(?:default|sysconfig|opt|xdg|alternatives|apt|dbus-1|init\.d|cron[\w.]*|systemd(?:\/system)?|(?:ssl|pki|pki\/tls)(?:\/certs|\/private)?))?$/;
/** Words in the settings of servers that replicate each other. */
const REPLICATION =
  /replica|repl(?:set|\b)|slave|secondary|(?:server|node|broker)[-_.]?id\b|log[-_]bin|galera|wsrep|sentinel|cluster|failover|high-availability|allow-transfer|also-notify/i;

export type AgentOf = (name: string) => ResourceAgent | undefined;

export interface Needs {
  readonly resource: string;
  /** Sorted. None lies below another. */
  readonly paths: readonly string[];
  /** Configuration that cannot be copied. */
  readonly left: readonly string[];
  /** See `ServiceNeeds`. */
  readonly withheld: readonly string[];
  /** Data that does not follow the group. */
  readonly data: readonly string[];
  /** The same without programs and pages. */
  readonly ownData: readonly string[];
  /** Its agent cannot test its files. */
  readonly hasNoTest?: boolean;
  /** It runs on every node and may replicate its data, so its files differ on purpose. */
  readonly isIndividual?: boolean;
}

/** Of the resources whose agents know their files. Throws if an agent does. Paths that are `listed` may be left out, which saves their scan. */
export async function needsOf(
  machine: Machine,
  model: ClusterModel,
  agentOf: AgentOf,
  group?: string,
  listed: readonly string[] = [],
): Promise<readonly Needs[]> {
  const found: Needs[] = [];
  for (const { key, resources } of model.groups.filter(
    (one) => group === undefined || writtenGroup(model, one.key) === group,
  ))
    for (const { name: resource, agent } of resources) {
      const [spec, signal] = [specOf(model, resource), timeLimit(machine.clock, ASK_MS)];
      const needs = spec && (await ask(agentOf(agent), agent, spec, signal));
      if (spec === undefined || needs === undefined) continue;
      // Its configuration is among the data, which it copies itself.
      if (agentOf(agent)?.supports.replication === true && needs.configuration.length === 0) continue;

      const withheld = (needs.withheld ?? []).filter((path) => !isOfTheMachine(path) && !SHARED.test(path));
      const files = await copyable(
        machine,
        needs.configuration.filter((path) => !listed.includes(path) || spec.clone !== undefined),
        signal,
      );
      const isIndividual =
        writtenGroup(model, key) !== key &&
        needs.data.length > 0 &&
        (await mayReplicate(machine, files.paths, signal));
      // Each copy of a clone has its own data. But the clients of `everywhere` go from one to another.
      const moves = spec.clone === undefined || (writtenGroup(model, key) !== key && !isIndividual);
      const data = moves
        ? await stayingBehind(machine.files, needs.data, model, writtenGroup(model, key))
        : [];
      const own = needs.data.filter((path) => !needs.installed?.includes(path));
      const ownData = data.filter((path) => own.some((one) => isWithin(one, path)));
      const hasNoTest = agentOf(agent)?.loadedAtMs !== undefined;
      found.push({ resource, isIndividual, ...files, withheld, data, ownData, hasNoTest });
    }
  return found;
}

async function mayReplicate(
  machine: Machine,
  paths: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  for (const { path, kind } of await scanner(machine).scan({ paths, exclude: [] }, signal)) {
    const text = kind === "file" ? await regularText(machine.files, path, MAX_SEARCHED_BYTES) : undefined;
    const outsideXmlComments = (text ?? "")
      .split("<!--")
      .map((part, at) => (at === 0 ? part : part.slice(part.indexOf("-->") + 1)));
    if (
      outsideXmlComments
        .join("\n")
        .split("\n")
        .some((line) => REPLICATION.test(line.split("#", 1)[0] ?? ""))
    )
      return true;
  }
  return false;
}

/** The same for a command, which has no running agents. */
export async function needsOnMachine(machine: Machine, model: ClusterModel): Promise<readonly Needs[]> {
  const names = new Set(model.groups.flatMap(({ resources }) => resources.map(({ agent }) => agent)));
  const agents = await (
    await import("../plugins/standalone-providers.js")
  ).agentsOf(machine, model, [...names]);
  return needsOf(machine, model, (name) => agents.get(name));
}

async function ask(
  agent: ResourceAgent | undefined,
  name: string,
  spec: ResourceSpec,
  signal: AbortSignal,
): Promise<ServiceNeeds | undefined> {
  if (agent?.needs !== undefined) return agent.needs(spec, signal);
  const files = (await agent?.files?.(spec, signal))?.filter((path) => path.startsWith("/etc/"));
  const configuration = files?.map((path) => (isWithin(path, `/etc/${name}`) ? `/etc/${name}` : path));
  return configuration && { configuration, data: [] };
}

export function outermost(paths: readonly string[]): readonly string[] {
  const all = [...new Set(paths)].toSorted();
  return all.filter((path) => !all.some((other) => other !== path && isWithin(path, other)));
}

/** Leaves out what does not exist. A directory that has something which cannot be copied is replaced by its other entries. */
export async function copyable(
  machine: Machine,
  wanted: readonly string[],
  signal: AbortSignal,
): Promise<Pick<Needs, "paths" | "left">> {
  const [paths, left]: [string[], string[]] = [[], []];
  // The certificates of certbot are links, and the node that serves must be able to renew them.
  const widened = wanted.map((path) =>
    isWithin(path, "/etc/letsencrypt") ? "/etc/letsencrypt" : resolve(path),
  );
  const queue = new Set(outermost(widened.filter((path) => !SHARED.test(path))));
  for (const path of queue) {
    signal.throwIfAborted();
    if ((await machine.files.info(path).catch(() => undefined)) === undefined) continue;
    const real = await trustedPath(machine, path).catch(() => void left.push(path));
    if (real === undefined) continue;
    const roots = outermost([path, real]);
    // A link to a file of a package leads to the same on every node.
    if (real !== path && /^\/(?:usr\/(?!local)|lib|run|dev|proc)/.test(real)) continue;
    if (roots.some((one) => isOfTheMachine(one) || SHARED.test(one))) {
      left.push(path);
      continue;
    }
    const files = await scanner(machine)
      .scan({ paths: roots, exclude: [] }, signal)
      .catch(() => undefined);
    if (files?.every((one) => one.kind !== "skipped" && !isOfTheMachine(one.path)) === true)
      paths.push(...roots);
    else {
      const names = await machine.files.list(path).catch(() => []);
      if (names.length === 0 || names.length > MAX_SPLIT) left.push(path);
      else for (const name of names) queue.add(join(path, name));
    }
  }
  return { paths: outermost(paths), left: outermost(left) };
}

/** Leaves out what is on a disk of the cluster or of the network, and what `sync` copies or leaves to each node. */
export async function stayingBehind(
  files: Files,
  data: readonly string[],
  model: ClusterModel,
  group: string,
): Promise<readonly string[]> {
  const disks = model.groups.flatMap(({ resources }) =>
    resources.flatMap(({ name, agent }) => {
      const { args = [], parameters = {} } = specOf(model, name) ?? {};
      const type = typeOf(agent, args);
      if (!DISK.test(type)) return [];
      return type.endsWith(".mount") ? mountPointOf(type) : [...args, ...Object.values(parameters)];
    }),
  );
  const { paths = [], exclude = [] } = model.sync?.find((one) => one.group === group) ?? {};
  const settled = [...disks, ...paths, ...exclude].flatMap((one) =>
    one.startsWith("/") ? resolve(one) : [],
  );
  const staying: string[] = [];
  for (const path of data) {
    const real = await files.realPath(path).catch(() => path);
    const { type = 0 } = (await files.space(path).catch(() => undefined)) ?? {};
    // A directory above a settled one, as /var/www is above /var/www/html, is usually only its frame.
    // In /var/lib, copied certificates say nothing about the data beside them.
    const isFrameOf = (one: string): boolean =>
      isWithin(one, path) && !(paths.includes(one) && path.startsWith("/var/lib/"));
    const isSettled = settled.some((one) => isWithin(path, one) || isWithin(real, one) || isFrameOf(one));
    if (!isSettled && !NETWORK_FILE_SYSTEMS.includes(type)) staying.push(path);
  }
  return outermost(staying);
}

function mountPointOf(unit: string): string {
  return `/${unit
    .replace(/\.mount$/, "")
    .replaceAll("-", "/")
    .replaceAll("\\x2d", "-")}`;
}

/** For `init` and `add`. `copied`: the paths that are written under `sync`. */
export function needsSentences(all: readonly Needs[], copied: readonly string[]): readonly string[] {
  const isCopied = (path: string): boolean => copied.some((one) => isWithin(path, one));
  const ofFiles = all.flatMap(({ resource, paths, left, withheld, isIndividual }) => {
    if (isIndividual === true)
      return `${resource} may replicate its data, so each node keeps its own configuration; to copy some, list it under \`sync\`. The virtual IP goes to any instance that answers, also a read-only one (docs/reference/resources.md#services-on-every-node).`;
    const own = paths.filter(isCopied).join(", ");
    const undecided = withheld.filter((path) => !isCopied(path)).join(", ");
    return [
      paths.every((path) => path.startsWith("/etc/systemd/")) &&
        `No configuration of ${resource} was found${paths.length > 0 ? " besides its unit" : ""}. If it has one, list it under \`sync\` (docs/guides/sync-files.md).`,
      own !== "" && `All nodes get these files of ${resource}, and each later change: ${own}.`,
      left.length > 0 &&
        `Not copied, because they belong to one machine, are too large, hold data or lie behind the link of another account: ${left.join(", ")}.`,
      left.some(isHostKey) &&
        "After a move, clients refuse the other host key. To give all nodes the same, list these keys under `sync`.",
      undecided !== "" &&
        `Not copied, because only a file that another account can change names them: ${undecided}. If ${resource} needs them, list them under \`sync\`.`,
    ].filter((sentence) => sentence !== false);
  });
  const untested = all.flatMap((one) =>
    one.hasNoTest && one.paths.length > 0 && !one.isIndividual ? one.resource : [],
  );
  const ofTests =
    untested.length === 0
      ? []
      : [
          `Nothing tests the files of ${untested.join(", ")}, so an error in them would reach all nodes. Add a \`test\` under \`sync\` (docs/guides/sync-files.md#test-changes-before-they-are-copied).`,
        ];
  const behind = dataFindings(all);
  const remedy = behind.slice(0, 1).map(({ matters, advice }) => `${matters} ${advice}`);
  return [...ofFiles, ...ofTests, ...behind.map(({ text }) => text), ...remedy];
}

/** For `init` and `add`: the files below `paths` that certainly need `per-node`, and what to tell the operator of those and of doubtful ones. */
export async function ownFilesIn(
  machine: Machine,
  model: ClusterModel,
  group: string,
  paths: readonly string[],
): Promise<Record<"perNode" | "sentences" | "doubts", string[]>> {
  const scope = { paths, exclude: [], own: ownValuesOf(model) };
  const found = { perNode: [] as string[], sentences: [] as string[], doubts: [] as string[] };
  if (model.placement?.groups.some(({ name, promotable }) => name === group && promotable)) return found;
  for (const entry of await scanner(machine).scan(scope, timeLimit(machine.clock, ASK_MS))) {
    const lines = await ownLinesOf(machine, entry, scope);
    const line = lines.find(({ isCertain }) => !isCertain) ?? lines[0];
    if (line === undefined) continue;
    const text = ownLineText(entry.path, line, model.self);
    if (line.isCertain) {
      found.perNode.push(entry.path);
      found.sentences.push(`${text}; each node gets its own there`);
    } else
      found.doubts.push(
        `${text}, so that file is not copied yet; ${ownLineAdvice(entry.path, group, model.self)}`,
      );
  }
  return found;
}

const isHostKey = (path: string): boolean => /\/ssh_host_\w+$|_host_key$/.test(path);

/** For `doctor`: what a service may need, until `sync` copies or excludes it. */
export function fileFindings(all: readonly Needs[], model: ClusterModel): readonly Found[] {
  return all.flatMap(({ resource, paths, left, withheld, isIndividual }) => {
    const rule = model.sync?.find(({ group }) => group === groupOfMember(model, resource));
    if (paths.length === 0 && rule === undefined)
      return newFinding("files-not-found", [resource], { resource });
    const open = [...withheld, ...left.filter(isHostKey)].filter(
      (path) => !rule || !(rule.paths.some((one) => isWithin(path, one)) || isExcluded(path, rule)),
    );
    return open.length === 0 || isIndividual
      ? []
      : newFinding("files-left-out", [resource], { resource, paths: open.join(", ") });
  });
}

export function dataFindings(all: readonly Needs[]): readonly Found[] {
  return all.flatMap(({ resource, data }) =>
    data.length === 0
      ? []
      : newFinding("data-stays-behind", [resource], { resource, paths: data.join(", ") }),
  );
}
