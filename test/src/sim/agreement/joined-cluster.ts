// A simulated cluster as `init` and `join` make it: each node follows the configuration in the record, and disks take their time.
import type { ClusterRecord, MemberChange, RecordChange, VotingRule } from "@systole/core/ports";
import {
  type ClusterPlan,
  designedPlan,
  majorityOf,
  type NodePlan,
  type SimNode,
  SimulatedCluster,
  type SimulatedQuorum,
  SimulatedWitness,
} from "@systole/sim";
import { parse, stringify } from "yaml";
import { configured } from "../placed/placed-cluster.js";
import { AUTHENTICATOR } from "../simulated-cluster.js";

export const MACHINES = ["alpha", "bravo", "charlie", "delta", "echo", "foxtrot", "golf", "hotel", "india"];
export const DEAD_MS = 2000;

export const RULES = {
  init: { tieBreaker: "lowest", splitsInTwo: true },
  witness: { witnesses: ["witness"] },
  etcd: { witnesses: ["witness"], witnessRole: "only" },
} as const satisfies Record<string, VotingRule>;
export type Shape = keyof typeof RULES;

/** The part of systole.yaml that these clusters have. */
export interface Settings {
  readonly nodes: readonly string[];
  readonly groups: readonly string[];
}

export function textOf({ nodes, groups }: Settings): string {
  const entries = (names: readonly string[]): object => Object.fromEntries(names.map((name) => [name, {}]));
  return stringify({ nodes: entries(nodes), groups: entries(groups) });
}

export function settingsIn(text: string): Settings {
  const { nodes, groups } = parse(text) as Record<keyof Settings, object>;
  return { nodes: Object.keys(nodes), groups: Object.keys(groups) };
}

export class JoinedCluster extends SimulatedCluster {
  readonly witness = new SimulatedWitness({ ttlMs: 2 * DEAD_MS, marginMs: 300, patienceMs: DEAD_MS / 2 });
  /** The configuration on each machine. It outlasts a lost state. */
  readonly files: Map<string, string>;

  constructor(shape: Shape, size: number, seed = 1) {
    const [files, quorums] = [new Map<string, string>(), new Map<string, SimulatedQuorum>()];
    const first = textOf({ nodes: MACHINES.slice(0, size), groups: ["web", "db"] });
    const all = planOf({ ...settingsIn(first), nodes: MACHINES }, shape, quorums);
    const nodes = all.nodes.map((node): NodePlan => {
      const own = (): NodePlan | undefined =>
        planOf(settingsIn(files.get(node.name) ?? first), shape, quorums).nodes.find(
          ({ name }) => name === node.name,
        );
      return { ...node, engine: (life) => (own() ?? node).engine(life) };
    });
    super({ ...all, nodes }, seed);
    this.files = files;
    this.witness.attach(this);
    quorums.set("witness", majorityOf(this, shape === "init" ? shape : this.witness));
    this.observers.push({
      stepped: (node, _, effects) => {
        if (effects.some((one) => one.kind === "event" && one.event.name === "configuration.agreed"))
          this.later(50, () => this.follow(node));
      },
    });
    for (const name of settingsIn(first).nodes) this.install(name, first);
    this.run(DEAD_MS / 2);
    this.answerTo(this.change("alpha", { kind: "configuration", text: first, members: {} }));
    this.until(() => this.stable(), 5 * DEAD_MS, "the new cluster is stable");
  }

  /** Starts a machine without a state. */
  install(name: string, text: string): void {
    this.files.set(name, text);
    this.nodes.get(name)?.disk.lose();
    this.start(name);
  }

  record(name: string): ClusterRecord {
    const { record } = this.view(name);
    if (record === undefined) throw new Error(`${name} has no record`);
    return record;
  }

  change(name: string, change: RecordChange, recordOnly = true): number {
    return this.ask(name, { kind: "record", change, recordOnly });
  }

  /** The change that `join` or `node delete` requests on a node. */
  memberChange(name: string, members: MemberChange): Extract<RecordChange, { kind: "configuration" }> {
    const base = this.files.get(name) ?? "";
    const { nodes, groups } = settingsIn(base);
    const next = [...new Set([...nodes, ...(members.join ? [members.join.node] : [])])].filter(
      (node) => members.delete?.includes(node) !== true,
    );
    return { kind: "configuration", text: textOf({ nodes: next, groups }), base, members };
  }

  answerTo(id: number): "done" | "not done" | "unknown" {
    this.until(() => this.answers.has(id), 130_000, "the request is answered");
    const answer = this.answers.get(id);
    return answer?.ok === true ? "done" : answer?.mayStillHappen === true ? "unknown" : "not done";
  }

  /** What the daemon does with an agreed configuration. */
  private follow(node: SimNode): void {
    const { name } = node;
    const { configuration: agreed } = this.record(name);
    if (!node.alive || agreed === undefined) return;
    const settings = settingsIn(agreed);
    if (!settings.nodes.includes(name)) return this.kill(name, true);
    this.files.set(name, agreed);
    this.offer(node, {
      kind: "reconfigured",
      ...modelOf(settings),
      nodes: settings.nodes,
      agreed,
      former: {},
    });
    const listed = this.view(name).nodes.map((one) => one.name);
    const [added, deleted] = [
      settings.nodes.filter((one) => !listed.includes(one)),
      listed.filter((one) => !settings.nodes.includes(one)),
    ];
    if (added.length > 0) this.edit(name, { kind: "add", nodes: added });
    if (deleted.length > 0) this.edit(name, { kind: "delete", nodes: deleted });
  }
}

function modelOf({ nodes, groups }: Settings): ReturnType<typeof configured> {
  return configured({ nodes, groups: groups.map((name) => ({ name })) });
}

function planOf(
  settings: Settings,
  shape: Shape,
  quorums: ReadonlyMap<string, SimulatedQuorum>,
): ClusterPlan {
  const timings = { keepaliveMs: DEAD_MS / 5, deadMs: DEAD_MS };
  return designedPlan({
    ...modelOf(settings),
    ...timings,
    nodes: settings.nodes,
    authenticator: AUTHENTICATOR,
    isolation: "release",
    quorums,
    voting: RULES[shape],
    slowDisks: true,
  });
}
