// Connects services and their tasks to the running daemon. The code for calls is loaded at the first call.
import { textField } from "@systole/core/ports";
import type { NodeAnswer } from "./control/call-answers.js";
import type { Answer, PeerAccess } from "./control/cluster-handle.js";
import type { CallQuestion, Operation, RoutedOperation } from "./control/protocol.js";
import type { StatusDocument } from "./status/status-schema.js";
import type { Calls } from "./peers/calls.js";
import type { ClusterWideStatus } from "./peers/cluster-status.js";
import { route } from "./peers/routed-operations.js";
import { CALL_MESSAGE, Daemon, type DaemonContext, OperationWrapper } from "./peers/service.js";
import { RunningPlugin } from "./running-plugin.js";
import type { Providers } from "./plugins/daemon-providers.js";
import { offered } from "../kit/plugins.js";

export class DaemonServices implements PeerAccess {
  readonly context: DaemonContext;
  private readonly running: readonly RunningPlugin[];
  private readonly wrappers: readonly OperationWrapper[];
  private readonly endWatching: () => void;
  private calls: Promise<Calls> | undefined;
  private isClosed = false;
  private status: ClusterWideStatus | undefined;
  /** Tasks start, change and stop one after the other. */
  private lastChange: Promise<void> = Promise.resolve();

  constructor(
    daemon: Omit<DaemonContext, "call" | "isSealed">,
    plugins: readonly Providers[],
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
    this.running = plugins.map((providers) => new RunningPlugin(providers, this.context));
    this.wrappers = [...offered({ plugins }, OperationWrapper).values()];
    this.inTurn((plugin) => plugin.start());
  }

  async request(question: CallQuestion, isReader: boolean): Promise<readonly NodeAnswer[]> {
    return (await this.loaded()).request(question, isReader);
  }

  async withPeers(looked?: Promise<void>): Promise<StatusDocument | undefined> {
    try {
      const [module] = await Promise.all([import("./peers/cluster-status.js"), this.loaded()]);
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
    return this.wrappers.reduceRight<typeof perform>(
      (proceed, wrapper) => () => wrapper.wrap(operation, this.context, proceed),
      perform,
    )();
  }

  /** Tells the tasks of a new configuration. */
  configured(): void {
    this.inTurn((plugin) => plugin.reconfigured());
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.endWatching();
    await this.calls?.then((calls) => calls.close()).catch(this.logFailure("calls"));
    this.inTurn((plugin) => plugin.stop());
    await this.lastChange;
  }

  private inTurn(change: (plugin: RunningPlugin) => Promise<void>): void {
    for (const plugin of this.running) this.lastChange = this.lastChange.then(() => change(plugin));
  }

  private loaded(): Promise<Calls> {
    return (this.calls ??= import("./peers/calls.js").then(async (module) => {
      const serviceNamed = (name: string) =>
        this.running
          .values()
          .map((plugin) => plugin.service(name))
          .find(Boolean);
      const calls = new module.Calls(this.context, await this.crcWatch(), serviceNamed);
      // A task may make its first call while the daemon stops.
      if (this.isClosed) calls.close();
      return calls;
    }));
  }

  private logFailure(service: string): (error: unknown) => void {
    return (error) => this.context.log.error("daemon.service.failed", { service, reason: String(error) });
  }
}
