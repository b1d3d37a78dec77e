// Makes a group move on that peers have reached on its last node, and do not reach on this one. That becomes an obstacle here, so the group tries each node
// once, and stays on the last. Nothing can tell whether the cause is gone while the group runs elsewhere, so an operator has to say it.
import { advised } from "@systole/core/command-lines";
import { isInCloud } from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";
import { knownPortsOf } from "./known-ports.js";
import type { ReachResult } from "./verdict.js";

/** Longer than a switchover takes to go back. The network of a cloud may take its time to follow an address. */
const AFTER_MS = { usual: 10_000, inCloud: 60_000 } as const;

export class MovingOn {
  /** By group. */
  private readonly reasons = new Map<string, string>();

  constructor(private readonly context: DaemonContext) {}

  /** `forMs`: how long this verdict has held. */
  judge(group: string, { state, reason }: ReachResult, forMs: number): void {
    const [model, known] = [this.context.model(), knownPortsOf(this.context)];
    if (state === "reached") {
      known.reached(group);
      return this.forget([group]);
    }
    const isNewHere = (known.of(group)?.reachedOn ?? model.self) !== model.self;
    if (state !== "unreachable" || !isNewHere || forMs < AFTER_MS[isInCloud(model) ? "inCloud" : "usual"])
      return;
    this.reasons.set(
      group,
      `it was not reachable there (${reason}), which counts until ${advised`systole cleanup ${group}`}`,
    );
    this.publish();
  }

  has(group: string): boolean {
    return this.reasons.has(group);
  }

  forget(groups: readonly string[] = [...this.reasons.keys()]): void {
    if (groups.filter((group) => this.reasons.delete(group)).length > 0) this.publish();
  }

  private publish(): void {
    const obstacles = this.context.model().groups.flatMap(({ key, resources }) => {
      const [reason, address] = [this.reasons.get(key), resources.find(({ agent }) => agent === "ipaddr")];
      return reason === undefined || address === undefined ? [] : [[address.name, reason] as const];
    });
    this.context.handle.setObstacles(new Map(obstacles), "reachability");
  }
}
