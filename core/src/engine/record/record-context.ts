// What the parts of the record's keeper know about this node and its peers.
import type { ClusterRecord } from "../../ports/index.js";
import type { PeerRecord, RecordStatus } from "./record-status.js";
import { entryOf } from "./settings.js";

/** The policy's findings in its last step. */
export interface Situation {
  /** Undefined: no node may change the record. */
  readonly coordinator: string | undefined;
  /** The configured nodes, in the order in which they are preferred as voters. */
  readonly nodes: readonly string[];
  /** The peers that hear this node, and are heard. */
  readonly reached: readonly string[];
  readonly isActive: boolean;
  /** A silent peer is not fenced yet, and may fence this node first. */
  readonly awaitsFence: boolean;
  /** Other nodes may be confirming changes without this one. */
  readonly isApart: boolean;
  /** The latest version of the record whose configuration this node uses. */
  readonly follows: number;
}

export class RecordContext {
  situation: Situation = {
    coordinator: undefined,
    nodes: [],
    reached: [],
    isActive: false,
    awaitsFence: false,
    isApart: true,
    follows: -1,
  };
  /** Tells this daemon from all others of its node. Empty before the first step. */
  life = "";
  /** The peers that are heard, without deleted ones. */
  readonly peers = new Map<string, PeerRecord>();

  constructor(readonly self: string) {}

  statuses(): ReadonlyMap<string, RecordStatus> {
    return new Map([...this.peers].map(([name, { status }]) => [name, status]));
  }

  reached(names = this.situation.reached): readonly PeerRecord[] {
    return names.flatMap((name) => this.peers.get(name) ?? []);
  }

  /** The configured nodes that were not deleted. */
  configured({ deleted }: ClusterRecord): readonly string[] {
    return this.situation.nodes.filter((name) => entryOf(deleted, name) === undefined);
  }

  members(record: ClusterRecord): readonly string[] {
    const configured = this.configured(record);
    if (record.members === undefined) return configured;
    const names = Object.keys(record.members);
    return [...new Set([...configured.filter((name) => names.includes(name)), ...names])];
  }

  /** Those of the nodes, apart from this one, that are unreachable or do not meet the condition. */
  lacking(
    nodes: readonly string[],
    condition: (peer: PeerRecord) => boolean = () => true,
  ): readonly string[] {
    return nodes.filter((name) => {
      const peer = this.peers.get(name);
      return name !== this.self && (peer === undefined || !condition(peer));
    });
  }
}
