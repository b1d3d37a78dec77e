// Simulated clusters for tests: they record the journal of each node, and can run the configuration of examples/five-node.
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { ClusterModel } from "@systole/core";
import type { EngineEvent, AgentAction } from "@systole/core/ports";
import { SpanRecorder } from "@systole/core/spans";
import {
  clusterOf,
  designedPlan,
  majorityOf,
  SimulatedCluster,
  type Observer,
  type SimNode,
  type SimulatedQuorum,
} from "@systole/sim";
import { parseScene } from "./lives/scene-lines.js";
import { loadConfig } from "../../../daemon/dist/testkit/load-config.js";
import type { JournalEntry } from "../../../daemon/dist/node/journal/journal-entry.js";
import { machine } from "../../../daemon/dist/testkit/real-machine.js";
import { seedMachine } from "../../../daemon/dist/testkit/seed-files.js";
import { AUTHENTICATOR } from "../../../daemon/dist/testkit/wire-keys.js";

const STARTED_AT = Date.UTC(2026, 0, 5, 10, 0, 0);

export class SimulatedJournals implements Observer {
  private readonly byNode = new Map<string, JournalEntry[]>();
  readonly recorders = new Map<string, SpanRecorder>();
  /** When each action began, by `node resource`. */
  private readonly actionStartMs = new Map<string, number>();

  constructor(readonly cluster: SimulatedCluster) {
    cluster.observers.push(this);
  }

  /** `scene`: the first line of a simulator transcript, e.g. `cluster alpha bravo, around fencing, …`. */
  static ofScene(scene: string, seed = 1): SimulatedJournals {
    return new SimulatedJournals(clusterOf(parseScene([scene]).scene, seed, AUTHENTICATOR).cluster);
  }

  of(node: string): readonly JournalEntry[] {
    return this.byNode.get(node) ?? [];
  }

  /** The wall time that the simulation has reached. */
  get wallMs(): number {
    return STARTED_AT + this.cluster.nowMs;
  }

  lived({ name }: SimNode, event: "begins" | "killed" | "left" | "power-off"): void {
    if (event !== "begins") return;
    this.recorders.set(name, new SpanRecorder(name));
    const groups = this.cluster.plan.groups.map(({ key, home, resources }) => {
      return { key, home, resources: resources.map((resource) => resource.name) };
    });
    this.add(name, {
      name: "daemon.configured",
      level: "info",
      fields: { nodes: this.cluster.names, groups },
    });
  }

  ordered({ name }: SimNode, resource: string): void {
    this.actionStartMs.set(`${name} ${resource}`, this.cluster.nowMs);
  }

  done(node: SimNode, resource: string, action: AgentAction, ok: boolean): void {
    if (!ok || (action !== "start" && action !== "stop")) return;
    const tookMs = Math.round(this.cluster.nowMs - (this.actionStartMs.get(`${node.name} ${resource}`) ?? 0));
    const name = action === "start" ? "resource.started" : "resource.stopped";
    this.add(node.name, { name, level: "info", fields: { resource, tookMs } });
  }

  stepped(...[node, input, effects]: Parameters<NonNullable<Observer["stepped"]>>): void {
    const { name } = node;
    if (input.kind === "operator.requested")
      this.add(name, { name: "operator.requested", level: "info", fields: { ...input.request } });
    const recorder = this.recorders.get(name);
    const now = { nowMs: this.cluster.nowMs, wallMs: Math.floor(this.wallMs) };
    const events = effects.flatMap((effect) => (effect.kind === "event" ? effect.event : []));
    for (const event of events)
      for (const one of [event, ...(recorder?.hear(event, now) ?? [])]) this.add(name, one);
    if (node.alive) for (const event of recorder?.look(node.engine.view(), now) ?? []) this.add(name, event);
  }

  private add(node: string, { name, level, fields }: EngineEvent): void {
    if (level === "debug") return;
    const entries = this.byNode.get(node) ?? [];
    const time = new Date(this.wallMs).toISOString();
    entries.push({ seq: entries.length + 1, time, node, level, name, fields });
    this.byNode.set(node, entries);
  }
}

export const FIVE_NODE_EXAMPLE = fileURLToPath(new URL("../../../examples/five-node", import.meta.url));

/** The configuration as node `alpha` reads it. */
export function fiveNodeModel(): ClusterModel {
  // Not `makeWholeDirectory`, because the model is also needed outside a test.
  const haDirectory = mkdtempSync(join(tmpdir(), "systole-config-"));
  copyFileSync(join(FIVE_NODE_EXAMPLE, "systole.yaml"), join(haDirectory, "systole.yaml"));
  writeFileSync(join(haDirectory, "cluster.key"), "Hello!\n", { mode: 0o600 });
  const facts = seedMachine({ hostname: () => "alpha", isExecutableFile: () => true });
  const { model, problems } = loadConfig(machine, { haDirectory, facts });
  rmSync(haDirectory, { recursive: true });
  if (model === undefined) throw new Error(problems.map(({ message }) => message).join("\n"));
  return model;
}

/** Returns the cluster; the caller starts it. */
export function fiveNodes(model: ClusterModel = fiveNodeModel()): SimulatedCluster {
  const quorums = new Map<string, SimulatedQuorum>();
  const { nodes, groups, placement, isolation, timings } = model;
  const plan = designedPlan({
    nodes,
    groups,
    authenticator: AUTHENTICATOR,
    keepaliveMs: timings.keepaliveMs,
    deadMs: timings.deadMs,
    quorums,
    ...(isolation !== undefined && { isolation }),
    ...(placement !== undefined && { placement }),
  });
  const cluster = new SimulatedCluster(plan, 1);
  quorums.set("majority", majorityOf(cluster));
  return cluster;
}
