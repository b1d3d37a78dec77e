// The metrics of replicated resources. Each node exports all copies as it knows them.
import type { Copy, Replication } from "@systole/daemon/internal";
import { type Family, flag, gauge } from "./exposition.js";

export function replicationMetrics(replication: readonly Replication[] | undefined): readonly Family[] {
  if (replication === undefined) return [];
  const ofGroups = (name: string, help: string, valueOf: (one: Replication) => number): Family =>
    gauge(
      name,
      help,
      replication.map((one) => ({ labels: { group: one.group }, value: valueOf(one) })),
    );
  const copies = replication.flatMap(({ group, copies: all }) => all.map((copy) => ({ group, copy })));
  const ofCopies = (name: string, help: string, valueOf: (copy: Copy) => number | undefined): Family =>
    gauge(
      name,
      help,
      copies.flatMap(({ group, copy }) => {
        const value = valueOf(copy);
        return value === undefined ? [] : { labels: { group, node: copy.node }, value };
      }),
    );
  return [
    ofGroups("systole_replication_term", "Grows with each promotion.", ({ term }) => term),
    ofGroups(
      "systole_replication_failover_safe",
      "1 if a standby would take over by itself and lose nothing, if the primary's machine failed now.",
      ({ isFailoverSafe }) => flag(isFailoverSafe),
    ),
    gauge(
      "systole_replica_state",
      "The role or state of a replica; always 1.",
      copies.map(({ group, copy: { node, state } }) => ({ labels: { group, node, state }, value: 1 })),
    ),
    ofCopies(
      "systole_replica_lag_bytes",
      "The log that a streaming standby has not applied yet.",
      ({ lagBytes }) => lagBytes,
    ),
    ofCopies(
      "systole_replica_synchronous",
      "1 if commits wait for this replica, or for another such one.",
      ({ isSynchronous }) => flag(isSynchronous),
    ),
    ofCopies(
      "systole_replica_progress_ratio",
      "How far a copy, rewind or recovery is, from 0 to 1.",
      ({ progress }) => progress,
    ),
  ];
}
