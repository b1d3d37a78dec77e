// Remembers which nodes are off, because they were fenced or because a peer reports that they have left. If a fenced node keeps sending without having
// restarted, the fence device reported success although it had failed. A fence no longer counts when any node has heard its target again, which may have
// taken groups meanwhile.
import type { NodeView } from "../../ports/index.js";
import { LIMITS } from "../limits.js";

interface Fenced {
  /** The node's restart counter when it was fenced; 0 if unknown. */
  readonly generation: number;
  readonly atMs: number;
  /** It left the cluster in order, or may have stopped its groups before its watchdog was due. */
  readonly mayBeUp: boolean;
}

export class FencedNodes {
  private readonly done = new Map<string, Fenced>();
  /** How often a fence since the node's last restart turned out to have failed. */
  private readonly lies = new Map<string, number>();

  note(node: string, nodes: readonly NodeView[], nowMs: number, mayBeUp = false): void {
    this.done.set(node, { generation: generationOf(node, nodes), atMs: nowMs, mayBeUp });
  }

  has(node: string): boolean {
    return this.done.has(node);
  }

  forget(node: string): void {
    this.done.delete(node);
  }

  /** Forgets the nodes that were fenced before that time, and returns their names. */
  forgetAll(beforeMs: number): readonly string[] {
    const names = [...this.done].flatMap(([name, { atMs }]) => (atMs < beforeMs ? name : []));
    for (const name of names) this.done.delete(name);
    return names;
  }

  failedFencesOf(node: string): number {
    return this.lies.get(node) ?? 0;
  }

  /** The node was heard. `lied`: it has not restarted, so the fence had failed. `back`: it has restarted. */
  heard(node: string, nodes: readonly NodeView[], nowMs: number): "lied" | "back" | undefined {
    const fenced = this.done.get(node);
    if (fenced === undefined) return undefined;
    if (fenced.mayBeUp) {
      this.done.delete(node);
      return undefined;
    }
    const generation = generationOf(node, nodes);
    const isSameLife = fenced.generation !== 0 && generation === fenced.generation;
    // Messages from just before the fence may still arrive.
    if (isSameLife && nowMs - fenced.atMs < LIMITS.fencedEchoMs) return undefined;
    if (!isSameLife && generation === 0) return undefined;
    this.done.delete(node);
    if (isSameLife) this.lies.set(node, this.failedFencesOf(node) + 1);
    else this.lies.delete(node);
    return isSameLife ? "lied" : "back";
  }
}

function generationOf(name: string, nodes: readonly NodeView[]): number {
  return nodes.find((node) => node.name === name)?.generation ?? 0;
}
