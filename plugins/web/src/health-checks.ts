// Answers load balancers and supervisors: 200 for yes, 503 for no, with a reason as JSON.
import { isProblem, summaryOf } from "@systole/daemon/internal/host";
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

/** `/health`: the first line of the status. As since 1.2, only an outage is a no, and a group that is moving is none yet. */
export function condition({ status }: Seen): HealthAnswer {
  const { state, text: reason } = status.summary ?? summaryOf(status);
  const alerts = status.alerts.map(({ level, name, text }) => ({ level, name, text }));
  // A daemon of 1.2 calls a stopped group in maintenance no outage.
  const isDown = alerts.some((one) =>
    one.level === "outage" ? !isProblem(one, "group-moving") : isProblem(one, "group-left-alone"),
  );
  return (isDown ? no : yes)(reason, { state, alerts });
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
