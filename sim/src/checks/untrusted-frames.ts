// Checks that nodes refuse forged and damaged frames and those of a cluster with another key, and that replayed frames and frames of another cluster
// with the same key change nothing.
import type { Opened } from "@systole/core";
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import { textField } from "@systole/core/ports";
import type { SimulatedCluster } from "../cluster.js";
import type { Frame } from "../network.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";
import type { Complaints } from "./complaints.js";

/** Timers count as due so much earlier, because the times of drifting clocks are rounded. */
const SOON_MS = 0.01;

/** Check `strangers`. */
export class UntrustedFrameCheck implements Observer {
  /** For each frame, the nodes that have received it since their start, and on which media. The key is an object that all copies of a frame share. */
  private readonly heard = new WeakMap<Frame["opened"], Set<string>>();
  /** The links of the frame that is being opened. */
  private link = "";
  /** The frame came from a node that counts as offline, before the next status message of that node. It changes nothing now, but a repetition may. */
  private isBeforeStatus = false;
  private before: { readonly state: string | undefined; readonly heardAtMs: number | undefined } | undefined;
  /** The peers that each engine takes for dead. A cache, because a view is too slow to compute for each frame. */
  private readonly dead = new WeakMap<SimNode["engine"], readonly string[]>();

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly complaints: Complaints,
  ) {}

  opened(node: SimNode, frame: Frame, opened: readonly Opened[]): void {
    this.before = undefined;
    this.link = opened.map((one) => (one.ok ? one.link : "")).join(" ");
    const isStatus = opened.some((one) => one.ok && textField(one.message, "t") === "status");
    this.isBeforeStatus = !isStatus && this.isDead(node, frame.from);
    if (frame.origin === "replayed" || frame.origin === "stranger") {
      const isDue = node.clock.worldMs(node.engine.deadline()) <= this.cluster.nowMs + SOON_MS;
      const isHeardBefore = this.heard.get(frame.opened)?.has(this.receptionKey(node)) === true;
      // A piece that came too early is of use later. It can only complete the report that its sender's latest status names.
      const isPiece =
        isHeardBefore && opened.some((one) => one.ok && textField(one.message, "t") === "NS_systole_piece");
      if ((isHeardBefore || frame.origin === "stranger") && !isDue)
        this.before = { state: isPiece ? undefined : stateOf(node), heardAtMs: heardAt(node, frame.from) };
      return;
    }
    if (frame.origin !== "genuine" && opened.some(({ ok }) => ok))
      this.complaints.add(
        "strangers",
        this.cluster.nowMs,
        `${node.name} accepted a frame that is ${frame.origin}`,
      );
  }

  believed(node: SimNode, frame: Frame): void {
    if (this.before !== undefined && node.alive) {
      const { state, heardAtMs } = this.before;
      const change = state === undefined || state === stateOf(node) ? undefined : "changed the state of";
      const isNow = heardAt(node, frame.from) === node.clock.atMs(this.cluster.nowMs);
      const effect =
        isNow && heardAt(node, frame.from) !== heardAtMs ? "counted as a sign of life for" : change;
      if (effect !== undefined)
        this.complaints.add(
          "strangers",
          this.cluster.nowMs,
          frame.origin === "stranger"
            ? `a frame of ${frame.from} from another cluster ${effect} ${node.name}`
            : `a replayed frame of ${frame.from} ${effect} ${node.name}`,
        );
    }
    if (this.isBeforeStatus && this.isDead(node, frame.from)) return;
    const receptions = this.heard.get(frame.opened) ?? new Set();
    this.heard.set(frame.opened, receptions.add(this.receptionKey(node)));
  }

  stepped({ engine, plan }: SimNode, _input: EngineInput, effects: readonly EngineEffect[]): void {
    if (plan.isHeartbeat === true || effects.some(changesNodes)) this.dead.delete(engine);
  }

  private isDead({ engine }: SimNode, other: string): boolean {
    const dead =
      this.dead.get(engine) ??
      engine.view().nodes.flatMap(({ name, state }) => (state === "dead" ? name : []));
    this.dead.set(engine, dead);
    return dead.includes(other);
  }

  private receptionKey({ name, generation }: SimNode): string {
    return `${name} ${generation} ${this.link}`;
  }
}

/** The state that must not change. `heardAtMs` is left out, because a node that was late itself adds its delay to the time of every peer. */
function stateOf({ engine }: SimNode): string {
  const { nodes, groups } = engine.view();
  return JSON.stringify([nodes, groups], (key, value: unknown) => (key === "heardAtMs" ? undefined : value));
}

function changesNodes(effect: EngineEffect): boolean {
  return effect.kind === "nodes.persist" || (effect.kind === "event" && effect.event.name === "node.changed");
}

function heardAt({ engine }: SimNode, from: string): number | undefined {
  return engine.view().nodes.find(({ name }) => name === from)?.heardAtMs;
}
