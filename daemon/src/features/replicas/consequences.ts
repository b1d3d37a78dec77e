// Whether an order for a copy is possible, and what it costs. The node of the copy checks once more. Pure.
import { advised } from "@systole/core/command-lines";
import { momentText } from "../../kit/terminal.js";
import { bytesText, copyText, replicationOf, positionText } from "../../node/status/replication.js";
import type { Copy, Replication } from "../../node/status/replication-schema.js";
import type { StatusDocument } from "../../node/status/status-schema.js";

export interface Target {
  readonly replication: Replication;
  readonly copy: Copy;
  readonly isDisabled: boolean;
}

type Known = Pick<StatusDocument, "groups" | "replication" | "record">;

/** A string is the reason why there is no such copy. */
export function targetOf(name: string, node: string, status: Known): Target | string {
  const replication = replicationOf(name, status);
  if (replication === undefined) {
    const known = status.replication?.map(({ group }) => group).join(", ");
    return `${name} is not a replicated group or resource; ${known === undefined ? "the cluster has none, and `systole move` moves other groups" : `those are: ${known}`}`;
  }
  const { group, copies } = replication;
  const copy = copies.find((one) => one.node === node);
  if (copy === undefined)
    return `there is no node ${node}; the nodes are ${copies.map((one) => one.node).join(", ")}`;
  if (copy.state === "unknown") return copyText(group, copy);
  const isDisabled = status.groups.some(
    ({ copyOf, disabledBy }) => copyOf === group && disabledBy !== undefined,
  );
  return { replication, copy, isDisabled };
}

export function whyNotPromoted(
  { replication, copy, isDisabled }: Target,
  { record }: Known,
): string | undefined {
  const [{ group, primary, boundGroups }, { node }] = [replication, copy];
  if (primary === node) return `${node} is already the primary of ${group}`;
  if (primary !== undefined)
    return `${primary} is the primary of ${group}; ${advised`systole move ${group} ${node}`} switches over without losing data`;
  if (isDisabled) return undefined;
  const mode = record?.modes[node];
  if (mode !== undefined) return `${node} is in ${mode}; ${advised`systole node online ${node}`} ends that`;
  const ban = record?.wishes.find(
    (wish) => wish.kind === "ban" && wish.node === node && [group, ...boundGroups].includes(wish.group),
  );
  return ban && `${ban.group} is banned from ${node}; ${advised`systole clear ${ban.group}`} ends that`;
}

/** The cluster knows only what a current copy lacks. While the group is disabled, an operator may have replaced the data. */
export function mayLoseOf({ replication: { mayLose }, copy, isDisabled }: Target): string {
  const isKnown = copy.isCurrent && !isDisabled;
  return (isKnown ? mayLose : undefined) ?? `every write that the data on ${copy.node} lacks`;
}

/** As sentences. */
export function lossesOf(target: Target): readonly string[] {
  const [{ group, copies }, { node, position, latestWriteMs }] = [target.replication, target.copy];
  const missing = copies.flatMap((one) => (one.state === "unknown" ? one.node : []));
  const blocked = copies.flatMap((one) => (one.state === "blocked" ? one.node : []));
  const kept = blocked.filter((one) => one !== node).join(" and ");
  const [best] = copies
    .filter((one) => one.position !== undefined)
    .toSorted((one, other) => (other.position ?? 0) - (one.position ?? 0));
  const aheadBytes = (best?.position ?? 0) - (position ?? 0);
  const furthest =
    aheadBytes > 0
      ? `${best?.node} is furthest ahead, by ${bytesText(aheadBytes)}; promote that one to lose less`
      : `${node} is furthest ahead`;
  return [
    `Promoting ${group} on ${node} may lose ${mayLoseOf(target)}.`,
    ...(latestWriteMs === undefined ? [] : [`Its last commit was at ${momentText(latestWriteMs)}.`]),
    ...copies.flatMap((one) =>
      positionText(one) === undefined ? [] : `${one.node} is at ${positionText(one)}.`,
    ),
    ...blocked.map(
      (one) =>
        `The data on ${one} cannot be compared with the others, and may have writes that no other replica has.`,
    ),
    ...(best === undefined || position === undefined || blocked.length > 0
      ? []
      : [`Of the reachable replicas, ${furthest}.`]),
    ...(missing.length === 0
      ? []
      : [
          `Make sure that ${missing.join(" and ")} ${missing.length > 1 ? "are" : "is"} powered off. A primary that still runs there would accept writes that are lost too.`,
        ]),
    `All other replicas are rebuilt from ${node}${kept && ` (on ${kept} only when you run \`systole recopy\`)`}. Each keeps its old data, or waits if it has no room for that.`,
  ];
}

export function whyNotCopied({ replication: { group, primary, why }, copy }: Target): string | undefined {
  if (primary === undefined) return `${group} has no primary to copy from: ${why}`;
  if (primary === copy.node)
    return `${primary} is the primary of ${group}; ${advised`systole move ${group}`} makes it a replica`;
  return copy.state === "stopped" ? `${copyText(group, copy)}; \`systole status\` says why` : undefined;
}
