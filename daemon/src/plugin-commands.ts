// Declares the commands of a plugin, and runs them.
import type { ClusterModel } from "@systole/core";
import { SystoleError } from "@systole/core/errors";
import { MessageCodec } from "@systole/core/ports";
import { Command, type CommandCall, Configuration, Control, Peers } from "@systole/sdk/daemon";
import type { Command as Program } from "commander";
import type { Machine } from "./kit/machine.js";
import { DEFAULT_HA_DIRECTORY, DEFAULT_RUN_DIRECTORY, haDir, ownName, runDir } from "./kit/options.js";
import type { Terminal } from "./kit/terminal.js";
import { after, background } from "./kit/time.js";
import { untilInterrupted } from "./kit/until-interrupted.js";
import { controlSocketPath } from "./node/control/run-directory.js";
import type { Provided, Registered } from "./kit/plugins.js";
import { Providers } from "./node/plugins/daemon-providers.js";

/** How much longer a command waits than the daemon, so that the daemon's answer arrives. */
const GRACE_MS = 2000;
const INTERRUPTED = { graceMs: 1000, exitCode: 130 } as const;

/** A command that exists already stays as it is. Throws then, after it has declared the others. */
export function declareCommands(
  plugin: Registered,
  program: Program,
  terminal: Terminal,
  machine: Machine,
): void {
  const providers = new Providers(plugin);
  const below = (parent: Program, word: string): Program | undefined =>
    parent.commands.find((one) => one.name() === word);
  const all = providers.of(Command).toSorted((one, other) => (one.name < other.name ? -1 : 1));
  const taken = all.filter(({ name }) => below(program, name.split(" ")[0] ?? ""));
  for (const provided of all.filter((one) => !taken.includes(one))) {
    const words = provided.name.split(" ");
    const name = words.pop() ?? "";
    const parent = words.reduce((above, word) => below(above, word) ?? above.command(word), program);
    const { summary, arguments: args = {}, options = {}, help, run } = providers.described<Command>(provided);
    const command = parent.command(name).description(summary).helpCommand(false);
    for (const [form, description] of Object.entries(args)) command.argument(form, description);
    if (options === "unparsed") {
      parent.enablePositionalOptions();
      command.helpOption(false).allowUnknownOption().passThroughOptions();
    } else for (const [form, description] of Object.entries(options)) command.option(form, description);
    if (help !== undefined) command.addHelpText("after", help);
    if (run === undefined) continue;
    const reads = providers.needs(provided, Configuration);
    const isFree = (flag: string | undefined): boolean => !command.options.some(({ long }) => long === flag);
    const asks = options !== "unparsed" && [Peers, Control].some((port) => providers.needs(provided, port));
    const added = [
      (reads || providers.isConfigured) && haDir(),
      reads && ownName(),
      asks && runDir(),
    ].flatMap((one) => (one && isFree(one.long) ? one : []));
    for (const option of added) command.addOption(option);
    command.action(() =>
      untilInterrupted(machine, (signal) => {
        const places = Object.fromEntries(
          added.map((one) => [one.attributeName(), command.getOptionValue(one.attributeName())]),
        );
        return runCommand(machine, providers, provided, places, {
          ...terminal,
          args: command.args,
          options: command.opts(),
          signal,
        });
      }),
    );
  }
  if (taken[0] && providers.isConfigured)
    throw new Error(`the name "${taken[0].name.split(" ")[0]}" is taken; give the command another`);
}

async function runCommand(
  machine: Machine,
  providers: Providers,
  provided: Provided,
  {
    haDir: haDirectory = DEFAULT_HA_DIRECTORY,
    runDir: runDirectory = DEFAULT_RUN_DIRECTORY,
    node,
  }: Partial<Record<"haDir" | "runDir" | "node", string>>,
  call: CommandCall,
): Promise<number | void> {
  call.signal.addEventListener("abort", () =>
    after(background(machine.clock), INTERRUPTED.graceMs, () => machine.process.exit(INTERRUPTED.exitCode)),
  );
  let model: ClusterModel | undefined;
  if (providers.needs(provided, Configuration)) {
    ({ model } = await (
      await import("./node/config/read-config.js")
    ).readConfig(machine, { haDirectory, node }));
    if (model === undefined)
      throw new SystoleError("CONFIG_INVALID", "the configuration has errors; `systole check` shows them");
  }
  const [{ askNode, askNodes }, { askDaemon }] = await Promise.all([
    import("./node/peers/ask-nodes.js"),
    import("./node/control/control-client.js"),
  ]);
  const peers: Peers = {
    ask: (to, service, input, timeoutMs) =>
      askNode(machine, runDirectory, to, providers.serviceName(service), input ?? null, timeoutMs),
    askAll: (service, input, timeoutMs) =>
      askNodes(machine, runDirectory, providers.serviceName(service), input ?? null, { timeoutMs }),
  };
  const control: Control = {
    async request(request, timeoutMs) {
      const answer = await askDaemon(
        machine,
        controlSocketPath(runDirectory),
        { ...request, timeoutMs },
        { timeoutMs: timeoutMs + GRACE_MS },
      );
      return answer.ok ? undefined : answer.reason;
    },
  };
  const codec = providers.needs(provided, MessageCodec) && (await import("@systole/core")).messageCodec;
  const lookup = providers.lookup(machine, () => model as ClusterModel, [
    [Peers, peers],
    [Control, control],
    [MessageCodec, codec],
  ]);
  return providers.get<Command>(provided, lookup).run?.(call);
}
