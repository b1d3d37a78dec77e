// Calls between the daemon and the process of a plugin. Data is copied; functions, methods and abort signals stay where they are, and the other side
// gets stand-ins. So both sides use the interfaces of the SDK as they are.
//
// The daemon never waits: each of its calls returns a promise. The plugin's process waits for each answer, so that `view()` returns what it always does.
import { deserialize, serialize } from "node:v8";
import { errorText } from "@systole/core/errors";

/** @limit Resources: Size of a call or an answer between the daemon and the process of a plugin. That process is restarted. */
const MAX_MESSAGE_BYTES = 16 * 1024 * 1024;
const MAX_DEPTH = 32;
export const HEAD_BYTES = 4;

type Value =
  | readonly ["data", unknown]
  | readonly ["list", readonly Value[]]
  | readonly ["object", readonly (readonly [string, Value])[]]
  | readonly ["error", Readonly<Record<"name" | "message" | "stack" | "code", unknown>>]
  | readonly ["function", id: number]
  | readonly ["signal", id: number, isAborted: boolean];

export type Message =
  | { readonly kind: "call"; readonly id: number; readonly target: number; readonly value: Value }
  | { readonly kind: "returned" | "threw"; readonly id: number; readonly value: Value }
  /** `pending`: the call has returned a promise, whose result follows. `release`: nothing refers to the function any more. */
  | { readonly kind: "pending" | "abort" | "release"; readonly id: number };

export type Callable = (...args: readonly unknown[]) => unknown;

export interface Outlet {
  send(message: Message): void;
  /** Of the plugin's process: waits for the answer to the call that it has sent last. */
  awaitAnswer?(): Message;
  /** Of the daemon: sends what `awaitAnswer` waits for. */
  answer?(message: Message): void;
}

export function frameOf(message: Message): Buffer {
  const frame = Buffer.concat([Buffer.alloc(HEAD_BYTES), serialize(message)]);
  frame.writeUInt32BE(frame.length - HEAD_BYTES);
  return frame;
}

/** Reads messages. `read` returns so many bytes, or nothing while they have not arrived. */
export function* messagesFrom(read: (bytes: number) => Buffer | null): Generator<Message | undefined, never> {
  for (let length: number | undefined; ;) {
    length ??= read(HEAD_BYTES)?.readUInt32BE();
    if (length !== undefined && length > MAX_MESSAGE_BYTES) throw new Error(`a message has ${length} bytes`);
    const body = length === undefined ? null : read(length);
    if (body !== null) length = undefined;
    yield body === null ? undefined : (deserialize(body) as Message);
  }
}

export class RemoteCalls {
  private lastId = 0;
  private readonly functions = new Map<number, Callable>();
  private readonly pending = new Map<number, (result: () => unknown) => void>();
  private readonly signals = new Map<number, AbortController>();
  /** The functions that calls have returned. By the SDK's convention, each ends a subscription. */
  private readonly subscriptions = new Set<Callable>();
  private readonly unused = new FinalizationRegistry<number>((id) => this.send({ kind: "release", id }));
  private failure: Error | undefined;

  /** `first`: the function that the other side can call as `remote(0)`. */
  constructor(
    private readonly outlet: Outlet,
    first?: Callable,
  ) {
    if (first !== undefined) this.functions.set(0, first);
  }

  remote(target: number): Callable {
    const standIn: Callable = (...args) => this.call(target, args);
    this.unused.register(standIn, target);
    return standIn;
  }

  receive(message: Message): void {
    const { id } = message;
    if (message.kind === "call") this.perform(message);
    else if (message.kind === "abort") this.signals.get(id)?.abort();
    else if (message.kind === "release") this.functions.delete(id);
    else this.pending.get(id)?.(() => this.resultOf(message));
  }

  /** The other side is gone: its calls are aborted, its subscriptions end, and own calls fail. */
  close(failure: Error): void {
    this.failure = failure;
    for (const controller of this.signals.values()) controller.abort();
    for (const end of this.subscriptions) end();
    for (const settle of this.pending.values()) settle(() => Promise.reject(failure));
  }

  private send(message: Message): void {
    if (this.failure === undefined) this.outlet.send(message);
  }

  private call(target: number, args: readonly unknown[]): unknown {
    const [id, ended] = [(this.lastId += 1), new AbortController()];
    this.send({ kind: "call", id, target, value: this.encode(args, ended.signal) });
    const answer = this.outlet.awaitAnswer?.();
    if (answer !== undefined && answer.kind !== "pending") {
      ended.abort();
      return this.resultOf(answer);
    }
    const result = new Promise<() => unknown>((resolve, reject) =>
      this.failure === undefined ? this.pending.set(id, resolve) : reject(this.failure),
    ).then((resultOf) => {
      this.pending.delete(id);
      ended.abort();
      return resultOf();
    });
    // The daemon does not await a listener, and must survive its failure.
    if (answer === undefined) result.catch(() => undefined);
    return result;
  }

  private resultOf(message: Message): unknown {
    const result = "value" in message ? this.decode(message.value, []) : undefined;
    if (message.kind === "threw") throw result;
    return result;
  }

  private perform({ id, target, value }: Extract<Message, { kind: "call" }>): void {
    const signals: number[] = [];
    const ending = (kind: "returned" | "threw", result: unknown): Message => {
      for (const signal of signals) this.signals.delete(signal);
      return { kind, id, value: this.encode(result) };
    };
    const answer = (message: Message): void =>
      this.outlet.answer ? this.outlet.answer(message) : this.send(message);
    try {
      const called = this.functions.get(target);
      if (called !== undefined) this.subscriptions.delete(called);
      const result = called?.(...(this.decode(value, signals) as unknown[]));
      if (typeof result === "function") this.subscriptions.add(result as Callable);
      if (!(result instanceof Promise)) return answer(ending("returned", result));
      this.outlet.answer?.({ kind: "pending", id });
      result
        .then((returned) => this.send(ending("returned", returned)))
        .catch((error: unknown) => this.send(ending("threw", asError(error))));
    } catch (error) {
      answer(ending("threw", asError(error)));
    }
  }

  /** Abort signals are passed on until `ended` aborts. */
  private encode(value: unknown, ended?: AbortSignal, depth = 0): Value {
    if (depth > MAX_DEPTH) throw new Error("a value refers to itself");
    const part = (one: unknown): Value => this.encode(one, ended, depth + 1);
    if (typeof value === "function") {
      this.functions.set((this.lastId += 1), value as Callable);
      return ["function", this.lastId];
    }
    if (typeof value !== "object" || value === null || isCloned(value)) return ["data", value];
    if (Array.isArray(value)) return ["list", value.map(part)];
    if (value instanceof AbortSignal) {
      const id = (this.lastId += 1);
      value.addEventListener("abort", () => this.send({ kind: "abort", id }), ended && { signal: ended });
      return ["signal", id, value.aborted];
    }
    if (value instanceof Error) {
      const { name, stack, code } = value as NodeJS.ErrnoException;
      return ["error", { name, message: errorText(value), stack, code }];
    }
    if ("toJSON" in value && typeof value.toJSON === "function") return part(value.toJSON());
    return ["object", membersOf(value).map(([key, one]) => [key, part(one)])];
  }

  /** Adds the ids of the abort signals to `signals`. */
  private decode(value: Value, signals: number[]): unknown {
    switch (value[0]) {
      case "data":
        return value[1];
      case "list":
        return value[1].map((one) => this.decode(one, signals));
      case "object":
        return Object.fromEntries(value[1].map(([key, one]) => [key, this.decode(one, signals)]));
      case "error":
        return Object.assign(new Error(), value[1]);
      case "function":
        return this.remote(value[1]);
      case "signal": {
        const controller = new AbortController();
        this.signals.set(value[1], controller);
        signals.push(value[1]);
        return value[2] ? AbortSignal.abort() : controller.signal;
      }
    }
  }
}

const asError = (thrown: unknown): Error => (thrown instanceof Error ? thrown : new Error(errorText(thrown)));

function isCloned(value: object): boolean {
  return ArrayBuffer.isView(value) || [Map, Set, Date].some((type) => value instanceof type);
}

/** The names of its own and its inherited methods. */
export function methodsOf(object: object): readonly string[] {
  const names = new Set<string>();
  for (let at: unknown = object; at !== null && at !== Object.prototype; at = Object.getPrototypeOf(at))
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(at)))
      if (typeof value === "function" && name !== "constructor") names.add(name);
  return [...names];
}

/** Of an instance of a class with methods, the fields are private. */
function membersOf(object: object): readonly (readonly [string, unknown])[] {
  const isPlain = [Object.prototype, null].includes(Object.getPrototypeOf(object) as object | null);
  const methods = isPlain ? [] : methodsOf(object);
  const all = object as Readonly<Record<string, unknown>>;
  return (methods.length > 0 ? methods : Object.keys(all)).map((name) => {
    const member = all[name];
    return [name, typeof member === "function" ? member.bind(object) : member];
  });
}
