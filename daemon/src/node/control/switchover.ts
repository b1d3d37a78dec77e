// What requests of operators mean for the primary of a replicated resource. Placement knows only whether a copy may be promoted, not why.
import { advised } from "@systole/core/command-lines";
import type { OperatorRequest, RecordedWish } from "@systole/core/ports";
import { obstacleOn, replicationBehind, successorsOf, whyUnfit } from "../status/replication.js";
import type { Replication } from "../status/replication-schema.js";
import type { ClusterStatus } from "../status/status-document.js";

type Known = Pick<ClusterStatus, "self" | "policy" | "replication">;
type Judged = OperatorRequest | { readonly refused: string };

/**
 * A move of a group that runs with the primary becomes one of the primary, so that the next move of either replaces it. A request that would end the
 * primary is refused while no standby can take over.
 */
export function withSwitchovers(request: OperatorRequest, known: Known): Judged {
  if (known.replication === undefined) return request;
  if (request.kind === "move") return moved(request, known);
  const change = request.kind === "record" ? request.change : undefined;
  if (change?.kind === "clear") return cleared(change.group, known) ?? request;
  const refused = known.replication.flatMap((one) =>
    endsPrimary(request, one, known) ? (whyNoSuccessor(one, known) ?? []) : [],
  )[0];
  return refused === undefined ? request : { refused };
}

/** `name`: of any group or resource. */
function behind(name: string, known: Known): Replication | undefined {
  const group = known.policy.groups.find(({ resources }) => resources.some((one) => one.name === name));
  return replicationBehind(name, known) ?? replicationBehind(group?.copyOf ?? group?.key ?? name, known);
}

function moved(request: Extract<OperatorRequest, { readonly kind: "move" }>, known: Known): Judged {
  const replication = behind(request.group, known);
  if (replication === undefined) return request;
  const { group, primary, why, copies } = replication;
  const successors = successorsOf(replication, known.policy.record);
  const able = successors.find((node) => obstacleOn(node, replication, known.policy.groups) === undefined);
  const { to = able ?? successors[0] } = request;
  const copy = copies.find(({ node }) => node === to);
  // Placement says why a copy is stopped, and which nodes there are.
  const isUnfit = copy !== undefined && !copy.mayLead && to !== primary && copy.state !== "stopped";
  if (primary === undefined && (to === undefined || isUnfit))
    return { refused: `${group} has no primary (${why}); \`systole status\` says what to do` };
  if (isUnfit) return { refused: `${group} cannot be promoted on ${to}: ${whyUnfit(group, copy)}` };
  if (to === undefined) return { refused: whyNoSuccessor(replication, known) ?? `${group} has no replica` };
  return { ...request, group, to };
}

/** Undefined: the request needs no other form. */
function cleared(name: string | undefined, known: Known): OperatorRequest | undefined {
  const { group, resource, boundGroups = [] } = (name === undefined ? undefined : behind(name, known)) ?? {};
  const { wishes = [] } = known.policy.record ?? {};
  if (name === group || name === resource || wishes.some((one) => boundGroups.includes(one.group)))
    return undefined;
  const wish = wishes.find((one: RecordedWish) => one.kind === "move" && one.group === group);
  return wish && { kind: "record", change: { kind: "revoke", wish } };
}

function endsPrimary(request: OperatorRequest, replication: Replication, known: Known): boolean {
  const { primary, resource } = replication;
  if (request.kind === "standby") return request.set === "all" && known.self === primary;
  const change = request.kind === "record" ? request.change : undefined;
  if (change?.kind === "mode") return change.mode === "standby" && change.node === primary;
  if (change?.kind !== "wish" || change.wish.kind !== "ban") return false;
  return change.wish.node === primary && behind(change.wish.group, known)?.resource === resource;
}

/** Undefined: a standby can take over, or the cluster has only one node. */
function whyNoSuccessor(replication: Replication, { policy }: Known): string | undefined {
  const { group, primary, copies } = replication;
  if (copies.length < 2 || successorsOf(replication, policy.record).length > 0) return undefined;
  const reasons = copies
    .filter(({ node }) => node !== primary)
    .map((copy) =>
      copy.mayLead ? `an operator has banned the replica on ${copy.node}` : whyUnfit(group, copy),
    );
  return `no replica can take ${group} over from ${primary} now (${reasons.join("; ")}). To stop it anyway, run ${advised`systole disable ${group}`}`;
}
