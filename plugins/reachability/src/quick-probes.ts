// Between two examinations of a group, one peer repeats the probe of its ports. That takes one call for many groups, and no file or process on either node.
import type { GroupView } from "@systole/core/ports";
import { livingPeers } from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";
import { peersFor, probedBy, TARGETS_AT_ONCE } from "./examine.js";
import { hasFailed, type Target } from "./verdict.js";

export interface Watched {
  readonly group: GroupView;
  readonly targets: readonly Target[];
  /** A peer that has had an answer in the last examination. */
  readonly reachedBy: string | undefined;
}

export class QuickProbes {
  /** The index of the target whose turn is next. */
  private next = 0;

  constructor(private readonly context: DaemonContext) {}

  /** The groups that have not answered. That is no verdict yet, because another peer may reach them. */
  async failing(watched: readonly Watched[]): Promise<readonly string[]> {
    const living = livingPeers(this.context.handle.status());
    const all = watched.flatMap(({ group, targets, reachedBy }) => {
      const [peer] = peersFor(group, living, reachedBy);
      return peer === undefined ? [] : targets.map((one) => ({ peer, target: { ...one, group: group.key } }));
    });
    const first = this.next < all.length ? this.next : 0;
    this.next = first + TARGETS_AT_ONCE;
    const byPeer = Map.groupBy(all.slice(first, this.next), ({ peer }) => peer);
    const failed = await Promise.all(
      [...byPeer].map(async ([peer, those]) => {
        const targets = those.map(({ target }) => target);
        const probed = await probedBy(peer, { ask: "probe-groups", targets }, this.context);
        return targets.filter((target, at) => probed?.[at] !== undefined && hasFailed(target, probed[at]));
      }),
    );
    return failed.flat().map(({ group }) => group);
  }
}
