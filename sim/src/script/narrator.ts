// Describes the life of a simulated cluster in sentences: what nodes decide and why, which resources start and stop, and which node serves each
// group.
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import type { EngineEvent, GroupSpec, AgentAction } from "@systole/core/ports";
import { isCounted, secondsText, wordsFor, wordsForCounted } from "@systole/core/words";
import type { SimulatedCluster } from "../cluster.js";
import { SIM_LIMITS } from "../cluster-plan.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";
import { groupHasCopies } from "../checks/claimed-groups.js";

export interface Happening {
  /** Simulated time. */
  readonly atMs: number;
  /** A node, or a group. */
  readonly who: string;
  /** The end of a sentence that begins with `who`. */
  readonly what: string;
}

const NODE_EVENTS = {
  begins: "starts",
  killed: "loses its daemon",
  left: "has left the cluster, and its daemon has ended",
  "power-off": "loses its power",
} as const;

export class Narrator implements Observer {
  private happenings: Happening[] = [];
  /** Sentences beyond `SIM_LIMITS.toldAtOnce`. */
  private omitted = 0;
  /** Events that are only counted, by node and kind, since the last `take`. */
  private counts = new Map<string, number>();
  private readonly served: ServiceHistory;
  /** For each node, the addresses that its guard had removed when `look` was called last. */
  private readonly removedBefore = new Map<string, ReadonlySet<string>>();

  constructor(private readonly cluster: SimulatedCluster) {
    this.served = new ServiceHistory(cluster);
  }

  lived({ name }: SimNode, what: keyof typeof NODE_EVENTS): void {
    this.add(name, NODE_EVENTS[what]);
  }

  stepped({ name }: SimNode, _input: EngineInput, effects: readonly EngineEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === "event") this.addEvent(name, effect.event);
      if (effect.kind === "fence.request" && effect.onlyIfOff !== true)
        this.add(name, `orders ${effect.node} to be switched off`);
      if (effect.kind === "operator.answered")
        this.add(name, `answers the operator: ${effect.ok ? "" : "no, "}${effect.reason}`);
      if (effect.kind === "halt") this.add(name, `halts: ${effect.violations.join("; ")}`);
    }
  }

  done({ name }: SimNode, resource: string, action: AgentAction, ok: boolean): void {
    if (ok && action === "start") this.add(name, `has started ${resource}`);
    if (ok && action === "stop") this.add(name, `has stopped ${resource}`);
  }

  moment(): void {
    this.look();
  }

  /** Returns the sentences since the last call, in the order of time. */
  take(): readonly Happening[] {
    this.look();
    for (const [key, count] of this.takeCounts()) {
      const [who = ""] = key.split(" ");
      const name = key.slice(who.length + 1);
      const what = wordsForCounted(name, count);
      if (what !== undefined) this.add(who, what);
    }
    const { happenings, omitted } = this;
    this.happenings = [];
    this.omitted = 0;
    if (omitted > 0) happenings.push({ atMs: this.cluster.nowMs, who: "…", what: `and ${omitted} more` });
    return happenings;
  }

  /** Notes which addresses have been removed and which nodes serve now. Also called after a change that causes no event. */
  look(): void {
    for (const { name, removedAddresses } of this.cluster.nodes.values()) {
      const before = this.removedBefore.get(name) ?? new Set();
      if (removedAddresses.size === 0 && before.size === 0) continue;
      for (const resource of removedAddresses)
        if (!before.has(resource)) this.add(name, `loses ${resource}: its address guard has removed it`);
      this.removedBefore.set(name, new Set(removedAddresses));
    }
    for (const { group, what } of this.served.changes()) this.add(group, what);
  }

  private addEvent(who: string, event: EngineEvent): void {
    if (event.name === "link.changed" && this.isRedundant(event.fields)) return;
    const what = wordsFor(event, who);
    if (what !== undefined) return this.add(who, what);
    if (!isCounted(event.name)) return;
    const key = `${who} ${event.name}`;
    this.counts.set(key, (this.counts.get(key) ?? 0) + 1);
  }

  /** Whether a change of a link to a node says nothing new: if there is only one link, the node changes too. */
  private isRedundant({ node }: EngineEvent["fields"]): boolean {
    if (!this.cluster.names.some((name) => name === node)) return true;
    const carriers = this.cluster.plan.nodes[0]?.carriers ?? [];
    return carriers.filter(({ supports }) => supports.probe === undefined).length === 1;
  }

  private takeCounts(): ReadonlyMap<string, number> {
    const { counts } = this;
    this.counts = new Map();
    for (const { name, refused } of this.cluster.nodes.values()) {
      for (const [reason, count] of refused) counts.set(`${name} ${reason}`, count);
      refused.clear();
    }
    return counts;
  }

  private add(who: string, what: string): void {
    if (this.happenings.length < SIM_LIMITS.toldAtOnce)
      this.happenings.push({ atMs: this.cluster.nowMs, who, what });
    else this.omitted += 1;
  }
}

interface ServiceState {
  /** The nodes that serve the group. */
  readonly by: readonly string[];
  readonly sinceMs: number;
}

/** Finds out when the nodes that serve a group change. */
class ServiceHistory {
  private readonly standings = new Map<string, ServiceState>();

  constructor(private readonly cluster: SimulatedCluster) {}

  /** Returns the changes since the last call. Groups that no node has served yet are left out. */
  changes(): readonly { readonly group: string; readonly what: string }[] {
    const { nowMs, plan } = this.cluster;
    return plan.groups.flatMap((group) => {
      const by = this.by(group);
      const before = this.standings.get(group.key) ?? { by: [], sinceMs: nowMs };
      const isSame = by.join() === before.by.join();
      if (isSame && this.standings.has(group.key)) return [];
      this.standings.set(group.key, { by, sinceMs: nowMs });
      if (isSame) return [];
      const isCopied = groupHasCopies(plan, group.key);
      const what = isCopied ? `runs on ${by.join(" and ") || "no node"}` : serviceSentence(by, before, nowMs);
      return [{ group: group.key, what }];
    });
  }

  /** The machines that answer users and run all resources of the group. */
  by({ resources }: GroupSpec): readonly string[] {
    const nodes = [...this.cluster.nodes.values()];
    const serving = nodes.filter(
      (node) => node.isAwake && resources.every(({ name }) => node.running.has(name)),
    );
    return serving.map(({ name }) => name).toSorted();
  }
}

function serviceSentence(by: readonly string[], before: ServiceState, nowMs: number): string {
  const duration = secondsText(nowMs - before.sinceMs);
  if (by.length > 1) return `is served by ${by.join(" and ")} at the same time`;
  if (by.length === 0) return "no node serves it";
  if (before.by.length === 0)
    return `is served by ${by.join()}${before.sinceMs === 0 ? "" : `, after ${duration} without service`}`;
  const alone = ` alone, after ${duration} on ${before.by.length} nodes`;
  return `is served by ${by.join()}${before.by.length > 1 ? alone : ""}`;
}
