// The agent as the SDK knows it. It holds one `Copy` for each resource, and passes each call to the part that does the work.
import {
  type Admission,
  type Confirmers,
  type CopySource,
  type CopyState,
  errorText,
  type OperationResult,
  type Release,
  type ReplicatingAgent,
  type ResourceSpec,
  type ServiceNeeds,
  type ServiceProposal,
  type StopOptions,
} from "@systole/sdk";
import { restoreAccess } from "./access.js";
import { Archive } from "./archive.js";
import { type Host, Installation, pathsOf } from "./installation.js";
import { findPostmaster, send } from "./postmaster.js";
import { Replacement } from "./replacement.js";
import { Server } from "./server.js";
import { configured } from "./settings.js";
import { admit, problemsOf, propose, release, remarksOf } from "./setup.js";
import { startObstacle } from "./start-obstacles.js";
import { Upkeep } from "./upkeep.js";

interface Copy {
  readonly here: Installation;
  readonly server: Server;
  readonly replacement: Replacement;
  readonly upkeep: Upkeep;
}

export class PostgresqlAgent implements ReplicatingAgent {
  readonly supports = { announce: false, replication: true };
  private readonly copies = new Map<string, Copy>();

  constructor(private readonly host: Host) {}

  start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operation(resource, signal, async ({ server, replacement, upkeep }) => {
      upkeep.stall.forget();
      await replacement.job.clear(signal);
      await server.start(undefined, signal);
    });
  }

  stop(
    resource: ResourceSpec,
    signal: AbortSignal,
    { urgent = false }: StopOptions = {},
  ): Promise<OperationResult> {
    return this.operation(resource, signal, async ({ server, replacement }) => {
      await replacement.job.clear(signal);
      await server.stop(urgent, signal);
    });
  }

  status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operation(resource, signal, () => Promise.resolve());
  }

  async inspect(resource: ResourceSpec, signal: AbortSignal): Promise<CopyState> {
    const { server, replacement, upkeep } = this.copyOf(resource);
    const { cannotFollow, unreachable } = upkeep.stall;
    const state = await server.observer.inspect(signal);
    const progress = state.server === "stopped" ? await replacement.job.progress() : undefined;
    const ofStall = state.server === "running" && {
      ...(cannotFollow && { cannotFollow }),
      ...(unreachable && { reason: unreachable }),
    };
    return { ...state, ...(progress !== undefined && { progress }), ...ofStall };
  }

  found(resource: ResourceSpec, signal: AbortSignal): Promise<void> {
    return this.copyOf(resource).server.found(signal);
  }

  follow(resource: ResourceSpec, source: CopySource | undefined, signal: AbortSignal): Promise<void> {
    const { server, upkeep } = this.copyOf(resource);
    upkeep.stall.forget();
    return server.follow(source, signal);
  }

  lead(resource: ResourceSpec, confirmers: Confirmers, signal: AbortSignal): Promise<void> {
    return this.copyOf(resource).server.lead(confirmers, signal);
  }

  confirm(resource: ResourceSpec, confirmers: Confirmers, signal: AbortSignal): Promise<void> {
    return this.copyOf(resource).server.confirm(confirmers, signal);
  }

  rewind(resource: ResourceSpec, source: CopySource, signal: AbortSignal): Promise<boolean> {
    return this.copyOf(resource).replacement.rewind(source, signal);
  }

  copy(resource: ResourceSpec, source: CopySource, signal: AbortSignal): Promise<void> {
    return this.copyOf(resource).replacement.copy(source, signal);
  }

  upkeep(resource: ResourceSpec, others: readonly string[], signal: AbortSignal): Promise<void> {
    return this.copyOf(resource).upkeep.run(others, signal);
  }

  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    if (resource.promotable?.promoted !== 1)
      return ["its group must have `promotable: {}`, with one promoted copy"];
    try {
      return await problemsOf(this.copyOf(resource).here, signal);
    } catch (error) {
      return [errorText(error)];
    }
  }

  async remarks(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    return remarksOf(this.copyOf(resource).here, signal);
  }

  async needs(resource: ResourceSpec): Promise<ServiceNeeds> {
    const { config, data } = this.copyOf(resource).here.paths;
    return { configuration: config === data ? [] : [config], data: [] };
  }

  async test(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const { here, server } = this.copyOf(resource);
    const [problem] = await this.validate(resource, signal);
    if (problem !== undefined || here.paths.config === here.paths.data) return problem;
    return configured(here, "port", signal).then(() => startObstacle(server, signal), errorText);
  }

  reload(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operation(resource, signal, async ({ here }) => {
      const postmaster = await findPostmaster(here);
      if (postmaster?.isOwn !== true) return;
      await restoreAccess(here, signal);
      await send(here, postmaster, "SIGHUP");
    });
  }

  propose(instance: string | undefined, signal: AbortSignal): Promise<ServiceProposal> {
    return propose(instance, this.host, signal);
  }

  async admit(resource: ResourceSpec, nodes: readonly string[], signal: AbortSignal): Promise<Admission> {
    return admit(this.copyOf(resource).here, nodes, signal);
  }

  async release(resource: ResourceSpec, how: Release, signal: AbortSignal): Promise<readonly string[]> {
    return release(this.copyOf(resource).here, how, signal);
  }

  /** Answers with the state after the work. */
  private async operation(
    resource: ResourceSpec,
    signal: AbortSignal,
    work: (copy: Copy) => Promise<void>,
  ): Promise<OperationResult> {
    try {
      const copy = this.copyOf(resource);
      await work(copy);
      const pid = (await findPostmaster(copy.here))?.pid;
      return pid === undefined ? { ok: true, state: "stopped" } : { ok: true, state: "running", pid };
    } catch (error) {
      return { ok: false, kind: signal.aborted ? "timeout" : "error", reason: errorText(error) };
    }
  }

  private copyOf(resource: ResourceSpec): Copy {
    const key = JSON.stringify([resource.name, resource.parameters, resource.parameterFiles]);
    const known = this.copies.get(key);
    if (known !== undefined) return known;
    const here = new Installation(pathsOf(resource), this.host);
    const [server, archive] = [new Server(here, resource.name), new Archive(here)];
    const copy = {
      here,
      server,
      replacement: new Replacement(server, archive),
      upkeep: new Upkeep(server, archive),
    };
    this.copies.set(key, copy);
    return copy;
  }
}
