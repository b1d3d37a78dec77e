// A resource agent for anything that a cloud provider assigns to one node at a time, such as an address or a DNS record.
import type {
  OperationOptions,
  OperationResult,
  ResourceAgent,
  ResourceSpec,
  StopOptions,
} from "@systole/sdk";

/** One address or record at the provider. All methods throw an error when the provider refuses. */
export interface Assignment {
  /** Returns the node to which it is assigned. Undefined: to no node of the cluster. */
  holder(signal: AbortSignal): Promise<string | undefined>;
  /** Assigns it to a node, even if another node has it. Resolves when the provider has done so. */
  assign(node: string, signal: AbortSignal): Promise<void>;
  /** Removes it from this node. If another node has it meanwhile, that node must keep it. */
  release(node: string, signal: AbortSignal): Promise<void>;
}

export interface AssignmentAgentInit {
  readonly nodes: readonly string[];
  /** Returns the address or record of a resource, or a sentence that says what is wrong with the resource. */
  readonly find: (resource: ResourceSpec) => Assignment | string;
}

export class AssignmentAgent implements ResourceAgent {
  readonly supports = { announce: false };

  constructor(private readonly init: AssignmentAgentInit) {}

  start(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult> {
    return this.#operate(resource, options, signal, async (assignment, node) => {
      if ((await assignment.holder(signal)) !== node) await assignment.assign(node, signal);
    });
  }

  stop(resource: ResourceSpec, signal: AbortSignal, options?: StopOptions): Promise<OperationResult> {
    return this.#operate(resource, options, signal, async (assignment, node) => {
      if ((await assignment.holder(signal)) === node) await assignment.release(node, signal);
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
    work?: (assignment: Assignment, node: string) => Promise<void>,
  ): Promise<OperationResult> {
    const assignment = this.init.find(resource);
    if (typeof assignment === "string") return { ok: false, kind: "error", reason: assignment };
    if (node === undefined || !this.init.nodes.includes(node))
      return { ok: false, kind: "not-here", reason: `the function does not know the node ${node}` };
    try {
      signal.throwIfAborted();
      await work?.(assignment, node);
      return { ok: true, state: (await assignment.holder(signal)) === node ? "running" : "stopped" };
    } catch (cause) {
      // An address goes on working while the provider's API does not.
      const kind = work === undefined ? "unknown" : "error";
      return { ok: false, kind: signal.aborted ? "timeout" : kind, reason: messageOf(cause) };
    }
  }
}

export function messageOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}
