// Adds the replicated resources to the status of a running node, and hides the attributes in which their copies report to each other.
import { type Cluster, type ClusterModel, REPORT_PREFIX } from "@systole/core";
import type { Clock, GroupView, PolicyView } from "@systole/core/ports";
import { isInStep } from "./replication.js";
import type { Copy, Replication } from "./replication-schema.js";
import type { ClusterStatus } from "./status-document.js";

export class ReplicationWatch {
  /** By resource and node: since when the copy has not followed. */
  private sinceMs: ReadonlyMap<string, number> = new Map();

  constructor(
    private readonly replicas: Pick<Cluster["replicas"], "views">,
    private readonly clock: Pick<Clock, "nowMs">,
  ) {}

  addedTo(status: ClusterStatus, model: Pick<ClusterModel, "groups" | "placement">): ClusterStatus {
    const [nowMs, sinceMs] = [this.clock.nowMs(), new Map<string, number>()];
    const replication = this.replicas.views().map((view): Replication => {
      const group = groupOf(view.resource, model);
      const copies = view.copies.map((copy): Copy => {
        if (view.primary === undefined || isInStep(copy) || !isKept(group, copy.node, status.policy))
          return copy;
        const key = `${view.resource} ${copy.node}`;
        const beganMs = this.sinceMs.get(key) ?? nowMs;
        sinceMs.set(key, beganMs);
        return { ...copy, notFollowingMs: Math.round(nowMs - beganMs) };
      });
      return { ...view, group, boundGroups: groupsBoundTo(group, model), copies };
    });
    this.sinceMs = sinceMs;
    if (replication.length === 0) return status;
    const { policy } = status;
    const groups = policy.groups.map((view) => {
      const read = replication.find(({ resource }) => followsStandby(view.key, resource, model));
      return read === undefined ? view : explained(view, read, policy);
    });
    return { ...status, policy: { ...withoutReports(policy), groups }, replication };
  }
}

/** The group has the rule that `--standby-address` writes. */
function followsStandby(
  key: string,
  resource: string,
  { placement }: Pick<ClusterModel, "placement">,
): boolean {
  const rules = placement?.groups.find(({ name }) => name === key)?.rules ?? [];
  return rules.some(
    ({ condition }) => condition?.kind === "=" && condition.attribute === `replica.${resource}`,
  );
}

/** Placement knows only the attribute of that rule. */
function explained(view: GroupView, { group, resource }: Replication, { groups }: PolicyView): GroupView {
  if (view.why?.includes(`replica.${resource}`) !== true) return view;
  return groups.some(({ copyOf, disabledBy }) => copyOf === group && disabledBy !== undefined)
    ? { ...view, disabledBy: group, why: `it needs ${group}, which an operator has disabled` }
    : { ...view, why: `it runs only on a standby of ${group} that has caught up, or else on the primary` };
}

function withoutReports(policy: PolicyView): PolicyView {
  const { attributes } = policy;
  if (attributes === undefined) return policy;
  const shown = Object.entries(attributes.reboot).map(([node, values]) => [
    node,
    Object.fromEntries(Object.entries(values).filter(([name]) => !name.startsWith(REPORT_PREFIX))),
  ]);
  return { ...policy, attributes: { ...attributes, reboot: Object.fromEntries(shown) } };
}

function groupOf(name: string, { groups }: Pick<ClusterModel, "groups">): string {
  return groups.find(({ resources }) => resources.some((one) => one.name === name))?.key ?? name;
}

function groupsBoundTo(group: string, model: Pick<ClusterModel, "groups" | "placement">): string[] {
  return (model.placement?.constraints ?? []).flatMap((one) => {
    const isBound = one.kind === "together" && one.role === "promoted" && (one.score ?? one.by) === undefined;
    return isBound && groupOf(one.names[0], model) === group ? groupOf(one.names[1], model) : [];
  });
}

/** The copy runs, and is not in maintenance. */
function isKept(
  group: string,
  node: string,
  { groups, record }: Pick<PolicyView, "groups" | "record">,
): boolean {
  const { maintenance = [], modes = {} } = record ?? {};
  if (maintenance === "cluster" || maintenance.includes(group) || modes[node] === "maintenance") return false;
  return groups.some(({ copyOf, owner, state }) => copyOf === group && owner === node && state === "started");
}
