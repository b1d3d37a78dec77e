// Turns an operator's request into the order of a drill, and refuses faults that could damage data or switch a machine off by surprise.
import { isIPv6 } from "node:net";
import { advised } from "@systole/core/command-lines";
import type { ClusterModel } from "@systole/core";
import { durationText } from "@systole/core/durations";
import type { GroupMember, GroupSpec } from "@systole/core/ports";
import * as v from "valibot";
import {
  type DrillOrder,
  Fault,
  majoritySettings,
  newAlert,
  nodesIn,
  type Obstacle,
  ownersIn,
  placedIn,
  refusal,
  replicationBehind,
  replicationOf,
  requireNone,
  SERVICE_AGENTS,
} from "@systole/daemon/internal/host";
import type { StatusDocument } from "@systole/daemon/internal";

export const DrillRequest = v.object({
  fault: Fault,
  /** A group, or one of its resources. */
  name: v.optional(v.string()),
  url: v.optional(v.string()),
  from: v.optional(v.string()),
  faultMs: v.optional(v.number()),
  maxGapMs: v.optional(v.number()),
  ignore: v.pipe(v.array(v.string()), v.readonly()),
});
export type DrillRequest = v.InferOutput<typeof DrillRequest>;

/** Parts of the default duration of a fault. */
const TIMES_MS = { move: 3000, takeover: 10_000, fencing: 60_000, recovery: 60_000 } as const;
/** Agents whose resources may run on two nodes at once, while users reach only one. */
const STATELESS: ReadonlySet<string> = new Set(["ipaddr", ...SERVICE_AGENTS]);

/** The device of the plugin fence-sbd, which works through the node's watchdog. */
const SHARED_DISK = "sbd";

interface Target extends Pick<DrillOrder, "fault" | "owner"> {
  readonly service: GroupMember | undefined;
  /** The owner's, if the fault silences it and a fence ends in the watchdog. */
  readonly watchdog: StatusDocument["nodes"][number]["watchdog"];
}

/** Throws the reason why there can be no such drill. `ports`: where the services of the group listen, such as `80/tcp`, as far as that is known. */
export function planDrill(
  request: DrillRequest,
  model: ClusterModel,
  status: StatusDocument,
  ports: readonly string[] = [],
): DrillOrder {
  const { fault, maxGapMs } = request;
  const group = groupOf(request.name, model, status);
  const owner = ownersIn(status)[group.key];
  if (owner === undefined)
    throw refusal(
      `a drill needs a group that runs on exactly one node, and ${group.key} does not; see \`systole status\``,
    );
  const placed = fault === "move" ? placedIn(status, group.key) : undefined;
  if (placed !== undefined)
    throw refusal(
      `the drill would end an operator's move or ban of ${placed}; run ${advised`systole clear ${placed}`} first`,
    );
  const replicated = replicationBehind(group.key, status)?.resource;
  const server = model.groups.flatMap(({ resources }) => resources).filter(({ name }) => name === replicated);
  const service =
    fault === "stop-service"
      ? serviceOf({ ...group, resources: [...server, ...group.resources] }, request.name)
      : undefined;
  const watchdog = silences(fault) ? status.nodes.find(({ name }) => name === owner)?.watchdog : undefined;
  const target = { fault, owner, service, watchdog };
  const faultMs = request.faultMs ?? durationMs(target, model);
  checkWatchdog(target, faultMs, model);
  requireNone([...dangersOf(target, model, status), ...unsafeFailovers(target, status)], request.ignore);
  return {
    kind: "drill",
    fault,
    group: group.key,
    owner,
    observer: observerOf(request, owner, group.home, status),
    urls: request.url === undefined ? urlsOf(group, model, ports) : [request.url],
    faultMs,
    resource: service?.name,
    maxGapMs,
    watchdog: watchdog && {
      forecast: forecastOf(target, model),
      resetMs: resetMsOf(target),
      isAlone: !hasSwitch(model),
    },
  };
}

/** Clients reach a replicated resource through the group that runs with its primary. */
function groupOf(name: string | undefined, { groups }: ClusterModel, status: StatusDocument): GroupSpec {
  const [only, second] = groups.filter(({ key }) => replicationOf(key, status) === undefined);
  const meant =
    name === undefined
      ? second === undefined
        ? only?.key
        : undefined
      : (replicationOf(name, status)?.boundGroups[0] ?? name);
  const found =
    groups.find(({ key }) => key === meant) ??
    groups.find(({ resources }) => resources.some((one) => one.name === name));
  if (found !== undefined) return found;
  const known = groups.map(({ key }) => key).join(", ") || "none";
  throw refusal(
    `${name === undefined ? "name a group" : `there is no group or resource ${name}`}; the groups are ${known}`,
  );
}

function serviceOf({ key, resources }: GroupSpec, name: string | undefined): GroupMember {
  const services = resources.filter(({ agent }) => agent !== "ipaddr");
  const service = services.find((one) => one.name === name) ?? services.at(-1);
  if (service === undefined) throw refusal(`${key} has only virtual IPs, so there is no service to stop`);
  const { monitorEveryMs, onFail } = service.rules ?? {};
  if (monitorEveryMs === 0)
    throw refusal(`${service.name} is not monitored, so the cluster would not start it again`);
  if (onFail === "ignore" || onFail === "stop")
    throw refusal(`${service.name} has \`on-fail: ${onFail}\`, so the cluster would not start it again`);
  return service;
}

function silences(fault: DrillOrder["fault"]): boolean {
  return fault !== "move" && fault !== "stop-service";
}

function devicesOf({ providers }: ClusterModel): readonly string[] {
  return providers.fenceDevices ?? [];
}

function checkWatchdog({ fault, owner, watchdog }: Target, faultMs: number, { timings }: ClusterModel): void {
  if (fault === "freeze-daemon" && watchdog?.state !== "armed")
    throw refusal(
      watchdog === undefined
        ? "--freeze-daemon tests fencing by watchdog or shared disk, and this cluster has neither (docs/guides/fencing.md); use --kill-daemon"
        : `--freeze-daemon tests the watchdog of ${owner}, which is not armed; \`systole status\` says why`,
    );
  if (watchdog !== undefined && faultMs < timings.deadMs + watchdog.waitMs)
    throw refusal(
      `the other nodes wait ${durationText(timings.deadMs + watchdog.waitMs)} for the watchdog of ${owner}; give the fault more time with --for`,
    );
}

/** The peers count on a reset within twice the timeout, because Linux feeds the device once more when a daemon dies. */
function resetMsOf({ fault, watchdog }: Target): number | undefined {
  return fault === "cut-link" || watchdog?.timeoutMs === undefined ? undefined : 2 * watchdog.timeoutMs;
}

function hasSwitch(model: ClusterModel): boolean {
  return devicesOf(model).some((name) => name !== SHARED_DISK);
}

/** What becomes of the owner's machine in a cluster with fencing. */
function forecastOf({ fault, owner, watchdog }: Target, model: ClusterModel): string {
  const fenced = `${owner} will be fenced, so its machine is reset or powered off`;
  if (watchdog === undefined || hasSwitch(model)) return fenced;
  if (watchdog.timeoutMs === undefined)
    return `${owner} will count as fenced but not be reset, because its watchdog is not armed, so its groups may run on two nodes`;
  const timeout = durationText(watchdog.timeoutMs);
  if (fault !== "cut-link") return `the watchdog of ${owner} will reset its machine after about ${timeout}`;
  return devicesOf(model).length > 0
    ? fenced
    : `${owner} will stop its groups and stay up, but is reset if the stop takes longer than ${timeout}`;
}

function dangersOfFence(target: Target, model: ClusterModel): readonly Obstacle[] {
  const { fault, owner, watchdog } = target;
  const fenced = { name: "node-fenced", text: forecastOf(target, model) };
  // Unlike a power switch, a disk may still be in reach after the cut.
  const fencesBack = watchdog !== undefined && model.isolation !== "release" && model.isolation !== "freeze";
  if (fault !== "cut-link" || !fencesBack || !devicesOf(model).includes(SHARED_DISK)) return [fenced];
  const text = `if ${owner} still reaches the shared disk, it may reset the other nodes first, and no node serves until the network partition ends`;
  return [fenced, { name: "peers-fenced", text }];
}

/** Whether a node that is cut off has no quorum. An arbiter or witness may still vote for it. */
function isMinority({ nodes, arbiter, providers, plugins, isolation }: ClusterModel): boolean {
  if (providers.quorums?.join() !== "majority" || isolation === "hold") return false;
  const { weights, lastManStanding } = majoritySettings(plugins);
  return nodes.length > (arbiter === undefined ? 2 : 3) && weights === undefined && lastManStanding !== true;
}

function dangersOf(target: Target, model: ClusterModel, status: StatusDocument): readonly Obstacle[] {
  const { fault, owner, service } = target;
  const hasFencing = devicesOf(model).length > 0 || model.fencing?.byWatchdog === true;
  if (hasFencing && (silences(fault) || service?.rules?.onFail === "fence"))
    return dangersOfFence(target, model);
  if (!silences(fault)) return [];
  const dangers: Obstacle[] = [];
  if (fault === "kill-daemon" && model.watchdog !== undefined)
    dangers.push({ name: "node-fenced", text: `the watchdog of ${owner} will reset its machine` });
  const mayRunTwice = new Set(
    model.groups.flatMap(({ resources }) => resources.flatMap((one) => (one.canHandOver ? one.name : []))),
  );
  // A node that is cut off may also start the groups of its peers, unless it needs their votes.
  const takesOver = fault === "cut-link" && !isMinority(model);
  const stateful = status.groups
    .filter(({ copyOf, role }) => copyOf === undefined || role === "promoted")
    .filter((group) => takesOver || group.owner === owner)
    .flatMap(({ resources }) =>
      resources.filter(({ agent, name }) => !STATELESS.has(agent) && !mayRunTwice.has(name)),
    )
    .flatMap(({ name }) => (replicationOf(name, status) === undefined ? name : []));
  if (stateful.length > 0)
    dangers.push({
      name: "runs-twice",
      text: `without fencing, ${stateful.join(", ")} may run on two nodes at once, which damages shared data`,
    });
  return dangers;
}

function unsafeFailovers(
  { fault, owner }: Target,
  { replication = [] }: StatusDocument,
): readonly Obstacle[] {
  return replication
    .filter(({ primary, isFailoverSafe }) => silences(fault) && primary === owner && !isFailoverSafe)
    .map(({ group, why = "" }) => newAlert("failover-unsafe", [group], { group, primary: owner, why }));
}

/** The node that is least likely to take over, because only there the client's requests cross the network all the time. */
function observerOf({ from }: DrillRequest, owner: string, home: string, status: StatusDocument): string {
  const others = nodesIn(status)
    .filter((node) => node !== owner)
    .toSorted();
  const observer =
    from?.toLowerCase() ??
    others.find((node) => status.record?.modes[node] === "standby") ??
    others.findLast((node) => node !== home) ??
    home;
  if (others.includes(observer)) return observer;
  throw refusal(
    `the client must run on another node than ${owner}, which gets the fault; the other nodes are ${others.join(", ") || "none"}`,
  );
}

function urlsOf(
  { key, resources }: GroupSpec,
  model: ClusterModel,
  ports: readonly string[],
): readonly string[] {
  const member = resources.find(({ agent }) => agent === "ipaddr");
  const spec = model.resources.find(({ name }) => name === member?.name);
  const address = (spec?.args[0] ?? spec?.parameters["ip"])?.split("/")[0];
  if (address === undefined) throw refusal(`${key} has no virtual IP; say with --url how users reach it`);
  const host = isIPv6(address) ? `[${address}]` : address;
  const tcp = ports.flatMap((port) => /^(\d+)\/tcp$/.exec(port)?.[1] ?? []);
  return tcp.length === 0 || tcp.includes("80") || tcp.includes("443")
    ? [`http://${host}/`, `https://${host}/`]
    : tcp.map((port) => `tcp://${host}:${port}`);
}

function durationMs({ fault, service, watchdog }: Target, model: ClusterModel): number {
  if (fault === "move") return TIMES_MS.move;
  if (service !== undefined) return (service.rules?.monitorEveryMs ?? 0) + TIMES_MS.recovery;
  const silentMs = model.timings.deadMs + Math.ceil((watchdog?.waitMs ?? 0) / 1000) * 1000;
  return silentMs + (devicesOf(model).length > 0 ? TIMES_MS.fencing : TIMES_MS.takeover);
}
