// The cluster record: settings of operators for the whole cluster, and facts that the cluster must remember. Every node has a copy of the latest
// version.

export type NodeMode = "online" | "standby" | "maintenance";

/** An operator's request to move a group to a node, or to ban it from one. It applies until it is cleared or expires. */
export interface RecordedWish {
  readonly kind: "move" | "ban";
  readonly group: string;
  readonly node: string;
  /** Of a ban: the copy on the node may run, but is not promoted. Absent: the group does not run there. */
  readonly role?: "promoted";
  /** The request expires this long after it was recorded; each node measures the time itself. Absent: it does not expire. */
  readonly forMs?: number;
}

/** Identifies a version of the record. The higher version is newer; for equal versions the author whose name sorts first. */
export interface RecordStamp {
  /** A whole number that grows with every change. 0: nothing was recorded yet. */
  readonly version: number;
  /** The node that wrote the version; empty for version 0. */
  readonly by: string;
}

export interface ClusterRecord extends RecordStamp {
  /** Nodes in a mode other than `online`. */
  readonly modes: Readonly<Record<string, "standby" | "maintenance">>;
  /** What is in maintenance: the whole cluster, or groups by name. */
  readonly maintenance: "cluster" | readonly string[];
  readonly wishes: readonly RecordedWish[];
  /** Attributes by node and name. They override those in the configuration. */
  readonly attributes: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** Attributes of the whole cluster, by name. Absent: none. */
  readonly clusterAttributes?: Readonly<Record<string, string>>;
  /** Groups that must not run anywhere. Absent: none. */
  readonly disabled?: readonly string[];
  /** Failure counts that have not expired, by node and resource. */
  readonly failures: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /**
   * The text of the configuration file that all nodes have agreed on. Absent: each node has its own. A node starts no groups before its host has
   * applied this text and passed it as `Reconfigured.agreed`.
   */
  readonly configuration?: string;
}

/** A change of the record. A change that has no effect creates no new version. */
export type RecordChange =
  | { readonly kind: "mode"; readonly node: string; readonly mode: NodeMode }
  | {
      readonly kind: "maintenance";
      readonly on: boolean;
      /** Absent: the whole cluster. */
      readonly group?: string;
    }
  /** Replaces earlier moves and bans of the same group that contradict this one. */
  | { readonly kind: "wish"; readonly wish: RecordedWish }
  /** Ends all moves and bans of a group; without `group`, of all groups. Bans on promotion stay. */
  | { readonly kind: "clear"; readonly group?: string }
  /** Ends one move or ban. */
  | { readonly kind: "revoke"; readonly wish: RecordedWish }
  | { readonly kind: "disable"; readonly group: string; readonly on: boolean }
  | { readonly kind: "cluster-attribute"; readonly name: string; readonly value?: string }
  | {
      readonly kind: "attribute";
      readonly node: string;
      readonly name: string;
      /** Absent: the value from the configuration applies again. */
      readonly value?: string;
      /** The node keeps it in memory, and the record does not change. Absent: false. */
      readonly untilReboot?: boolean;
    }
  | { readonly kind: "failures"; readonly node: string; readonly counts: Readonly<Record<string, number>> }
  | { readonly kind: "configuration"; readonly text: string };

export const EMPTY_RECORD: ClusterRecord = {
  version: 0,
  by: "",
  modes: {},
  maintenance: [],
  wishes: [],
  attributes: {},
  failures: {},
};
