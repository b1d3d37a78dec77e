// The machine as a simulated process sees it.
import { EventEmitter } from "node:events";
import { Readable } from "node:stream";
import { deflateSync, inflateSync } from "node:zlib";
import { type ProcessRequest, type ProcessResult, SystoleError } from "@systole/sdk";
import { Random } from "@systole/sim";
import { filesOf } from "./files.js";
import { pluginsOf } from "./plugins.js";
import type { SimulatedProcess } from "./process.js";
import { type Child, type Machine, register, STANDARD_PLUGINS, type StartOptions } from "./product.js";
import { socketsOf } from "./sockets.js";
import { systemError } from "./world.js";

const RUNTIME = "/usr/bin/node";

export function portsOf(process: SimulatedProcess): Machine {
  const { host } = process;
  const { world } = host;
  const random = new Random(world.random.seed());
  const nowMs = (): number => world.nowMs - process.startedMs;
  const uptimeMs = (): number => world.nowMs - host.bootedMs;
  return {
    clock: {
      nowMs,
      wallMs: () => world.wallMs + host.skewMs,
      // As in Node.js, a timer takes at least a millisecond, and is a little late.
      wakeAt: (atMs, wake) => process.after(Math.max(1, atMs - nowMs()) + 0.01, wake),
    },
    files: filesOf(process),
    processes: processesOf(process),
    sockets: socketsOf(process),
    systemd: {
      isRunning: () => host.hasSystemd,
      serviceOf: (pid) => (host.hasSystemd ? host.processes.get(pid)?.launch.unit : undefined),
      hasService: async (unit) => host.hasSystemd && host.systemd.units.has(unit),
    },
    system: {
      hostname: () => host.name,
      interfaces: () => host.card.interfaces(),
      processors: () => 2,
      uptimeMs,
      monotonicMs: uptimeMs,
      isClockSynchronised: () => true,
      whyUnsupported: () => undefined,
      describe: () => ({
        kernel: "simulated",
        load: [0, 0, 0],
        memoryBytes: { total: 2 ** 32, free: 2 ** 31 },
      }),
      randomBytes: (length) => Buffer.from(Array.from({ length }, () => random.below(256))),
    },
    process: ownProcess(process),
    installation: {
      runtime: { path: RUNTIME, version: "24.0.0" },
      version: () => host.version,
      identityOf: () => host.version,
      ...STANDARD_PLUGINS,
      // A plugin may keep state in `register`, which is that of one process.
      plugins: STANDARD_PLUGINS.plugins.map(({ plugin }) => register(plugin)),
      onDemand: pluginsOf(process),
    },
  };
}

function ownProcess(process: SimulatedProcess): Machine["process"] {
  const { pid, launch, handlers } = process;
  let input: Readable | undefined;
  return {
    pid,
    uid: 0,
    env: launch.env,
    launcher: [RUNTIME, "/usr/bin/systole"],
    input: () => (input ??= Readable.from([Buffer.from(launch.input ?? "")])),
    userName: () => "root",
    busyMs: () => 0,
    setTitle: (title) => process.calls.write(`/proc/${pid}/cmdline`, title),
    onSignal(signal, listener) {
      handlers.on(signal, listener);
      return () => void handlers.off(signal, listener);
    },
    nextTurn: () => process.sleep(0.01),
    zlib: (how, bytes, maxOutputLength) =>
      process
        .sleep(0.1)
        .then(() =>
          (how === "deflate" ? deflateSync : inflateSync)(bytes, { maxOutputLength, chunkSize: 1024 }),
        ),
    exit: (code) => process.exit(code),
    exitSoon: () => process.exit(0),
  };
}

function processesOf(process: SimulatedProcess): Machine["processes"] {
  const { host } = process;
  return {
    run: (request, signal) => run(process, request, signal),
    runAttached: (request, started) => run(process, request, new AbortController().signal, started),
    outputOf(command, args) {
      if (command === "sync") return (host.disk.flush(), "");
      const peer =
        command === "getent" && args[0] === "ahostsv4"
          ? host.lan.cards.find(({ name }) => name === args[1])
          : undefined;
      return peer && `${peer.address} STREAM ${peer.name}\n`;
    },
    start: (command, args, options) => start(process, [command, ...args], options),
    signal(pid, signal) {
      const target = process.isAlive ? host.processes.get(Math.abs(pid)) : undefined;
      if (target === undefined) throw systemError("ESRCH", String(pid));
      target.signal(signal);
    },
    watch(pid, ended) {
      let cancel: (() => void) | undefined;
      const report = (): unknown => (cancel = process.after(0, ended));
      const fate = host.processes.get(pid)?.fate.once("exit", report);
      if (fate === undefined) report();
      return process.own(() => (fate?.off("exit", report), cancel?.()));
    },
  };
}

/** With `attached` the program writes where its parent does. */
function run(
  parent: SimulatedProcess,
  request: ProcessRequest,
  signal: AbortSignal,
  attached?: (pid: number) => void,
): Promise<ProcessResult> {
  const { command, args, env, input, timeoutMs, killGraceMs = 1000 } = request;
  const { host, launch } = parent;
  const beganMs = host.world.nowMs;
  const result = { stdout: "", stderr: "", timedOut: signal.aborted };
  const { out, err } = attached
    ? launch
    : { out: (text: string) => (result.stdout += text), err: (text: string) => (result.stderr += text) };
  return new Promise((resolve, reject) => {
    if (!parent.isAlive) return;
    if (signal.aborted) return resolve({ ...result, exitCode: null, signal: null, elapsedMs: 0 });
    const child = host.start({
      words: [command, ...args],
      env: { ...env },
      input,
      out,
      err,
      unit: launch.unit,
    });
    if (child === undefined)
      return reject(
        new SystoleError("PROCESS_SPAWN_FAILED", `cannot start ${command}: ENOENT`, {
          details: { command, errno: "ENOENT" },
        }),
      );
    attached?.(child.pid);
    const end = (): void => {
      result.timedOut = true;
      child.signal("SIGTERM");
      parent.after(killGraceMs, () => child.signal("SIGKILL"));
    };
    const cancel = parent.after(timeoutMs, end);
    signal.addEventListener("abort", end);
    child.fate.once("exit", (exitCode: number | null, endedBy: string | null) => {
      cancel();
      signal.removeEventListener("abort", end);
      parent.after(0, () =>
        resolve({ ...result, exitCode, signal: endedBy, elapsedMs: host.world.nowMs - beganMs }),
      );
    });
  });
}

/** Pipes are not simulated. */
function start(
  parent: SimulatedProcess,
  words: readonly string[],
  { env = parent.launch.env, stdio }: StartOptions,
): Child {
  const { host, launch, calls } = parent;
  const outputTo = (given: unknown, own: (text: string) => void): typeof own => {
    const { inode, path = "" } = calls.descriptors.get(Number(given)) ?? {};
    if (inode === undefined) return given === "ignore" ? () => undefined : own;
    return (text) =>
      host.disk.isFull ||
      host.disk.setContent(inode, path, Buffer.concat([inode.content, Buffer.from(text)]));
  };
  const [out, err] = [outputTo(stdio[1], launch.out), outputTo(stdio[2], launch.err)];
  const started = parent.isAlive
    ? host.start({ words, env: { ...env }, out, err, unit: launch.unit })
    : undefined;
  const pid = started?.pid;
  const kill = (name: NodeJS.Signals = "SIGTERM"): boolean => (
    host.processes.get(pid ?? 0)?.signal(name),
    true
  );
  const child = Object.assign(new EventEmitter(), {
    pid,
    stdio: [],
    exitCode: null,
    signalCode: null,
    kill,
    ref() {},
    unref() {},
  });
  parent.after(0, () =>
    started ? child.emit("spawn") : child.emit("error", systemError("ENOENT", words[0] ?? "")),
  );
  started?.fate.once("exit", (exitCode, signalCode) =>
    parent.after(0, () => {
      Object.assign(child, { exitCode, signalCode });
      for (const event of ["exit", "close"]) child.emit(event, exitCode, signalCode);
    }),
  );
  return child as unknown as Child;
}
