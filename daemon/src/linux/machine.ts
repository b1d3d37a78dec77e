// The ports of a Linux machine. Every command loads this file, so what few of them need is loaded at its first use.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { promisify } from "node:util";
import { NodeClock } from "@systole/core/clock";
import { LOCAL_FILES } from "@systole/core/files";
import { hasSystemd, serviceOf } from "@systole/core/systemd";
import type {
  Installation,
  Machine,
  MachineClock,
  MachineProcesses,
  OwnProcess,
  ProgramPlugins,
  ServiceManager,
  Sockets,
  System,
} from "../kit/machine.js";
import { orUndefined } from "../kit/or-undefined.js";
import { isClockSynchronised } from "./clock-state.js";
import { whyUnsupported } from "./koffi.js";
import { PATIENT } from "./patient-connections.js";

const builtIn = process.getBuiltinModule;

export function linuxMachine(plugins: ProgramPlugins): Machine {
  return {
    clock,
    files: LOCAL_FILES,
    processes,
    sockets,
    systemd,
    system,
    process: ownProcess,
    installation: { ...installation, ...plugins },
  };
}

const clock: MachineClock = Object.assign(new NodeClock(), { background: new NodeClock(false) });

const processes: MachineProcesses = {
  run: async (request, signal) => (await import("./processes.js")).OF_COMMAND.run(request, signal),
  runAttached: async (request, started) => (await import("./processes.js")).runAttached(request, started),
  outputOf(command, args, timeout) {
    const { status, stdout } = spawnSync(command, args, { timeout, encoding: "utf8" });
    return status === 0 ? stdout : undefined;
  },
  start: (command, args, options) => spawn(command, args, { ...options, stdio: [...options.stdio] }),
  signal: (pid, signal) => void process.kill(pid, signal),
};

const sockets: Sockets = {
  connect: (to) => connect({ ...to, ...PATIENT }),
  async listen(at, accept, { allowHalfOpen, maxConnections = Infinity, failed } = {}) {
    const server = Object.assign(createServer({ allowHalfOpen }, accept), { maxConnections });
    await once(server.listen(at), "listening");
    server.on("error", (error) => failed?.(error));
    return {
      bound: "path" in at ? undefined : (server.address() as AddressInfo),
      close: () => new Promise((resolve) => server.close(() => resolve())),
    };
  },
  probe: async (address, port) => (await import("./syn-probe.js")).probe(address, port),
  requestProblem: async (...request) => (await import("@systole/sdk/node")).requestProblem(...request),
  http: async () => (await import("./http.js")).LINUX_HTTP,
};

const systemd: ServiceManager = {
  isRunning: hasSystemd,
  serviceOf,
  async hasService(unit, signal) {
    const [{ SystemdUnits }, { silent }] = await Promise.all([
      import("@systole/sdk/node"),
      import("../kit/logger.js"),
    ]);
    return (await new SystemdUnits(processes, clock, silent).commandOf(unit, signal)).length > 0;
  },
};

const system: System = {
  hostname: () => builtIn("node:os").hostname(),
  interfaces: () => builtIn("node:os").networkInterfaces(),
  processors: () => builtIn("node:os").availableParallelism(),
  uptimeMs: () => builtIn("node:os").uptime() * 1000,
  monotonicMs: () => Number(process.hrtime.bigint()) / 1e6,
  isClockSynchronised,
  whyUnsupported,
  describe() {
    const os = builtIn("node:os");
    return {
      kernel: `${os.release()} ${os.machine()}`,
      load: os.loadavg(),
      memoryBytes: { total: os.totalmem(), free: os.freemem() },
    };
  },
  randomBytes: (count) => builtIn("node:crypto").randomBytes(count),
};

const ownProcess: OwnProcess = {
  pid: process.pid,
  get uid() {
    return process.geteuid?.() ?? 0;
  },
  env: process.env,
  launcher: [process.execPath, ...process.execArgv, ...process.argv.slice(1, 2)],
  input: () => process.stdin,
  userName: () => builtIn("node:os").userInfo().username,
  busyMs() {
    const used = process.cpuUsage();
    return (used.user + used.system) / 1000;
  },
  setTitle: (title) => void (process.title = title),
  onSignal(signal, listener) {
    process.on(signal, listener);
    return () => void process.off(signal, listener);
  },
  nextTurn: () => new Promise((resolve) => setImmediate(resolve)),
  zlib: (how, bytes, maxOutputLength) => promisify(builtIn("node:zlib")[how])(bytes, { maxOutputLength }),
  exit: (exitCode) => process.exit(exitCode),
  exitSoon: () => void process.stdout.write("", () => process.exit()),
};

const installation: Omit<Installation, keyof ProgramPlugins> = {
  runtime: {
    get path() {
      return process.execPath;
    },
    version: process.versions.node,
  },
  // In a checkout the build writes it to `dist`. A package has it in the manifest.
  version() {
    const text =
      orUndefined(() => readFileSync(new URL("../../dist/version.json", import.meta.url), "utf8")) ??
      readFileSync(new URL("../../package.json", import.meta.url), "utf8");
    return (JSON.parse(text) as { version: string }).version;
  },
  // A checksum would cost each start a read of 100 MB.
  identityOf(path) {
    const file = orUndefined(() => statSync(path, { bigint: true }));
    return file && `${file.ino} ${file.size} ${file.mtimeNs}`;
  },
};
