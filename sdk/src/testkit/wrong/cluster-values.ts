// Intentionally wrong implementations of `ClusterValues`, for the tests of the contract.
import type { ClusterValues, VersionedValue } from "@systole/core/ports";
import { MemoryClusterValues } from "../../memory-cluster-values.js";
import type { ClusterValuesSubject } from "../cluster-values-contract.js";
import type { SubjectSource } from "../contract.js";
import type { ContractTrial } from "./contract-trial.js";

/** `mistake` replaces methods of a node. `majority` has the values, and answers also while that node is cut off. */
function source(
  mistake: (right: ClusterValues, majority: ClusterValues) => Partial<ClusterValues>,
): SubjectSource<ClusterValuesSubject> {
  return {
    open() {
      const [majority, minority] = [new MemoryClusterValues(), new MemoryClusterValues()];
      minority.unavailable = "there is no majority";
      const node = (side: () => ClusterValues): ClusterValues => {
        const right: ClusterValues = {
          whyUnavailable: () => undefined,
          read: (...call) => side().read(...call),
          compareAndSet: (...call) => side().compareAndSet(...call),
          watch: (...call) => majority.watch(...call),
        };
        return { ...right, ...mistake(right, majority) };
      };
      let side = majority;
      const cutOff = () => {
        side = minority;
        return async () => void (side = majority);
      };
      return { one: node(() => side), other: node(() => majority), cutOff };
    },
  };
}

export const clusterValues: ContractTrial<ClusterValuesSubject> = {
  right: source(() => ({})),
  wrong: [
    {
      name: "empties a value instead of deleting it",
      source: source((right) => ({
        compareAndSet: (key, version, value, signal) =>
          right.compareAndSet(key, version, value ?? "", signal),
      })),
      caughtBy: ["missing"],
    },
    {
      name: "reads from a cache",
      source: source((right) => {
        let cached: VersionedValue | undefined;
        return { read: async (...call) => (cached ??= await right.read(...call)) };
      }),
      caughtBy: ["reads-what-was-done"],
    },
    {
      name: "confirms a refused write because the key has that value",
      source: source((right) => ({
        async compareAndSet(key, version, value, signal) {
          const answer = await right.compareAndSet(key, version, value, signal);
          return (await right.read(key, signal)).value === value ? { ...answer, outcome: "done" } : answer;
        },
      })),
      caughtBy: ["one-winner"],
    },
    {
      name: "ignores the version",
      source: source((right) => ({
        compareAndSet: async (key, _version, value, signal) =>
          right.compareAndSet(key, (await right.read(key, signal)).version, value, signal),
      })),
      caughtBy: ["versions-grow"],
    },
    {
      name: "cuts a long value",
      source: source((right) => ({
        compareAndSet: (key, version, value, signal) =>
          right.compareAndSet(key, version, value?.slice(0, 32_768), signal),
      })),
      caughtBy: ["refuses"],
    },
    {
      name: "never ends a watch",
      source: source((right) => ({
        watch(...call) {
          right.watch(...call);
          return () => undefined;
        },
      })),
      caughtBy: ["watch"],
    },
    {
      name: "reads without a majority",
      source: source((_right, majority) => ({ read: (...call) => majority.read(...call) })),
      caughtBy: ["cut-off"],
    },
    {
      name: "confirms a write without a majority",
      source: source((_right, majority) => ({ compareAndSet: (...call) => majority.compareAndSet(...call) })),
      caughtBy: ["cut-off"],
    },
    {
      name: "does a write that it has refused",
      source: source((right, majority) => ({
        compareAndSet: (...call) =>
          right.compareAndSet(...call).finally(() => majority.compareAndSet(...call)),
      })),
      caughtBy: ["cut-off"],
    },
  ],
};
