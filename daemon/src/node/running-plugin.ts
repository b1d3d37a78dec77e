// Runs the tasks and services of one plugin in the daemon. Their failures are logged, and the node goes on.
import { errorText } from "@systole/core/errors";
import { Logger, ResourceAgent, Store } from "@systole/core/ports";
import { LocalNode, Peers, PeerService, Task } from "@systole/sdk/daemon";
import { secretNames } from "../kit/secret-names.js";
import { storeIn } from "../kit/stored.js";
import { Daemon, type DaemonContext } from "./peers/service.js";
import { declarationOf } from "./problems/problems.js";
import { statusDocument } from "./status/status-document.js";
import type { Providers, Lookup } from "./plugins/daemon-providers.js";
import type { Provided } from "../kit/plugins.js";
import { within } from "../kit/time.js";
import { isBusy } from "./reconfigure/busy.js";

/** The limit for one step of a task. The other tasks, and the end of the daemon, wait for it. */
const STEP_MS = 10_000;

export class RunningPlugin {
  private readonly lookup: Lookup;

  constructor(
    private readonly providers: Providers,
    private readonly context: DaemonContext,
  ) {
    this.lookup = lookupIn(context, providers);
  }

  /** `name`: as between nodes. */
  service(name: string): PeerService | undefined {
    const found = this.providers.of(PeerService).find((one) => this.providers.serviceName(one.name) === name);
    return found && this.providers.get(found, this.lookup);
  }

  /** Creates the services and tasks, and starts them after what they need. */
  async start(): Promise<void> {
    try {
      for (const one of [PeerService, Task].flatMap((port) => this.providers.of(port)))
        this.providers.get(one, this.lookup);
    } catch (error) {
      return this.failed(error);
    }
    await this.callEach("start", this.parts());
  }

  reconfigured(): Promise<void> {
    return this.callEach(
      "reconfigured",
      this.parts().filter(([{ token }]) => token.id === Task.id),
    );
  }

  stop(): Promise<void> {
    return this.callEach("stop", this.parts().toReversed());
  }

  /** The `start` and `stop` of an agent are those of its resources. */
  private parts(): readonly Made[] {
    return [...this.providers.made].filter(([{ token }]) => token.id !== ResourceAgent.id);
  }

  private async callEach(method: keyof Task, parts: readonly Made[]): Promise<void> {
    for (const [, part] of parts.filter(([, one]) => method in one)) {
      const step = async (signal: AbortSignal): Promise<true> => {
        await (part as Task)[method]?.(signal);
        return true;
      };
      const isDone = await within(
        this.context.machine.clock,
        STEP_MS,
        new AbortController().signal,
        step,
      ).catch((error: unknown) => {
        this.failed(error);
        return true;
      });
      if (isDone === undefined)
        this.failed(
          `a task took longer than ${STEP_MS / 1000} s, and the daemon goes on without waiting for it`,
        );
    }
  }

  private failed(error: unknown): void {
    const service = this.providers.plugin.name;
    this.context.log.error("daemon.service.failed", { service, reason: errorText(error) });
  }
}

type Made = readonly [Provided, object];

function lookupIn(context: DaemonContext, providers: Providers): Lookup {
  const { machine, handle, model, events, directories, log, call } = context;
  const node: LocalNode = {
    status: () => secretNames(machine).masked(statusDocument(handle.status())),
    traitsOf: (name) => declarationOf({ name }),
    hasOpenJob: () => isBusy({ machine, handle, directories }),
    recentEvents: () => events.after(0).entries,
    onEvent: (listener) => events.listen(listener),
    agent: (name) => handle.agent?.(name),
  };
  const peers: Peers = {
    ask: (to, service, input, timeoutMs) =>
      call(to, providers.serviceName(service), input ?? null, { timeoutMs }),
    askAll: (...question) =>
      Promise.all([...new Set([model().self, ...model().nodes])].map((to) => peers.ask(to, ...question))),
  };
  // The plugins of the program write to the journal and to the state directory as the daemon does, whichever store the cluster has.
  const asDaemon = providers.isConfigured
    ? []
    : ([
        [Daemon, context],
        [Logger, log],
        [Store, storeIn(machine.files, directories.state)],
      ] as const);
  const own = providers.lookup(machine, model, [[LocalNode, node], [Peers, peers], ...asDaemon]);
  return (token) => own(token) ?? handle.composed?.get(token);
}
