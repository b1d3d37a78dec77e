// The problems of replicated resources. That there is no primary is among the outages of groups, in alerts.ts.
import { groupBy } from "../../kit/group-by.js";
import { offlineMembers, wayToQuorum } from "./remedies.js";
import { newAlert } from "../problems/problems.js";
import { replicaState, isCatchingUp } from "./replication.js";
import type { Copy, Replication } from "./replication-schema.js";
import type { Alert, StatusDocument } from "./status-schema.js";

export function replicationAlerts(status: Omit<StatusDocument, "alerts">): readonly Alert[] {
  const { replication = [], nodes } = status;
  return replication.flatMap((one) => [
    ...outageAlerts(one, status),
    ...one.copies.flatMap((copy) => copyAlerts(one.group, copy)),
    ...failoverAlerts(one, nodes),
    ...restartAlerts(one),
  ]);
}

function outageAlerts(
  { group, primary, outage: why }: Replication,
  status: Omit<StatusDocument, "alerts">,
): readonly Alert[] {
  // Without a majority of the voters, no setting can let the primary go on alone.
  const advice = status.agreement?.problem === undefined ? undefined : wayToQuorum(status);
  return primary && why ? [newAlert("no-commits", [group], { group, primary, why, advice })] : [];
}

function copyAlerts(group: string, copy: Copy): readonly Alert[] {
  const { node, state, obstacle, lacks, trouble, notFollowingMs: forMs } = copy;
  const [about, fields] = [
    [`${group}@${node}`],
    { group, node, what: `The ${replicaState(group, copy)}`, why: copy.why },
  ];
  if (state === "blocked") return [newAlert("replica-blocked", about, fields)];
  if (state === "failed") return [newAlert("replica-failed", about, fields)];
  const name = isCatchingUp(copy) ? "replica-catching-up" : "replica-not-following";
  return [
    ...(forMs === undefined ? [] : [{ ...newAlert(name, about, fields), forMs }]),
    ...(obstacle === undefined ? [] : [newAlert("replica-hindered", about, { group, node, obstacle })]),
    ...(lacks === undefined ? [] : [newAlert("replica-differs", about, { group, node, lacks })]),
    ...(trouble === undefined ? [] : [newAlert("replica-trouble", about, { group, node, trouble })]),
  ];
}

/** Where no standby ever takes over by itself, `systole doctor` says so. */
function failoverAlerts(replication: Replication, nodes: StatusDocument["nodes"]): readonly Alert[] {
  const { group, primary, hasAutomaticFailover, isFailoverSafe, why = "", copies } = replication;
  if (primary === undefined || isFailoverSafe || !hasAutomaticFailover || copies.length < 2) return [];
  const [offline] = offlineMembers(nodes);
  const advice = offline && `Bring ${offline} back.`;
  return [newAlert("failover-unsafe", [group], { group, primary, why, advice })];
}

function restartAlerts({ group, copies }: Replication): readonly Alert[] {
  return [...groupBy(copies, ({ restartFor }) => restartFor)].flatMap(([what, those]) => {
    const nodes = those.map(({ node }) => node).join(", ");
    return what === undefined ? [] : newAlert("restart-needed", [group], { group, nodes, what });
  });
}
