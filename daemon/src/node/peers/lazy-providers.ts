// Providers of `PeerService` and `Task` for bundled plugins. They get the whole daemon, and import their code when it is first needed.
import type { Provider } from "@systole/core/ports";
import type { PeerService, Task } from "@systole/sdk/daemon";
import { Daemon, type DaemonContext, type Service } from "./service.js";

/** The message is the path of the value that a service does not accept. */
export class BadInput extends Error {}

export function lazyService(load: () => Promise<Service>): Provider<PeerService, [typeof Daemon]> {
  let loaded: Service | undefined;
  const parse = async (input: unknown): Promise<{ service: Service; value: unknown }> => {
    const service = (loaded ??= await load());
    const result = await service.input["~standard"].validate(input);
    if (result.issues === undefined) return { service, value: result.value };
    const keys = result.issues[0]?.path?.map((step) => String(typeof step === "object" ? step.key : step));
    throw new BadInput(keys?.join(".") ?? "input");
  };
  return {
    inject: [Daemon],
    create: (context) => ({
      forReaders: (input) => parse(input).then(({ service, value }) => service.forReaders(value)),
      answer: (input, signal, from) =>
        parse(input).then(({ service, value }) => service.answer(value, { ...context, from, signal })),
    }),
  };
}

/** Work in the background of the daemon. */
export interface DaemonTask {
  /** `model()` has changed. */
  reconfigured?(): void | Promise<void>;
  /** Must be quick. It is not called when the process is killed, or replaced by a new daemon. */
  stop(): void | Promise<void>;
}

/** `begin` is called at the daemon's start and after each reconfiguration, until it returns a task. */
export function lazyTask(
  begin: (context: DaemonContext, isAtStart: boolean) => Promise<DaemonTask> | undefined,
): Provider<Task, [typeof Daemon]> {
  return {
    inject: [Daemon],
    create(context) {
      let task: Promise<DaemonTask | undefined> | undefined;
      const start = async (isAtStart: boolean): Promise<void> => {
        const beginning = begin(context, isAtStart);
        // After a failure, the next reconfiguration tries again.
        task = beginning?.catch(() => (task = undefined));
        await beginning;
      };
      return {
        start: () => start(true),
        reconfigured: async () => (task === undefined ? start(false) : (await task)?.reconfigured?.()),
        stop: async () => (await task)?.stop(),
      };
    },
  };
}
