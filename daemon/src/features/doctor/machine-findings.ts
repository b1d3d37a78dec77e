// Findings about this machine that need no daemon: resources that cannot run here, little disk space, and a clock that is not synchronised.
import { dirname } from "node:path";
import { type ClusterModel, specOf } from "@systole/core";
import type { Files } from "@systole/core/files";
import type { Machine } from "../../kit/machine.js";
import { timeLimit } from "../../kit/time.js";
import { hasErrors } from "../../node/config/problem.js";
import type { LoadedConfig } from "../../node/config/read-config.js";
import { resourceRisks } from "../../node/config/resource-risks.js";
import { journalDirectory } from "../../node/journal/read-journal.js";
import { agentsOf } from "../../node/plugins/standalone-providers.js";
import type { ManagedResource } from "../../node/plugins/standalone-setup.js";
import { agentRefusals, refusals } from "../../node/plugins/plugin-problems.js";
import { newFinding } from "../../node/problems/problems.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import type { Finding } from "./daemon-findings.js";
import { dataFindings, fileFindings, needsOnMachine } from "../../node/service-files/service-needs.js";
import { runsWithOlderFiles } from "../../node/service-files/losses.js";

const ASK_MS = 10_000;

/** Errors in the files, resources that their agents could not start here, and services that have not loaded their files. */
export async function resourceFindings(
  machine: Machine,
  loaded: LoadedConfig,
  haDir: string,
  status: StatusDocument,
): Promise<readonly Finding[]> {
  const { model, problems } = loaded;
  if (model === undefined || hasErrors(problems) || hasErrors(await refusals(machine, loaded, haDir)))
    return [newFinding("configuration-errors", [], {})];
  const unfit: readonly Finding[] = (await agentRefusals(machine, model, "all"))
    .filter(({ resource }) => isReady(resource, model, status))
    .map(({ resource, reason }) => newFinding("resource-unfit", [resource], { resource, reason }));
  const outdated = await runningWhere(machine, model, status, ({ agent, spec }) =>
    agent.isOutdated?.(spec, timeLimit(machine.clock, ASK_MS)),
  );
  return [...unfit, ...outdated.map((resource) => newFinding("files-not-loaded", [resource], { resource }))];
}

/** The names of the resources that run here, and for which `holds`. */
async function runningWhere(
  machine: Machine,
  model: ClusterModel,
  status: StatusDocument,
  holds: (one: ManagedResource) => Promise<boolean> | undefined,
): Promise<string[]> {
  const running = new Set(
    status.groups.flatMap(({ key, owner, state }) =>
      owner === status.node && state === "started" ? key : [],
    ),
  );
  const members = model.groups.flatMap(({ key, resources }) =>
    running.has(key) ? resources.map((one) => ({ ...one, group: key })) : [],
  );
  const agents = await agentsOf(machine, model, [...new Set(members.map(({ agent }) => agent))]);
  const names = members.map(async ({ group, name, agent: kind }) => {
    const [agent, spec] = [agents.get(kind), specOf(model, name)];
    return agent && spec && (await holds({ group, agent, spec })) ? [name] : [];
  });
  return (await Promise.all(names)).flat();
}

/** The services whose copied files neither a start nor a test has tried. */
export async function untriedServices(
  machine: Machine,
  { model }: LoadedConfig,
  status: StatusDocument,
): Promise<string[]> {
  if (model?.sync === undefined) return [];
  const untested = new Set(model.sync.flatMap(({ group, test }) => (test?.length ? [] : group)));
  return runningWhere(machine, model, status, (one) =>
    untested.has(one.group) && one.agent.loadedAtMs ? runsWithOlderFiles(machine, one) : undefined,
  );
}

/** A fence device does not help a service whose data stays behind. `asksAgents`: they need root. */
export async function riskFindings(
  machine: Machine,
  { model }: LoadedConfig,
  asksAgents: boolean,
): Promise<readonly Finding[]> {
  if (model === undefined) return [];
  // An agent that cannot be loaded has a finding already.
  const needs = asksAgents ? await needsOnMachine(machine, model).catch(() => []) : [];
  const behind = dataFindings(needs);

  const resources = behind.flatMap(({ about }) => about);
  return [
    ...behind,
    ...fileFindings(needs, model),
    ...resourceRisks(model).filter(({ about }) => !about.some((one) => resources.includes(one))),
  ];
}

/** False: what an agent misses may come from an earlier resource, such as a file system, that does not run here now. */
function isReady(
  resource: string,
  { groups }: ClusterModel,
  { node, groups: states }: StatusDocument,
): boolean {
  const group = groups.find(({ resources }) => resources.some(({ name }) => name === resource));
  if (group === undefined) return true;
  const position = group.resources.findIndex(({ name }) => name === resource);
  const runsHere = states.some(
    ({ key, copyOf = key, owner }) => owner === node && (key === group.key || copyOf === group.key),
  );
  return runsHere || group.resources.slice(0, position).every(({ agent }) => agent === "ipaddr");
}

/** A disk is reported when its free space is below both this size and this share. */
const ENOUGH = { bytes: 256 * 1024 * 1024, share: 0.05 } as const;

interface Space {
  /** Different for each file system. */
  readonly device: number;
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** Undefined: there is no such directory. */
export async function spaceOf(files: Files, directory: string): Promise<Space | undefined> {
  try {
    const [{ dev: device }, { bavail, blocks, bsize }] = await Promise.all([
      files.info(directory),
      files.space(directory),
    ]);
    return { device, freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    return undefined;
  }
}

/** Disks for the state, the journal and the log of this node that are nearly full. The status reports those that are full. */
export async function spaceFindings(
  files: Files,
  stateDirectory: string,
  { logging }: Pick<LoadedConfig, "logging">,
): Promise<readonly Finding[]> {
  const logs = [logging.logFile, logging.debugFile].filter((path) => path !== undefined);
  const places = [
    { holds: "state", path: stateDirectory },
    { holds: "event log", path: journalDirectory(stateDirectory) },
    ...logs.map((path) => ({ holds: "log", path: dirname(path) })),
  ];
  const disks = new Map<number, Space & { readonly holds: Set<string>; readonly path: string }>();
  for (const { holds, path } of places) {
    const space = await spaceOf(files, path);
    if (space === undefined) continue;
    const disk = disks.get(space.device) ?? { ...space, path, holds: new Set<string>() };
    disk.holds.add(holds);
    disks.set(space.device, disk);
  }
  const isShort = ({ freeBytes, totalBytes }: Space): boolean =>
    freeBytes > 0 && freeBytes < Math.min(ENOUGH.bytes, totalBytes * ENOUGH.share);
  return [...disks.values()].filter(isShort).map(({ path, holds, freeBytes }) => {
    const mebibytes = Math.round(freeBytes / 1024 ** 2);
    return newFinding("disk-nearly-full", [path], { path, holds: [...holds].join(" and the "), mebibytes });
  });
}

export function clockFindings(isSynchronised: boolean | undefined): readonly Finding[] {
  return isSynchronised === false ? [newFinding("clock-unsynchronised", [], {})] : [];
}
