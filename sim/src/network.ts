// The simulated network: it carries frames between nodes, and can delay, lose, duplicate, damage and replay them.
import type { Carrier, Opened } from "@systole/core";
import { SIM_LIMITS } from "./cluster-plan.js";
import type { Random } from "./random.js";
import type { Timeline } from "./timeline.js";

/** Disturbances of the network. Each share is a part of all frames, from 0 to 1. */
export interface Impairment {
  readonly loss: number;
  readonly duplicates: number;
  /** Frames in which one bit has changed, or which are cut short. */
  readonly corruption: number;
  /** Frames with which an earlier frame arrives again. */
  readonly replays: number;
  /** Frames that take up to `lateMs` longer, so that later frames may overtake them. */
  readonly lateShare: number;
  readonly lateMs: number;
}

export const NO_IMPAIRMENT: Impairment = {
  loss: 0,
  duplicates: 0,
  corruption: 0,
  replays: 0,
  lateShare: 0,
  lateMs: 0,
};

export interface NetworkInit {
  readonly timeline: Timeline;
  readonly random: Random;
  readonly nowMs: () => number;
  readonly nodes: readonly string[];
  /** See `ClusterPlan.inOrder`. */
  readonly inOrder: boolean;
  /** See `ClusterPlan.dropsFragments`. */
  readonly dropsFragments: boolean;
  readonly deliver: (to: string, carrier: Carrier, frame: Frame) => void;
}

export class Network {
  /** Pairs that are cut in one direction: `from>to` on every medium, `from>to@eth0` on one. Ping nodes, witnesses and users have names here too. */
  readonly cuts = new Set<string>();
  impairment: Impairment = NO_IMPAIRMENT;
  /** The shortest and the longest travel time of a frame on a network without impairments. */
  travelMs: readonly [number, number] = [0.2, 0.5];
  /** Frames sent, counted for each medium and receiver. */
  carried = 0;
  /** When the last frame from one node to another arrives, by `from>to`. */
  private readonly arrivals = new Map<string, number>();
  /** Recent frames, from which replays are drawn. */
  private readonly remembered: { readonly carrier: Carrier; readonly frame: Frame }[] = [];

  constructor(private readonly init: NetworkInit) {}

  /** Cuts both directions, on every medium or on one. */
  cut(left: string, right: string, medium?: string): void {
    const on = medium === undefined ? "" : `@${medium}`;
    this.cuts.add(`${left}>${right}${on}`).add(`${right}>${left}${on}`);
  }

  reaches(from: string, to: string, medium?: string): boolean {
    if (this.cuts.size === 0) return true;
    return (
      !this.cuts.has(`${from}>${to}`) && (medium === undefined || !this.cuts.has(`${from}>${to}@${medium}`))
    );
  }

  send(carrier: Carrier, frame: Frame): void {
    const { from } = frame;
    this.remember(carrier, frame);
    const { probe, peer, packetBytes = Infinity } = carrier.supports;
    if (this.init.dropsFragments && frame.bytes.length > packetBytes) return;
    if (probe !== undefined) return this.echo(from, probe, carrier, frame);
    for (const to of peer === undefined ? this.init.nodes : [peer])
      if (to !== from) this.carry(from, to, carrier, frame);
  }

  private echo(from: string, probe: string, carrier: Carrier, frame: Frame): void {
    if (this.reaches(from, probe) && this.reaches(probe, from) && !this.isLost())
      this.arrive(from, carrier, frame);
  }

  private carry(from: string, to: string, carrier: Carrier, frame: Frame): void {
    if (!this.reaches(from, to, carrier.medium) || this.isLost()) return;
    const { random } = this.init;
    const { impairment } = this;
    this.arrive(
      to,
      carrier,
      impairment.corruption > 0 && random.chance(impairment.corruption) ? this.corrupt(frame) : frame,
    );
    if (impairment.duplicates > 0 && random.chance(impairment.duplicates)) this.arrive(to, carrier, frame);
    if (impairment.replays > 0 && random.chance(impairment.replays)) this.replay(to);
  }

  private replay(to: string): void {
    const { carrier, frame } = this.init.random.pick(this.remembered);
    const again = { ...frame, origin: "replayed" } as const;
    if (carrier.supports.probe === undefined && frame.from !== to) this.arrive(to, carrier, again);
  }

  private corrupt(frame: Frame): Frame {
    const { random } = this.init;
    const bytes = Uint8Array.from(frame.bytes);
    const at = random.below(bytes.length);
    bytes[at] = (bytes[at] ?? 0) ^ (1 << random.below(8));
    return frameOf(frame.from, random.chance(0.2) ? bytes.subarray(0, at) : bytes, "corrupt");
  }

  private isLost(): boolean {
    return this.impairment.loss > 0 && this.init.random.chance(this.impairment.loss);
  }

  /** Delivers a frame to one node after its travel time. Also used for forged frames, which no node has sent. */
  arrive(to: string, carrier: Carrier, frame: Frame): void {
    const { random, timeline, nowMs, deliver, inOrder } = this.init;
    const { lateShare, lateMs } = this.impairment;
    const late = lateShare > 0 && random.chance(lateShare) ? random.between(0, lateMs) : 0;
    this.carried += 1;
    const atMs = nowMs() + random.between(...this.travelMs) + late;
    const inTurnMs = inOrder && late === 0 ? this.afterEarlierFrames(`${frame.from}>${to}`, atMs) : atMs;
    timeline.at(inTurnMs, () => deliver(to, carrier, frame));
  }

  private afterEarlierFrames(link: string, atMs: number): number {
    const inTurnMs = Math.max(atMs, this.arrivals.get(link) ?? 0);
    this.arrivals.set(link, inTurnMs);
    return inTurnMs;
  }

  /** Returns a recent frame from another node than `to`, with its medium. */
  lastFrameFor(to: string): { readonly carrier: Carrier; readonly frame: Frame } | undefined {
    return this.remembered.findLast(
      ({ carrier, frame }) => carrier.supports.probe === undefined && frame.from !== to,
    );
  }

  private remember(carrier: Carrier, frame: Frame): void {
    if (this.remembered.length < SIM_LIMITS.rememberedFrames) this.remembered.push({ carrier, frame });
    else this.remembered[this.init.random.below(SIM_LIMITS.rememberedFrames)] = { carrier, frame };
  }
}

/**
 * Where a frame comes from. `forged`: from a host without the cluster's key. `foreign`: from another cluster with another key. `stranger`: from
 * another cluster with the same key.
 */
export type Origin = "genuine" | "replayed" | "corrupt" | "forged" | "foreign" | "stranger";

/** A frame on its way to one node. */
export interface Frame {
  readonly from: string;
  readonly bytes: Uint8Array;
  readonly origin: Origin;
  /** The results of opening the frame, by `NodePlan.opensAs`. All copies of a frame share this object. */
  readonly opened: Map<string, readonly Opened[]>;
}

export function frameOf(from: string, bytes: Uint8Array, origin: Origin = "genuine"): Frame {
  return { from, bytes, origin, opened: new Map() };
}
