// Answers load balancers and supervisors: 200 for yes, 503 for no, with a reason as JSON.
import { isProblem } from "@systole/daemon/internal/host";
import type { Seen } from "./cluster-watch.js";
import { groupNames, servesHere } from "./metrics.js";

export interface HealthAnswer {
  readonly status: 200 | 404 | 503;
  readonly reason: string;
  /** More about it, for people and programs. */
  readonly details?: Readonly<Record<string, unknown>>;
}

const yes = (reason: string, details?: HealthAnswer["details"]): HealthAnswer => ({
  status: 200,
  reason,
  ...(details && { details }),
});
const no = (reason: string, details?: HealthAnswer["details"]): HealthAnswer => ({
  status: 503,
  reason,
  ...(details && { details }),
});

/** `/live`: the daemon works. */
export function liveness({ status, pid, version }: Seen): HealthAnswer {
  return yes(`the daemon of ${status.node} answers`, { pid, version });
}

/** `/ready`: this node may run groups, so others can hand theirs over. */
export function readiness({ status }: Seen): HealthAnswer {
  const { node, nodes, isolation, record, health } = status;
  const state = nodes.find(({ name }) => name === node)?.state ?? "init";
  const mode = record?.modes[node];
  if (state !== "active") return no(`${node} is still starting`);
  if (health?.cutOff === true) return no(`${node} is cut off: its cluster interfaces have no link`);
  if (isolation?.serves === false) return no(`${node} must not run groups: ${isolation.why}`);
  return mode === undefined ? yes(`${node} can run groups`) : no(`${node} is in ${mode}`);
}

/** `/health`: every group is served, on this node or another, or is moving. Problems without an outage are listed, and do not change the answer. */
export function condition({ status }: Seen): HealthAnswer {
  const alerts = status.alerts.map(({ level, name, text }) => ({ level, name, text }));
  const outage = alerts.find((one) => one.level === "outage" || isProblem(one, "group-left-alone"));
  if (outage !== undefined) return no(outage.text, { alerts });
  const move = alerts.find((one) => isProblem(one, "group-moving"));
  if (move !== undefined) return yes(move.text, { alerts });
  const { summary } = status;
  if (summary?.state === "not-monitored" || summary?.state === "unknown")
    return yes(summary.text, { alerts });
  return yes(
    alerts.length === 0 ? "every group is served" : "every group is served, but a problem needs an operator",
    {
      alerts,
    },
  );
}

/** The name in `/group/NAME`; undefined for other paths. Throws URIError if it is not encoded correctly. */
export function groupIn(path: string): string | undefined {
  const [, name] = /^\/group\/(.+)$/.exec(path) ?? [];
  return name && decodeURIComponent(name);
}

/** `/group/NAME`: this node serves the group, so requests should go here. */
export function serving({ status }: Seen, name: string): HealthAnswer {
  const serves = servesHere(status, name);
  if (serves === undefined)
    return { status: 404, reason: `there is no group ${name}`, details: { groups: groupNames(status) } };
  return serves ? yes(`${status.node} serves ${name}`) : no(`${status.node} does not serve ${name}`);
}
