// Tests calls between two sides that exchange frames.
import { defineAgent } from "@systole/sdk";
import { expect, it, vi } from "vitest";
import {
  type Callable,
  frameOf,
  type Message,
  messagesFrom,
  methodsOf,
  RemoteCalls,
} from "./remote-calls.js";

/** A message after its way through a frame. */
function carried(message: Message): Message {
  let rest = frameOf(message);
  const read = (bytes: number): Buffer => {
    const part = rest.subarray(0, bytes);
    rest = rest.subarray(bytes);
    return part;
  };
  return messagesFrom(read).next().value as Message;
}

/** Returns the plugin's stand-in for a service of the daemon. */
function lent<Service>(service: Service): { standIn: Service; daemon: RemoteCalls } {
  let answer: Message;
  const daemon: RemoteCalls = new RemoteCalls(
    {
      send: (message) => void setImmediate(() => plugin.receive(carried(message))),
      answer: (message) => void (answer = carried(message)),
    },
    () => service,
  );
  const plugin = new RemoteCalls({
    send: (message) => daemon.receive(carried(message)),
    awaitAnswer: () => answer,
  });
  return { standIn: plugin.remote(0)() as Service, daemon };
}

it("returns values at once, and promises later, with the methods of a class and not its fields", async () => {
  class Store {
    private readonly engine = { secret: this };
    view() {
      return { has: this.engine !== undefined, list: [undefined, new Map([[1, 2]])] };
    }
    async read(bytes: Uint8Array) {
      return bytes.toReversed();
    }
  }
  const { standIn } = lent(new Store());
  expect(Object.keys(standIn)).toEqual(["view", "read"]);
  expect(standIn.view()).toEqual(new Store().view());
  expect(await standIn.read(Uint8Array.of(1, 2))).toEqual(Uint8Array.of(2, 1));
});

it("passes errors on with their code, and aborts", async () => {
  const { standIn } = lent({
    fail: () => {
      throw Object.assign(new Error("full"), { code: "ENOSPC" });
    },
    wait: (signal: AbortSignal) =>
      new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject("aborted"))),
  });
  expect(standIn.fail).toThrow(expect.objectContaining({ message: "full", code: "ENOSPC" }));
  const controller = new AbortController();
  const waiting = standIn.wait(controller.signal);
  controller.abort();
  await expect(waiting).rejects.toThrow("aborted");
});

it("ends the subscriptions of a process that is gone, and fails the calls to it", async () => {
  const listeners = new Set<Callable>();
  const watch = (listener: Callable) => (listeners.add(listener), () => listeners.delete(listener));
  const { standIn, daemon } = lent({ watch });
  const heard = vi.fn<Callable>();
  standIn.watch(heard);
  const [listener] = listeners;
  await listener?.("news");
  expect(heard).toHaveBeenCalledWith("news");
  const underWay = listener?.();
  daemon.close(new Error("gone"));
  expect(listeners.size).toBe(0);
  await expect(underWay).rejects.toThrow("gone");
  await expect(listener?.()).rejects.toThrow("gone");
});

it("refuses a packet that is too long before reading it", () => {
  expect(() => messagesFrom(() => Buffer.from("text")).next()).toThrow("a message has 1952807028 bytes");
});

it("finds `validate` among the methods of an agent whose author has written none", () => {
  const never = () => Promise.reject(new Error("not called"));
  const agent = defineAgent({ start: never, stop: never, status: never });
  expect(methodsOf(agent).toSorted()).toEqual(["start", "status", "stop", "validate"]);
});
