// Programs by which scripts that were written for another cluster manager read and change the state of the cluster.
import { token, type Token } from "./plugin.js";

/** A resource as its script knows it. */
export interface ScriptedResource {
  /** The name in its `ResourceSpec`. */
  readonly name: string;
  /** The name that the script uses for it. */
  readonly instance: string;
  /** For example `ocf:heartbeat:pgsql`. */
  readonly agent: string;
  /** Without secrets. */
  readonly parameters: Readonly<Record<string, string>>;
  /** Settings of the cluster manager, such as `clone-max`. */
  readonly meta: Readonly<Record<string, string>>;
}

export interface AgentPrograms {
  /** Tells the programs of a resource. Replaces what was told under the same name. */
  introduce(resource: ScriptedResource): void;
  /** Calls `run` with the directory of the programs, which work at least until `run` has ended. Rejects when they cannot be offered. */
  offer<Result>(run: (directory: string) => Promise<Result>): Promise<Result>;
}

export const AgentPrograms: Token<AgentPrograms> = token<AgentPrograms>("agent-programs", 1);
