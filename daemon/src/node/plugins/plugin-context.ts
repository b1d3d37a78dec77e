// Tells whose code is running, also in timers, promises and callbacks of I/O, whose stacks have no frame of the plugin. Each call into a plugin enters
// its asynchronous context, and each call back into Systole leaves it. Built-in plugins are not wrapped, so without others no context is ever kept.
import { AsyncLocalStorage } from "node:async_hooks";
import type { Plugin, PluginHost } from "@systole/core/ports";

type Owner = string | undefined;

const owners = new AsyncLocalStorage<Owner>();

/** Its name. Undefined: Systole's own code runs. */
export const runningPlugin = (): Owner => owners.getStore();

export function inOwnContext(plugin: Plugin): Plugin {
  const { name } = plugin;
  const register = (host: PluginHost, config: never): void => {
    const provide: PluginHost["provide"] = (token, provider, declared) => {
      // The host reports a wrong declaration.
      if (typeof declared?.create !== "function") return host.provide(token, provider, declared);
      const create = (...services: readonly unknown[]): unknown => {
        const lent = services.map((service) => ownedBy(undefined, service, name));
        return ownedBy(
          name,
          owners.run(name, () => declared.create(...(lent as never))),
          undefined,
        );
      };
      host.provide(token, provider, { inject: declared.inject, create: create as never });
    };
    return owners.run(name, () => plugin.register({ provide }, config));
  };
  return { ...plugin, register };
}

/** The same object or function, whose code runs in the context of `owner`. The callbacks that it is given run in that of `user`. */
function ownedBy(owner: Owner, value: unknown, user: Owner): unknown {
  if (typeof value === "function") return crossing(owner, value as Method, undefined, user);
  if (typeof value !== "object" || value === null) return value;
  // The target is empty, because a proxy must not replace the methods of a frozen one.
  return new Proxy(Object.create(value) as object, {
    get(_target, key) {
      const member: unknown = Reflect.get(value, key);
      return typeof member === "function" ? crossing(owner, member as Method, value, user) : member;
    },
    set: (_target, key, member) => Reflect.set(value, key, member),
  });
}

type Method = (...args: readonly unknown[]) => unknown;

function crossing(owner: Owner, method: Method, self: unknown, user: Owner): Method {
  return (...args) => {
    const given = args.map((one) => (hasCallbacks(one) ? ownedBy(user, one, owner) : one));
    const result = owners.run(owner, () => method.apply(self, given));
    // A new promise, so that a rejection which the caller ignores is the caller's.
    return result instanceof Promise ? result.then((value: unknown) => value) : result;
  };
}

/** A listener, or a plain object with some, such as the receiver of a transport. */
function hasCallbacks(value: unknown): boolean {
  const isPlain =
    typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
  return (isPlain ? Object.values(value) : [value]).some((one) => typeof one === "function");
}
