// Scripts in resource.d, in place of the plugin agent-lsb. A script is a program of the simulated machine.
import {
  definePlugin,
  type OperationResult,
  type Plugin,
  ResourceAgent,
  type ResourceSpec,
} from "@systole/sdk";
import * as v from "valibot";
import type { SimulatedProcess, ProcessHost } from "./process.js";

const FOLDER = "/etc/ha.d/resource.d";

/** The script runs a service of service.ts. The actions in `failing` fail with the words `no licence`. */
export function installScript(
  machine: ProcessHost,
  name: string,
  failing: readonly string[] = [],
  port = 8080,
  startMs = 0,
): void {
  const [{ systemd }, unit] = [machine, `${name}d.service`];
  if (!systemd.units.has(unit)) machine.installService(`${name}d`, port);
  machine.installProgram(`${FOLDER}/${name}`, async ({ launch, ports: { clock } }, args) => {
    const action = args.at(-1) as "start" | "stop" | "status";
    if (failing.includes(action)) return (launch.err("no licence"), 1);
    if (action === "start" && startMs > 0 && !systemd.mainProcess(unit))
      await new Promise<void>((resolve) => clock.wakeAt(clock.nowMs() + startMs, resolve));
    return (await (action === "status" ? systemd.mainProcess(unit) : systemd[action](unit))) ? 0 : 3;
  });
}

export function scriptPlugin(name: string, { ports, calls }: SimulatedProcess): Plugin {
  const act =
    (action: string) =>
    async ({ args: [script, ...args] }: ResourceSpec, signal: AbortSignal): Promise<OperationResult> => {
      if (!calls.exists(`${FOLDER}/${script}`))
        return { ok: false, kind: "not-here", reason: `there is no ${script}` };
      const run = (last: string) =>
        ports.processes.run(
          { command: `${FOLDER}/${script}`, args: [...args, last], timeoutMs: 20_000 },
          signal,
        );
      const { exitCode, stderr } = await run(action);
      const state = (await run("status")).exitCode === 0 ? "running" : "stopped";
      const hasFailed = exitCode !== 0 && (action === "start" || state === "running");
      return hasFailed ? { ok: false, kind: "error", reason: stderr } : { ok: true, state };
    };
  const create = (): ResourceAgent => ({
    supports: { announce: false, silentStatus: true },
    start: act("start"),
    stop: act("stop"),
    status: act("status"),
    validate: async ({ args: [script] }) =>
      calls.exists(`${FOLDER}/${script}`) ? [] : [`there is no ${script}`],
  });
  return definePlugin({
    name,
    runtimes: ["node"],
    config: v.unknown(),
    register: (host) => host.provide(ResourceAgent, "heartbeat", { inject: [], create }),
  });
}
