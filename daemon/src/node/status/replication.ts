// Replicated resources in the status. A copy counts as started whatever its server does, so these views correct what the policy says of its groups.
import type { GroupView, PolicyView } from "@systole/core/ports";
import type { Copy, Replication } from "./replication-schema.js";
import type { StatusDocument } from "./status-schema.js";

/** @limit Databases: Time for which a standby that is not being copied or rewound counts as catching up. `systole status` reports that it does not follow. */
export const CATCH_UP_MS = 60_000;

export function isInStep({ state }: Pick<Copy, "state">): boolean {
  return state === "primary" || state === "following";
}

/** The copy does not follow, and is likely to without an operator. */
export function isCatchingUp({ state, progress, notFollowingMs }: Copy): boolean {
  if (notFollowingMs === undefined || state === "failed" || state === "blocked") return false;
  return (
    state === "copying" || state === "rewinding" || progress !== undefined || notFollowingMs < CATCH_UP_MS
  );
}

type WithReplication = { readonly replication?: readonly Replication[] | undefined };

/** `name`: of the resource or its group. */
export function replicationOf(name: string, { replication }: WithReplication): Replication | undefined {
  return replication?.find(({ resource, group }) => name === resource || name === group);
}

/** As `replicationOf`, and also for a group that runs where the primary is. */
export function replicationBehind(name: string, status: WithReplication): Replication | undefined {
  return (
    replicationOf(name, status) ?? status.replication?.find(({ boundGroups }) => boundGroups.includes(name))
  );
}

/** The standbys that could be promoted now, the best first. */
export function successorsOf(
  { group, boundGroups, primary, copies }: Replication,
  record: Pick<NonNullable<PolicyView["record"]>, "wishes"> | StatusDocument["record"],
): readonly string[] {
  const isBanned = (node: string): boolean =>
    record?.wishes.some(
      (wish) => wish.kind === "ban" && [group, ...boundGroups].includes(wish.group) && wish.node === node,
    ) === true;
  return copies
    .filter(({ node, mayLead }) => mayLead && node !== primary && !isBanned(node))
    .toSorted(
      (one, other) =>
        Number("lacks" in one) - Number("lacks" in other) || (one.lagBytes ?? 0) - (other.lagBytes ?? 0),
    )
    .map(({ node }) => node);
}

/** Why the node cannot serve a group that must run with the primary. */
export function obstacleOn(
  node: string,
  { boundGroups }: Replication,
  groups: readonly Pick<GroupView, "key" | "obstacles">[],
): string | undefined {
  for (const { key, obstacles } of groups.filter((one) => boundGroups.includes(one.key))) {
    const obstacle = obstacles?.find((one) => one.node === node);
    if (obstacle !== undefined) return `${node} cannot serve ${key} (${obstacle.reason})`;
  }
  return undefined;
}

/** A copy is promoted only while its server is the primary, and a group that needs the primary says why there is none. */
export function withRealRoles(
  status: Pick<StatusDocument, "groups" | "replication">,
): StatusDocument["groups"] {
  return status.groups.map((group) => {
    const found = replicationBehind(group.copyOf ?? group.key, status);
    if (found === undefined || group.disabledBy !== undefined) return group;
    const { role: _role, ...unpromoted } = group;
    if (group.copyOf === found.group) return found.primary === group.home ? group : unpromoted;
    const waits = found.primary === undefined && group.state === "stopped";
    return waits ? { ...group, why: `${found.group} has no primary, because ${found.why}` } : group;
  });
}

/** The cluster is not at rest while a copy catches up. Undefined: none does. */
export function whyUnsettled({ replication = [] }: WithReplication): string | undefined {
  const found = replication.find(({ copies }) => copies.some(isCatchingUp));
  return found && `a standby of ${found.group} does not follow yet`;
}

const DOINGS: Readonly<Record<Copy["state"], string>> = {
  unknown: "is unreachable",
  stopped: "is stopped",
  waiting: "waits",
  blocked: "is blocked",
  failed: "has failed",
  copying: "is being copied",
  rewinding: "is being rewound",
  recovering: "recovers",
  sealed: "waits for a new primary",
  following: "follows",
  promoting: "is being promoted",
  primary: "is the primary",
  stopping: "is stopping",
};

/** `replica of db on bravo is being copied (40 %)` */
export function replicaState(group: string, { node, state, progress }: Copy): string {
  const share = progress === undefined ? "" : ` (${percentText(progress)})`;
  return `replica of ${group} on ${node} ${DOINGS[state]}${share}`;
}

export function copyText(group: string, copy: Copy): string {
  return `the ${replicaState(group, copy)}${copy.why === undefined ? "" : ` (${copy.why})`}`;
}

export function percentText(share: number): string {
  return `${Math.floor(share * 100)} %`;
}

export function bytesText(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 4);
  return `${Math.round(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** `timeline 3, WAL 0/5000148`, as PostgreSQL writes it. Undefined: the server does not run, or has no timelines. */
export function positionText({ timeline, position }: Copy): string | undefined {
  if (timeline === undefined || position === undefined) return undefined;
  const parts = [Math.floor(position / 2 ** 32), position % 2 ** 32].map((part) => part.toString(16));
  return `timeline ${timeline}, WAL ${parts.join("/").toUpperCase()}`;
}

/** An operator chooses the next primary by these. Undefined: no replica knows its position. */
export function positionsOf(copies: readonly Copy[]): string | undefined {
  const known = copies.flatMap((copy) => {
    const position = positionText(copy);
    return position === undefined ? [] : `${copy.node} is at ${position}`;
  });
  return known.join("; ") || undefined;
}

/** Why a standby without `mayLead` cannot be promoted. */
export function whyUnfit(group: string, copy: Copy): string {
  const { state, obstacle, lagBytes = 0 } = copy;
  if (state !== "following") return copyText(group, copy);
  return `${copyText(group, copy)}, but ${obstacle ?? `is ${bytesText(lagBytes)} behind`}`;
}

/** In what the copies are worse off than `before`, as a sentence. Undefined: all that followed do so again, and a failover is as safe. */
export function shortfallOf(before: readonly Replication[], status: WithReplication): string | undefined {
  return before.flatMap((earlier) => {
    const now = replicationOf(earlier.resource, status);
    if (now === undefined || earlier.primary === undefined) return [];
    const { group, primary, why, copies } = now;
    if (primary === undefined) return `${group} has no primary, because ${why}`;
    const wasFit = ({ node }: Copy, isFit: (copy: Copy) => boolean): boolean =>
      earlier.copies.some((one) => one.node === node && isFit(one));
    const behind = copies.find(
      (copy) =>
        (wasFit(copy, isInStep) && !isInStep(copy)) ||
        (wasFit(copy, ({ mayLead }) => mayLead) && !copy.mayLead && copy.obstacle === undefined),
    );
    if (behind !== undefined) return whyUnfit(group, behind);
    return earlier.isFailoverSafe && now.hasAutomaticFailover && !now.isFailoverSafe
      ? `a failover of ${group} is not safe yet, because ${why}`
      : [];
  })[0];
}
