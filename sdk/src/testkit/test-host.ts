// Loads a plugin for tests by the same rules as the daemon, with in-memory versions of the daemon's services, and reports timers, sockets and
// programs that the plugin leaves open.
import {
  Attributes,
  Clock,
  ClusterAccess,
  ClusterValues,
  Confirmations,
  Logger,
  Network,
  NodeProblems,
  type Plugin,
  Processes,
  Pulse,
  SelfReset,
  Store,
  SystoleError,
  type Token,
} from "@systole/core/ports";
import { type Service, service } from "../functions/host-services.js";
import { MemoryAttributes } from "../memory-attributes.js";
import { MemoryClusterValues } from "../memory-cluster-values.js";
import {
  MemoryClusterAccess,
  MemoryConfirmations,
  MemoryNodeProblems,
  MemoryProcesses,
  MemoryPulse,
  MemorySelfReset,
  MemoryStore,
  RecordingLogger,
} from "./memory-services.js";
import { MemoryNetwork } from "./memory-network.js";
import { VirtualClock } from "@systole/core/virtual-clock";
import { composeOne, Lifecycle, lifecycleParts, type MadeService } from "@systole/core/plugin-alone";
import { RealClock } from "../real-clock.js";

export interface TestHostOptions {
  /** The plugin's configuration, which its schema checks. */
  readonly config?: unknown;
  /** Services that replace the in-memory ones, such as another clock, or that have no in-memory version. */
  readonly services?: readonly Service[];
  /** Time limit for the start or stop of each service, in real time. Default 5000. */
  readonly deadlineMs?: number;
}

const ADVICE = "In a test, pass it as in TestHost.boot(plugin, { services: [service(Token, value)] }).";

/** A plugin whose services were created, but not started. */
export class TestHost {
  readonly #fakes: TestFakes;
  readonly #made: readonly MadeService[];
  readonly #deadlineMs: number;
  readonly #handles: OpenedHandles;
  #lifecycle: Lifecycle | undefined;

  private constructor(
    fakes: TestFakes,
    made: readonly MadeService[],
    deadlineMs: number,
    handles: OpenedHandles,
  ) {
    this.#fakes = fakes;
    this.#made = made;
    this.#deadlineMs = deadlineMs;
    this.#handles = handles;
  }

  /**
   * Checks the configuration, lets the plugin register, and creates all its services. Throws the same errors as the daemon: `PLUGIN_CONFIG_INVALID`,
   * `PLUGIN_REGISTER_FAILED`, `PLUGIN_DUPLICATE`, `PLUGIN_UNRESOLVED`, `PLUGIN_CYCLE`.
   */
  static async boot(plugin: Plugin, options: TestHostOptions = {}): Promise<TestHost> {
    const fakes = new TestFakes();
    const services = [...(options.services ?? []), ...fakes.services()];
    const handles = new OpenedHandles();
    try {
      const made = await handles.watch(async () => {
        const alone = await composeOne({ plugin, with: options.config }, services, ADVICE);
        for (const { token, name } of alone.declarations) alone.make(token, name);
        return alone.made();
      });
      const host = new TestHost(fakes, made, options.deadlineMs ?? 5000, handles);
      handles.endWith(host);
      return host;
    } catch (cause) {
      handles.end();
      throw cause;
    }
  }

  get clock(): VirtualClock {
    return this.#fakes.clock;
  }
  get log(): RecordingLogger {
    return this.#fakes.log;
  }
  get store(): MemoryStore {
    return this.#fakes.store;
  }
  get network(): MemoryNetwork {
    return this.#fakes.network;
  }
  get processes(): MemoryProcesses {
    return this.#fakes.processes;
  }
  get cluster(): MemoryClusterAccess {
    return this.#fakes.cluster;
  }
  get attributes(): MemoryAttributes {
    return this.#fakes.attributes;
  }
  get values(): MemoryClusterValues {
    return this.#fakes.values;
  }
  get problems(): MemoryNodeProblems {
    return this.#fakes.problems;
  }
  get confirmations(): MemoryConfirmations {
    return this.#fakes.confirmations;
  }
  get pulse(): MemoryPulse {
    return this.#fakes.pulse;
  }

  /** The watchdog. The machine has none until the test sets `resetsWithinMs`. */
  get selfReset(): MemorySelfReset {
    return this.#fakes.selfReset;
  }

  /** The services of the plugin, in the order in which they were created. */
  get provided(): readonly { readonly port: string; readonly name: string }[] {
    return this.#made.map(({ token: { port }, name }) => ({ port, name }));
  }

  /** Returns the plugin's service with this name; without a name, its only service of the port. Throws `PLUGIN_UNRESOLVED` if there is none. */
  get<Port>(token: Token<Port>, name?: string): Port {
    const found = this.#made.filter(
      (made) => made.token.id === token.id && (name === undefined || made.name === name),
    );
    const [only] = found;
    if (only === undefined || found.length > 1) {
      const wanted = name === undefined ? `one ${token.port}` : `${token.port} "${name}"`;
      const offered = this.provided.map((one) => `${one.port} "${one.name}"`).join(", ") || "nothing";
      throw new SystoleError(
        "PLUGIN_UNRESOLVED",
        `The plugin does not provide ${wanted}; it provides ${offered}.`,
      );
    }
    return only.instance as Port;
  }

  /** Starts all services but `except` in the order of their dependencies. If one fails, stops the others and throws `PLUGIN_START_FAILED`. */
  start(except?: unknown): Promise<void> {
    const parts = lifecycleParts(this.#made).filter(({ part }) => part !== except);
    const deadlines = { startMs: this.#deadlineMs, stopMs: this.#deadlineMs, releaseMs: 0 };
    const lifecycle = (this.#lifecycle = new Lifecycle(parts, new RealClock(), deadlines));
    return this.watch(() => lifecycle.start(new AbortController().signal));
  }

  /** Stops all services in the reverse order. If one fails, stops the others too, and throws `PLUGIN_STOP_FAILED`. */
  async stop(): Promise<void> {
    const lifecycle = this.#lifecycle;
    this.#lifecycle = undefined;
    await this.watch(() => lifecycle?.stop(new AbortController().signal));
  }

  /** Runs a function, such as an operation of an agent, so that `leaks` includes everything that it opens. */
  watch<Result>(work: () => Result): Result {
    return this.#handles.watch(work);
  }

  /**
   * Describes everything that the plugin has left open: timers, watches, sockets and programs of the in-memory services, and on Node.js also timers,
   * sockets and programs that were opened during `create`, `start`, `stop` and `watch` or as a consequence of them.
   */
  async leaks(): Promise<readonly string[]> {
    return [...this.#fakes.leaks(), ...(await this.#handles.stillOpen())];
  }

  /** Stops the plugin. Throws `PLUGIN_STOP_FAILED` if it has left anything open. */
  async close(): Promise<void> {
    try {
      await this.stop();
      const leaks = await this.leaks();
      if (leaks.length > 0)
        throw new SystoleError("PLUGIN_STOP_FAILED", `After stop there are still ${leaks.join("; ")}.`);
    } finally {
      this.#handles.end();
    }
  }
}

/** The in-memory versions of the daemon's services. */
export class TestFakes {
  readonly clock = new VirtualClock();
  readonly log = new RecordingLogger();
  readonly store = new MemoryStore();
  /** Has the interfaces `lo` and `eth0`. */
  readonly network = new MemoryNetwork("lo", "eth0");
  readonly processes = new MemoryProcesses(this.clock);
  readonly cluster = new MemoryClusterAccess();
  readonly attributes = new MemoryAttributes();
  readonly values = new MemoryClusterValues();
  readonly problems = new MemoryNodeProblems();
  readonly confirmations = new MemoryConfirmations();
  readonly pulse = new MemoryPulse();
  readonly selfReset = new MemorySelfReset();

  services(): readonly Service[] {
    return [
      service(Clock, this.clock),
      service(Logger, this.log),
      service(Store, this.store),
      service(Network, this.network),
      service(Processes, this.processes),
      service(ClusterAccess, this.cluster),
      service(Attributes, this.attributes),
      service(ClusterValues, this.values),
      service(NodeProblems, this.problems),
      service(Confirmations, this.confirmations),
      service(Pulse, this.pulse),
      service(SelfReset, this.selfReset),
    ];
  }

  /** Describes everything that is still open. */
  leaks(): readonly string[] {
    const counts: readonly (readonly [number, string])[] = [
      [this.clock.pending, "timers of the clock that are still set"],
      [this.network.watchers, "watches of the network that were not ended"],
      [this.network.echoes.openSockets, "echo sockets that were not closed"],
      [this.processes.running, "programs that are still running"],
      [this.confirmations.asked.length, "questions to the operator that are still open"],
      [this.cluster.watchers, "watches of the cluster that were not ended"],
      [this.pulse.listeners, "listeners of the pulse that were not ended"],
    ];
    return counts.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}`);
  }
}

interface Context {
  run<Result>(store: OpenedHandles, work: () => Result): Result;
  getStore(): OpenedHandles | undefined;
  disable(): void;
}

interface AsyncHooks {
  readonly AsyncLocalStorage: new () => Context;
  createHook(callbacks: { init(id: number, type: string): void; destroy(id: number): void }): {
    enable(): unknown;
    disable(): unknown;
  };
}

/** Names for the async resources of Node.js that stay open after the call that opened them. */
const HANDLE_NAMES: Readonly<Record<string, string>> = {
  Timeout: "timers",
  TCPSERVERWRAP: "listening sockets",
  TCPWRAP: "connections",
  TLSWRAP: "TLS connections",
  UDPWRAP: "UDP sockets",
  PIPEWRAP: "pipes",
  PIPESERVERWRAP: "listening local sockets",
  PROCESSWRAP: "programs",
  FSEVENTWRAP: "watched files",
  STATWATCHER: "watched files",
  SIGNALWRAP: "signal handlers",
  TTYWRAP: "terminals",
  WORKER: "threads",
};

/** Handles close some time after the call that closes them. Those that are still open after this time count as left open. */
const CLOSING_MS = 500;
const POLL_MS = 10;

/**
 * Counts the timers, sockets and programs of Node.js that functions run by `watch` leave open, until `end`. The async context distinguishes them from
 * those of the test runner.
 */
class OpenedHandles {
  readonly #open = new Map<number, string>();
  readonly #tracing = Tracing.begin();
  #ended = false;

  watch<Result>(work: () => Result): Result {
    return this.#tracing === undefined || this.#ended ? work() : this.#tracing.context.run(this, work);
  }

  opened(id: number, kind: string): void {
    this.#open.set(id, kind);
  }

  closed(id: number): void {
    this.#open.delete(id);
  }

  /** Waits until everything is closed, at most `CLOSING_MS`. Then describes the handles that are still open. */
  async stillOpen(): Promise<readonly string[]> {
    const untilMs = performance.now() + CLOSING_MS;
    while (this.#open.size > 0 && performance.now() < untilMs)
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    const counts = new Map<string, number>();
    for (const kind of this.#open.values()) counts.set(kind, (counts.get(kind) ?? 0) + 1);
    return [...counts].map(([kind, count]) => `${count} ${kind} of Node.js`);
  }

  /** Calls `end` when the garbage collector removes a host that its test has forgotten to close. */
  endWith(host: TestHost): void {
    this.#tracing?.forgotten.register(host, this);
  }

  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#tracing?.end();
  }
}

/** Tells each `OpenedHandles` what its functions open. All share one hook, which makes each promise of the process slower while it is enabled. */
class Tracing {
  static #shared: Tracing | undefined;

  /** Returns undefined on a platform without async hooks. */
  static begin(): Tracing | undefined {
    const hooks = asyncHooks();
    if (hooks === undefined) return undefined;
    const tracing = (this.#shared ??= new Tracing(hooks));
    if (tracing.#users++ === 0) tracing.#hook.enable();
    return tracing;
  }

  readonly context: Context;
  readonly forgotten = new FinalizationRegistry<OpenedHandles>((handles) => handles.end());
  readonly #hook: { enable(): unknown; disable(): unknown };
  readonly #owners = new Map<number, OpenedHandles>();
  #users = 0;

  private constructor({ AsyncLocalStorage, createHook }: AsyncHooks) {
    this.context = new AsyncLocalStorage();
    this.#hook = createHook({
      init: (id, type) => {
        const kind = HANDLE_NAMES[type];
        const owner = kind === undefined ? undefined : this.context.getStore();
        if (kind === undefined || owner === undefined) return;
        owner.opened(id, kind);
        this.#owners.set(id, owner);
      },
      destroy: (id) => {
        this.#owners.get(id)?.closed(id);
        this.#owners.delete(id);
      },
    });
  }

  end(): void {
    this.#users -= 1;
    if (this.#users > 0) return;
    this.#hook.disable();
    this.context.disable();
    this.#owners.clear();
  }
}

/** Returns `node:async_hooks` without an import, because the testkit also runs on platforms without it. */
function asyncHooks(): AsyncHooks | undefined {
  const { process } = globalThis as {
    readonly process?: { readonly getBuiltinModule?: (name: string) => unknown };
  };
  return process?.getBuiltinModule?.("node:async_hooks") as AsyncHooks | undefined;
}
