// What one node records of the past. A track is a list of entries in the order of time, each in force until the next one. Times are milliseconds
// since 1970.

/** Nodes learn of a change at different times, and their clocks differ, by less than this. */
export const SEAM_MS = 2000;

export interface Fault {
  /** The failure, as a sentence. */
  fault?: string | undefined;
  /** The node that went offline, if that is the failure. */
  offlineNode?: string | undefined;
}

/** Its fault is the failure that has caused it. */
export interface Serving extends Fault {
  atMs: number;
  /** The nodes that serve the group, sorted. */
  nodes: readonly string[];
  /** No node is expected to serve: the group is disabled, in maintenance, or waits for its first start. */
  isOff?: true | undefined;
  /** No node serves it while every online node is in standby. */
  isInStandby?: true | undefined;
  /** The last node has served until these did. */
  readonly isHandedOver?: true | undefined;
}

export function offlineFault(node: string): Fault {
  return { fault: `${node} went offline`, offlineNode: node };
}

export interface Watch {
  atMs: number;
  /** `none`: no daemon runs. `cut-off`: the node must not serve, or has no link, so other nodes know better. */
  readonly view: "none" | "cut-off" | "whole";
  /** The nodes of the cluster when the daemon ended. */
  readonly members?: readonly string[] | undefined;
}

export interface NodeTracks {
  readonly watch: readonly Watch[];
  readonly groups: readonly { readonly name: string; readonly track: readonly Serving[] }[];
}

interface Entry {
  readonly atMs: number;
}

/** The position of the entry that is in force at that time; -1 before the first. */
function indexAt(track: readonly Entry[], atMs: number): number {
  let [low, high] = [0, track.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((track[middle]?.atMs ?? 0) <= atMs) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

export function entryAt<One extends Entry>(track: readonly One[], atMs: number): One | undefined {
  return track[indexAt(track, atMs)];
}

/** The entries that are in force at that time or later. */
export function since<One extends Entry>(track: readonly One[], sinceMs: number): One[] {
  return track.slice(Math.max(0, indexAt(track, sinceMs)));
}

/** Puts the entry in its place, which is not the end after the clock was set back. Keeps the last `most` entries. */
export function insert<One extends Entry>(track: One[], entry: One, most: number): void {
  track.splice(indexAt(track, entry.atMs) + 1, 0, entry);
  track.splice(0, track.length - most);
}
