// Tests the fence devices for each peer, as `systole fence test` does.
import type { NodeTest } from "@systole/core";
import type { Machine, System } from "../../kit/machine.js";
import { randomShare } from "../../kit/random.js";
import type { DaemonContext } from "../../node/peers/service.js";
import { newAlert } from "../../node/problems/problems.js";
import type { Alert } from "../../node/status/status-schema.js";
import type { Source } from "./source.js";

const EVERY_MS = 5000;
/** The pause after a test that has passed. Many devices permit one session at a time, so it is varied by half to keep the nodes apart. */
const GOOD_FOR_MS = 40_000;
/** The pause after a failure that was confirmed. */
const BAD_FOR_MS = 15_000;

interface FenceTestResult {
  readonly alerts: readonly Alert[];
  /** Failed tests in a row. The first may have met the test of another node, so it is not reported. */
  readonly failures: number;
  readonly untilMs: number;
}

export function fenceDevices(machine: Machine, { handle }: Pick<DaemonContext, "handle">): Source {
  const verdicts = new Map<string, FenceTestResult>();
  return {
    everyMs: EVERY_MS,
    async examine(signal) {
      const peers = handle.fencing.nodes().flatMap(({ node, levels }) => (levels.length > 0 ? node : []));
      if (peers.length === 0) return { awaitsEvent: true };
      for (const node of peers) {
        const last = verdicts.get(node);
        if (machine.clock.nowMs() < (last?.untilMs ?? 0)) continue;
        const { self, policy, forecasts } = handle.status();
        // A fence needs the device for itself.
        if (signal.aborted || policy.fencing !== undefined) break;
        const test = await handle.fencing.test(node);
        const alerts = alertsOf(self, test);
        const failures = alerts.length === 0 ? 0 : (last?.failures ?? 0) + 1;
        if (test.ok) forecasts?.fenceFailures.delete(node);
        else if (failures > 1) forecasts?.fenceFailures.set(node, `${self} cannot fence ${node}`);
        verdicts.set(node, {
          alerts,
          failures,
          untilMs: machine.clock.nowMs() + pauseAfter(machine.system, failures),
        });
      }
      const known = peers.flatMap((node) => verdicts.get(node) ?? []);
      return { alerts: known.flatMap(({ alerts, failures }) => (failures > 1 ? alerts : [])) };
    },
  };
}

/** A first failure is tested again in the next examination. */
function pauseAfter(system: System, failures: number): number {
  if (failures === 0) return GOOD_FOR_MS * (1 + randomShare(system) / 2);
  return failures === 1 ? 0 : BAD_FOR_MS;
}

/** A device that serves other nodes only is no problem as long as another one serves this node. */
function alertsOf(self: string, { node, ok, devices }: NodeTest): readonly Alert[] {
  const failed = devices.filter(({ problem, isForOthers }) => problem !== undefined && isForOthers !== true);
  const named = ok || failed.length > 0 ? failed : devices;
  if (named.length === 0) return [];
  const reason = named.map(({ device, problem }) => `${device} fails (${problem})`).join(", and ");
  const about = [node, ...new Set(failed.map(({ device }) => device))];
  return [
    newAlert("cannot-fence", about, {
      reason,
      node,
      tester: self,
      how: ok ? "with every device" : undefined,
    }),
  ];
}
