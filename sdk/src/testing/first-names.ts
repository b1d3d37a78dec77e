// The beginning of api.md. scripts/api.mjs makes a heading of each line with `##`, and an entry of each comment that begins with a name.
import { Command, Task } from "../daemon/index.js";
import { serve } from "../functions/index.js";
import { httpFetch } from "../http/index.js";
import {
  type AgentDefinition,
  Authenticator,
  Check,
  Clock,
  type ClusterAccess,
  Config,
  type ConfigOf,
  definePlugin,
  FenceDevice,
  fields,
  inject,
  Logger,
  type NodeProblems,
  Notifier,
  type OperationResult,
  type PluginHost,
  type Processes,
  Quorum,
  type Resource,
  ResourceAgent,
  runAgentProgram,
  schemaOf,
  type Startable,
  type Store,
  Transport,
} from "../index.js";
import { secret } from "../node/index.js";
import { defineSubjects, testContract, type TestFunction } from "../testkit/index.js";

declare const host: PluginHost, test: TestFunction, signal: AbortSignal, resource: Resource;
declare const clock: Clock,
  cluster: ClusterAccess,
  log: Logger,
  problems: NodeProblems,
  processes: Processes,
  store: Store;
declare const Radio: new () => Transport, Blake: new () => Authenticator, Drain: new () => Task;

// ## For any plugin

// `definePlugin` declares a plugin. A package exports the result as its default export.
export const lamp = definePlugin({
  name: "agent-lamp",
  runtimes: ["node"],
  register: (host) => host.provide(ResourceAgent, "lamp", { useClass: Lamp }),
});

// `schemaOf` makes a schema of a function. Any other Standard Schema, such as one of zod or valibot, works in its place.
const watts = schemaOf((written = 40) => {
  if (Number(written) > 0) return Number(written);
  throw new Error("write a positive number");
});

// `secret` is the schema of `{ file: PATH }`, `{ env: NAME }` or a text. Call `read()` on its value when you need the secret.
const password = secret();

// `fields` joins schemas into that of a mapping, for `config` of a plugin or `parameters` of an agent.
export const Settings = fields({ watts, password });

// `inject` names the service for a parameter of a constructor. Without decorators, write `{ useClass: Dimmer, inject: [Clock, Logger] }`.
export class Dimmer {
  constructor(
    @inject(Clock) readonly clock: Clock,
    @inject(Logger) readonly log: Logger,
  ) {}
}

// `Config` injects the configuration of the plugin.
export class Bulb {
  constructor(@inject(Config) readonly config: ConfigOf<typeof Settings>) {}
}

// `Startable` is a provider that opens something. The host starts it after what it injects, and stops it before that.
export class Ticker implements Startable {
  #timer: NodeJS.Timeout | undefined;
  start = async (): Promise<void> => void (this.#timer = setInterval(() => log.info("lamp.tick"), 1000));
  stop = async (): Promise<void> => clearInterval(this.#timer);
}

// ## Services that a plugin injects

// `Logger` writes an event with its fields to the daemon's log.
log.warn("lamp.flickers", { forMs: 300 });

// `Clock` has the time and the timers, which a test can set.
export const cancel = clock.wakeAt(clock.nowMs() + 5000, () => log.info("lamp.warm"));

// `Processes` runs a program to its end.
export const { stdout } = await processes.run(
  { command: "lampctl", args: ["status"], timeoutMs: 5000 },
  signal,
);

// `Store` keeps small values over a restart.
await store.write("hours", new TextEncoder().encode("1200"));

// `ClusterAccess` shows the nodes and groups, and sends messages and requests.
export const self = cluster.view().node;

// `NodeProblems` shows a problem in `systole status`. Pass undefined to end it.
problems.report("bulb", "the bulb is at the end of its life; replace it");

// `httpFetch` is `fetch` that recovers from a dropped connection.
export const response = await httpFetch("https://lamp.example/status", { signal });

// ## For a resource agent

// `AgentDefinition` is what you write. An exception of an operation becomes its result.
class Lamp implements AgentDefinition<{ watts: number }> {
  readonly parameters = fields({ watts });
  start = async (): Promise<OperationResult> => ({ ok: true, state: "running" });
  stop = async (): Promise<OperationResult> => ({ ok: true, state: "stopped" });
  status = async (): Promise<OperationResult> => ({ ok: true, state: "stopped" });
}

// `ResourceAgent` is the port of agents. `agent: lamp` in systole.yaml selects this one.
host.provide(ResourceAgent, "lamp", { useClass: Lamp });

// `Resource` is the first argument of each method, with the parameters as the agent's schema has returned them.
export const isBright = ({ parameters }: Resource<{ watts: number }>): boolean => parameters.watts > 60;

// `OperationResult` is a state, or a failure. `unknown` leaves the resource as it is.
export const inDoubt: OperationResult = {
  ok: false,
  kind: "unknown",
  reason: "the lamp's API does not answer",
};

// `runAgentProgram` runs a program for an operation. If it has not run to its end, return `run.answer`.
export const run = await runAgentProgram(
  processes,
  { command: "lampctl", args: ["on", resource.name] },
  signal,
);

// ## For other kinds of plugins

// `Transport` carries packets to the other nodes. `transports: [radio]` selects it.
host.provide(Transport, "radio", { useClass: Radio });

// `Authenticator` signs packets in a cluster that does not encrypt them. `authenticator: blake` selects it.
host.provide(Authenticator, "blake", { useClass: Blake });

// `FenceDevice` switches a node off. Report success only when the node is off.
host.provide(FenceDevice, "pdu", {
  useValue: {
    list: async () => ["alpha", "bravo"],
    status: async () => "unknown",
    execute: async (action, node) => ({
      ok: false,
      kind: "error",
      reason: `the PDU cannot ${action} ${node}`,
    }),
  },
});

// `Quorum` says whether this side of a network partition may serve.
host.provide(Quorum, "all", {
  useValue: {
    ask: async ({ nodes, alive }) => ({ kind: alive.length === nodes.length ? "granted" : "denied" }),
  },
});

// `Notifier` receives the events of the cluster, in order.
host.provide(Notifier, "log", { useValue: { notify: async ({ name }) => log.info("lamp.saw", { name }) } });

// `Check` adds findings to `systole doctor`.
host.provide(Check, "bulb", { useValue: { examine: async () => [] } });

// `Command` adds `systole lamp hello`.
host.provide(Command, "lamp hello", {
  useValue: { summary: "say hello", run: async ({ out }) => out.write("hello\n") },
});

// `Task` runs on each node as long as the daemon does.
host.provide(Task, "drain", { useClass: Drain });

// `serve` makes a function for AWS Lambda or Cloudflare Workers of a plugin.
export default serve(lamp);

// ## For tests

// `testContract` declares a test for each case of the plugin's contracts, in vitest or `node:test`.
await testContract(test, lamp, { parameters: { watts: "60" }, realProcesses: true });

// `defineSubjects` gives the contract more to test. `systole plugin test` takes it from the package's entry `./contract`.
export const subjects = defineSubjects({
  subjects: {
    "resource-agent": {
      lamp: {
        open: async (provide) => ({
          agent: await provide(ResourceAgent),
          resource,
          broken: { ...resource, parameters: { watts: "9000" } },
        }),
      },
    },
  },
});
