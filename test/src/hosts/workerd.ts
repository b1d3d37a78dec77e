// Runs a function in workerd, the runtime of Cloudflare Workers, offline and with Durable Objects, alarms and storage.
import { createRequire } from "node:module";
import { existsSync } from "node:fs";
import { type Json, Log, LogLevel, Miniflare, type MiniflareOptions } from "miniflare";
import { type FunctionHost, fetchAt } from "./function-host.js";

export interface WorkerdInit {
  /** One ES module, as `bundle({ for: "workers" })` makes it. */
  readonly script: string;
  /** The exported class for each binding; each has its own storage. */
  readonly durableObjects?: Readonly<Record<string, string>>;
  /** Text, numbers and data in the worker's environment, secrets among them. */
  readonly bindings?: Readonly<Record<string, Json>>;
  /** A directory in which the storage of Durable Objects survives a restart; without it, it ends with the host. */
  readonly storedIn?: string;
  /** Such as "nodejs_compat". */
  readonly flags?: readonly string[];
}

export interface WorkerdHost extends FunctionHost {
  /** Ends the process and starts another one: everything that was not stored is lost. The address changes. */
  restart(): Promise<void>;
  /** The last output of the worker and the runtime. */
  output(): string;
}

/** Not later than the build of workerd that comes with miniflare. */
const COMPATIBILITY_DATE = "2026-04-01";

/**
 * The reason why workerd cannot run on this machine; undefined when it can. It is an optional package, which `npm ci --omit=optional`
 * leaves out.
 */
export function workerdMissing(): string | undefined {
  const require = createRequire(import.meta.url);
  try {
    const program = createRequire(require.resolve("miniflare"))("workerd") as { readonly default: string };
    return existsSync(program.default) ? undefined : `there is no program ${program.default}`;
  } catch (error) {
    return `workerd is not installed for this machine (npm ci, with optional packages): ${String(error)}`;
  }
}

export async function startWorkerd(init: WorkerdInit): Promise<WorkerdHost> {
  let running = await run(init);
  return {
    name: "workerd",
    get url() {
      return running.url;
    },
    fetch: (pathOrUrl, request) => fetchAt(running.url)(pathOrUrl, request),
    output: () => running.output(),
    restart: async () => {
      await running.miniflare.dispose();
      running = await run(init);
    },
    close: () => running.miniflare.dispose(),
  };
}

interface Running {
  readonly miniflare: Miniflare;
  readonly url: string;
  readonly output: () => string;
}

async function run(init: WorkerdInit): Promise<Running> {
  // workerd would parse a bundle of CA certificates at each start, and nothing in these tests uses TLS.
  delete process.env["NODE_EXTRA_CA_CERTS"];
  let output = "";
  const miniflare = new Miniflare({
    ...optionsOf(init),
    handleStructuredLogs: ({ message }) => void (output = `${output}${message}\n`.slice(-20_000)),
  });
  try {
    const url = String(await miniflare.ready).replace(/\/$/, "");
    return { miniflare, url, output: () => output };
  } catch (error) {
    await miniflare.dispose().catch(() => undefined);
    throw new Error(`workerd does not start: ${output}`, { cause: error });
  }
}

function optionsOf({
  script,
  durableObjects = {},
  bindings = {},
  storedIn,
  flags = [],
}: WorkerdInit): MiniflareOptions {
  const name = "function";
  const classes = Object.values(durableObjects);
  const config: MiniflareOptions["workers"][number]["config"] = {
    name,
    compatibilityDate: COMPATIBILITY_DATE,
    compatibilityFlags: [...flags],
    manifest: { mainModule: "function.mjs", modules: { "function.mjs": { type: "esm", contents: script } } },
    exports: Object.fromEntries(classes.map((one) => [one, { type: "durable-object", storage: "sqlite" }])),
    env: Object.fromEntries([
      ...Object.entries(bindings).map(([key, value]) => [key, { type: "json", value }]),
      ...Object.entries(durableObjects).map(([key, exportName]) => [
        key,
        { type: "durable-object", worker: name, exportName },
      ]),
    ]),
  };
  return {
    workers: [{ config }],
    // Otherwise the workers of all tests share one list of their names.
    enableDevRegistry: false,
    host: "127.0.0.1",
    port: 0,
    // Otherwise miniflare requests its location from the network.
    cf: false,
    log: new Log(LogLevel.ERROR),
    ...(storedIn !== undefined && { resourcePersistencePath: storedIn }),
  };
}
