// The machine of a daemon on Linux.
import { NodeProcesses, NodeSelf } from "@systole/core/node";
import { requestProblem } from "@systole/sdk/node";
import type { Machine, Environment } from "../kit/machine.js";
import { expectSupported } from "../kit/supported.js";
import type { DaemonHost } from "../node/host/daemon-host.js";
import { openDatagramSocket } from "./datagram-socket.js";
import { execute } from "./execute.js";
import { type LogOptions, openLog } from "./log.js";
import { OomScore } from "./oom-score.js";
import { openResources, stayingOpen } from "./open-resources.js";
import { watchByPidfd } from "./pidfd.js";
import { posixSpawn } from "./posix-spawn.js";
import { keepPriority } from "./priority.js";
import { probe } from "./syn-probe.js";
import { adaptV8ToLoad, noteResources, noteEvent } from "./v8-settings.js";
import { Watchdog } from "./watchdog.js";

/** A daemon must not fork, which blocks it. And what it needs in a failover is loaded now, because an upgrade may remove the files. Throws as `expectSupported` does. */
export function forDaemon(machine: Machine): Machine {
  expectSupported(machine.system);
  const score = new OomScore();
  const own = new NodeProcesses(posixSpawn(score), watchByPidfd);
  return {
    ...machine,
    processes: {
      ...machine.processes,
      run: (request, signal) => own.run(request, signal),
      start: (...program) => score.unsparedSync(() => machine.processes.start(...program)),
      watch: (pid, ended) => own.watch(pid, ended),
    },
    sockets: { ...machine.sockets, probe, requestProblem },
  };
}

export function linuxHost(environment: Environment = process.env, logOptions?: LogOptions): DaemonHost {
  return {
    environment,
    self: new NodeSelf(),
    openLog: (choice, node, named) =>
      openLog(choice, { journald: { node, named, stream: environment["JOURNAL_STREAM"] }, ...logOptions }),
    openNotifySocket: openDatagramSocket,
    watchdog: (...device) => new Watchdog(...device),
    execute,
    onCrash(crashed) {
      process.on("uncaughtException", crashed);
      return () => void process.off("uncaughtException", crashed);
    },
    countOpen() {
      const before = openResources();
      return () => stayingOpen(before);
    },
    tuning: {
      start({ timings, resources }, log) {
        keepPriority(timings.deadMs, log);
        adaptV8ToLoad(resources.length);
      },
      noteResources,
      noteEvent,
    },
  };
}
