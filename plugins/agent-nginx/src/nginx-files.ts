// The entry `@systole/agent-nginx/files`, for programs that were written before agents had these methods.
import type { Clock, Logger, OperationResult, Processes, ResourceSpec } from "@systole/sdk";
import { NginxAgent } from "./nginx-agent.js";

export { matchesSegment } from "@systole/sdk";

export class NginxFiles {
  readonly #agent: NginxAgent;

  constructor(processes: Processes, log: Logger, clock: Clock) {
    this.#agent = new NginxAgent(processes, log, clock);
  }

  list(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    return this.#agent.files(resource, signal);
  }

  directories(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    return this.#agent.directories(resource, signal);
  }

  test(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    return this.#agent.test(resource, signal);
  }

  isOutdated(resource: ResourceSpec, signal: AbortSignal): Promise<boolean> {
    return this.#agent.isOutdated(resource, signal);
  }

  load(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#agent.reload(resource, signal);
  }

  /** As `load`. Returns why it has failed, or undefined. */
  async reload(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const result = await this.load(resource, signal);
    return result.ok ? undefined : result.reason;
  }
}
