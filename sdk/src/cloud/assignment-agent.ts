// A resource agent in a function, for anything that a provider assigns to one machine at a time, such as a DNS record. Its stop takes that away, so a
// switchover has a gap. For addresses, the port `Cloud` avoids that.
import {
  errorText,
  type OperationOptions,
  type OperationResult,
  type ResourceAgent,
  type ResourceSpec,
  type StopOptions,
} from "@systole/core/ports";
import type { Assignment } from "./assignment.js";

interface Releasable extends Assignment {
  /** Removes it from this machine. If another one has it meanwhile, that one must keep it. */
  release(machine: string, signal: AbortSignal): Promise<void>;
}

export interface AssignmentAgentInit {
  /** The id of each node's machine. */
  readonly machines: ReadonlyMap<string, string>;
  /** Returns the address or record of a resource, or a sentence that says what is wrong with the resource. */
  readonly find: (resource: ResourceSpec) => Releasable | string;
}

export class AssignmentAgent implements ResourceAgent {
  readonly supports = { announce: false };

  constructor(private readonly init: AssignmentAgentInit) {}

  start(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult> {
    return this.#operate(resource, options, signal, async (assignment, machine) => {
      if ((await assignment.holder(signal)) !== machine) await assignment.assign(machine, signal);
    });
  }

  stop(resource: ResourceSpec, signal: AbortSignal, options?: StopOptions): Promise<OperationResult> {
    return this.#operate(resource, options, signal, async (assignment, machine) => {
      if ((await assignment.holder(signal)) === machine) await assignment.release(machine, signal);
    });
  }

  status(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult> {
    return this.#operate(resource, options, signal);
  }

  async validate(resource: ResourceSpec): Promise<readonly string[]> {
    const found = this.init.find(resource);
    return typeof found === "string" ? [found] : [];
  }

  /** Does the work, if any, and then returns the state that the provider reports. */
  async #operate(
    resource: ResourceSpec,
    { node }: OperationOptions = {},
    signal: AbortSignal,
    work?: (assignment: Releasable, machine: string) => Promise<void>,
  ): Promise<OperationResult> {
    const assignment = this.init.find(resource);
    if (typeof assignment === "string") return { ok: false, kind: "error", reason: assignment };
    const machine = this.init.machines.get(node ?? "");
    if (machine === undefined)
      return { ok: false, kind: "not-here", reason: `the function does not know the node ${node}` };
    try {
      signal.throwIfAborted();
      await work?.(assignment, machine);
      return { ok: true, state: (await assignment.holder(signal)) === machine ? "running" : "stopped" };
    } catch (cause) {
      // An address goes on working while the provider's API does not.
      const kind = work === undefined ? "unknown" : "error";
      return { ok: false, kind: signal.aborted ? "timeout" : kind, reason: errorText(cause) };
    }
  }
}
