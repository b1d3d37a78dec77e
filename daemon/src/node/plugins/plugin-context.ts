// Tells whose code is running, also in timers, promises and callbacks of I/O, whose stacks have no frame of the plugin. Each call into a plugin enters
// its asynchronous context, and each call back into Systole leaves it. Built-in plugins are not wrapped, so without others no context is ever kept.
import { AsyncLocalStorage } from "node:async_hooks";
import { errorText, faultText, type Plugin, type Registry } from "@systole/core/ports";

type Owner = string | undefined;

const owners = new AsyncLocalStorage<Owner>();

/** Its name. Undefined: Systole's own code runs. */
export const runningPlugin = (): Owner => owners.getStore();

export function inOwnContext(plugin: Plugin): Plugin {
  const { name } = plugin;
  const register = (host: Registry, config: never): void => {
    const provide: Registry["provide"] = (token, provider, declared) => {
      // The host reports a wrong declaration.
      if (typeof declared?.create !== "function") return host.provide(token, provider, declared);
      const create = (...services: readonly unknown[]): unknown => {
        const lent = services.map((service) => ownedBy(undefined, service, name));
        return ownedBy(
          name,
          running(name, "create", () => declared.create(...(lent as never))),
          undefined,
        );
      };
      host.provide(token, provider, { inject: declared.inject, create: create as never });
    };
    return running(name, "register", () => plugin.register({ provide }, config));
  };
  return { ...plugin, register };
}

/** The same object or function, whose code runs in the context of `owner`. The callbacks that it is given run in that of `user`. */
function ownedBy(owner: Owner, value: unknown, user: Owner): unknown {
  if (typeof value === "function") return crossing(owner, value as Method, undefined, undefined, user);
  if (typeof value !== "object" || value === null) return value;
  // The target is empty, because a proxy must not replace the methods of a frozen one.
  return new Proxy(Object.create(value) as object, {
    get(_target, key) {
      const member: unknown = Reflect.get(value, key);
      return typeof member === "function"
        ? crossing(owner, member as Method, value, String(key), user)
        : member;
    },
    set: (_target, key, member) => Reflect.set(value, key, member),
  });
}

type Method = (...args: readonly unknown[]) => unknown;

function crossing(
  owner: Owner,
  method: Method,
  self: unknown,
  name: string | undefined,
  user: Owner,
): Method {
  return (...args) => {
    const given = args.map((one) => (hasCallbacks(one) ? ownedBy(user, one, owner) : one));
    return running(owner, name, () => method.apply(self, given));
  };
}

/** Runs code of `owner`. The message of an error from a plugin gets its name, the method and the line. */
export function running<Result>(owner: Owner, method: string | undefined, work: () => Result): Result {
  const named = (error: unknown): never => {
    if (owner === undefined) throw error;
    const message = faultText(error, owner, method);
    if (!(error instanceof Error)) throw new Error(message);
    // The same error, because its class and its code may decide what happens next.
    if (message !== errorText(error)) Reflect.set(error, "message", message);
    throw error;
  };
  try {
    const result = owners.run(owner, work);
    // A new promise, so that a rejection which the caller ignores is the caller's.
    return result instanceof Promise ? (result.catch(named) as Result) : result;
  } catch (error) {
    return named(error);
  }
}

/** A listener, or a plain object with some, such as the receiver of a transport. */
function hasCallbacks(value: unknown): boolean {
  const isPlain =
    typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
  return (isPlain ? Object.values(value) : [value]).some((one) => typeof one === "function");
}
