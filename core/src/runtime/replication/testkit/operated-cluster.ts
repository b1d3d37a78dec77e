// A model cluster in which placement follows the scores, and which an operator looks after.
import type { ReplicationView } from "../../../ports/index.js";
import { NAMES, order, restart } from "./life.js";
import { ModelCluster, type ModelNode, REPEAT_MS, SPEC } from "./model-cluster.js";
import { SeededClock } from "./seeded-clock.js";

export const SHAPES = {
  "three nodes": [3, true, false],
  "two nodes and a witness": [2, true, false],
  "two nodes with fencing": [2, false, true],
  "two nodes alone": [2, false, false],
  "five nodes": [5, true, false],
} as const;
export type Shape = keyof typeof SHAPES;

export class OperatedCluster extends ModelCluster {
  /** As after `systole move`. */
  preferred: ModelNode | undefined;
  private holder: { readonly node: ModelNode; readonly daemon: unknown; isDemoted?: true } | undefined;

  /** The primary is on bravo. */
  static async open(shape: Shape, seed = 0): Promise<OperatedCluster> {
    const [[size, hasConsensus, hasFencing], time] = [SHAPES[shape], new SeededClock(seed)];
    const cluster = new OperatedCluster(time, NAMES.slice(0, size), hasConsensus, hasFencing);
    time.every(REPEAT_MS, () => cluster.place());
    for (const node of cluster.nodes) restart(cluster, node);
    if (!(await cluster.becomesWhole())) throw new Error(`no cluster: ${JSON.stringify(cluster.view())}`);
    return cluster;
  }

  view(): ReplicationView | undefined {
    return this.nodes.find(({ daemon }) => daemon)?.daemon?.replicas.views()[0];
  }

  powerOff(node: ModelNode): void {
    if (this.hasFencing) this.silenced.add(node.daemon);
    this.killDaemon(node);
    node.server.crash();
    for (const other of this.hasFencing ? this.nodes : []) {
      delete other.daemon?.attributes[node.name];
      this.fence(node, other);
    }
  }

  /** As `systole stop`, but the daemon ends even if its server does not. */
  async stop(node: ModelNode): Promise<void> {
    let hasEnded = false;
    if (this.holder?.node === node) this.holder = undefined;
    order(node, "stop", () => (hasEnded = true));
    await this.time.run(30_000, () => hasEnded);
    this.killDaemon(node);
  }

  /** The old machine's server is left as it is. */
  replace(node: ModelNode): ModelNode {
    this.delete([node]);
    restart(this, this.join(node.name));
    return this.node(node.name);
  }

  /** Whether writes that begin from now on are acknowledged within that time. */
  async serves(withinMs: number): Promise<boolean> {
    await this.time.run(REPEAT_MS);
    const before = this.acknowledged.length;
    return this.time.run(withinMs, () => this.acknowledged.length > before + 20);
  }

  async becomesWhole(withinMs = 60_000): Promise<boolean> {
    for (let waitedMs = 0; waitedMs < withinMs; waitedMs += 2000) {
      await this.time.run(2000);
      const { primary, copies = [] } = this.view() ?? {};
      const follow = copies.every(
        ({ node, state, isSynchronous }) => node === primary || (state === "following" && isSynchronous),
      );
      if (primary !== undefined && follow) return this.serves(withinMs);
    }
    return false;
  }

  /** `systole promote --accept-loss`. Returns whether the order was taken. */
  async acceptLoss(node: ModelNode): Promise<boolean> {
    let isTaken: boolean | undefined;
    void node.daemon?.replicas.order(SPEC.name, "promote").then(({ ok }) => (isTaken = ok));
    await this.time.run(60_000, () => isTaken !== undefined);
    if (isTaken === true) this.acknowledged = [];
    return isTaken === true;
  }

  /** A promotion waits for the demotion before it. */
  private place(): void {
    const mayLead = ({ name, daemon, isMaintained }: ModelNode): boolean =>
      !isMaintained && Number(daemon?.attributes[name]?.["replica.db"] || -1) >= 0;
    const { holder, preferred } = this;
    const next = [preferred ?? [], holder?.node ?? [], this.nodes].flat().find(mayLead);
    if (holder === undefined || holder.daemon !== holder.node.daemon) {
      this.holder = next && { node: next, daemon: next.daemon };
      if (next !== undefined) order(next, "promote");
    } else if (next !== holder.node && !holder.isDemoted && !holder.node.isMaintained) {
      holder.isDemoted = true;
      order(holder.node, "demote", () => this.holder === holder && (this.holder = undefined));
    }
  }
}
