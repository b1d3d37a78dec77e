// A correct resource agent and intentionally wrong ones, for the tests of the contract.
import {
  type OperationOptions,
  type OperationResult,
  type ResourceAgent,
  type ResourceSpec,
  timeLimit,
} from "@systole/core/ports";
import { aborted } from "../memory-providers.js";
import type { SubjectSource } from "../contract.js";
import type { ResourceAgentSubject } from "../resource-agent-contract.js";
import { type ContractTrial, wrongSubjects } from "./contract-trial.js";

const spec = (name: string): ResourceSpec => ({ name, args: [], parameters: {} });
const timeout: OperationResult = { ok: false, kind: "timeout", reason: "aborted" };

/** A correct agent. Its service is only a value in memory. */
class RightAgent implements ResourceAgent {
  readonly supports: ResourceAgent["supports"] = {
    announce: true,
    warm: true,
    handover: true,
    elsewhere: true,
    promote: true,
  };
  service = { running: false, promoted: false };
  pid = 100;
  backend: "works" | "refuses" | "stalls" = "works";

  /** The result of an operation that does not reach the backend. */
  protected async outage(signal: AbortSignal): Promise<OperationResult> {
    if (this.backend === "refuses") return { ok: false, kind: "unknown", reason: "HTTP 503" };
    await aborted(signal);
    return timeout;
  }

  async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (signal.aborted) return timeout;
    if (resource.name === "broken") return { ok: false, kind: "not-here", reason: "no such program" };
    if (!this.service.running) this.pid += 1;
    this.service.running = true;
    return { ok: true, state: "running", pid: this.pid };
  }
  async stop(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (signal.aborted) return timeout;
    if (this.backend !== "works") return this.outage(signal);
    this.service = { running: false, promoted: false };
    return { ok: true, state: "stopped" };
  }
  async status(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (signal.aborted) return timeout;
    if (this.backend !== "works") return this.outage(signal);
    const { running, promoted } = this.service;
    if (!running) return { ok: true, state: "stopped" };
    return { ok: true, state: "running", pid: this.pid, ...(promoted && { role: "promoted" }) };
  }
  isObstructed = false;
  readonly listeners = new Set<() => void>();
  obstacle = async (): Promise<string | undefined> => (this.isObstructed ? "no link" : undefined);
  watch(changed: () => void): () => void {
    this.listeners.add(changed);
    return () => void this.listeners.delete(changed);
  }
  async promote(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (!signal.aborted) this.service.promoted = this.service.running;
    return this.status(resource, signal);
  }
  async demote(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (!signal.aborted) this.service.promoted = false;
    return this.status(resource, signal);
  }
  isSpoilt = false;
  files = async (): Promise<readonly string[]> => ["/etc/lamp"];
  test = async (): Promise<string | undefined> => (this.isSpoilt ? "line 1 is wrong" : undefined);
  canReload = async (): Promise<boolean> => true;
  reload = (resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> =>
    this.status(resource, signal);
  announce? = async (_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> =>
    signal.aborted ? timeout : { ok: true, state: "running" };
  async warm(
    _resource: ResourceSpec,
    signal: AbortSignal,
    { handover = false }: OperationOptions = {},
  ): Promise<OperationResult> {
    if (signal.aborted) return timeout;
    if (handover) this.service = { running: false, promoted: false };
    return { ok: true, state: "stopped" };
  }
  async elsewhere(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return signal.aborted ? timeout : { ok: true, state: "stopped" };
  }
  async validate(resource: ResourceSpec, _signal: AbortSignal): Promise<readonly string[]> {
    return resource.name === "broken" ? ["no such program"] : [];
  }
}

/** Correct as well. It needs the options of the daemon, and tries for 8 s before it gives up. */
class RemoteAgent extends RightAgent {
  override async start(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    if (options?.node === "bravo" && options.withinMs !== undefined) return super.start(resource, signal);
    return { ok: false, kind: "not-here", reason: `no server for ${JSON.stringify(options)}` };
  }
  protected override async outage(signal: AbortSignal): Promise<OperationResult> {
    await aborted(timeLimit(8000, signal));
    return signal.aborted ? timeout : super.outage(signal);
  }
}

class TakesOutageForStop extends RightAgent {
  protected override outage = async (): Promise<OperationResult> => ({ ok: true, state: "stopped" });
}

class GivesUpWithError extends RightAgent {
  protected override async outage(signal: AbortSignal): Promise<OperationResult> {
    await aborted(timeLimit(8000, signal));
    return signal.aborted ? timeout : { ok: false, kind: "error", reason: "HTTP 503" };
  }
}

class WaitsForBackend extends RightAgent {
  protected override outage = (): Promise<OperationResult> => new Promise(() => undefined);
}

class StartsForRemarks extends RightAgent {
  async remarks(): Promise<readonly string[]> {
    this.service.running = true;
    return [];
  }
}

class DrainStops extends RightAgent {
  drain = (resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> =>
    this.stop(resource, signal);
}

class StopDoesNothing extends RightAgent {
  override async stop(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return signal.aborted ? timeout : { ok: true, state: "stopped" };
  }
}

class StopAndStatusAreFalse extends StopDoesNothing {
  #believed = false;
  override async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const result = await super.start(resource, signal);
    this.#believed = result.ok;
    return result;
  }
  override async stop(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (!signal.aborted) this.#believed = false;
    return super.stop(resource, signal);
  }
  override async status(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const running = this.#believed && this.service.running;
    return signal.aborted ? timeout : { ok: true, state: running ? "running" : "stopped" };
  }
}

class StartNotIdempotent extends RightAgent {
  override async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (this.service.running) return { ok: false, kind: "error", reason: "already running" };
    return super.start(resource, signal);
  }
}

class StopNotIdempotent extends RightAgent {
  override async stop(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (!this.service.running) return { ok: false, kind: "error", reason: "not running" };
    return super.stop(resource, signal);
  }
}

const NEVER = new AbortController().signal;

class IgnoresAbort extends RightAgent {
  override start = (resource: ResourceSpec) => super.start(resource, NEVER);
  override stop = (resource: ResourceSpec) => super.stop(resource, NEVER);
  override status = (resource: ResourceSpec) => super.status(resource, NEVER);
  override warm = (resource: ResourceSpec) => super.warm(resource, NEVER);
}

class StartsWhenBroken extends RightAgent {
  override async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (resource.name === "broken") return { ok: true, state: "running" };
    return super.start(resource, signal);
  }
  override async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    if (resource.name === "broken") throw new Error("no such program");
    return super.validate(resource, signal);
  }
}

class StatusAlwaysRunning extends RightAgent {
  override async status(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return signal.aborted ? timeout : { ok: true, state: "running" };
  }
}

class HidesItsFeatures extends RightAgent {
  override readonly supports = {
    announce: false,
    warm: false,
    handover: false,
    elsewhere: false,
    promote: false,
  };
}

/** Does not distinguish its own host from others. */
class FindsItself extends RightAgent {
  override async elsewhere(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return signal.aborted ? timeout : { ok: true, state: this.service.running ? "running" : "stopped" };
  }
}

class CannotAnnounce extends RightAgent {
  override announce? = async (): Promise<OperationResult> => ({
    ok: false,
    kind: "error",
    reason: "no carrier",
  });
}

class StatusAlwaysStopped extends RightAgent {
  override async status(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return signal.aborted ? timeout : { ok: true, state: "stopped" };
  }
}

/** Plays a service that leaves its lock file when it stops. */
class LeavesALock extends RightAgent {
  #locked = false;
  override async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (this.#locked && !this.service.running) return { ok: false, kind: "error", reason: "locked" };
    this.#locked = !signal.aborted;
    return super.start(resource, signal);
  }
}

class ServesWhenWarm extends RightAgent {
  override warm = (resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> =>
    this.start(resource, signal);
}

/** Reports that it no longer serves, and serves. */
class KeepsServing extends RightAgent {
  override async warm(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return signal.aborted ? timeout : { ok: true, state: "stopped" };
  }
}

class StatusWithoutRole extends RightAgent {
  override async status(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return signal.aborted ? timeout : { ok: true, state: this.service.running ? "running" : "stopped" };
  }
  override async promote(_resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return signal.aborted ? timeout : { ok: true, state: "running", role: "promoted" };
  }
}

/** Promotes the resource at each start after the first promotion. */
class KeepsItsRole extends RightAgent {
  #promoted = false;
  override async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const result = await super.start(resource, signal);
    this.service.promoted = this.#promoted;
    return result;
  }
  override async promote(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    this.#promoted = true;
    return super.promote(resource, signal);
  }
}

class StopsToDemote extends RightAgent {
  override demote = (resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> =>
    this.stop(resource, signal);
}

class FractionalScore extends RightAgent {
  override async status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const result = await super.status(resource, signal);
    return result.ok ? { ...result, promotionScore: 0.5 } : result;
  }
}

class AcceptsAnyFile extends RightAgent {
  override test = async (): Promise<undefined> => undefined;
}

class StopsToReload extends RightAgent {
  override reload = (resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> =>
    this.stop(resource, signal);
}

/** The first start of a copy would not be notified. */
class AsksWhileRunning extends RightAgent {
  override async status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const result = await super.status(resource, signal);
    const named = this.service.running && { needsNotifications: true, promotionAttribute: "score" };
    return result.ok ? { ...result, ...named } : result;
  }
}

/** Reads the pid once. */
class KeepsFirstPid extends RightAgent {
  override async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    this.pid = 100;
    return super.start(resource, signal);
  }
}

class StoppedIsAnObstacle extends RightAgent {
  override obstacle = async (): Promise<string | undefined> => (this.service.running ? undefined : "stopped");
}

class WatchesForEver extends RightAgent {
  override watch(changed: () => void): () => void {
    super.watch(changed);
    return () => undefined;
  }
}

class ReportsOneChange extends RightAgent {
  override watch(changed: () => void): () => void {
    const end = super.watch(() => (end(), changed()));
    return end;
  }
}

class ValidateAlwaysFails extends RightAgent {
  override validate = async (): Promise<readonly string[]> => ["I do not like it"];
}

function source(Made: new () => RightAgent): SubjectSource<ResourceAgentSubject> {
  return {
    open: () => {
      const agent = new Made();
      return {
        agent,
        node: "bravo",
        resource: spec("good"),
        broken: spec("broken"),
        promotable: { ...spec("good"), promotable: { copies: 2, promoted: 1 } },
        reloaded: { ...spec("good"), parameters: { level: "2" } },
        spoil: async () => ((agent.isSpoilt = true), "/etc/lamp"),
        crash: async () => void (agent.service = { running: false, promoted: false }),
        async obstruct(isObstructed) {
          agent.isObstructed = isObstructed;
          for (const changed of agent.listeners) changed();
        },
        probe: async () => agent.service.running,
        break: async () => void (agent.backend = "refuses"),
        stall: async () => void (agent.backend = "stalls"),
        mend: async () => void (agent.backend = "works"),
      };
    },
  };
}

const wrong = wrongSubjects(source);

export const resourceAgents: ContractTrial<ResourceAgentSubject> = {
  right: source(RemoteAgent),
  wrong: [
    wrong(
      "takes an outage of its backend for a stop",
      TakesOutageForStop,
      "broken-backend",
      "stalled-backend",
      "stop-without-backend",
    ),
    wrong("returns error when it has tried its backend in vain", GivesUpWithError, "broken-backend"),
    wrong("waits for its backend after the signal has aborted", WaitsForBackend, "stalled-backend"),
    wrong(
      "reports success for stop without stopping",
      StopDoesNothing,
      "start-twice",
      "stop",
      "abort-during-start",
      "probe",
    ),
    wrong("reports false results for stop and status", StopAndStatusAreFalse, "probe"),
    wrong("fails to start a running resource", StartNotIdempotent, "start-twice"),
    wrong(
      "fails to stop a stopped resource",
      StopNotIdempotent,
      "stop-twice",
      "stop-never-started",
      "stop-after-crash",
    ),
    wrong(
      "ignores the signal",
      IgnoresAbort,
      "aborted-start",
      "aborted-stop",
      "aborted-status",
      "aborted-warm",
    ),
    wrong(
      "starts a broken resource, and throws to validate it",
      StartsWhenBroken,
      "validate-broken",
      "start-broken",
    ),
    wrong(
      "has methods that supports does not mention",
      HidesItsFeatures,
      "announce-declared",
      "warm-declared",
      "elsewhere-declared",
      "promote-declared",
    ),
    wrong("does not report its role", StatusWithoutRole, "promote"),
    wrong("stays promoted after a stop", KeepsItsRole, "stop-promoted"),
    wrong("stops the resource to demote it", StopsToDemote, "demote", "aborted-promote"),
    wrong("returns a promotion score with a fraction", FractionalScore, "promotion-score"),
    wrong(
      "names its score and asks for notifications only while it runs",
      AsksWhileRunning,
      "promotion-score",
      "notify",
    ),
    wrong("stops the resource to reload it", StopsToReload, "reload", "reload-files"),
    wrong("names a process that has ended", KeepsFirstPid, "main-process"),
    wrong("takes a stopped resource for an obstacle", StoppedIsAnObstacle, "no-obstacle", "obstacle"),
    wrong("reports changes after the end of a watch", WatchesForEver, "obstacle"),
    wrong("reports only the first change", ReportsOneChange, "obstacle"),
    wrong("starts the service to find its remarks", StartsForRemarks, "setup"),
    wrong("accepts invalid files", AcceptsAnyFile, "files"),
    wrong("reports this host as another one", FindsItself, "elsewhere"),
    wrong("serves after warm", ServesWhenWarm, "warm"),
    wrong("stops when it is to drain", DrainStops, "adopt-and-drain"),
    wrong("serves after it was handed over", KeepsServing, "handover"),
    wrong("fails to announce", CannotAnnounce, "announce"),
    wrong("reports problems for every resource", ValidateAlwaysFails, "validate"),
    wrong("always reports the status stopped", StatusAlwaysStopped, "start", "start-again"),
    wrong("cannot start a resource a second time", LeavesALock, "start-again", "status-after-crash"),
    wrong(
      "always reports the status running",
      StatusAlwaysRunning,
      "status-before-start",
      "stop",
      "stop-never-started",
      "status-after-crash",
    ),
  ],
};
