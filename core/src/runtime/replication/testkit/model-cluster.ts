// Nodes with the real keeper of a replicated resource, around models of their servers, disks, network and cluster state.
import type { ClusterView } from "../../../engine/index.js";
import { newEvent } from "../../../events/index.js";
import type {
  AttributeValues,
  ClusterValues,
  ResourceAgent,
  ResourceSpec,
  VersionedValue,
} from "../../../ports/index.js";
import type { ClusterModel } from "../../cluster-model.js";
import { Replicas } from "../replicas.js";
import { ModelServer, refuse, type ServerContext } from "./model-server.js";
import type { SeededClock } from "./seeded-clock.js";

export const SPEC: ResourceSpec = { name: "db", args: [], parameters: {} };
export const REPEAT_MS = 500;
const TICK_MS = 50;
const KEY = "replication/db";
const SETTINGS_KEY = "systole/settings/db";

export interface Daemon {
  readonly replicas: Replicas;
  readonly agent: ResourceAgent;
  /** By node, as far as they have arrived. A peer without an entry counts as offline. */
  readonly attributes: Record<string, AttributeValues>;
  recorded: VersionedValue;
  /** Ends the operation that placement has ordered last. */
  operation: AbortController;
}

export interface ModelNode {
  readonly name: string;
  readonly server: ModelServer;
  readonly disk: Map<string, Uint8Array>;
  daemon: Daemon | undefined;
  /** Its copy of the cluster state, which lasts when its daemon ends. */
  recorded: VersionedValue;
  isDiskFull: boolean;
  isMaintained: boolean;
  /** What this node believes. */
  hasConsensus: boolean;
}

export class ModelCluster {
  nodes: readonly ModelNode[];
  /** The servers of deleted nodes, which may run on. */
  readonly leftovers: ModelServer[] = [];
  resources = [SPEC];
  commitsAlone: boolean | undefined;
  /** All nodes learn it at once. */
  settings: VersionedValue = { value: undefined, version: 0 };
  /** The state directories come from a backup. */
  isRestored = false;
  /** `from to`: messages of daemons, or connections of servers, do not get through. */
  readonly cuts = { daemons: new Set<string>(), servers: new Set<string>() };
  /** The longest time that anything takes now and then, and the share of steps that fail. */
  slowestMs = 20;
  failures = 0;
  acknowledged: readonly number[] = [];
  readonly complaints: string[] = [];
  readonly events: string[] = [];
  private record: VersionedValue = { value: undefined, version: 0 };
  /** Daemons whose last messages no longer arrive, as when a node is declared dead before its fence. */
  protected readonly silenced = new Set<Daemon | undefined>();
  private era = 1;
  private entries = 0;
  /** By link: messages do not overtake each other. */
  private readonly arrivals = new Map<string, number>();

  constructor(
    readonly time: SeededClock,
    names: readonly string[],
    private readonly hasConsensus: boolean,
    readonly hasFencing: boolean,
  ) {
    this.nodes = names.map((name, index) => this.newNode(name, index === 1));
    time.every(TICK_MS, () => this.tick());
    time.every(REPEAT_MS, () => this.repeat());
  }

  /** `byForce`: the record goes on with what the remaining nodes have of it. */
  delete(gone: readonly ModelNode[], byForce = false): void {
    for (const node of gone) this.killDaemon(node);
    this.leftovers.push(...gone.map(({ server }) => server));
    this.nodes = this.nodes.filter((node) => !gone.includes(node));
    if (!byForce) return;
    const [latest] = this.nodes
      .flatMap(({ recorded, daemon }) => [recorded, daemon?.recorded ?? recorded])
      .toSorted((one, other) => other.version - one.version);
    [this.record, this.era] = [{ value: latest?.value, version: this.record.version + 1 }, this.era + 1];
    for (const { daemon } of this.nodes) if (daemon !== undefined) daemon.recorded = this.record;
  }

  join(name: string): ModelNode {
    this.nodes = [...this.nodes, this.newNode(name, false)];
    return this.node(name);
  }

  private newNode(name: string, isUsed: boolean): ModelNode {
    const { time, hasConsensus } = this;
    const around: ServerContext = {
      work: (signal) => this.work(signal),
      sleep: (signal) => time.sleep(20, signal),
      reach: (from, to) =>
        this.cuts.servers.has(`${from} ${to}`) || this.cuts.servers.has(`${to} ${from}`)
          ? undefined
          : this.nodes.find((one) => one.name === to)?.server,
      newEntry: () => (this.entries += 1),
      acknowledge: (node, log) => this.acknowledge(node, log),
    };
    return {
      name,
      hasConsensus,
      server: new ModelServer(name, isUsed, around),
      disk: new Map(),
      daemon: undefined,
      recorded: { value: undefined, version: 0 },
      isDiskFull: false,
      isMaintained: false,
    };
  }

  node(name: string): ModelNode {
    return this.nodes.find((one) => one.name === name) as ModelNode;
  }

  /** Servers work, clients write to every one that takes writes, and daemons tell each other what they know. */
  private tick(): void {
    for (const server of [...this.nodes.map((node) => node.server), ...this.leftovers]) {
      if (this.time.chance(0.7)) server.write();
      if (this.time.chance(0.8)) server.advance(this.time.pick([0.5, 1, 1]));
    }
  }

  /** Repeats what may have been lost, and declares dead what is unreachable. */
  private repeat(): void {
    for (const from of this.nodes) {
      for (const to of this.nodes) if (to !== from) this.tell(from, to);
      this.learnRecord(from);
    }
  }

  startDaemon(node: ModelNode): void {
    if (node.daemon !== undefined) return;
    const { time } = this;
    const { name: self, disk } = node;
    const model = (): unknown => ({
      self,
      nodes: this.nodes.map(({ name }) => name),
      groups: [],
      placement: { groups: [{ name: "", promotable: { commitsAlone: this.commitsAlone } }] },
      resources: this.resources,
      providers: { fenceDevices: this.hasFencing ? ["power"] : [] },
    });
    const ifAlive = async (effect: () => void): Promise<void> => {
      await this.work();
      if (node.daemon === daemon) effect();
      await this.work();
    };
    const replicas = new Replicas({
      clock: time,
      processes: {},
      store: {
        read: async (name) => disk.get(name),
        write: (name, bytes) =>
          ifAlive(() => (node.isDiskFull ? refuse("the disk is full") : disk.set(name, bytes))),
        remove: async () => undefined,
        isOutdated: () => this.isRestored,
      },
      attributes: {
        view: () => ({ reboot: daemon.attributes, forever: {}, cluster: {} }),
        write: async ({ name, value = "" }) => {
          daemon.attributes[self] = { ...daemon.attributes[self], [name]: value };
          for (const to of this.nodes) if (to !== node && node.daemon === daemon) this.tell(node, to);
          return { ok: true, reason: "" };
        },
      },
      values: {
        compareAndSet: async (key, version, value, signal) => {
          if (key === KEY) return this.compareAndSet(node, version, value, signal);
          await time.sleep(this.delayMs());
          if (version !== this.settings.version) return { outcome: "not-done", reason: "it has changed" };
          this.settings = { value, version: version + 1 };
          return { outcome: "done", reason: "" };
        },
      } as ClusterValues,
      model: () => model() as ClusterModel,
      view: () => this.viewOf(node, daemon),
      event: ({ name, fields }) =>
        void this.events.push(`${Math.round(time.nowMs())} ${self} ${name} ${JSON.stringify(fields)}`),
    });
    const { agent } = replicas.kept({ spec: SPEC, agent: node.server.agent() });
    const daemon: Daemon = {
      replicas,
      agent,
      attributes: { [self]: {} },
      // A node knows an era together with the record that began it.
      recorded: this.era > 1 ? this.record : { value: undefined, version: 0 },
      operation: new AbortController(),
    };
    node.daemon = daemon;
    void agent.status(SPEC, daemon.operation.signal);
  }

  killDaemon(node: ModelNode): void {
    node.daemon?.operation.abort();
    void node.daemon?.replicas.close();
    if (node.daemon && node.daemon.recorded.version > node.recorded.version)
      node.recorded = node.daemon.recorded;
    node.daemon = undefined;
  }

  /** As a fence device does it for `by`. */
  fence(node: ModelNode, by: ModelNode): void {
    this.killDaemon(node);
    node.server.crash();
    by.daemon?.replicas.hear(
      newEvent("fence.done", { node: node.name, by: by.name, how: "", why: "", tookMs: 0 }),
    );
  }

  private viewOf({ name: self, hasConsensus }: ModelNode, { attributes, recorded }: Daemon): ClusterView {
    const nodes = this.nodes.map(({ name }) => ({ name, state: name in attributes ? "active" : "dead" }));
    const record = {
      version: recorded.version,
      modes: Object.fromEntries(
        this.nodes.map(({ name, isMaintained }) => [name, isMaintained && "maintenance"]),
      ),
      values: { [KEY]: recorded, [SETTINGS_KEY]: this.settings },
    };
    const view = {
      node: self,
      nodes,
      record,
      attributes: { reboot: attributes },
      agreement: { by: hasConsensus ? "consensus" : "merge", era: this.era, leader: self },
    };
    return view as unknown as ClusterView;
  }

  private tell(from: ModelNode, to: ModelNode): void {
    const [link, { daemon }, sender] = [`${from.name} ${to.name}`, to, from.daemon];
    const said = this.cuts.daemons.has(link) ? undefined : from.daemon?.attributes[from.name];
    // A node may keep an outdated report for a long time.
    if (daemon === undefined || (said === undefined && this.time.chance(0.7))) return;
    const atMs = Math.max(this.time.nowMs() + this.delayMs(), this.arrivals.get(link) ?? 0);
    this.arrivals.set(link, atMs);
    this.time.wakeAt(atMs, () => {
      if (said === undefined || this.silenced.has(sender)) delete daemon.attributes[from.name];
      else daemon.attributes[from.name] = said;
      daemon.replicas.look();
    });
  }

  /** The record is linearizable, and needs no more: any node may write it at any time, and a write may take effect long after it was given up. */
  private async compareAndSet(
    node: ModelNode,
    version: number,
    value: string | undefined,
    signal: AbortSignal,
  ): ReturnType<ClusterValues["compareAndSet"]> {
    let outcome: "done" | "not-done" | "unknown" = "unknown";
    this.time.after(this.delayMs(), () => {
      outcome = this.record.version === version ? "done" : "not-done";
      if (outcome === "done") this.record = { value, version: version + 1 };
      for (const one of this.nodes) this.learnRecord(one);
    });
    await this.time.sleep(2 * this.delayMs(), signal).catch(() => undefined);
    if (node.daemon !== undefined && outcome !== "unknown") node.daemon.recorded = this.record;
    return { outcome, reason: outcome };
  }

  private learnRecord({ daemon }: ModelNode): void {
    const { record } = this;
    if (daemon === undefined || daemon.recorded.version >= record.version) return;
    this.time.after(this.delayMs(), () => {
      if (daemon.recorded.version < record.version) daemon.recorded = record;
      daemon.replicas.look();
    });
  }

  private async work(signal?: AbortSignal): Promise<void> {
    await this.time.sleep(this.delayMs(), signal);
    if (this.time.chance(this.failures)) throw new Error("it has failed at random");
  }

  private delayMs(): number {
    return this.time.between(0, this.time.chance(0.05) ? this.slowestMs : 20);
  }

  /** Entries are unique, so a log that has the last acknowledged one at its place has all before it. */
  private acknowledge(node: string, log: readonly number[]): void {
    const common = Math.min(log.length, this.acknowledged.length);
    if (log[common - 1] !== this.acknowledged[common - 1])
      this.complaints.push(
        `at ${Math.round(this.time.nowMs())} ms ${node} has acknowledged a write on a log that lacks an acknowledged one`,
      );
    if (log.length > common) this.acknowledged = log;
  }
}
