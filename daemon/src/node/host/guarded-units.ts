// The units that must not run without a working daemon, because a peer would start them too. The guard ends them together with the addresses. The list
// is also a file in the run directory, so that it holds from the first moment of the next daemon, and for `systole reap`.
import { join } from "node:path";
import type { Cluster, ClusterModel } from "@systole/core";
import { type Files, replaceAtOnce } from "@systole/core/files";
import { type AddressGuard, Network, Pulse } from "@systole/core/ports";
import { orUndefined } from "../../kit/or-undefined.js";
import { guardTime } from "@systole/sdk/internal/address-times";

const FILE = "guarded-units";

export function guardedUnitsIn(files: Files, runDirectory: string): readonly string[] {
  return orUndefined(() => files.blocking.text(join(runDirectory, FILE)))?.match(/\S+/g) ?? [];
}

export class GuardedUnits {
  private names: readonly string[] = [];
  private hasEnded = false;

  constructor(
    private readonly files: Files,
    private readonly runDirectory: string,
    private readonly cluster: Pick<Cluster, "composed" | "ended">,
    private readonly model: ClusterModel,
  ) {
    this.set(guardedUnitsIn(files, runDirectory));
    void cluster.ended.finally(() => {
      this.set([]);
      this.hasEnded = true;
    });
  }

  set(names: readonly string[]): void {
    if (this.hasEnded || names.join() === this.names.join()) return;
    const guard = names.length > 0 ? this.openGuard() : this.guard();
    this.names = guard?.view() === undefined ? [] : names;
    guard?.holdUnits?.(this.names);
    const text = Buffer.from(this.names.join("\n"));
    // On a full disk the guard still has the list.
    orUndefined(() => replaceAtOnce(this.files, join(this.runDirectory, FILE), text, 0o644));
  }

  private guard(): AddressGuard | undefined {
    const hasNetwork = this.model.providers.services[Network.port] !== undefined;
    return hasNetwork ? this.cluster.composed.get(Network).guard : undefined;
  }

  /** In a cluster with addresses, their agent opens and feeds the guard, unless the operator has turned it off. */
  private openGuard(): AddressGuard | undefined {
    const [guard, afterMs] = [this.guard(), guardTime(this.model.timings)];
    const hasAddresses = this.model.plugins.some(({ use }) => use === "agent-ipaddr");
    if (guard === undefined || guard.view() !== undefined || hasAddresses || afterMs === undefined)
      return guard;
    guard.open(afterMs);
    this.cluster.composed.get(Pulse).onPulse(() => guard.feed());
    return guard;
  }
}
