// Runs the tasks and services of one plugin in the daemon. Their failures are logged, and the node goes on.
import { errorText } from "@systole/core/errors";
import { Logger, ResourceAgent, type Startable, Store } from "@systole/core/ports";
import { LocalNode, Peers, PeerService, Task } from "@systole/sdk/daemon";
import * as v from "valibot";
import { isBusy } from "../features/jobs/index.js";
import { secretNames } from "../kit/secret-names.js";
import { storeIn } from "../kit/stored.js";
import { timeLimit, unlessAborted } from "../kit/time.js";
import type { DaemonContext, DaemonTask, Service } from "../node/peers/service.js";
import { declarationOf } from "../node/problems/problems.js";
import { statusDocument } from "../node/status/status-document.js";
import type { Providers, Lookup } from "./providers.js";
import type { Provided } from "../node/plugins/hosting/providers.js";

/** The limit for one step of a task. The other tasks, and the end of the daemon, wait for it. */
const STEP_MS = 10_000;

export function serviceOf(providers: Providers, provided: Provided, context: DaemonContext): Service {
  const service = providers.get<PeerService>(provided, lookupIn(context, providers));
  return {
    input: v.unknown(),
    forReaders: () => service.forReaders === true,
    answer: (input, { signal, from }) => service.answer(input, signal, from),
  };
}

export async function startTasks(providers: Providers, context: DaemonContext): Promise<DaemonTask> {
  const lookup = lookupIn(context, providers);
  for (const provided of providers.of(PeerService)) providers.get(provided, lookup);
  const tasks = providers.of(Task).map((provided) => providers.get<Task>(provided, lookup));
  const parts: readonly Partial<Startable>[] = [...providers.made].flatMap(([{ token }, part]) =>
    token.id === ResourceAgent.id ? [] : part,
  );
  const forEach = async <Part>(
    all: readonly Part[],
    step: (part: Part, signal: AbortSignal) => unknown,
  ): Promise<void> => {
    for (const part of all) {
      const signal = timeLimit(context.machine.clock, STEP_MS);
      const failed = (error: unknown): void =>
        context.log.error("daemon.service.failed", {
          service: providers.plugin.name,
          reason: errorText(error),
        });
      await unlessAborted((async () => step(part, signal))(), signal).catch(failed);
      if (signal.aborted)
        failed(`a task took longer than ${STEP_MS / 1000} s, and the daemon goes on without waiting for it`);
    }
  };
  await forEach(parts, (part, signal) => part.start?.(signal));
  return {
    reconfigured: () => forEach(tasks, (task) => task.reconfigured?.()),
    stop: () => forEach(parts.toReversed(), (part, signal) => part.stop?.(signal)),
  };
}

function lookupIn(
  { machine, handle, model, events, directories, log, call }: DaemonContext,
  providers: Providers,
): Lookup {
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
  // The default plugins write to the journal and to the state directory as the daemon does, whichever store the cluster has.
  const asDaemon = providers.isConfigured
    ? []
    : ([
        [Logger, log],
        [Store, storeIn(machine.files, directories.state)],
      ] as const);
  const own = providers.lookup(machine, model, [[LocalNode, node], [Peers, peers], ...asDaemon]);
  return (token) => own(token) ?? handle.composed?.get(token);
}
