// The process of a packed plugin: creates and starts its providers when the daemon asks for them. It reads the daemon's calls from standard input, and
// makes its own over descriptor 3.
import { Machine as MachinePort } from "@systole/sdk/daemon";
import { readSync, writeFileSync } from "node:fs";
import { NodeClock } from "@systole/core/node";
import { Clock, ResourceAgent, type Startable, timeLimit, waitFor } from "@systole/core/ports";
import type { Machine } from "../kit/machine.js";
import { orUndefined } from "../kit/or-undefined.js";
import { configured, type HostedCode } from "../node/plugins/hosting/description.js";
import type { Welcome, Host } from "../node/plugins/hosting/host-process.js";
import { borrowedBy, create, withNeeded } from "../node/plugins/hosting/providers.js";
import { type Provided, register } from "../kit/plugins.js";
import {
  type Callable,
  frameOf,
  type Message,
  messagesFrom,
  RemoteCalls,
} from "../node/plugins/hosting/remote-calls.js";
import { inOwnContext } from "../node/plugins/plugin-context.js";

const TO_DAEMON = 3;
const START_MS = 10_000;

/** Never resolves. The process ends when the daemon does. */
export function hostPlugin(machine: Machine): Promise<never> {
  const answers = messagesFrom(readFromDaemon);
  const calls = new RemoteCalls({
    send: (message) => writeFileSync(TO_DAEMON, frameOf(message)),
    awaitAnswer: () => answers.next().value as Message,
  });
  const messages = messagesFrom((bytes) => process.stdin.read(bytes) as Buffer | null);
  process.stdin
    .on("end", () => process.exit())
    .on("readable", () => {
      for (let next = messages.next().value; next !== undefined; next = messages.next().value)
        calls.receive(next);
    });
  const welcome = calls.remote(0)(hostOf(machine, () => welcome.code)) as Welcome;
  process.on("uncaughtException", (error) => orUndefined(() => welcome.uncaught(error)));
  return new Promise(() => undefined);
}

function readFromDaemon(bytes: number): Buffer {
  const buffer = Buffer.alloc(bytes);
  for (let at = 0; at < bytes;) at += readSync(TO_DAEMON, buffer, at, bytes - at, null) || process.exit();
  return buffer;
}

async function startInTime(part: Startable): Promise<void> {
  const signal = timeLimit(START_MS);
  const started = Promise.resolve(part.start(signal)).then(() => true);
  if (!(await waitFor(started, { signal }))) throw new Error(`its start took longer than ${START_MS} ms`);
}

function hostOf(machine: Machine, code: () => HostedCode): Host {
  let all: readonly Provided[] = [];
  const made = new Map<Provided, object>();
  const starts = new Map<Startable, Promise<void>>();
  const clock = new NodeClock();
  const start = (part: Startable): Promise<void> => {
    const started = starts.get(part) ?? startInTime(part);
    starts.set(part, started);
    started.catch(() => starts.delete(part));
    return started;
  };
  return {
    ping: async () => undefined,
    load: async () => void (all = await load(machine, code())),
    async open(index, services) {
      const provided = all[index];
      if (provided === undefined) throw new Error("it no longer declares this provider");
      const given = borrowedBy(provided, all).map(({ id }, at) =>
        id === Clock.id ? clock : id === MachinePort.id ? machine : services[at],
      );
      const instance = create(provided, all, given, made) as Readonly<Record<string, Callable>>;
      for (const one of withNeeded(provided, all)) {
        const part = made.get(one) as Partial<Startable>;
        if (one.token.id !== ResourceAgent.id && part.start && part.stop) await start(part as Startable);
      }
      return { call: async (method, args) => instance[method]?.(...args) };
    },
    async stop(signal) {
      for (const part of [...starts.keys()].toReversed()) await part.stop(signal);
    },
  };
}

async function load(machine: Machine, code: HostedCode): Promise<readonly Provided[]> {
  const { plugin, result } = await configured(machine, code);
  if (result.issues === undefined) return register(inOwnContext(plugin), result.value).all;
  throw new Error(`its configuration is refused: ${result.issues.map(({ message }) => message).join("; ")}`);
}
