// Checks of clusters that fence by watchdog or by a shared disk.
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import type { SimulatedCluster } from "../cluster.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";
import { hasCopies } from "./claimed-groups.js";
import type { Complaints } from "./complaints.js";

/** Check `writers`: a resource that needs fencing never runs on two machines, not even for a moment. */
export class WriterCheck implements Observer {
  private readonly resources: readonly string[];

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly complaints: Complaints,
  ) {
    const { groups, placement } = cluster.plan;
    const single = groups.filter(({ key }) => !hasCopies(placement?.groups.find(({ name }) => name === key)));
    this.resources = single
      .flatMap(({ resources }) => resources)
      .flatMap((one) => (one.canHandOver ? [] : one.name));
  }

  moment(nowMs: number): void {
    const { cluster } = this;
    for (const resource of this.resources) {
      const writers = cluster.holders(resource).filter((name) => cluster.node(name).isAwake);
      if (writers.length > 1)
        this.complaints.add("writers", nowMs, `${resource} runs on ${writers.join(" and ")}`);
    }
  }
}

/** Check `reset`: no fault of the network resets a machine whose daemon and agents work. Only a message on the shared disk does. */
export class NeedlessResetCheck implements Observer {
  /** Nodes that have had a fault of their own since they were switched on. */
  private readonly excused = new Set<string>();
  private known = 0;

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly complaints: Complaints,
  ) {}

  stepped({ name }: SimNode, input: EngineInput, effects: readonly EngineEffect[]): void {
    if (input.kind === "operator.requested" && input.request.kind === "fence")
      this.excused.add(input.request.node);
    const hasFailed = input.kind === "agent.reported" && !input.result.ok;
    const isTold = input.kind === "mailbox.read" && input.content.kind === "fence";
    const asks = effects.some((one) => one.kind === "event" && one.event.name === "fence.asked");
    if (hasFailed || isTold || asks || input.kind === "self.observed") this.excused.add(name);
  }

  moment(nowMs: number): void {
    const { resets, nodes, failures } = this.cluster;
    for (const name of resets.slice(this.known))
      if (!this.excused.has(name)) this.complaints.add("reset", nowMs, `${name} was reset without need`);
    this.known = resets.length;
    for (const { name, frozen, isSlow } of nodes.values()) if (frozen || isSlow) this.excused.add(name);
    for (const key of failures.keys()) this.excused.add(key.slice(0, key.indexOf(" ")));
  }

  lived({ name }: SimNode, how: string): void {
    if (how === "killed") this.excused.add(name);
  }
}
