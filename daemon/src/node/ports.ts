// Ports for bundled plugins, in addition to `@systole/sdk/daemon`. Their providers inject nothing. Every command loads all plugins, so a provider
// imports the code that does the work only when it is needed.
import type { Check } from "@systole/core/ports";
import type { Machine } from "../kit/machine.js";
import type { Commands } from "../kit/options.js";
import { ownToken } from "../kit/token.js";
import type { LoadedConfig } from "./config/read-config.js";
import type { Procedure } from "./peers/every-node.js";
import type { NodeDirectories } from "./peers/node-subprocess.js";
import type { StatusDocument } from "./status/status-schema.js";

/** Commands that need more of commander than the port `Command` offers. */
export interface CommandLine {
  /** Must come from commands.ts of the plugin, which the bundle of the daemon leaves out. */
  readonly commands: Commands;
  /** For `systole help --all`: what a command line does, by that line. */
  readonly examples?: Readonly<Record<string, string>>;
}

export const CommandLine = ownToken<CommandLine>("command-line");

/** What the worker of a job can do for all nodes. Any peer may start a procedure, so it only calls services. */
export const Procedures = ownToken<{ load(): Promise<Procedure> }>("procedure");

/** Removes what the plugin has set up on a machine that leaves the cluster. Its daemon has stopped. */
export interface GiveBack {
  giveBack(machine: Machine, directories: NodeDirectories): Promise<void>;
}

export const GiveBack = ownToken<GiveBack>("give-back");

/** What `systole doctor` examines on each node. */
export interface NodeChecks {
  checks(node: ExaminedNode): readonly Check[];
}

export const NodeChecks = ownToken<NodeChecks>("node-checks");

export interface ExaminedNode extends NodeDirectories {
  readonly machine: Machine;
  /** The files as they are now, which may have errors. */
  readonly config: LoadedConfig;
  readonly status: StatusDocument;
  /** The version of the running daemon. */
  readonly version: string;
  readonly isRoot: boolean;
}
