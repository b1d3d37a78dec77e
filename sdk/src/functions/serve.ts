// Runs a plugin as a function in a cloud: nodes send signed calls, which the plugin's resource agents, fence devices and notifiers carry out.
import {
  type AnsweredCalls,
  asLambda,
  CallsInMemory,
  type LambdaAnswer,
  type LambdaEvent,
  LateCall,
  MIN_KEY_CHARACTERS,
  type ReceivedCall,
  RefusedCall,
  signedHandler,
} from "@systole/core/http";
import {
  Clock,
  Logger,
  type Plugin,
  type RuntimeName,
  SystoleError,
  timeLimit,
  type Token,
  errorText,
  waitFor,
  loggerOf,
  Mutex,
} from "@systole/core/ports";
import { RealClock } from "../real-clock.js";
import { FUNCTION_PURPOSE, MAX_CLUSTERS, isReadOnly, parseFunctionCall } from "./function-protocol.js";
import { type FunctionServices, performCall } from "./perform-call.js";
import { type Service, service } from "./host-services.js";
import { composeOne, lifecycleParts } from "@systole/core/plugin-alone";

export interface ServeOptions {
  /** Returns the plugin's configuration for a cluster. Default: the JSON in `SYSTOLE_CONFIG`, if it is set. */
  readonly config?: (env: FunctionEnv, cluster: string) => unknown;
  /** Returns the key of a cluster, at least 32 characters. Default: `keyOfCluster`, which reads `SYSTOLE_KEYS` and `SYSTOLE_KEY`. */
  readonly keyOf?: (cluster: string, env: FunctionEnv) => string | undefined | Promise<string | undefined>;
  /**
   * Remembers the calls that were carried out. Default: in memory. Several instances of a function must share this memory, unless their work may be
   * done twice.
   */
  readonly calls?: (env: FunctionEnv) => AnsweredCalls;
  /** Services for the plugin in addition to `Clock` and `Logger`. */
  readonly services?: readonly Service[];
  /** Default: detected. */
  readonly runtime?: RuntimeName;
  /** Returns milliseconds since 1970. Default: `Date.now`. */
  readonly nowMs?: () => number;
}

/** The part of a request's context on Workers that is used. */
export interface RequestContext {
  waitUntil(work: Promise<unknown>): void;
}

/** The entry points that the platforms call. */
export interface ServedFunction {
  /** For Workers, as part of the default export, and for Node.js with `listen` of `@systole/sdk/functions/node`. Never rejects. */
  fetch(request: Request, env?: FunctionEnv, context?: RequestContext): Promise<Response>;
  /** For AWS Lambda behind a function URL or an HTTP API. Configure `index.default.handler` as the handler. */
  handler(event: LambdaEvent): Promise<LambdaAnswer>;
}

/**
 * Makes a function from a plugin: `export default serve(plugin)`. Nodes can then call the plugin's resource agents, fence devices and notifiers.
 * Throws `PLUGIN_RUNTIME_UNSUPPORTED` when the plugin does not support the platform.
 */
export function serve(plugin: Plugin, options: ServeOptions = {}): ServedFunction {
  const runtime = options.runtime ?? hostRuntime();
  checkRuntime(plugin, runtime);
  const server = new PluginServer(plugin, options, runtime === "workers" ? WORKERS_ATTEMPT_MS : Infinity);
  const fetch: ServedFunction["fetch"] = (request, env = processEnvironment(), context) => {
    const response = server.answer(request, env);
    // A call is finished even if the node has disconnected, because the node repeats the call with the same id.
    context?.waitUntil(response);
    return response;
  };
  return { fetch, handler: asLambda((request) => fetch(request)) };
}

/** Workers cuts work off 30 s after its caller has left, and the call would count as under way for ever. So it ends before, and the node repeats it. */
const WORKERS_ATTEMPT_MS = 28_000;

class PluginServer {
  readonly #nowMs: () => number;
  /** By cluster, in the order in which the clusters first called. */
  readonly #services = new Map<string, Promise<FunctionServices>>();
  readonly #oneAtATime = new OneAtATime();
  #calls: AnsweredCalls | undefined;

  constructor(
    private readonly plugin: Plugin,
    private readonly options: ServeOptions,
    private readonly longestAttemptMs: number,
  ) {
    this.#nowMs = options.nowMs ?? Date.now;
  }

  answer(request: Request, env: FunctionEnv): Promise<Response> {
    const { keyOf = keyOfCluster, calls } = this.options;
    this.#calls ??= calls?.(env) ?? new CallsInMemory(this.#nowMs);
    return signedHandler({
      purpose: FUNCTION_PURPOSE,
      nowMs: this.#nowMs,
      calls: this.#calls,
      isRemembered: ({ body }) => {
        const call = parseFunctionCall(body);
        return call !== undefined && !isReadOnly(call);
      },
      keyOf: (cluster) => this.#loggingFailures(cluster, async () => keyOf(cluster, env)),
      answer: (call) => this.#loggingFailures(call.keyName, () => this.#perform(call, env)),
    })(request);
  }

  async #perform(received: ReceivedCall, env: FunctionEnv): Promise<string> {
    const call = parseFunctionCall(received.body);
    if (call === undefined)
      throw new RefusedCall("the function does not know this call; the node may have another version");
    // Uses the clock that is ahead, so that the work never takes longer than the node waits.
    const leftMs = call.untilMs - Math.max(this.#nowMs(), received.dateMs);
    if (leftMs <= 0) throw new LateCall();
    const services = await this.#servicesOf(received.keyName, env);
    const signal = timeLimit(Math.ceil(Math.min(leftMs, this.longestAttemptMs)));
    const perform = async (): Promise<unknown> => {
      const result = await performCall(services, call, signal);
      if (signal.aborted && leftMs > this.longestAttemptMs)
        throw new Error("the attempt took too long for this platform; the node repeats it");
      return result;
    };
    // Only calls that change a resource wait for each other.
    if (call.port !== "resource-agent" || isReadOnly(call)) return JSON.stringify(await perform());
    const key = JSON.stringify([received.keyName, call.name, call.resource.name]);
    return JSON.stringify(await this.#oneAtATime.run(key, signal, perform));
  }

  #servicesOf(cluster: string, env: FunctionEnv): Promise<FunctionServices> {
    const known = this.#services.get(cluster);
    if (known !== undefined) return known;
    const { config = configOfEnv, services = [] } = this.options;
    const made = Promise.resolve().then(() => pluginServices(this.plugin, config(env, cluster), services));
    const [oldest] = this.#services.keys();
    if (oldest !== undefined && this.#services.size >= MAX_CLUSTERS) this.#services.delete(oldest);
    this.#services.set(cluster, made);
    made.catch(() => this.#services.delete(cluster));
    return made;
  }

  /** Logs the reason of a failed call for the owner of the function. The node only learns that the call has failed. */
  async #loggingFailures<Value>(cluster: string, work: () => Promise<Value>): Promise<Value> {
    try {
      return await work();
    } catch (cause) {
      if (!(cause instanceof RefusedCall) && !(cause instanceof LateCall))
        consoleLogger.error("function.failed", {
          plugin: this.plugin.name,
          cluster,
          reason: errorText(cause),
        });
      throw cause;
    }
  }
}

function configOfEnv({ SYSTOLE_CONFIG: text }: FunctionEnv): unknown {
  return typeof text === "string" ? (JSON.parse(text) as unknown) : undefined;
}

/** The environment of a function: variables, and on Workers also bindings. */
export type FunctionEnv = Readonly<Record<string, unknown>>;

/**
 * Returns the key of a cluster. `SYSTOLE_KEYS` contains an entry `NAME=KEY` for each cluster, separated by blanks or newlines. `SYSTOLE_KEY` is the
 * key of all other clusters. Throws `SECRET_UNREADABLE` when neither is set, or when a key is too short. The message contains no key.
 */
export function keyOfCluster(cluster: string, env: FunctionEnv): string | undefined {
  const keys = keysOf(env);
  return keys.get(cluster) ?? keys.get("");
}

function keysOf({ SYSTOLE_KEY: common, SYSTOLE_KEYS: named }: FunctionEnv): ReadonlyMap<string, string> {
  // The name "" stands for all clusters that are not named.
  const keys = new Map<string, string>();
  for (const entry of typeof named === "string" ? named.split(/\s+/).filter(Boolean) : []) {
    const split = entry.indexOf("=");
    if (split < 1)
      throw new SystoleError("SECRET_UNREADABLE", "SYSTOLE_KEYS has an entry that is not NAME=KEY");
    keys.set(entry.slice(0, split), entry.slice(split + 1));
  }
  if (typeof common === "string") keys.set("", common);
  if (keys.size === 0)
    throw new SystoleError(
      "SECRET_UNREADABLE",
      "the function has no key: set SYSTOLE_KEY, or SYSTOLE_KEYS to NAME=KEY for each cluster",
    );
  for (const [name, key] of keys)
    if (key.length < MIN_KEY_CHARACTERS)
      throw new SystoleError(
        "SECRET_UNREADABLE",
        `${name === "" ? "SYSTOLE_KEY" : `the key of ${name}`} has fewer than ${MIN_KEY_CHARACTERS} characters`,
      );
  return keys;
}

function checkRuntime({ name, runtimes }: Plugin, runtime: RuntimeName): void {
  if (runtimes.includes(runtime)) return;
  throw new SystoleError(
    "PLUGIN_RUNTIME_UNSUPPORTED",
    `${name} runs on ${runtimes.join(", ")}, and this is ${runtime}. If it needs nothing that ${runtime} does not have, add "${runtime}" to its runtimes.`,
  );
}

/**
 * Checks the plugin's configuration and lets the plugin register its services, which are created and started when they are first needed. Throws the
 * same errors as the daemon: `PLUGIN_CONFIG_INVALID`, `PLUGIN_REGISTER_FAILED`, `PLUGIN_DUPLICATE`.
 */
async function pluginServices(
  plugin: Plugin,
  config: unknown,
  given: readonly Service[],
): Promise<FunctionServices> {
  const all = [...given, service(Clock, new RealClock()), service(Logger, consoleLogger)];
  const alone = await composeOne(
    { plugin, with: config },
    all,
    "In a function, pass it to serve, under `services`.",
  );
  const started = new Map<object, Promise<void>>();
  const names = ({ id }: Token<unknown>): readonly string[] =>
    alone.declarations.flatMap(({ token, name }) => (token.id === id ? name : []));
  return {
    names,
    async get<Port>(port: Token<Port>, name: string) {
      if (!names(port).includes(name)) return undefined;
      const instance = alone.make(port, name) as Port;
      for (const { part } of lifecycleParts(alone.made()).filter((one) => one.part === instance)) {
        const start = started.get(part) ?? part.start(new AbortController().signal);
        started.set(part, start);
        await start.catch((cause: unknown) => {
          started.delete(part);
          throw cause;
        });
      }
      return instance;
    },
  };
}

/** Runs operations on the same resource one after the other. Each node does this for its own operations, but two nodes may call at the same time. */
class OneAtATime {
  readonly #mutex = new Mutex();

  /** Throws `LateCall` when the signal aborts before the work has begun. */
  async run<Value>(key: string, signal: AbortSignal, work: () => Promise<Value>): Promise<Value> {
    let running: Promise<Value> | undefined;
    const turn = this.#mutex.run(async () => {
      if (!signal.aborted) running = work();
      await running;
    }, key);
    await waitFor(turn, { signal });
    if (running === undefined) throw new LateCall();
    return running;
  }
}

interface PlatformGlobals {
  readonly navigator?: { readonly userAgent?: string };
  readonly process?: { readonly env?: Readonly<Record<string, string | undefined>> };
}

/** Detects the platform: Cloudflare Workers by its user agent, AWS Lambda by a variable that it sets. */
function hostRuntime(): RuntimeName {
  const { navigator } = globalThis as PlatformGlobals;
  if (navigator?.userAgent === "Cloudflare-Workers") return "workers";
  return processEnvironment()["AWS_LAMBDA_FUNCTION_NAME"] === undefined ? "node" : "lambda";
}

/** The environment variables, or none on platforms without processes. */
function processEnvironment(): Readonly<Record<string, string | undefined>> {
  return (globalThis as PlatformGlobals).process?.env ?? {};
}

/** Logs lines of JSON to the console, which all platforms collect. */
const consoleLogger: Logger = loggerOf((level, event, fields) => {
  // Functions have no option that enables debug messages.
  if (level === "debug") return;
  // oxlint-disable-next-line no-console -- the console is the only log of a function
  console[level](JSON.stringify({ level, event, ...fields }));
});
