// What a simulated process gets in place of the built-in plugins that talk to the kernel or to a service.
import { SealedConfig, SealedFrames } from "@systole/auth-sealed";
import {
  Clock,
  Companion,
  definePlugin,
  Logger,
  Network,
  type OperationResult,
  type Plugin,
  ResourceAgent,
  type ResourceSpec,
  Sealer,
  Transport,
} from "@systole/sdk";
import * as v from "valibot";
import { networkOf, UdpMedium, UdpPort } from "./network.js";
import type { SimulatedProcess } from "./process.js";
import { type OnDemand, STANDARD_PLUGINS, type Medium, PURE_PLUGINS, UdpConfig } from "./product.js";
import { scriptPlugin } from "./scripts.js";
import { configurationProblem, filesBelow, listensIn, textBelow } from "./service.js";

const runtimes = ["node"] as const;

const agentPlugin =
  (agent: string, unitOf: (spec: ResourceSpec) => string) =>
  (name: string, process: SimulatedProcess): Plugin =>
    definePlugin({
      name,
      runtimes,
      config: v.unknown(),
      register: (host) =>
        host.provide(ResourceAgent, agent, {
          inject: [],
          create: () => serviceAgent(process, unitOf, agent !== "systemd"),
        }),
    });

const SIMULATED: Readonly<Record<string, (name: string, process: SimulatedProcess) => Plugin>> = {
  "net-linux": (name, process) =>
    definePlugin({
      name,
      runtimes,
      register: (host) => host.provide(Network, "linux", { inject: [], create: () => networkOf(process) }),
    }),
  "transport-udp": (name, process) =>
    definePlugin({
      name,
      runtimes,
      config: UdpConfig,
      register(host, { media }) {
        const socketOf = (medium: Medium): string => `${medium.interface}:${medium.port}`;
        const ports = new Map(media.map((medium) => [socketOf(medium), new UdpPort()]));
        for (const medium of media)
          host.provide(Transport, medium.name, {
            inject: [],
            create: () => new UdpMedium(process, medium, ports.get(socketOf(medium)) as UdpPort),
          });
      },
    }),
  "auth-sealed": (name, process) =>
    definePlugin({
      name,
      runtimes,
      config: SealedConfig,
      register: (host, config) =>
        host.provide(Sealer, "sealed", {
          inject: [Clock, Logger],
          create: (clock, log) => new SealedFrames(config, clock, log, process.ports.files),
        }),
    }),
  // Every cluster has it, and no simulated program connects.
  "api-heartbeat": (name) =>
    definePlugin({
      name,
      runtimes,
      config: v.unknown(),
      register: (host) =>
        host.provide(Companion, name, {
          inject: [],
          create: () => ({ start: async () => undefined, stop: async () => undefined }),
        }),
    }),
  "agent-lsb": scriptPlugin,
  "agent-nginx": agentPlugin("nginx", () => "nginx.service"),
  "agent-systemd": agentPlugin("systemd", ({ args: [unit = ""] }) => unit),
};

/** Any other plugin would reach the real machine, so it cannot be loaded. */
export function pluginsOf(process: SimulatedProcess): OnDemand {
  const load = (name: string) => async (): Promise<{ default: Plugin }> => {
    const make = SIMULATED[name];
    if (make === undefined) throw new Error("the simulator does not have it; test this in a lab");
    return { default: make(name, process) };
  };
  return Object.fromEntries(
    Object.entries(STANDARD_PLUGINS.onDemand).map(([name, real]) => [
      name,
      PURE_PLUGINS.includes(name) ? real : load(name),
    ]),
  );
}

/** Runs a service of service.ts. */
function serviceAgent(
  process: SimulatedProcess,
  unitOf: (spec: ResourceSpec) => string,
  isNginx: boolean,
): ResourceAgent {
  const { host, calls } = process;
  const { systemd } = host;
  const folderOf = (spec: ResourceSpec, top = "/etc"): string =>
    `${top}/${unitOf(spec).replace(".service", "")}`;
  const idleNote = (spec: ResourceSpec): string => `/run/${unitOf(spec)}.idle`;
  const status = async (spec: ResourceSpec): Promise<OperationResult> => {
    const { pid } = systemd.units.get(unitOf(spec)) ?? {};
    if (pid === undefined) return { ok: true, state: "stopped" };
    if (calls.exists(idleNote(spec))) return { ok: true, state: "stopped", idle: true };
    return { ok: true, state: "running", pid };
  };
  const order = async (
    verb: "start" | "stop",
    spec: ResourceSpec,
    isIdle = false,
  ): Promise<OperationResult> => {
    await process.sleep(1);
    if (isIdle) calls.write(idleNote(spec), "");
    else calls.remove(idleNote(spec));
    const isDone = await systemd[verb](unitOf(spec)).finally(() => process.sleep(1));
    if (isDone) return status(spec);
    const reason = configurationProblem(calls, folderOf(spec)) ?? `${unitOf(spec)} did not ${verb}`;
    return { ok: false, kind: "error", reason };
  };
  return {
    supports: { announce: false, handover: isNginx },
    start: (spec) => order("start", spec),
    stop: (spec) => order("stop", spec),
    warm: (spec, _signal, options) =>
      options?.handover === true ? order("start", spec, true) : status(spec),
    status,
    async validate(spec) {
      if (!systemd.units.has(unitOf(spec))) return [`there is no unit ${unitOf(spec)}`];
      return isNginx ? [configurationProblem(calls, folderOf(spec)) ?? []].flat() : [];
    },
    unit: async (spec) => (host.hasSystemd ? unitOf(spec) : undefined),
    files: async (spec) => filesBelow(calls, folderOf(spec)),
    needs: async (spec) => ({
      configuration: [folderOf(spec)],
      data: [folderOf(spec, "/var/lib")].filter((path) => calls.exists(path)),
    }),
    async isOutdated(spec) {
      const loaded = `${folderOf(spec, "/run")}.loaded`;
      return calls.exists(loaded) && calls.text(loaded) !== textBelow(calls, folderOf(spec));
    },
    test: async (spec) => configurationProblem(calls, folderOf(spec)),
    listensOn: async (spec) => (isNginx ? listensIn(textBelow(calls, folderOf(spec))) : undefined),
    // As with systemd, a reload waits for the end of a start.
    async reload(spec) {
      await systemd.units.get(unitOf(spec))?.started;
      if (textBelow(calls, folderOf(spec)).includes("reload=no")) return NEEDS_RESTART;
      systemd.mainProcess(unitOf(spec))?.signal("SIGHUP");
      return process.sleep(1).then(() => status(spec));
    },
  };
}

const NEEDS_RESTART = { ok: false, kind: "error", reason: "its unit needs a restart for that" } as const;
