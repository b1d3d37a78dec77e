// Runs one simulated life: a cluster starts, faults happen and end, the cluster recovers, and all checks observe it.
import type { Opened } from "@systole/core";
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import {
  type Authenticator,
  type Message,
  type AgentAction,
  textField,
  errorText,
} from "@systole/core/ports";
import { allChecks } from "../checks/all-checks.js";
import { type Complaint, Complaints } from "../checks/complaints.js";
import type { SimulatedCluster } from "../cluster.js";
import type { Frame } from "../network.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";
import { befall, type Fault, type FaultKind, type TimedFault } from "./fault.js";
import { leaveInPeace } from "./peace.js";
import { clusterOf, type Scene } from "./scene.js";

export interface LifeInit {
  readonly scene: Scene;
  readonly schedule: readonly TimedFault[];
  readonly seed: number;
  readonly authenticator: Authenticator;
  /** True: the time for recovery lasts as long as possible. False or absent: it ends soon after the cluster has recovered. */
  readonly wholePeace?: boolean;
  /** Returns further observers of the cluster. */
  readonly observers?: (cluster: SimulatedCluster) => readonly Observer[];
  /** Returns further checks. */
  readonly checks?: (cluster: SimulatedCluster, complaints: Complaints) => readonly Observer[];
  /** Called after every fault that was possible at its moment. */
  readonly befell?: (cluster: SimulatedCluster, fault: Fault) => void;
  /** Creates the cluster, for example with a deliberately broken engine. Default: `clusterOf`. */
  readonly stage?: typeof clusterOf;
}

export interface Life {
  readonly complaints: readonly Complaint[];
  /** A hash of every frame, event and operation. The same seed gives the same value on every machine. */
  readonly fingerprint: string;
  /** A hash of the decisions of all nodes and their times, without texts for people. It stays the same when only the texts change. */
  readonly decisions: string;
  readonly simulatedMs: number;
  /** Frames sent, counted for each medium and receiver. */
  readonly frames: number;
  /** How often each kind of fault happened. */
  readonly faults: ReadonlyMap<FaultKind, number>;
}

export function live(init: LifeInit): Life {
  const { scene, schedule, seed, authenticator, stage = clusterOf } = init;
  const { cluster, witness } = stage(scene, seed, authenticator);
  const complaints = new Complaints();
  const fingerprint = new Fingerprint(cluster);
  const decisions = new DecisionHash(cluster);
  cluster.observers.push(
    fingerprint,
    decisions,
    ...allChecks(cluster, scene.around, complaints),
    ...(init.checks?.(cluster, complaints) ?? []),
    ...(init.observers?.(cluster) ?? []),
  );
  const faults = new Map<FaultKind, number>();
  try {
    for (const name of cluster.names) cluster.start(name);
    for (const { afterMs, fault } of schedule) {
      cluster.run(afterMs);
      const applies = befall(cluster, fault, witness);
      if (applies) faults.set(fault.kind, (faults.get(fault.kind) ?? 0) + 1);
      if (applies) init.befell?.(cluster, fault);
    }
    for (const what of leaveInPeace(cluster, scene, witness, init.wholePeace === true))
      complaints.add("peace", cluster.nowMs, what);
    for (const observer of cluster.observers) observer.ended?.();
  } catch (error) {
    complaints.add("halt", cluster.nowMs, errorText(error));
  }
  return {
    complaints: complaints.list(),
    fingerprint: fingerprint.text(),
    decisions: decisions.text(),
    simulatedMs: cluster.nowMs,
    frames: cluster.network.carried,
    faults,
  };
}

/** Constants of FNV-1a with 32 bits. */
const FIRST_HASH = 0x811c9dc5;
const PRIME = 0x01000193;

/** Computes `Life.fingerprint` from the bytes of every frame, the result of opening it, and every event and operation with its time. */
class Fingerprint implements Observer {
  private hash = FIRST_HASH;
  private count = 0;

  constructor(private readonly cluster: SimulatedCluster) {}

  sent(node: SimNode, bytes: Uint8Array): void {
    this.addText(node.name);
    this.addBytes(bytes);
  }

  opened(node: SimNode, { bytes, origin }: Frame, opened: readonly Opened[]): void {
    this.addText(node.name);
    // The bytes of genuine and replayed frames were hashed when the frames were sent.
    if (origin === "genuine" || origin === "replayed") this.addNumber(bytes.length);
    else this.addBytes(bytes);
    for (const one of opened) this.addText(one.ok ? one.link : one.reason);
  }

  stepped(node: SimNode, input: EngineInput, effects: readonly EngineEffect[]): void {
    this.addNumber(Math.round(this.cluster.nowMs * 1000));
    this.addText(node.name);
    this.addText(input.kind);
    for (const effect of effects) {
      this.addText(effect.kind);
      if (effect.kind === "event") this.addText(JSON.stringify(effect.event));
    }
  }

  ordered(node: SimNode, resource: string, action: AgentAction): void {
    this.addText(`${node.name} ${resource} ${action}`);
  }

  done(node: SimNode, resource: string, action: AgentAction, ok: boolean): void {
    this.addText(`${node.name} ${resource} ${action} ${ok}`);
  }

  lived(node: SimNode, what: string): void {
    this.addText(`${node.name} ${what} ${node.generation}`);
  }

  text(): string {
    return `${(this.hash >>> 0).toString(16).padStart(8, "0")}-${this.count}`;
  }

  private addBytes(bytes: Uint8Array): void {
    let { hash } = this;
    // An index, because an iterator would take longer than the hashing.
    for (let at = 0; at < bytes.length; at += 1) hash = Math.imul(hash ^ (bytes[at] ?? 0), PRIME);
    this.hash = hash;
    this.count += bytes.length;
  }

  private addText(text: string): void {
    let { hash } = this;
    for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), PRIME);
    this.hash = hash;
    this.count += text.length;
  }

  private addNumber(number: number): void {
    this.hash = Math.imul(this.hash ^ number, PRIME);
    this.count += 1;
  }
}

/** The positions of texts for people in the report about a group: why the group is where it is, and why it failed. */
const SENTENCES = [5, 6, 8] as const;
/** The field of heartbeats that contains the report. */
const REPORT_FIELD = "systole";

/**
 * Computes `Life.decisions` from the effects of every node and their times. A change of the engine that keeps this hash keeps the engine's behaviour:
 * only texts, request numbers, and the order of effects of the same input may differ. The order of messages counts.
 */
class DecisionHash implements Observer {
  private hash = FIRST_HASH;
  /** The last report of each node with its hash, because most reports repeat the previous one. */
  private readonly reports = new Map<string, { readonly text: string; readonly hash: number }>();

  constructor(private readonly cluster: SimulatedCluster) {}

  stepped(node: SimNode, input: EngineInput, effects: readonly EngineEffect[]): void {
    if (effects.length === 0) return;
    let unordered = 0;
    for (const effect of effects) {
      if (effect.kind === "frame.send") this.add(this.message(node.name, effect.message, effect.to));
      else unordered = (unordered + hashOf(decisionText(effect))) | 0;
    }
    this.add(Math.round(this.cluster.nowMs * 1000));
    this.add(hashOf(`${node.name} ${input.kind}`));
    this.add(unordered);
  }

  text(): string {
    return (this.hash >>> 0).toString(16).padStart(8, "0");
  }

  private message(node: string, message: Message, to = ""): number {
    const type = textField(message, "t") ?? "";
    const report = textField(message, REPORT_FIELD);
    return hashOf(`${type} ${to} ${report === undefined ? "" : this.report(node, report)}`);
  }

  private report(node: string, text: string): number {
    const last = this.reports.get(node);
    if (last?.text === text) return last.hash;
    const { prepared = [], ...report } = JSON.parse(text) as {
      readonly groups?: readonly (readonly unknown[])[];
      readonly prepared?: readonly string[];
    };
    const groups = report.groups?.map((group) =>
      group.filter((_, index) => !(SENTENCES as readonly number[]).includes(index)),
    );
    const ready = prepared.length === 0 ? {} : { prepared };
    const hash = hashOf(JSON.stringify({ ...report, ...ready, groups }));
    this.reports.set(node, { text, hash });
    return hash;
  }

  private add(number: number): void {
    this.hash = Math.imul(this.hash ^ number, PRIME);
  }
}

function decisionText(effect: EngineEffect): string {
  switch (effect.kind) {
    case "agent.run":
      return `${effect.action} ${effect.resource} ${effect.urgent === true} ${effect.restarts === true}`;
    case "fence.request":
      return `fence ${effect.node}`;
    case "quorum.ask":
      return `ask for ${effect.question.alive.join(" ")}`;
    case "quorum.check":
      return "check";
    case "operator.answered":
      return `answer ${effect.ok} ${effect.mayStillHappen === true}`;
    case "event":
      return `event ${effect.event.name}`;
    case "state.persist":
      return JSON.stringify(effect.state);
    case "left":
      return `left ${effect.clean}`;
    default:
      return effect.kind;
  }
}

function hashOf(text: string): number {
  let hash = FIRST_HASH;
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), PRIME);
  return hash;
}
