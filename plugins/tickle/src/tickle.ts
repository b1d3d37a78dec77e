// Lists the connections of this node's resources for its peers, and keeps their lists. The agent of a resource gets a peer's connections to end when
// the resource starts here, and again and again while it serves here and that peer is dead, until it no longer holds back.
import { type ClusterAccess, errorText, type Logger, pause, type ResourceSpec } from "@systole/sdk";
import { type Configuration, type LocalNode, type Machine, type Peers, typed } from "@systole/sdk/daemon";
import * as v from "valibot";
import { type ConnectionList, LastingConnections, withChanges } from "./connection-list.js";
import { ListSender, Update } from "./list-sender.js";
import { reportTo } from "./events.js";

const SHORTEST_PAUSE_MS = 2000;
const LONGEST_PAUSE_MS = 10_000;
const PAUSE_PER_CONNECTION_MS = 1;
/** Looks take at most this share of a core. The kernel's tables can be long although the resources have few connections. */
const LARGEST_SHARE = 0.05;
const FORWARDING_ENDS_MS = 200;
/** A copy that its node has not confirmed for this long is dropped. A takeover may wait for a person who fences. */
const COPY_KEPT_MS = 3_600_000;

/** A peer's list. */
interface Copy {
  readonly version: string;
  readonly list: ConnectionList;
  readonly atMs: number;
  /** The resources whose connections were ended, or are being ended. */
  readonly tickled: Set<string>;
}

/** The pause after a look that has found `connections`, and has cost `tookMs` of processor time. A connection is listed after two looks. */
export function pauseAfterLook(connections: number, tookMs: number): number {
  const wantedMs = Math.max(connections * PAUSE_PER_CONNECTION_MS, tookMs / LARGEST_SHARE);
  return Math.min(LONGEST_PAUSE_MS, Math.max(SHORTEST_PAUSE_MS, wantedMs));
}

interface TickleContext {
  readonly machine: Machine;
  readonly configuration: Configuration;
  readonly node: LocalNode;
  readonly peers: Peers;
  readonly access: ClusterAccess;
  readonly log: Logger;
}

type Agent = NonNullable<ReturnType<LocalNode["agent"]>>;

export class TickleTask {
  private readonly stopping = new AbortController();
  private readonly own: LastingConnections;
  private readonly senders = new Map<string, ListSender>();
  private readonly copies = new Map<string, Copy>();
  private readonly deadNodes = new Set<string>();
  private readonly underWay = new Map<AbortController, string>();
  private readonly ends: readonly (() => void)[];
  private resources = new Map<string, { readonly spec: ResourceSpec; readonly agent: Agent }>();
  private openCount = 0;
  private hasFailed = false;

  constructor(private readonly context: TickleContext) {
    this.own = new LastingConnections(context.machine);

    this.reconfigured();
    this.ends = [
      context.node.onEvent((entry) => {
        const { name, fields } = typed(entry);
        if (name === "resource.started" && fields.resource !== undefined)
          for (const node of this.copies.keys()) void this.tickle(node, fields.resource);
        if (name === "group.claimed" && fields.cause === "node-lost") void this.afterEarlyTakeover();
      }),
      context.access.watch((happening) => {
        if (happening.kind === "node.changed") this.nodeChanged(happening.node, happening.to === "dead");
      }),
    ];
    void this.run();
  }

  reconfigured(): void {
    const cluster = this.context.configuration.cluster();
    const specs = new Map(cluster.resources.map((spec) => [spec.name, spec]));
    this.resources = new Map();
    for (const member of cluster.groups.flatMap(({ resources }) => resources)) {
      const [spec, agent] = [specs.get(member.name), this.context.node.agent(member.agent)];
      if (spec !== undefined && agent?.tickle !== undefined) this.resources.set(spec.name, { spec, agent });
    }
  }

  stop(): void {
    this.stopping.abort();
    for (const end of this.ends) end();
    for (const tickling of this.underWay.keys()) tickling.abort();
  }

  update(from: string, input: unknown): boolean {
    const { base, version, changes } = v.parse(Update, input);
    const before = base === undefined ? undefined : this.copies.get(from);
    if (before?.version !== base) return false;
    const list = withChanges(before?.list ?? new Map(), changes);
    this.copies.set(from, { version, list, atMs: this.context.machine.clock.nowMs(), tickled: new Set() });
    return true;
  }

  private nodeChanged(node: string, isDead: boolean): void {
    this.senders.delete(node);
    if (isDead) this.deadNodes.add(node);
    // A node that returns may still have its connections.
    else if (this.deadNodes.delete(node))
      for (const [tickling, of] of this.underWay) if (of === node) tickling.abort();
  }

  /** A resource that was taken over early has started long ago, and stops forwarding now. */
  private async afterEarlyTakeover(): Promise<void> {
    await pause(this.context.machine.clock, FORWARDING_ENDS_MS, this.stopping.signal);
    if (this.stopping.signal.aborted) return;
    for (const node of this.deadNodes) for (const name of this.resources.keys()) void this.tickle(node, name);
  }

  private async run(): Promise<void> {
    const { signal } = this.stopping;
    for (let lastTookMs = 0; !signal.aborted;) {
      const before = this.context.machine.process.busyMs();
      await this.look().catch((error: unknown) => this.failed(error));
      // Not the time that has passed, which on a busy machine is mostly that of others.
      const tookMs = this.context.machine.process.busyMs() - before;
      // One costly look can be the daemon's other work.
      await pause(
        this.context.machine.clock,
        pauseAfterLook(this.openCount, Math.min(tookMs, lastTookMs)),
        signal,
      );
      lastTookMs = tookMs;
    }
  }

  private async look(): Promise<void> {
    const found = new Map<string, readonly string[]>();
    await Promise.all(
      Array.from(this.resources, async ([name, { spec, agent }]) => {
        const open = await agent.connections?.(spec, this.stopping.signal);
        if (open !== undefined) found.set(name, open);
      }),
    );
    this.openCount = [...found.values()].reduce((sum, { length }) => sum + length, 0);
    const nowMs = this.context.machine.clock.nowMs();
    await this.own.look(found, nowMs);
    const { self, nodes } = this.context.configuration.cluster();
    for (const node of nodes) {
      // A comparison of long lists takes milliseconds.
      await this.context.machine.process.nextTurn();
      if (this.stopping.signal.aborted) return;
      if (node !== self && !this.deadNodes.has(node)) void this.senderTo(node).offer(this.own.list, nowMs);
    }
    for (const [node, { atMs }] of this.copies)
      if (nowMs - atMs > COPY_KEPT_MS) this.copies.delete(node);
      else if (this.deadNodes.has(node)) for (const name of found.keys()) void this.tickle(node, name);
  }

  private senderTo(node: string): ListSender {
    const sender =
      this.senders.get(node) ??
      new ListSender(this.context.machine.system, (update) =>
        this.context.peers.ask(node, "connections", update),
      );
    this.senders.set(node, sender);
    return sender;
  }

  private async tickle(node: string, name: string): Promise<void> {
    const [copy, resource] = [this.copies.get(node), this.resources.get(name)];
    const connections = copy?.list.get(name);
    if (copy === undefined || connections === undefined || resource === undefined || copy.tickled.has(name))
      return;
    const tickling = new AbortController();
    this.underWay.set(tickling, node);
    copy.tickled.add(name);
    try {
      if (!(await resource.agent.tickle?.(resource.spec, [...connections], tickling.signal)))
        copy.tickled.delete(name);
    } catch (error) {
      this.failed(error);
    }
    this.underWay.delete(tickling);
  }

  /** Logs only the first failure: a kernel that does not list its sockets fails at every look. */
  private failed(error: unknown): void {
    if (!this.hasFailed) reportTo(this.context.log)("connections.not-listed", { error: errorText(error) });
    this.hasFailed = true;
  }
}
