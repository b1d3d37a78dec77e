// The operations that placement orders for a replicated resource. Each only sets the wish of its keeper, and waits. The copy counts as running from its
// start to its stop, whatever its server does meanwhile: the keeper repairs it, and its promotion score tells placement whether it can be the primary.
import { confirmerOn } from "../../engine/replication/copy-names.js";
import { type Facts, heardPeers, livePrimary, type Report } from "../../engine/replication/facts.js";
import type { AgentOrder, OperationResult, ResourceAgent } from "../../ports/index.js";
import type { ReplicaKeeper } from "./replica-keeper.js";

/** @limit Databases: Wait of a start for its server, and of a stop for the other replicas to go on without this one. The operation goes on. */
const SETTLE_MS = 10_000;
/** @limit Databases: Wait of a switchover until the standbys have the primary's settings. It goes on, and the status names a standby that lacks them. */
const SETTINGS_MS = 30_000;
/** A standby may have much to apply, and a primary much to write. */
const ROLE_CHANGE_MS = 3_600_000;

/** `use` returns the keeper, and tells it which definition of the resource is meant. */
export function operationsOf(use: () => ReplicaKeeper): Partial<ResourceAgent> {
  const status: ResourceAgent["status"] = async (_, signal) => {
    const keeper = use();
    return keeper.facts !== undefined && !keeper.isBehind()
      ? resultOf(keeper, true)
      : resultOf(keeper, await keeper.until(() => true, signal));
  };
  return {
    status,
    adopt: status,
    timeLimitMs: (_, action) =>
      Promise.resolve(["promote", "demote", "stop"].includes(action) ? ROLE_CHANGE_MS : undefined),
    start: async (_, signal) => {
      const keeper = use();
      if (keeper.facts?.wish !== "primary") keeper.want("standby");
      // The first election should not pass over a copy that is about to open.
      await keeper.until(
        ({ copy }, { state }) => copy.server === "running" || state !== "recovering",
        signal,
        SETTLE_MS,
      );
      return resultOf(keeper, !signal.aborted);
    },
    promote: async (_, signal) => {
      const keeper = use();
      keeper.want("primary");
      return resultOf(keeper, await keeper.until((facts) => keeper.replica.isServing(facts), signal));
    },
    demote: async (_, signal) => {
      const keeper = use();
      await awaitSettings(keeper, signal);
      keeper.want("standby");
      return resultOf(
        keeper,
        await keeper.stopsUntil(
          // The seals keep a server that cannot be stopped from acknowledging writes.
          ({ copy: { isPrimary, server } }, { state }) =>
            isPrimary !== true || server === "stopped" || server === "unmanaged" || state === "failed",
          signal,
        ),
      );
    },
    stop: async (
      _,
      signal,
      { urgent = false, restarts = false }: Pick<AgentOrder, "urgent" | "restarts"> = {},
    ) => {
      const keeper = use();
      if (!urgent && keeper.facts?.wish !== "stopped") {
        await awaitSettings(keeper, signal);
        keeper.want("leaving");
        await keeper.until((facts) => facts.isUrgent || isDispensable(facts, restarts), signal, SETTLE_MS);
      }
      if (signal.aborted) return resultOf(keeper, false);
      keeper.want("stopped", urgent);
      return resultOf(
        keeper,
        await keeper.stopsUntil((_facts, { state }, isIdle) => isIdle && state === "stopped", signal),
      );
    },
  };
}

/** A primary that works goes on serving meanwhile. */
async function awaitSettings(keeper: ReplicaKeeper, signal: AbortSignal): Promise<void> {
  if (keeper.report?.state !== "primary" || keeper.target.agent.takeSettings === undefined) return;
  const isOver = (facts: Facts, report: Report): boolean => {
    const { isUrgent, isMaintained, copy } = facts;
    const works =
      report.state === "primary" && copy.server === "running" && (report.outage ?? copy.stall) === undefined;
    return isUrgent || isMaintained || !works || keeper.settings.areShared(facts, report);
  };
  await keeper.until(isOver, signal, SETTINGS_MS);
}

function resultOf({ facts, report, cluster }: ReplicaKeeper, isDone: boolean): OperationResult {
  if (!isDone || facts === undefined)
    return {
      ok: false,
      kind: "timeout",
      reason: report?.why ?? `it is still ${report?.state ?? "being inspected"}`,
    };
  const state = facts.wish === "stopped" ? "stopped" : "running";
  return {
    ok: true,
    state,
    promotionAttribute: cluster.scoreName,
    ...(facts.wish === "primary" && { role: "promoted" }),
  };
}

/** No commit waits for this copy, and no election. None begins while a copy `restarts`, because placement waits for its start. */
function isDispensable(facts: Facts, restarts: boolean): boolean {
  const primary = livePrimary(facts)?.report;
  if (primary !== undefined)
    return [primary.confirmers, primary.syncSet].every((one) => confirmerOn(facts.self, one) === undefined);
  return restarts || heardPeers(facts).every(({ report }) => !report.isAvailable || report.isLeaving);
}
