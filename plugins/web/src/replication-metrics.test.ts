import { expect, it } from "vitest";
import { replicatedStatus } from "../../../daemon/src/testkit/replicated-status.js";
import { replicationMetrics } from "./replication-metrics.js";

it("exports lag and progress only of the copies that have them", () => {
  const { replication } = replicatedStatus({ copies: { bravo: { state: "copying", progress: 0.4 } } });
  expect(
    Object.fromEntries(replicationMetrics(replication).map(({ name, samples }) => [name, samples])),
  ).toMatchObject({
    systole_replication_failover_safe: [{ labels: { group: "db" }, value: 1 }],
    systole_replica_lag_bytes: [{ labels: { node: "charlie" }, value: 0 }],
    systole_replica_progress_ratio: [{ labels: { node: "bravo" }, value: 0.4 }],
  });
  expect(replicationMetrics(undefined)).toEqual([]);
});
