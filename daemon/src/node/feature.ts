// What a feature of the daemon is. The node knows its features only by these descriptions, which features.ts lists.
// Every command loads all descriptions, so they import the code that does the work only when it is needed.
import type { Converter } from "@systole/sdk/daemon";
import type { ClusterModel } from "@systole/core";
import type { Check, Plugin } from "@systole/core/ports";
import type { Machine, Installation } from "../kit/machine.js";
import type { Commands } from "../kit/options.js";
import { ownToken } from "../kit/token.js";
import { type Settings, FeatureSettings, SectionReader, PluginAgents } from "./config/feature-settings.js";
import type { LoadedConfig } from "./config/read-config.js";
import type { Receiver } from "./journal/outbox.js";
import type { Procedure } from "./peers/every-node.js";
import type { NodeDirectories } from "./peers/node-subprocess.js";
import type { DaemonHook, OperationWrapper, Services } from "./peers/service.js";
import type { StatusDocument } from "./status/status-schema.js";

export interface Feature {
  readonly name: string;
  /** Must come from commands.ts in the feature's folder, which the bundle of the daemon leaves out. */
  readonly commands?: Commands;
  /** For `systole help --all`: what a command line does, by that line. */
  readonly examples?: Readonly<Record<string, string>>;
  readonly settings?: Settings;
  /** What commands and the daemons of other nodes can call on this node. */
  readonly calls?: Services;
  /** What the worker of a job can do for all nodes, by name. Any peer may start these, so they only call services. */
  readonly procedures?: Readonly<Record<string, () => Promise<Procedure>>>;
  readonly wraps?: OperationWrapper;
  /** Starts the feature's work in the background of the daemon. */
  readonly task?: DaemonHook;
  /** Removes what the feature has set up on a machine that leaves the cluster. Its daemon has stopped. */
  readonly giveBack?: (machine: Machine, directories: NodeDirectories) => Promise<void>;
  /** The receivers of the journal's events. */
  readonly receivers?: (machine: Machine, model: () => ClusterModel) => readonly Receiver[];
  readonly converters?: () => readonly Converter[];
  /** What `systole doctor` examines on each node. */
  readonly checks?: (node: ExaminedNode) => readonly Check[];
}

export interface ExaminedNode extends NodeDirectories {
  readonly machine: Machine;
  /** The files as they are now, which may have errors. */
  readonly config: LoadedConfig;
  readonly status: StatusDocument;
  /** The version of the running daemon. */
  readonly version: string;
  readonly isRoot: boolean;
}

export const Feature = ownToken<Feature>("feature");

/** How the plugins that systole.yaml names add features. */
export interface Extensions {
  readonly sections: SectionReader;
  /** For the daemon. `given`: what the plugin has under `with`. */
  features(plugin: Plugin, given: unknown): Promise<readonly Feature[]>;
  /** For a command. */
  imported(
    machine: Machine,
    haDirectory: string,
    failed: (reason: string) => void,
  ): Promise<readonly Feature[]>;
}

export const Extensions = ownToken<Extensions>("extensions");

const pluginAgents: PluginAgents = async (machine, model) =>
  model?.plugins.some(({ from }) => from)
    ? (await import("./plugins/lone-providers.js")).pluginAgentsOf(machine, model)
    : [];

/** `Installation.offered` for a program with these features. */
export function offersOf(features: readonly Feature[], extensions?: Extensions): Installation["offered"] {
  const offers = new Map<symbol, readonly unknown[]>([
    [Feature.id, features],
    [Extensions.id, extensions ? [extensions] : []],
    [SectionReader.id, extensions ? [extensions.sections] : []],
    [PluginAgents.id, [pluginAgents]],
    [FeatureSettings.id, features.flatMap(({ settings }) => settings ?? [])],
  ]);
  return ({ id }) => (offers.get(id) ?? []) as never;
}
