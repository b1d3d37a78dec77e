/** The witness as a Cloudflare Worker. This module is the complete Worker. @packageDocumentation */
import { keysFrom, witness } from "./witness.js";
import { type LeaseClock, type LeaseStore, type StoredLease, type TextStore, wallClock } from "./leases.js";
import { registersIn } from "./registers.js";

/** The variables and bindings in `wrangler.jsonc`. */
export interface WitnessEnv {
  /** At least 32 characters. Set it with `wrangler secret put SYSTOLE_WITNESS_SECRET`. */
  readonly SYSTOLE_WITNESS_SECRET: string;
  /** Durable Objects of the class `LeaseObject`. */
  readonly SYSTOLE_WITNESS_LEASES: DurableNamespace;
  /** The longest lease, see `WitnessInit`. Default 60000. */
  readonly SYSTOLE_WITNESS_LONGEST_TTL_MS?: number | string;
}

const handlers = new WeakMap<WitnessEnv, (request: Request) => Promise<Response>>();

function handlerOf(env: WitnessEnv): (request: Request) => Promise<Response> {
  const made = handlers.get(env);
  if (made !== undefined) return made;
  const longest = env.SYSTOLE_WITNESS_LONGEST_TTL_MS;
  const handler = witness({
    store: new DurableLeases(env.SYSTOLE_WITNESS_LEASES),
    keyOf: keysFrom(env.SYSTOLE_WITNESS_SECRET ?? ""),
    ...(longest !== undefined && { longestTtlMs: Number(longest) }),
  });
  handlers.set(env, handler);
  return handler;
}

const worker = {
  async fetch(request: Request, env: WitnessEnv): Promise<Response> {
    return handlerOf(env)(request);
  },
};

export default worker;

/** The part of Cloudflare's types that is used. */
export interface DurableStorage {
  get<Value>(key: string): Promise<Value | undefined>;
  put(key: string, value: unknown): Promise<void>;
  transaction<Result>(work: (storage: DurableStorage) => Promise<Result>): Promise<Result>;
}

export interface DurableNamespace {
  idFromName(name: string): unknown;
  get(id: unknown): { fetch(url: string, init?: RequestInit): Promise<Response> };
}

/** Key of the lease in the storage of its object. */
const KEY = "lease";
const VERSION_HEADER = "systole-version";
/** Stands for the version when there is no lease. */
const NONE = "none";
/** Requests to Durable Objects need a URL, which is not used. */
const URL = "https://lease.invalid/";

/**
 * The Durable Object that stores the lease or the register of one cluster. A write succeeds only if its sender has read the latest version. Only the
 * Worker can reach it.
 */
export class LeaseObject {
  readonly #storage: DurableStorage;

  constructor({ storage }: { readonly storage: DurableStorage }) {
    this.#storage = storage;
  }

  async fetch(request: Request): Promise<Response> {
    if (request.method === "GET") return Response.json((await this.#storage.get<StoredLease>(KEY)) ?? null);
    const text = await request.text();
    const over = request.headers.get(VERSION_HEADER);
    const written = await this.#storage.transaction(async (storage) => {
      const stored = await storage.get<StoredLease>(KEY);
      if ((stored?.version ?? NONE) !== over) return false;
      await storage.put(KEY, { text, version: crypto.randomUUID() } satisfies StoredLease);
      return true;
    });
    return Response.json(written);
  }
}

/** Stores leases in Durable Objects of Cloudflare, one for each cluster. Each object exists only once, and handles one transaction at a time. */
export class DurableLeases implements LeaseStore {
  readonly clock: LeaseClock = wallClock;
  readonly registers: TextStore = registersIn(this);
  readonly #objects: DurableNamespace;

  constructor(objects: DurableNamespace) {
    this.#objects = objects;
  }

  async read(cluster: string, signal: AbortSignal): Promise<StoredLease | undefined> {
    return (await this.#ask<StoredLease | null>(cluster, { signal })) ?? undefined;
  }

  write(cluster: string, text: string, over: string | undefined, signal: AbortSignal): Promise<boolean> {
    const headers = { [VERSION_HEADER]: over ?? NONE };
    return this.#ask<boolean>(cluster, { method: "PUT", headers, body: text, signal });
  }

  async #ask<Answer>(cluster: string, init: RequestInit): Promise<Answer> {
    const object = this.#objects.get(this.#objects.idFromName(cluster));
    const response = await object.fetch(URL, init);
    if (!response.ok) throw new Error(`the Durable Object answers with HTTP ${response.status}`);
    return (await response.json()) as Answer;
  }
}
