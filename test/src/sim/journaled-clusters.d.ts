import { ClassicAuthenticator } from "@systole/auth-classic";
import type { ClusterModel } from "@systole/core";
import type { AgentAction } from "@systole/core/ports";
import { SpanRecorder } from "@systole/core/spans";
import { SimulatedCluster, type Observer, type SimNode } from "@systole/sim";
import type { JournalEntry } from "../../../daemon/dist/node/journal/journal-entry.js";
export declare const AUTHENTICATOR: ClassicAuthenticator;
export declare class SimulatedJournals implements Observer {
  readonly cluster: SimulatedCluster;
  private readonly byNode;
  readonly recorders: Map<string, SpanRecorder>;
  /** When each action began, by `node resource`. */
  private readonly actionStartMs;
  constructor(cluster: SimulatedCluster);
  /** `scene`: the first line of a simulator transcript, e.g. `cluster alpha bravo, around fencing, …`. */
  static ofScene(scene: string, seed?: number): SimulatedJournals;
  of(node: string): readonly JournalEntry[];
  /** The wall time that the simulation has reached. */
  get wallMs(): number;
  lived({ name }: SimNode, event: "begins" | "killed" | "left" | "power-off"): void;
  ordered({ name }: SimNode, resource: string): void;
  done(node: SimNode, resource: string, action: AgentAction, ok: boolean): void;
  stepped(...[node, input, effects]: Parameters<NonNullable<Observer["stepped"]>>): void;
  private add;
}
export declare const FIVE_NODE_EXAMPLE: string;
/** The configuration as node `alpha` reads it. */
export declare function fiveNodeModel(): ClusterModel;
/** Returns the cluster; the caller starts it. */
export declare function fiveNodes(model?: ClusterModel): SimulatedCluster;
//# sourceMappingURL=journaled-clusters.d.ts.map
