// Check `handover`: the invariants of a planned change, and of a daemon that follows another, as far as they show in the orders to agents.
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import type { AgentAction, AgentOrder, GroupMember } from "@systole/core/ports";
import type { SimulatedCluster } from "../cluster.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";
import { claimedGroups, type ClaimedGroup, runsOn } from "./claimed-groups.js";
import type { Complaints } from "./complaints.js";

export class HandoverCheck implements Observer {
  private readonly groups: readonly ClaimedGroup[];
  private readonly members: ReadonlyMap<string, GroupMember>;
  /** By node: the addresses that it has released, and that still have connections. */
  private readonly undrained = new Map<string, Set<string>>();
  /** By node: the resources that its last daemon has left running, until the new one has adopted them or stops something. */
  private readonly inherited = new Map<string, Set<string>>();

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly complaints: Complaints,
  ) {
    this.groups = claimedGroups(cluster.plan);
    this.members = new Map(
      cluster.plan.groups.flatMap(({ resources }) => resources.map((one) => [one.name, one])),
    );
  }

  lived(node: SimNode, what: string): void {
    const { name, idle, engine } = node;
    if (what === "left" && this.cluster.left.get(name) === true && idle.size > 0)
      this.complain(node, `has left the cluster, but has not given up ${[...idle].join(", ")}`);
    if (what === "killed") {
      const started = engine
        .view()
        .groups.filter(({ owner, state }) => owner === name && state === "started");
      const left = this.groups.filter(
        (group) => started.some(({ key }) => key === group.key) && runsOn(this.cluster, group).includes(name),
      );
      this.inherited.set(name, new Set(left.flatMap(({ resources }) => resources)));
    } else if (what !== "continues") {
      this.inherited.delete(name);
      this.undrained.delete(name);
    }
  }

  stepped(node: SimNode, _input: EngineInput, effects: readonly EngineEffect[]): void {
    for (const effect of effects) {
      if (effect.kind !== "agent.run") continue;
      const { action, resource } = effect;
      if (action === "stop") this.stops(node, effect);
      if (action === "stop" || action === "adopt") this.inherited.delete(node.name);
      // A node without quorum lets its stateless groups fall silent, and resumes them with a start.
      if (action === "warm") this.inherited.get(node.name)?.delete(resource);
      if (effect.handover === true) this.handsOver(node, resource);
      if (action === "start" && this.inherited.get(node.name)?.has(resource) === true)
        this.complain(node, `starts ${resource}, which its last daemon has left running`);
    }
  }

  done(node: SimNode, resource: string, action: AgentAction, ok: boolean): void {
    const isOver =
      (action === "drain" && ok) || (action === "warm" && !ok) || action === "start" || action === "stop";
    if (isOver) this.undrained.get(node.name)?.delete(resource);
  }

  private handsOver(node: SimNode, resource: string): void {
    const member = this.members.get(resource);
    if (member?.canHandOver !== true) this.complain(node, `lets ${resource} run on two nodes`);
    if (member?.isAddress !== true) return;
    if (node.running.has(resource))
      return void this.undrained.set(
        node.name,
        (this.undrained.get(node.name) ?? new Set<string>()).add(resource),
      );
    for (const primary of this.primariesOf(resource)) {
      const isThere = (name: string): boolean => {
        const { running, promoted } = this.cluster.node(name);
        return running.has(primary) && promoted.has(primary);
      };
      const old = this.cluster.holders(resource).find(isThere);
      if (old !== undefined && !isThere(node.name))
        this.complain(node, `prepares ${resource} while ${primary} is promoted on ${old}`);
    }
  }

  /** An urgent stop, a restart, and the stop of a resource that has failed or cannot be checked, may cut connections. */
  private stops(node: SimNode, { resource, urgent, restarts }: AgentOrder): void {
    if (urgent === true || restarts === true || this.cluster.failures.size > 0) return;
    for (const address of this.undrained.get(node.name) ?? []) {
      const isIdle = node.idle.has(resource) && this.groupOf(resource) === this.groupOf(address);
      const isCopy =
        node.running.has(resource) && this.clonesBeside(address).includes(this.groupOf(resource));
      if (node.idle.has(address) && (isIdle || isCopy))
        this.complain(node, `stops ${resource} before ${address} has drained`);
    }
  }

  /** Without clones that must make way: those with a maximum, and those that start after another group. */
  private clonesBeside(address: string): readonly (string | undefined)[] {
    const { groups = [], constraints = [] } = this.cluster.plan.placement ?? {};
    const partners = this.partnersOf(address);
    return groups
      .filter(({ name, clone }) => clone !== undefined && clone.max === undefined && partners.includes(name))
      .filter(({ name }) => !constraints.some((one) => one.kind === "start-after" && one.start === name))
      .map(({ name }) => name);
  }

  /** The promotable resources to whose only primary the address belongs, and which cannot run on two nodes. */
  private primariesOf(address: string): readonly string[] {
    const { groups = [] } = this.cluster.plan.placement ?? {};
    const partners = this.partnersOf(address, "promoted").filter(
      (partner) => groups.find(({ name }) => name === partner)?.promotable?.promoted === 1,
    );
    return this.cluster.plan.groups
      .flatMap(({ key, resources }) => (partners.includes(key) ? resources : []))
      .filter(({ canPromote, canHandOver }) => canPromote === true && canHandOver !== true)
      .map(({ name }) => name);
  }

  /** The groups on whose node the address must run. */
  private partnersOf(address: string, role?: "promoted"): readonly string[] {
    return (this.cluster.plan.placement?.constraints ?? [])
      .filter((one) => one.kind === "together")
      .filter((one) => one.score === undefined && one.by === undefined && one.role === role)
      .flatMap(({ names: [first, second] }) => (second === this.groupOf(address) ? [first] : []));
  }

  private groupOf(resource: string): string | undefined {
    return this.groups.find(({ resources }) => resources.includes(resource))?.group;
  }

  private complain({ name }: SimNode, what: string): void {
    this.complaints.add("handover", this.cluster.nowMs, `${name} ${what}`);
  }
}
