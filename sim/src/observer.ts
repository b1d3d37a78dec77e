// The interface through which checks observe a simulated cluster, and the record of what has happened in it.
import type { Opened } from "@systole/core";
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import type { EngineEvent, AgentAction } from "@systole/core/ports";
import type { Frame } from "./network.js";
import type { SimNode } from "./node.js";
import { SIM_LIMITS } from "./cluster-plan.js";

/** Receives everything that happens in a cluster. An observer must not change the cluster. */
export interface Observer {
  /** An engine has handled an input, and its effects were carried out. */
  stepped?(node: SimNode, input: EngineInput, effects: readonly EngineEffect[]): void;
  /** An agent begins an operation. */
  ordered?(node: SimNode, resource: string, action: AgentAction, isUrgent?: boolean): void;
  /** An agent has ended an operation. */
  done?(node: SimNode, resource: string, action: AgentAction, ok: boolean): void;
  /** A frame leaves a node, on one medium. */
  sent?(node: SimNode, bytes: Uint8Array): void;
  /** A node has opened a frame, and now gives the messages in it to the engine. */
  opened?(node: SimNode, frame: Frame, opened: readonly Opened[]): void;
  /** The engine has handled the messages of the frame. */
  believed?(node: SimNode, frame: Frame): void;
  /** A daemon starts or ends, or its machine loses power. */
  lived?(node: SimNode, what: "begins" | "continues" | "killed" | "left" | "power-off"): void;
  /** All events of this moment have happened. */
  moment?(nowMs: number): void;
  /** A life is over. */
  ended?(): void;
}

/** An event of a node, with its time. */
export interface Observed {
  readonly atMs: number;
  readonly node: string;
  readonly event: EngineEvent;
}

/** Keeps what has happened in a simulation, and passes it on to the observers. */
export class SimulationLog {
  /** Simulated time since the cluster was created. */
  nowMs = 0;
  readonly events: Observed[] = [];
  /** Operations of agents, as in `alpha start nginx`. */
  readonly operations: string[] = [];
  /** Answers to operators, by the id of the request. */
  readonly answers = new Map<number, { ok: boolean; reason: string; mayStillHappen?: boolean }>();
  /** Nodes that have left the cluster. True: all their resources were stopped before. */
  readonly left = new Map<string, boolean>();
  readonly observers: Observer[] = [];

  recordEvent(node: SimNode, event: EngineEvent): void {
    if (this.events.length < SIM_LIMITS.remembered)
      this.events.push({ atMs: this.nowMs, node: node.name, event });
  }

  operationStarted(node: SimNode, resource: string, action: AgentAction, isUrgent?: boolean): void {
    if (this.operations.length < SIM_LIMITS.remembered)
      this.operations.push(`${node.name} ${action} ${resource}`);
    for (const observer of this.observers) observer.ordered?.(node, resource, action, isUrgent);
  }

  operationEnded(node: SimNode, resource: string, action: AgentAction, ok: boolean): void {
    for (const observer of this.observers) observer.done?.(node, resource, action, ok);
  }

  protected lived(node: SimNode, what: Parameters<NonNullable<Observer["lived"]>>[1]): void {
    for (const observer of this.observers) observer.lived?.(node, what);
  }
}
