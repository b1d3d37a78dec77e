// Check `spans`: the history that the nodes record agrees with what `Outages` measures at the machines.
//
//   rule             complaint
//   no invented gap  a span is unserved, although the group was served at all times near it
//   no missed gap    the group was not served for a while, and a span says that it was
//   right length     a span is unserved for a while in which the group was served
//
// Times are left out in which the daemons cannot know, such as while one hangs or a network is cut. The loss of a machine is not among them.
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import { type Period, SpanRecorder, spansIn } from "@systole/core/spans";
import {
  type Complaints,
  NO_IMPAIRMENT,
  type LifeInit,
  type Observer,
  Outages,
  type SimNode,
  type SimulatedCluster,
} from "@systole/sim";

export function withSpanCheck(init: LifeInit): LifeInit {
  // A heartbeat records nothing.
  return init.scene.heartbeats?.length ? init : { ...init, checks: (...args) => [new SpanCheck(...args)] };
}

/** The periods in which a condition has held. */
class Periods {
  readonly all: { fromMs: number; toMs: number }[] = [];

  note(holds: boolean, nowMs: number): void {
    const last = this.all.at(-1);
    if (last?.toMs === Infinity) last.toMs = holds ? Infinity : nowMs;
    else if (holds) this.all.push({ fromMs: nowMs, toMs: Infinity });
  }
}

/** What is left of the periods without `others`, each widened by `marginMs`. */
function without(periods: readonly Period[], others: readonly Period[], marginMs = 0): readonly Period[] {
  let left = periods;
  for (const other of others)
    left = left
      .flatMap(({ fromMs, toMs }) => [
        { fromMs, toMs: Math.min(toMs, other.fromMs - marginMs) },
        { fromMs: Math.max(fromMs, other.toMs + marginMs), toMs },
      ])
      .filter(({ fromMs, toMs }) => fromMs < toMs);
  return left;
}

interface Measured {
  readonly key: string;
  readonly resources: readonly string[];
  readonly unserved: Periods;
  /** A resource is starting or stopping, has failed to stop, or has ended and its monitor has not run yet. */
  readonly unsure: Periods;
  /** The nodes that have served it last. */
  last: readonly string[];
}

class SpanCheck implements Observer {
  private readonly outages: Outages;
  private readonly recorders = new Map<string, SpanRecorder>();
  /** By node: the groups that it has last seen started on itself. */
  private readonly started = new Map<string, ReadonlySet<string>>();
  /** `NODE RESOURCE` for each stop that has failed, until the resource has started or stopped. */
  private readonly unstopped = new Set<string>();
  private readonly views = new Map<string, unknown>();
  private readonly aliveSinceMs = new Map<string, number>();
  private readonly endedAtMs = new Map<string, number>();
  /**
   * The moments at which the last daemon has ended that could have noticed an earlier loss. Also absences shorter than deadtime: the peers cannot tell
   * them from the restart of a daemon, whose groups keep running.
   */
  private readonly unwitnessed: Period[] = [];
  private readonly blind = new Periods();
  private readonly groups: readonly Measured[];

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly complaints: Complaints,
  ) {
    this.outages = new Outages(cluster);
    const { groups, placement } = cluster.plan;
    // `Outages` does not know roles.
    const promotable = (placement?.groups ?? []).filter((rule) => rule.promotable !== undefined);
    this.groups = groups
      .filter(({ key }) => !promotable.some(({ name }) => name === key))
      .map(({ key, resources }) => {
        const names = resources.map(({ name }) => name);
        return { key, resources: names, unserved: new Periods(), unsure: new Periods(), last: [] };
      });
  }

  lived({ name }: SimNode, what: string): void {
    const { nowMs, names } = this.cluster;
    const former = this.recorders.get(name);
    this.started.delete(name);
    if (what === "begins" || what === "continues") {
      const recorder = new SpanRecorder(name);
      if (former !== undefined) recorder.restore(former.tracks, nowMs, names);
      this.recorders.set(name, recorder);
      this.aliveSinceMs.set(name, nowMs);
      const fromMs = this.endedAtMs.get(name) ?? -Infinity;
      if (what === "begins" && nowMs - fromMs < this.cluster.plan.deadMs)
        this.unwitnessed.push({ fromMs, toMs: nowMs });
    } else {
      this.endedAtMs.set(name, nowMs);
      former?.end(nowMs, names);
      this.aliveSinceMs.delete(name);
      const isWitnessed = Math.min(...this.aliveSinceMs.values()) <= nowMs - 2 * this.cluster.plan.deadMs;
      if (!isWitnessed) this.unwitnessed.push({ fromMs: nowMs, toMs: nowMs });
    }
    this.moment(nowMs);
  }

  stepped(node: SimNode, _input: EngineInput, effects: readonly EngineEffect[]): void {
    const recorder = this.recorders.get(node.name);
    if (recorder === undefined || effects.length === 0) return;
    const now = { nowMs: this.cluster.nowMs, wallMs: this.cluster.nowMs };
    for (const { event } of effects.filter((effect) => effect.kind === "event")) {
      recorder.hear(event, now);
      const where = `${node.name} ${String(event.fields["resource"])}`;
      if (event.name === "resource.stop-failed") this.unstopped.add(where);
      else if (event.name === "resource.started" || event.name === "resource.stopped")
        this.unstopped.delete(where);
    }
    const view = node.engine.view();
    if (!node.alive || view === this.views.get(node.name)) return;
    this.views.set(node.name, view);
    if (recorder.look(view, now).length === 0) return;
    const own = view.groups.filter(({ owner, state }) => owner === node.name && state === "started");
    this.started.set(node.name, new Set(own.map(({ key, copyOf = key }) => copyOf)));
  }

  moment(nowMs: number): void {
    const { network, failures } = this.cluster;
    const nodes = [...this.cluster.nodes.values()];
    const isBlind =
      network.cuts.size + failures.size > 0 ||
      network.impairment !== NO_IMPAIRMENT ||
      nodes.some(
        (node) =>
          node.powered &&
          (node.frozen || node.paused || node.isSlow || (!node.alive && node.running.size > 0)),
      );
    this.blind.note(isBlind, nowMs);
    for (const group of this.groups) {
      if (isBlind) {
        group.last = [];
        continue;
      }
      const { key, resources, unserved, unsure } = group;
      const servers = this.outages.servers(key);
      if (servers.length > 0) group.last = servers;
      // A node that has released the group answers until the next one does, unless it has no quorum.
      const isHandedOver = group.last.some((name) => {
        const { isAwake, running, idle, engine } = this.cluster.node(name);
        const isThere = isAwake && resources.every((one) => running.has(one) || idle.has(one));
        return isThere && (servers.length > 0 || engine.view().isolation?.serves !== false);
      });
      if (!isHandedOver) group.last = servers;
      unserved.note(servers.length === 0 && !isHandedOver, nowMs);
      const isUnsure = ({ name, operations }: SimNode): boolean =>
        (this.started.get(name)?.has(key) === true && !servers.includes(name)) ||
        resources.some((resource) => this.unstopped.has(`${name} ${resource}`)) ||
        [...operations.values()].some(
          ({ action, resource }) =>
            action !== "status" && action !== "elsewhere" && resources.includes(resource),
        );
      unsure.note(nodes.some(isUnsure), nowMs);
    }
  }

  ended(): void {
    const { nowMs, plan } = this.cluster;
    const { keepaliveMs, deadMs } = plan;
    // A node is heard once in `keepaliveMs`. It takes the nodes longer to agree after a time in which they could not know.
    const [slackMs, settleMs] = [2 * keepaliveMs, 2 * deadMs];
    const records = new Map([...this.recorders].map(([node, { tracks }]) => [node, tracks]));
    const spansOf = spansIn(records, { fromMs: 0, toMs: nowMs - deadMs });
    for (const { key, unserved, unsure } of this.groups) {
      const spans = spansOf(
        key,
        plan.placement?.groups.some(({ name, clone }) => name === key && clone) === true,
      );
      const known = (periods: readonly Period[]): readonly Period[] =>
        without(periods, [...this.blind.all, ...this.unwitnessed], settleMs);
      const gaps = spans.filter(({ state }) => state === "unserved");
      const served = spans.filter(({ state }) => state === "served");
      const isLong = ({ fromMs, toMs }: Period): boolean => toMs - fromMs > slackMs;
      const isInvented = (gap: Period): boolean =>
        without(known([gap]), unserved.all, slackMs).some(
          (left) => left.fromMs === gap.fromMs && left.toMs === gap.toMs,
        );
      const found = [
        ["an invented gap", gaps.filter(isInvented)],
        ["too long a gap", without(known(gaps), [...unserved.all, ...unsure.all]).filter(isLong)],
        ["no gap", without(without(known(served), unsure.all), without(served, unserved.all)).filter(isLong)],
      ] as const;
      for (const [what, periods] of found)
        for (const { fromMs, toMs } of periods)
          this.complaints.add(
            "spans",
            fromMs,
            `the history of ${key} has ${what} for ${Math.round(toMs - fromMs)} ms`,
          );
    }
  }
}
