// The cluster state: settings of operators for the whole cluster, and facts that the cluster must remember. Every node has a copy of the latest
// version.

export type NodeMode = "online" | "standby" | "maintenance";

/** An operator's request to move a group to a node, or to ban it from one. It applies until it is cleared or expires. */
export interface RecordedWish {
  readonly kind: "move" | "ban";
  readonly group: string;
  readonly node: string;
  /** Of a ban: the replica on the node may run, but is not promoted. Absent: the group does not run there. */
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
  /** The nodes of the cluster, by name. Votes are counted from this list alone. Absent: it is not recorded yet, and the configured nodes count. */
  readonly members?: Readonly<Record<string, RecordedMember>>;
  /** Nodes that were deleted and have not joined again, with the keys that they had. Absent: none. */
  readonly deleted?: Readonly<Record<string, RecordedMember>>;
  /** See `ClusterValues`. Absent: none. */
  readonly values?: Readonly<Record<string, { readonly value: string; readonly version: number }>>;
  /** Settings that two sides of a cluster have changed differently, by the name of the setting. Absent: none. */
  readonly conflicts?: Readonly<Record<string, RecordConflict>>;
}

export interface RecordedMember {
  /** Public keys. Empty: they are revoked, and another machine may join under this name. Absent: they are not recorded. */
  readonly keys?: readonly string[];
}

/** It ends with a change of the kind `choose`, or when the setting is changed. */
export interface RecordConflict {
  /** The value in force, and the node that recorded it. Without `value`, that node has removed the setting. */
  readonly kept: { readonly by: string; readonly value?: unknown };
  readonly other: { readonly by: string; readonly value?: unknown };
  /** Of the setting `configuration`: the text from which both were derived. Absent: it is not known. */
  readonly base?: string;
}

/** A change of `ClusterRecord.members`. All its parts take effect together, or none. */
export interface MemberChange {
  readonly add?: readonly string[];
  /** Adds a node with its key, in standby. Refused if a member of that name has another key. */
  readonly join?: { readonly node: string; readonly key: string };
  /** Replaces the keys of members. */
  readonly keys?: Readonly<Record<string, readonly string[]>>;
  /** Also ends the modes, moves, bans, attributes and failure counts that name these nodes. */
  readonly delete?: readonly string[];
  /** The operator vouches that the nodes under `delete` are off. The change then needs all other members instead of a majority. */
  readonly force?: boolean;
}

/** How the nodes agree on the record. docs/explanation/quorum.md states the guarantees. */
export interface AgreementView {
  /** `consensus`: a change needs a majority of the voters. `merge`: each side that serves accepts changes, which are merged when the sides meet. */
  readonly by: "consensus" | "merge";
  /** With `merge`: why there is no consensus, as a sentence. */
  readonly why?: string;
  /** Nodes and witnesses. Empty with `merge`. */
  readonly voters: readonly string[];
  /** Grows when consensus begins, and when the record goes on without a majority of its voters, whose last changes it may lack. Absent: 0. */
  readonly era?: number;
  /** The node that writes the record. Absent: this node cannot have it changed now. */
  readonly leader?: string;
  /** A problem that an operator must solve, as a sentence. Absent: none. */
  readonly problem?: string;
  /** The peers that are heard have the quorum only together with this node. Absent: they do not need it, or the quorum has no voters. */
  readonly needsThisNode?: boolean;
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
  | {
      readonly kind: "configuration";
      readonly text: string;
      /** The change is refused unless the record has this text, or `text`. Empty: the record has none. Absent: any text is replaced. */
      readonly base?: string;
      /** How the nodes in `text` differ from those in `base`. Absent: not known. */
      readonly members?: MemberChange;
    }
  | { readonly kind: "members"; readonly members: MemberChange }
  /** Ends a conflict. */
  | { readonly kind: "choose"; readonly setting: string; readonly side: "kept" | "other" }
  /** Sets or deletes one of `values`, if it has this version. Needs consensus. */
  | { readonly kind: "value"; readonly key: string; readonly version: number; readonly value?: string }
  /** Changes nothing. When it is done, this node has every change that was done before, and no earlier request of this node can still take effect. */
  | { readonly kind: "barrier" };

export const EMPTY_RECORD: ClusterRecord = {
  version: 0,
  by: "",
  modes: {},
  maintenance: [],
  wishes: [],
  attributes: {},
  failures: {},
};

/** Values with keys that begin with this are Systole's own. They have one writer at a time, and so need no consensus. */
export const OWN_VALUES = "systole/";
/** The key of the value that names the job which has the lock. */
export const JOB_LOCK = "systole/job";
