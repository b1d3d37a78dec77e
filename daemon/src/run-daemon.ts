// A program of one's own: the daemon and its commands, with the plugins that its author chooses.
import { ofCluster } from "@systole/core";
import { errorText } from "@systole/core/errors";
import type { Plugin } from "@systole/core/ports";
import { programWith } from "./host-plugins.js";
import { EXIT_CODES } from "./kit/exit-codes.js";
import type { OnDemand, ProgramPlugins } from "./kit/machine.js";
import type { Registered } from "./kit/plugins.js";
import { execute } from "./linux/execute.js";
import { CONFIGURED_BY_SYSTOLE } from "./node/config/plugin-entry.js";
import { runProgram } from "./program.js";
import { registerConfigured } from "./node/plugins/daemon-providers.js";
import { inOwnContext } from "./node/plugins/plugin-context.js";
import { Daemon } from "./node/peers/service.js";

export interface DaemonOptions {
  /** Each is used as if systole.yaml named it. Those that Systole configures, such as `transport-udp`, are used when that file needs them. */
  readonly plugins: readonly Plugin[];
}

/** Makes the calling script a `systole` of its own: runs the command in `process.argv`, and sets the exit code. */
export async function runDaemon({ plugins }: DaemonOptions): Promise<void> {
  // As in bin/systole. The pool of threads exists already, so this takes a new start.
  if (process.argv[2] === "run" && process.env["UV_THREADPOOL_SIZE"] === undefined)
    execute({ ...process.env, UV_THREADPOOL_SIZE: "24" });
  process.setSourceMapsEnabled(true);
  let program: ProgramPlugins;
  try {
    program = await ownProgram(plugins, process.argv[1]);
  } catch (error) {
    process.stderr.write(`systole: ${errorText(error)}\n`);
    process.exitCode = EXIT_CODES.notConfigured;
    return;
  }
  await runProgram(
    async () => program,
    async (...given) => (await import("./daemon.js")).runOnLinux(program, ...given),
  );
}

export async function ownProgram(
  plugins: readonly Plugin[],
  script: string | undefined,
): Promise<ProgramPlugins> {
  const twice = plugins.find(({ name }, at) => plugins.findIndex((other) => other.name === name) < at);
  if (twice !== undefined) throw new Error(`runDaemon has the plugin ${twice.name} twice; list it once`);
  const onDemand: OnDemand = Object.fromEntries(
    plugins.map((one) => [one.name, async () => ({ default: one })]),
  );
  const always = await Promise.all(
    plugins.filter(({ name }) => !(name in CONFIGURED_BY_SYSTOLE)).map(registerOwn),
  );
  return {
    program: script,
    plugins: [...programWith([], {}).plugins, ...always],
    onDemand,
    implied: always.flatMap(({ plugin, all }) => (ofCluster(all).length > 0 ? plugin.name : [])),
  };
}

async function registerOwn(plugin: Plugin): Promise<Registered> {
  const registered = await registerConfigured(plugin, undefined);
  // A bundled plugin gets the daemon itself, whose objects must stay as they are.
  const isBundled = registered.all.some(({ inject }) => inject.some(({ id }) => id === Daemon.id));
  return {
    ...(isBundled ? registered : await registerConfigured(inOwnContext(plugin), undefined)),
    isConfigured: false,
  };
}
