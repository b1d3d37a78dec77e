// The agent `command`: a resource that shell commands start, stop and monitor, such as a route.
import type { OperationResult, ResourceAgent, ResourceSpec } from "@systole/sdk";
import type { Shell, StateFiles } from "./shell.js";

const PARAMETERS = ["start", "stop", "monitor", "on-start", "queue"];
const RUNNING: OperationResult = { ok: true, state: "running" };
const STOPPED: OperationResult = { ok: true, state: "stopped" };

export class CommandAgent implements ResourceAgent {
  readonly supports = { announce: false };

  constructor(
    private readonly shell: Shell,
    private readonly states: StateFiles,
  ) {}

  async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const before = await this.status(resource, signal);
    if (!before.ok || before.state === "running") return before;
    // A start that fails may have done a part of its work, which `stop` must undo.
    this.states.write(resource, "starting");
    const failure = await this.shell.run(resource.parameters["start"], signal, { scope: resource.name });
    if (failure !== undefined) return failure;
    this.states.write(resource, "started");
    await this.shell.notify(resource, "on-start");
    return RUNNING;
  }

  async stop(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (this.states.read(resource) === undefined) return STOPPED;
    const failure = await this.shell.run(resource.parameters["stop"], signal);
    if (failure === undefined) this.states.remove(resource);
    return failure ?? STOPPED;
  }

  async status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const state = this.states.read(resource);
    if (state === undefined) return STOPPED;
    if (state !== "started") return { ok: true, state: "failed", reason: "its start has not succeeded" };
    const failure = await this.shell.run(resource.parameters["monitor"], signal);
    return failure?.kind === "error"
      ? { ok: true, state: "failed", reason: failure.reason }
      : (failure ?? RUNNING);
  }

  validate({ parameters }: ResourceSpec): Promise<readonly string[]> {
    const names = Object.keys(parameters);
    const advice = `write one of: ${PARAMETERS.join(", ")}`;
    if (names.length === 0) return Promise.resolve([`it has no parameters; ${advice}`]);
    return Promise.resolve(
      names
        .filter((name) => !PARAMETERS.includes(name))
        .map((name) => `there is no parameter ${name}; ${advice}`),
    );
  }
}
