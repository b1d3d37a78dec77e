// What the host asks of the plugin `sync`, which copies the files of services. A program may lack it, and then copies nothing.
import type { Machine } from "../../kit/machine.js";
import { offered } from "../../kit/plugins.js";
import type { Terminal } from "../../kit/terminal.js";
import { ownToken } from "../../kit/token.js";
import type { OperateOptions } from "../control/operate.js";
import type { DaemonContext } from "../peers/service.js";
import type { FileList } from "./file-list.js";

export interface FileDifference {
  readonly node: string;
  readonly path: string;
  /** `missing` and `extra` describe the file on `node`. */
  readonly kind: "missing" | "extra" | "type" | "content" | "link" | "permissions";
  /** Written to follow the path and a colon. */
  readonly reason: string;
}

export interface Comparison {
  /** Absent: these are the paths that the caller has named. */
  readonly group?: string | undefined;
  /** Whether `systole sync` can copy files of the group. */
  readonly isSynced: boolean;
  /** The node with which the others were compared: the serving one if it answers. */
  readonly reference: string;
  readonly compared: readonly string[];
  /** How many files, links and directories the reference has. */
  readonly entries: number;
  readonly differences: readonly FileDifference[];
  /** Nodes that could not be compared. */
  readonly unanswered: readonly { readonly node: string; readonly code: string; readonly reason: string }[];
  /** Why the last copies have failed, as sentences. */
  readonly problems: readonly string[];
}

export interface Leaving {
  /** `restoreFoundFiles` will not be called. */
  readonly keepsFiles: boolean;
  /** From `groupsOnPeers`. */
  readonly onPeers: readonly string[];
}

type Sentences = Promise<readonly string[]>;

/** The plugin describes each of these. */
export interface SyncWork {
  sync(
    machine: Machine,
    group: string,
    options: OperateOptions & { from?: string },
    terminal: Terminal,
  ): Promise<number>;
  differingFiles(
    machine: Machine,
    runDirectory: string,
    paths?: readonly string[],
  ): Promise<readonly Comparison[]>;
  whyNotCopied(
    group: string,
    nodes: readonly [string, ...string[]],
    context: DaemonContext,
    signal: AbortSignal,
  ): Promise<string | undefined>;
  comingFiles(group: string, context: DaemonContext): Promise<FileList>;
  copyFilesTo(node: string, context: DaemonContext): Sentences;
  groupsOnPeers(machine: Machine, runDirectory: string, self: string): Promise<readonly string[]>;
  saveLastCopies(
    machine: Machine,
    stateDirectory: string,
    directory: string,
    leaving: Leaving,
  ): Promise<void>;
  restoreFoundFiles(machine: Machine, stateDirectory: string): Sentences;
}

export const Sync = ownToken<{ load(): Promise<SyncWork> }>("sync");

export const hasSync = ({ installation }: Machine): boolean => offered(installation, Sync).size > 0;

export const loadSync = async ({ installation }: Machine): Promise<SyncWork | undefined> =>
  offered(installation, Sync).get("sync")?.load();
