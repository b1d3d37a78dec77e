// Turns an operator's request into the order of a drill, and refuses faults that could damage data or switch a machine off by surprise.
import { isIPv6 } from "node:net";
import type { ClusterModel } from "@systole/core";
import type { GroupMember, GroupSpec } from "@systole/core/ports";
import * as v from "valibot";
import { SERVICE_AGENTS } from "../../node/config/resolve-resource.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { Fault, refusal, type DrillOrder } from "./job.js";
import { nodesIn, ownersIn, requireNone, type Obstacle } from "./machine.js";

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

type Target = Pick<DrillOrder, "fault" | "owner"> & { readonly service: GroupMember | undefined };

/** Throws the reason why there can be no such drill. */
export function planDrill(request: DrillRequest, model: ClusterModel, status: StatusDocument): DrillOrder {
  const { fault, maxGapMs } = request;
  const group = groupOf(request.name, model);
  const owner = ownersIn(status)[group.key];
  if (owner === undefined)
    throw refusal(
      `a drill needs a group that runs on exactly one node, and ${group.key} does not; see \`systole status\``,
    );
  if (fault === "move" && status.record?.wishes.some((wish) => wish.group === group.key) === true)
    throw refusal(
      `the drill would end an operator's move or ban of ${group.key}; run \`systole clear ${group.key}\` first`,
    );
  const service = fault === "stop-service" ? serviceOf(group, request.name) : undefined;
  const target = { fault, owner, service };
  requireNone(dangersOf(target, model, status), request.ignore);
  return {
    kind: "drill",
    fault,
    group: group.key,
    owner,
    observer: observerOf(request, owner, group.home, status),
    urls: request.url === undefined ? urlsOf(group, model) : [request.url],
    faultMs: request.faultMs ?? durationMs(target, model),
    resource: service?.name,
    maxGapMs,
  };
}

function groupOf(name: string | undefined, { groups }: ClusterModel): GroupSpec {
  const found =
    groups.find(({ key }) => key === name || (name === undefined && groups.length === 1)) ??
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
  if (service === undefined) throw refusal(`${key} has only addresses, so there is no service to stop`);
  const { monitorEveryMs, onFail } = service.rules ?? {};
  if (monitorEveryMs === 0)
    throw refusal(`${service.name} is not monitored, so the cluster would not start it again`);
  if (onFail === "ignore" || onFail === "stop")
    throw refusal(`${service.name} has \`on-fail: ${onFail}\`, so the cluster would not start it again`);
  return service;
}

function hasFencing({ providers }: ClusterModel): boolean {
  return (providers.fenceDevices ?? []).length > 0;
}

function dangersOf(target: Target, model: ClusterModel, { groups }: StatusDocument): readonly Obstacle[] {
  const { fault, owner, service } = target;
  const silences = fault === "kill-daemon" || fault === "cut-link";
  if (hasFencing(model) && (silences || service?.rules?.onFail === "fence"))
    return [{ name: "node-fenced", text: `${owner} will be fenced: its machine is reset or switched off` }];
  if (!silences) return [];
  const dangers: Obstacle[] = [];
  if (fault === "kill-daemon" && model.watchdog !== undefined)
    dangers.push({ name: "node-fenced", text: `the watchdog of ${owner} will reset its machine` });
  // A node that is cut off may also start the groups of its peers.
  const stateful = groups
    .filter(({ copyOf, role }) => copyOf === undefined || role === "promoted")
    .filter((group) => fault === "cut-link" || group.owner === owner)
    .flatMap(({ resources }) => resources.filter(({ agent }) => !STATELESS.has(agent)))
    .map(({ name }) => name);
  if (stateful.length > 0)
    dangers.push({
      name: "runs-twice",
      text: `without fencing, ${stateful.join(", ")} may run on two nodes at once, which damages shared data`,
    });
  return dangers;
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
    `the client must run on another node than ${owner}, which gets the fault; the other nodes are: ${others.join(", ") || "none"}`,
  );
}

function urlsOf({ key, resources }: GroupSpec, model: ClusterModel): readonly string[] {
  const member = resources.find(({ agent }) => agent === "ipaddr");
  const spec = model.resources.find(({ name }) => name === member?.name);
  const address = (spec?.args[0] ?? spec?.parameters["ip"])?.split("/")[0];
  if (address === undefined) throw refusal(`${key} has no address; say with --url how users reach it`);
  return ["http", "https"].map((scheme) => `${scheme}://${isIPv6(address) ? `[${address}]` : address}/`);
}

function durationMs({ fault, service }: Target, model: ClusterModel): number {
  if (fault === "move") return TIMES_MS.move;
  if (service !== undefined) return (service.rules?.monitorEveryMs ?? 0) + TIMES_MS.recovery;
  return model.timings.deadMs + (hasFencing(model) ? TIMES_MS.fencing : TIMES_MS.takeover);
}
