// Work in the background of the daemon, and what it can read of its node.
import { type Finding, type ResourceAgent, type Startable, type Token, token } from "@systole/core/ports";
import type { JournalEntry } from "./journal.js";

/**
 * Started on each node beside the cluster, which does not wait for it and outlasts its failure. `start` returns at once, and leaves a loop or a listener
 * behind. `stop` is not called when the process is killed, or replaced by a new daemon.
 */
export interface Task extends Startable {
  /** The configuration has changed. */
  reconfigured?(): Promise<void>;
}

export const Task: Token<Task> = token<Task>("daemon/task", 1);

/** For tasks and services. */
export interface LocalNode {
  /** As this node sees it, without asking its peers. */
  status(): NodeStatus;
  /** Empty for the problem of a plugin. */
  traitsOf(problem: string): ProblemTraits;
  /** Whether an update, a drill or a change of the settings has begun and not ended. */
  hasOpenJob(): boolean;
  /** The last entries that this daemon has written, at most 1000. */
  recentEvents(): readonly JournalEntry[];
  /** The listener must return at once. Returns a function that ends this. */
  onEvent(listener: (entry: JournalEntry) => void): () => void;
  /** The agent of that name, which a group must use. */
  agent(name: string): Pick<ResourceAgent, "connections" | "tickle"> | undefined;
}

export const LocalNode: Token<LocalNode> = token<LocalNode>("daemon/local-node", 1);

/** The document of `systole status --json`, with the types of some fields. status.schema.json describes all of them. */
export interface NodeStatus {
  readonly node: string;
  /** Whether clients are served, as sentences. */
  readonly summary?: { readonly state: string; readonly text: string } | undefined;
  readonly stable: boolean;
  readonly alerts?: readonly StatusProblem[] | undefined;
  readonly nodes: readonly {
    name: string;
    kind: string;
    state: string;
    reason: string;
    generation: number;
  }[];
  readonly groups: readonly {
    key: string;
    copyOf?: string | undefined;
    owner: string | null;
    state: string;
    unservedMs?: number | undefined;
    disabledBy?: string | undefined;
    resources: readonly { name: string }[];
  }[];
  readonly record?: { modes: Record<string, string>; maintenance: "cluster" | readonly string[] } | undefined;
  readonly health?: { cutOff?: boolean | undefined } | undefined;
  readonly isolation?:
    | { serves: boolean; quorum: readonly { answer: string; reason?: string | undefined }[] }
    | undefined;
}

export type StatusProblem = Omit<Finding, "matters" | "advice"> & {
  readonly advice?: string | undefined;
  /** The node that has the problem, if `about` names groups. */
  readonly on?: string | undefined;
};

export interface ProblemTraits {
  /** All nodes have it alike. Absent: it describes the node that has it. */
  readonly ofCluster?: true;
  /** If several nodes have it about the same thing, the status shows it once. */
  readonly isShared?: true;
  /** An operator has asked for it, or it passes by itself, so it opens no incident. */
  readonly isPlanned?: true;
  /** It is to be expected while the nodes get new settings one after the other, and opens no incident then. */
  readonly isMendedByChange?: true;
  /** For incidents: what the first name in `about` is. `loss`: it is no news of its own while a node is silent. */
  readonly subject?: "node" | "group" | "loss";
}
