// The terms of a forecast: the losses that it supposes, and what it says about each group.
import { advised, type ClusterRecord } from "../../ports/index.js";
import type { Work } from "../rules/allocation.js";

/** `name`: of a node, or of a witness that is lost. `lost` also stands for a machine that is frozen, and for a daemon that has died. */
export type Loss =
  | { readonly how: "lost" | "stopped" | "deleted" | "standby" | "maintenance"; readonly name: string }
  | { readonly how: "ban" | "ban-promotion"; readonly name: string; readonly group: string };

/** Why no node would serve a group. */
export interface Blocker {
  /**
   * `placement`: the rules and the record leave no node. `obstacle`: only a fault of the other nodes does. `failed`: the group would be tried where
   * its last start has failed. `copies`: no copy could acknowledge commits with nothing lost. `uncertain`: it cannot be known beforehand.
   */
  readonly cause: "placement" | "obstacle" | "failed" | "quorum" | "fencing" | "copies" | "uncertain";
  readonly why: string;
}

/** What a placement would do with a group. */
export interface Outlook {
  /** The nodes that would serve it; of a promotable group those with a promoted copy. */
  readonly nodes: readonly string[];
  /** Set if there is none. */
  readonly blocker?: Blocker | undefined;
  /** The groups without which it does not run. */
  readonly needs?: readonly string[];
}

/** The cluster after some losses. */
export interface Supposed {
  /** Nodes whose daemons no longer run. */
  readonly gone: readonly string[];
  readonly record: ClusterRecord;
  /** For each replicated resource that loses its primary: the nodes that could be promoted. */
  readonly elections: readonly {
    readonly group: string;
    readonly resource: string;
    readonly nodes: readonly string[];
  }[];
}

/** A placement with the facts of one moment. Later steps of the engine do not change them. */
export interface Placer {
  /** Those facts as plain data. */
  readonly known: unknown;
  /** By the name of each group. */
  place(supposed: Supposed): Work<ReadonlyMap<string, Outlook>>;
}

export function unserved(cause: Blocker["cause"], why: string): Outlook {
  return { nodes: [], blocker: { cause, why } };
}

export function failedOn(node: string): Outlook {
  return unserved("failed", `its last start on ${node} has failed, which counts until \`systole cleanup\``);
}

/** An operator may take the last node from a group. But it is refused if only a fault keeps the others from serving, which the operator may not know of. */
export function refusalOf(group: string, outlook: Outlook | undefined): string | undefined {
  if (outlook?.blocker?.cause !== "obstacle") return undefined;
  return `no other node can serve ${group} now, because ${outlook.blocker.why}. To stop it all the same, run ${advised`systole disable ${group}`}`;
}
