// What the agents of different nodes need of each other: attributes, notifications, and fresh scores before a promotion. This file connects those
// parts with the calls that carry them, and with the status that each node publishes.
import type {
  AttributesView,
  AttributeValues,
  ClusterRecord,
  GroupView,
  PlacementRules,
} from "../../ports/index.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import type { World } from "../ownership/world.js";
import { ifValid } from "../read-json.js";
import { Calls } from "./calls.js";
import { ConfirmedWrites, type ConfirmedWritesInit } from "./confirmed-writes.js";
import { Elections } from "./election.js";
import { NodeAttributes } from "./node-attributes.js";
import { Notifications, type NotificationsInit } from "./notifications.js";
import { type AgentsStatus, readAgents } from "./placement-status.js";

export interface CooperationInit
  extends Omit<NotificationsInit, "calls">, Omit<ConfirmedWritesInit, "attributes" | "calls"> {
  readonly self: string;
}

export class Cooperation {
  private readonly calls: Calls;
  readonly attributes: NodeAttributes;
  readonly writes: ConfirmedWrites;
  readonly notifications: Notifications;
  readonly elections: Elections;
  /** The groups whose copies are monitored anew, by the id of the call. */
  private readonly ratings = new Map<string, string>();
  /** A score may have changed since the groups were decided. */
  private hasNews = false;

  constructor(private readonly init: CooperationInit) {
    const calls = (this.calls = new Calls(init.self));
    const attributes = (this.attributes = new NodeAttributes(init.self, calls));
    this.writes = new ConfirmedWrites({ ...init, attributes, calls });
    this.notifications = new Notifications({ ...init, calls });
    this.elections = new Elections(calls, this.notifications);
  }

  hear(from: string, status: AgentsStatus): void {
    this.calls.hear(from, status);
    this.attributes.replace(from, status.attributes);
    this.notifications.hear(from, status.roles);
  }

  died(node: string): void {
    this.calls.hear(node, undefined);
    this.attributes.replace(node, {});
  }

  /** Called after the groups were decided. */
  advance(groups: readonly GroupClaim[], world: World): void {
    this.hasNews = false;
    // The first round makes this node's calls, and the second one carries out its own part of them.
    this.notifications.advance(groups, world);
    this.takeCalls(groups, world);
    this.notifications.advance(groups, world);
    for (const [id, group] of this.ratings) {
      if (groups.some(({ spec, runner }) => spec.copyOf === group && runner.isMonitoredAnew())) continue;
      this.ratings.delete(id);
      this.calls.answer(id);
      this.hasNews = true;
    }
    this.writes.advance(world);
  }

  deadline(): number {
    if (this.hasNews) return 0;
    return Math.min(this.writes.deadline(), this.notifications.deadline(), this.elections.deadline());
  }

  isBusy(): boolean {
    return this.ratings.size > 0 || this.notifications.isBusy();
  }

  published(): AgentsStatus {
    const attributes = this.attributes.of(this.init.self);
    return { attributes, roles: this.notifications.ownRoles(), ...this.calls.published() };
  }

  /** What the next daemon of this node gets in `adopt`. */
  left(): unknown {
    const { attributes, roles } = this.published();
    return { attributes, roles };
  }

  adopt(left: unknown): void {
    const { attributes = {}, roles = [] } = ifValid(readAgents, left) ?? {};
    this.attributes.replace(this.init.self, attributes);
    this.notifications.adopt(roles);
  }

  /** Adds the role that each copy has now. */
  withRoles(views: readonly GroupView[]): readonly GroupView[] {
    const roles = this.notifications.roles().toSorted((one, other) => other.role.localeCompare(one.role));
    const byCopy = new Map(roles.map(({ copy, role }) => [copy, role]));
    return views.map((view) => {
      const runsAs = byCopy.get(view.key);
      return runsAs === undefined ? view : { ...view, runsAs };
    });
  }

  attributesView(rules: PlacementRules, record: ClusterRecord): AttributesView {
    const forever = rules.nodes.map(({ name }) => [name, attributesForever(name, rules, record)] as const);
    return {
      reboot: this.attributes.all(),
      forever: Object.fromEntries(forever),
      cluster: record.clusterAttributes ?? {},
    };
  }

  private takeCalls(groups: readonly GroupClaim[], { nowMs }: World): void {
    for (const { id, call } of this.calls.take()) {
      switch (call.kind) {
        case "notify":
          this.notifications.called(id, call);
          break;
        case "rate":
          this.ratings.set(id, call.group);
          for (const { spec, runner } of groups) if (spec.copyOf === call.group) runner.monitorAnew(nowMs);
          break;
        case "write":
          this.attributes.set(call);
          this.calls.answer(id);
          this.hasNews = true;
      }
    }
  }
}

/** What was written for a node hides what is configured for it. */
export function attributesForever(
  node: string,
  { nodes }: PlacementRules,
  record: ClusterRecord,
): AttributeValues {
  return { ...nodes.find(({ name }) => name === node)?.attributes, ...record.attributes[node] };
}
