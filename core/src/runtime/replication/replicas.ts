// The replicated resources of a node. Each has a keeper, which stands between placement and the resource's agent.
import { hasWholeData, livePrimary, type Order } from "../../engine/replication/facts.js";
import {
  type Copies,
  type CopyForecast,
  type CopyLoss,
  forecastOf,
} from "../../engine/replication/forecast.js";
import { replicationView } from "../../engine/replication/view.js";
import { newEvent, typed } from "../../events/index.js";
import {
  type EngineEvent,
  errorText,
  type ReplicatingAgent,
  type ReplicationView,
  timeLimit,
} from "../../ports/index.js";
import { type Target, withOperations } from "../agent-operations.js";
import type { Answer } from "../engine-driver.js";
import { ClusterFacts, type ClusterFactsInit, type OfCluster } from "./cluster-facts.js";
import { type KeeperInit, ReplicaKeeper } from "./replica-keeper.js";
import { operationsOf } from "./replica-operations.js";
import { noteRemoval } from "./saved-note.js";

/** What operators can see and order. */
export interface ReplicaDesk {
  views(): readonly ReplicationView[];
  /** Which copies could acknowledge writes after that loss. Undefined: this node keeps no such resource. */
  forecast(resource: string, loss: CopyLoss): CopyForecast | undefined;
  /** The main process of this node's server. Undefined: none runs. */
  pidOf(resource: string): number | undefined;
  /**
   * `promote`: this node's copy becomes the only one that counts, whatever is lost. `copy`: its data is replaced with the primary's. `discard`: also if
   * that deletes writes which no other replica has. `restart`: the primary is restarted where it is. Resolves when that has begun, or was refused.
   */
  order(resource: string, order: Order): Promise<Answer>;
}

const ORDER_MS = 60_000;

export class Replicas implements ReplicaDesk {
  private readonly keepers = new Map<string, { readonly keeper: ReplicaKeeper; digest: string }>();
  private isLookDue = false;

  constructor(private readonly init: KeeperInit & ClusterFactsInit) {}

  /** The target with the operations of its keeper, if it is replicated. */
  kept({ spec, agent }: Target): Target {
    if (agent.supports.replication !== true) return { spec, agent };
    const target = { spec, agent: agent as ReplicatingAgent };
    const use = (): ReplicaKeeper => {
      const keeper =
        this.keepers.get(spec.name)?.keeper ??
        new ReplicaKeeper(target, new ClusterFacts(spec.name, this.init), this.init);
      if (!this.keepers.has(spec.name)) this.keepers.set(spec.name, { keeper, digest: "" });
      keeper.target = target;
      return keeper;
    };
    return { spec, agent: withOperations(agent, operationsOf(use)) };
  }

  /** The engine may have heard something. */
  look(): void {
    if (this.keepers.size === 0 || this.isLookDue) return;
    this.isLookDue = true;
    queueMicrotask(() => {
      this.isLookDue = false;
      const view = this.init.view();
      for (const [name, entry] of this.keepers) {
        const digest = entry.keeper.cluster.digest(view);
        if (digest !== entry.digest) entry.keeper.wake();
        entry.digest = digest;
        if (entry.keeper.report?.state === "stopped" && !this.isConfigured(name))
          this.drop(name, entry.keeper);
      }
    });
  }

  hear(event: EngineEvent): void {
    const { name, fields } = typed(event);
    if (name !== "fence.done" || fields.node === undefined) return;
    for (const { keeper } of this.keepers.values()) {
      keeper.cluster.fenced(fields.node);
      keeper.wake();
    }
  }

  views(): readonly ReplicationView[] {
    return [...this.keepers]
      .filter(([name]) => this.isConfigured(name))
      .map(([name, { keeper }]) => {
        const copies = copiesOf(keeper);
        return replicationView(name, copies, copies.whyNoRecord);
      });
  }

  forecast(resource: string, loss: CopyLoss): CopyForecast | undefined {
    const { keeper } = this.keepers.get(resource) ?? {};
    return keeper && forecastOf(copiesOf(keeper), loss);
  }

  pidOf(resource: string): number | undefined {
    return this.keepers.get(resource)?.keeper.facts?.copy.pid;
  }

  async order(resource: string, order: Order): Promise<Answer> {
    const { keeper } = this.keepers.get(resource) ?? {};
    const reason =
      keeper === undefined ? `${resource} is not a replicated resource` : refusalOf(keeper, order);
    if (keeper === undefined || reason !== undefined) return { ok: false, reason: reason ?? "" };
    keeper.replica.order(order);
    let obstacle: string | undefined;
    const hasBegun = await keeper.until(
      ({ nowMs }) => {
        if (!keeper.replica.hasOrder()) return true;
        obstacle = refusalOf(keeper, order) ?? keeper.replica.whyNotFounded(nowMs);
        if (obstacle !== undefined) keeper.replica.order(undefined);
        return obstacle !== undefined;
      },
      undefined,
      ORDER_MS,
    );
    keeper.replica.order(undefined);
    if (obstacle !== undefined) return { ok: false, reason: obstacle };
    if (hasBegun) return { ok: true, reason: "it has begun" };
    return { ok: false, reason: keeper.report?.why ?? "it has not begun in time", mayStillHappen: true };
  }

  async close(): Promise<void> {
    await Promise.all([...this.keepers.values()].map(({ keeper }) => keeper.close()));
  }

  private isConfigured(resource: string): boolean {
    return this.init.model().resources.some(({ name }) => name === resource);
  }

  /** The ledger stays. If the resource is added again, only the last primary's data counts, because it may have been used by hand meanwhile. Without that data, a database is founded anew. */
  private drop(resource: string, keeper: ReplicaKeeper): void {
    this.keepers.delete(resource);
    const {
      facts,
      target: { agent, spec },
    } = keeper;
    const hasLatestData = facts?.note.syncSet?.leader === facts?.self;
    void keeper
      .close()
      .then(() => noteRemoval(this.init.store, resource, hasLatestData))
      .then(() => keeper.cluster.publish(undefined))
      .then(() => agent.release?.(spec, { hasLatestData, starts: false }, timeLimit(ORDER_MS)))
      .catch((error: unknown) =>
        this.init.event(
          newEvent("replica.step-failed", { resource, step: "release", reason: errorText(error) }),
        ),
      );
  }
}

function copiesOf({ cluster, report }: ReplicaKeeper): Copies & Pick<OfCluster, "whyNoRecord"> {
  const { self: name, peers, isMaintained, ...rest } = cluster.now();
  return {
    ...rest,
    peers: [{ name, addresses: [], isAlive: true, isFenced: false, isMaintained, report }, ...peers],
  };
}

function refusalOf({ facts, report, target }: ReplicaKeeper, order: Order): string | undefined {
  if (facts === undefined) return "the copy has not been inspected yet";
  const { self } = facts;
  const primary = report?.state === "primary" ? self : livePrimary(facts)?.name;
  if (facts.isMaintained) return "it is in maintenance";
  if (order === "restart") {
    if (target.agent.restart === undefined) return "its agent cannot restart a primary";
    return primary === self ? undefined : `${self} does not have the primary`;
  }
  if (order === "copy" || order === "discard") {
    if (primary === self) return `${self} has the primary`;
    const outage = livePrimary(facts)?.report.outage;
    if (outage !== undefined && report?.mayLead === true)
      return `${self} may have to take over, because ${primary} acknowledges no write: ${outage}`;
    if (facts.wish === "stopped") return `the replica on ${self} is stopped`;
    return primary === undefined ? "there is no primary to copy from" : undefined;
  }
  if (primary !== undefined) return `${primary} has the primary`;
  if (facts.isIsolated) return `${self} has no quorum`;
  return hasWholeData(facts) ? undefined : `${self} has no complete copy`;
}
