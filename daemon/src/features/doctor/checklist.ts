// The items of docs/guides/production.md that the configuration and the known ports can answer. Each gap may be intended, so it is a warning.
import { type ClusterModel, specOf } from "@systole/core";
import { writtenName } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { sectionOf } from "../../node/config/feature-settings.js";
import { plannedMoves } from "../../node/config/handover.js";
import { DATABASE, DISK, SERVICE_AGENTS } from "../../node/config/known-services.js";
import { lacksThirdVote } from "../../node/config/quorum-sentence.js";
import type { LoadedConfig } from "../../node/config/read-config.js";
import { typeOf } from "../../node/config/resource-risks.js";
import { reachabilityOf } from "../../node/peers/reachability.js";
import { agentsOf } from "../../node/plugins/standalone-providers.js";
import { isProblem, newFinding } from "../../node/problems/problems.js";
import type { Finding } from "./daemon-findings.js";

const ALERTS_EXAMPLE = "`alerts: [{ mail: ops@example.com }]`";
const HTTP_PORTS: readonly number[] = [80, 8000, 8080];
/** Units that have no process to ask. */
const PASSIVE_UNIT = /\.(?:mount|timer|path|target)$/;

interface Service {
  readonly resource: string;
  /** The name of its unit, script or agent. */
  readonly type: string;
  readonly hasHealthCheck: boolean;
}

/** `findings`: this node's findings. No warning repeats or contradicts one. */
export async function checklistWarnings(
  machine: Machine,
  { model }: Pick<LoadedConfig, "model">,
  stateDir: string,
  findings: readonly Finding[],
): Promise<readonly Finding[]> {
  if (model === undefined) return [];
  const services = servicesIn(model);
  const withData = findings.flatMap((one) => (isProblem(one, "data-stays-behind") ? one.about : []));
  const stateless = services.filter(
    ({ resource, type }) => !DATABASE.test(type) && !withData.includes(resource),
  );
  const ports = await reachabilityOf(machine)?.tcpPorts(machine, stateDir);
  const needsWitness = lacksThirdVote(model) && !findings.some((one) => isProblem(one, "failover-manual"));
  return [
    ...(needsWitness ? [newFinding("witness-missing", [], { cluster: model.cluster ?? "NAME" })] : []),
    ...(hasAlerts(model) ? [] : [newFinding("alerts-missing", [], { setting: ALERTS_EXAMPLE })]),
    ...services.flatMap(({ resource, type, hasHealthCheck }) => {
      const setting = hasHealthCheck ? undefined : checkFor(type, ports?.get(resource));
      return setting === undefined
        ? []
        : newFinding("health-check-missing", [resource], { resource, setting });
    }),
    ...(await switchoverWarnings(machine, model, stateless)),
  ];
}

/** A check that fits a service with these TCP ports. Undefined: it has no port that a check could ask. */
function checkFor(type: string, known: readonly number[] = []): string | undefined {
  const ports = known.length === 0 && SERVICE_AGENTS.includes(type) ? [80] : known;
  const http = ports.find((port) => HTTP_PORTS.includes(port));
  if (http !== undefined) return `\`monitor: { http: "http://127.0.0.1${http === 80 ? "" : `:${http}`}/" }\``;
  return ports.length === 0 ? undefined : `\`monitor: { tcp: "127.0.0.1:${ports[0]}" }\``;
}

function hasAlerts(model: ClusterModel): boolean {
  const receivers = sectionOf(model, "alerts", false);
  return (Array.isArray(receivers) && receivers.length > 0) || (model.providers.notifiers ?? []).length > 0;
}

/** The resources whose agents only look for a process. Other agents, such as those of OCF, bring their own checks. */
function servicesIn(model: ClusterModel): readonly Service[] {
  const members = model.groups.flatMap(({ resources }) => resources);
  return members.flatMap(({ name, agent }) => {
    const { args = [], parameters = {} } = specOf(model, name) ?? {};
    const isBuiltIn = SERVICE_AGENTS.includes(agent);
    const type = isBuiltIn ? agent : typeOf(agent, args);
    const isService = isBuiltIn || agent === "systemd" || agent === "lsb";
    if (!isService || name !== writtenName(name) || DISK.test(type) || PASSIVE_UNIT.test(type)) return [];
    const hasOwnCheck = isBuiltIn && ("check" in parameters || args.some((one) => one.startsWith("check=")));
    return { resource: name, type, hasHealthCheck: hasOwnCheck || model.requests?.[name] !== undefined };
  });
}

async function switchoverWarnings(
  machine: Machine,
  model: ClusterModel,
  stateless: readonly Service[],
): Promise<readonly Finding[]> {
  if (model.nodes.length < 2 || stateless.length === 0) return [];
  const names = new Set(model.groups.flatMap(({ resources }) => resources.map(({ agent }) => agent)));
  // An agent that cannot be loaded has a finding already.
  const agents = await agentsOf(machine, model, [...names]).catch(() => undefined);
  if (agents === undefined) return [];
  return plannedMoves(model, (agent) => agents.get(agent)?.supports.handover === true).flatMap(
    ({ group, resource }) =>
      stateless.some((one) => one.resource === resource)
        ? newFinding("switchover-drops-connections", [group], { group, resource })
        : [],
  );
}
