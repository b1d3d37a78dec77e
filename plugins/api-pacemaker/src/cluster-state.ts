// The cluster in Pacemaker's terms, as one call of a program sees and changes it.
import {
  type AttributeChange,
  type Attributes,
  type AttributesView,
  type ClusterAccess,
  type ClusterSituation,
  type GroupView,
  type NodeView,
  type RecordChange,
  type RecordedWish,
  type ResourceView,
  type ScriptedResource,
} from "@systole/sdk";
import { type Call, EXIT, Exit, unsupported } from "./call.js";
import type { DelayedWrites } from "./delayed-writes.js";

/** Returns the standard output. Throws `Exit` for any other ending. */
export type Program = (call: Call, state: ClusterState) => string | Promise<string>;

export interface ClusterNode {
  readonly name: string;
  readonly id: string;
  readonly online: boolean;
  /** It is lost, and waits for its fence. */
  readonly unclean: boolean;
  /** It has neither left nor been fenced. */
  readonly expectedUp: boolean;
}

/** A resource in a group, or in one copy of a group. */
export interface PlacedResource extends ScriptedResource {
  readonly role: "Stopped" | "Started" | "Unpromoted" | "Promoted";
  readonly failed: boolean;
  /** Absent: it is stopped. */
  readonly node?: ClusterNode;
}

export interface ClusterGroup {
  readonly name: string;
  /** The id of the clone around the group. Absent: the group runs once. */
  readonly cloneId?: string;
  readonly promotable: boolean;
  /** The resources of each copy. A group that runs once has one copy. */
  readonly copies: readonly (readonly PlacedResource[])[];
  readonly failures: NonNullable<GroupView["failures"]>;
}

interface Services {
  readonly cluster: ClusterAccess;
  readonly attributes: Attributes;
}

export class ClusterState {
  readonly view: ClusterSituation;
  /** Sorted by name. */
  readonly nodes: readonly ClusterNode[];

  constructor(
    private readonly services: Services,
    readonly fencing: boolean,
    private readonly scripted: ReadonlyMap<string, ScriptedResource>,
    readonly delayed: DelayedWrites,
  ) {
    this.view = services.cluster.view();
    this.nodes = this.view.nodes
      .filter(({ kind }) => kind === "normal")
      .map((node) => this.clusterNode(node))
      .toSorted((one, other) => (one.name < other.name ? -1 : 1));
  }

  get attributes(): AttributesView {
    return this.services.attributes.view();
  }

  get hasQuorum(): boolean {
    const { isolation } = this.view;
    return isolation === undefined || (isolation.serves && isolation.rule !== "frozen");
  }

  /** The node that places the groups. */
  get coordinator(): ClusterNode {
    return this.node(this.view.coordinator);
  }

  /** The moves and bans that are in force now. */
  get wishes(): readonly RecordedWish[] {
    return this.services.cluster.view().record?.wishes ?? [];
  }

  /** Without a name, this node. */
  node(name = this.view.node): ClusterNode {
    const found = this.nodes.find((node) => node.name === name.toLowerCase());
    if (found === undefined) throw new Exit(EXIT.missing, `the cluster has no node ${name}`);
    return found;
  }

  groups(): readonly ClusterGroup[] {
    const copies = new Map<string, GroupView[]>();
    for (const view of this.view.groups) {
      const name = view.copyOf ?? view.key;
      copies.set(name, [...(copies.get(name) ?? []), view]);
    }
    return [...copies].map(([name, views]) => ({
      name,
      ...(views[0]?.copyOf !== undefined && { cloneId: `${name}-clone` }),
      promotable: views[0]?.promotable === true,
      copies: views.map((view) => view.resources.map((resource) => this.placed(resource, view))),
      failures: views.flatMap(({ failures = [] }) => failures),
    }));
  }

  /** The group with this resource, clone or name. `id` may end with the number of a copy. */
  groupOf(id: string): ClusterGroup {
    const found = this.groups().find(
      ({ name, cloneId, copies }) =>
        [name, cloneId].includes(id) || copies.flat().some(({ instance }) => instance === withoutCopy(id)),
    );
    if (found === undefined) throw new Exit(EXIT.missing, `the cluster has no resource ${id}`);
    return found;
  }

  /** Also finds a resource whose agent runs without a cluster. */
  resource(id: string): ScriptedResource {
    const found = [...this.scripted.values()].find(({ instance }) => instance === withoutCopy(id));
    if (found === undefined) throw new Exit(EXIT.missing, `the cluster has no resource ${id}`);
    return found;
  }

  async write(change: AttributeChange, signal: AbortSignal): Promise<void> {
    if (this.view.attributes === undefined) {
      if (change.value === undefined) return;
      unsupported("attributes under a policy that has none");
    }
    exitUnlessDone(await this.services.attributes.write(change, signal));
  }

  /** Does not wait for the consequences, which may wait for the operation of the caller. */
  async record(change: RecordChange): Promise<void> {
    exitUnlessDone(await this.services.cluster.request({ kind: "record", change, recordOnly: true }));
  }

  restart(name: string): void {
    void this.services.cluster.request({ kind: "restart", name });
  }

  private clusterNode({ name, state, reason }: NodeView): ClusterNode {
    const online = name === this.view.node || state === "active" || state === "up";
    const unclean = this.view.fencing?.some(({ node }) => node === name) === true;
    const isDown = state === "dead" && (this.fencing ? !unclean : reason === "stopped");
    return { name, id: nodeId(name), online, unclean, expectedUp: !isDown };
  }

  private placed({ name, agent, state }: ResourceView, group: GroupView): PlacedResource {
    const resource = this.scripted.get(name) ?? {
      name,
      instance: name,
      agent: `systole:${agent}`,
      parameters: {},
      meta: {},
    };
    const role = roleOf(state, group, this.scripted.has(name));
    const place = group.copyOf === undefined ? group.owner : group.home;
    const node = this.nodes.find((one) => one.name === place);
    const failed = state === "failed";
    if (role === "Stopped" || node === undefined) return { ...resource, role: "Stopped", failed };
    return { ...resource, role, failed, node };
  }
}

/** As in Pacemaker, a role changes when the action has ended. */
function roleOf(state: ResourceView["state"], group: GroupView, isScripted: boolean): PlacedResource["role"] {
  const runs = state === "started" || state === "stopping";
  if (!group.promotable) return runs ? "Started" : "Stopped";
  const runsAs = isScripted ? group.runsAs : runs ? (group.role ?? "started") : undefined;
  return runsAs === undefined ? "Stopped" : runsAs === "promoted" ? "Promoted" : "Unpromoted";
}

function withoutCopy(id: string): string {
  return id.replace(/:\d+$/, "");
}

/** 31 bits of the name's FNV-1a hash. Agents use the number as a key of SCSI reservations, so it must not change when other nodes come and go. */
function nodeId(name: string): string {
  const hash = Buffer.from(name).reduce((sum, byte) => Math.imul(sum ^ byte, 0x01_00_01_93), 0x81_1c_9d_c5);
  return String(hash >>> 1 || 1);
}

function exitUnlessDone({ ok, reason, mayStillHappen }: Awaited<ReturnType<Attributes["write"]>>): void {
  if (!ok) throw new Exit(mayStillHappen === true ? EXIT.timeout : EXIT.error, reason);
}
