// Connects services and their tasks to the running daemon. The code for calls is loaded at the first call.
import { textField } from "@systole/core/ports";
import type { NodeAnswer } from "../control/call-answers.js";
import type { Answer, PeerAccess } from "../control/cluster-handle.js";
import type { CallQuestion, Operation, RoutedOperation } from "../control/protocol.js";
import type { StatusDocument } from "../status/status-schema.js";
import type { Calls } from "./calls.js";
import type { ClusterWideStatus } from "./cluster-status.js";
import { route } from "./routed-operations.js";
import {
  CALL_MESSAGE,
  type DaemonContext,
  type DaemonHook,
  type DaemonTask,
  type OperationWrapper,
  type Services,
  Daemon,
} from "./service.js";

/** The parts of a feature that run in the daemon. */
interface Part {
  readonly name: string;
  readonly calls?: Services;
  readonly wraps?: OperationWrapper;
  readonly task?: DaemonHook;
}

export class DaemonServices implements PeerAccess {
  readonly context: DaemonContext;
  private readonly tasks = new Map<string, DaemonTask>();
  private readonly endWatching: () => void;
  private calls: Promise<Calls> | undefined;
  private isClosed = false;
  private status: ClusterWideStatus | undefined;
  /** Tasks start, change and stop one after the other. */
  private lastChange: Promise<void> = Promise.resolve();

  constructor(
    daemon: Omit<DaemonContext, "call" | "isSealed">,
    private readonly parts: readonly Part[],
    private readonly crcWatch: () => Promise<() => boolean>,
  ) {
    this.context = {
      ...daemon,
      isSealed: () => daemon.handle.status().keys?.mode === "enforce",
      call: async (...call) => (await this.loaded()).call(...call),
    };
    daemon.parts.with(Daemon, this.context);
    this.endWatching = daemon.handle.access.watch((happening) => {
      if (happening.kind === "node.changed" && happening.to === "dead")
        this.calls?.then((calls) => calls.nodeDied(happening.node)).catch(this.logFailure("calls"));
      if (happening.kind === "message.heard" && textField(happening.message, "t") === CALL_MESSAGE)
        this.loaded()
          .then((calls) => calls.heard(happening.from, happening.message))
          .catch(this.logFailure("calls"));
    });
    this.configured(true);
  }

  async request(question: CallQuestion, isReader: boolean): Promise<readonly NodeAnswer[]> {
    return (await this.loaded()).request(question, isReader);
  }

  async withPeers(looked?: Promise<void>): Promise<StatusDocument | undefined> {
    try {
      const [module] = await Promise.all([import("./cluster-status.js"), this.loaded()]);
      this.status ??= new module.ClusterWideStatus(this.context);
    } catch (error) {
      // The code is gone if another version was installed since the daemon started.
      this.logFailure("status")(error);
    }
    return this.status?.completed(looked);
  }

  route(operation: RoutedOperation, signal: AbortSignal): Promise<Answer> {
    return route(operation, this.context, signal);
  }

  wrap(operation: Operation, perform: () => Promise<Answer>): Promise<Answer> {
    const wrappers = this.parts.flatMap(({ wraps }) => wraps ?? []);
    return wrappers.reduceRight<typeof perform>(
      (proceed, wraps) => () => wraps(operation, this.context, proceed),
      perform,
    )();
  }

  /** Starts the tasks that the configuration needs now, and informs those that run. */
  configured(isAtStart = false): void {
    this.forEachHook(async (name, hook) => {
      if (this.tasks.has(name)) return this.tasks.get(name)?.reconfigured?.();
      const task = await hook(this.context, isAtStart);
      if (task !== undefined) this.tasks.set(name, task);
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.endWatching();
    await this.calls?.then((calls) => calls.close()).catch(this.logFailure("calls"));
    this.forEachHook(async (name) => this.tasks.get(name)?.stop());
    await this.lastChange;
  }

  private forEachHook(change: (name: string, hook: DaemonHook) => Promise<void>): void {
    for (const { name, task } of this.parts)
      if (task !== undefined)
        this.lastChange = this.lastChange.then(() => change(name, task)).catch(this.logFailure(name));
  }

  private loaded(): Promise<Calls> {
    return (this.calls ??= import("./calls.js").then(async (module) => {
      const services = Object.assign({}, ...this.parts.map(({ calls }) => calls)) as Services;
      const calls = new module.Calls(this.context, await this.crcWatch(), services);
      // A task may make its first call while the daemon stops.
      if (this.isClosed) calls.close();
      return calls;
    }));
  }

  private logFailure(service: string): (error: unknown) => void {
    return (error) => this.context.log.error("daemon.service.failed", { service, reason: String(error) });
  }
}
