// Declares `systole simulate`.
import { InvalidArgumentError, Option } from "commander";
import {
  type Commands,
  haDir,
  insecure,
  ownName,
  runDir,
  untilInterrupted,
  wholeNumber,
} from "@systole/daemon/internal";
import type { SimulateOptions } from "./simulate.js";
import { SIMULATE_DEFAULTS, type Deed, type Step, SIMULATE_LIMITS } from "./steps.js";

const AFTER_HELP = `
Examples:
  systole simulate --kill master             show what happens when the daemon on master dies
  systole simulate --cut master,cluster1     show what happens in a network partition between two nodes
  systole simulate --isolate master --kill master@60
  systole simulate --lives 1000              simulate random faults: split brain, and the longest outage
  systole simulate --hours 1000 --json

A fault happens when the cluster is stable, or "@SECONDS" later. If none is given, the faults are random.
Faults that you name happen to the cluster as it is now, if the daemon runs this configuration.
The simulation changes nothing. plugins/simulate/README.md is the guide.
`;

function number(what: string, most: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d+(\.\d+)?$/.test(text) && value > 0 && value <= most) return value;
    throw new InvalidArgumentError(`Write ${what}, more than 0 and at most ${most}.`);
  };
}

function addAttribute(text: string, before: readonly string[] = []): readonly string[] {
  if (text.indexOf("=") > 0) return [...before, text];
  throw new InvalidArgumentError("Write NAME=VALUE for all nodes, or NODE:NAME=VALUE for one.");
}

/** Parses `master`, `master@30` and `master,cluster1@30`. Throws what commander shows. */
export function parseStep(deed: Deed, text: string): Step {
  const [written = "", seconds, ...more] = text.split("@");
  const names = written.split(",").map((name) => name.trim().toLowerCase());
  const wanted = deed === "cut" ? "two names with a comma between them" : "one name";
  if (more.length > 0 || names.length !== (deed === "cut" ? 2 : 1) || names.includes(""))
    throw new InvalidArgumentError(
      `Write ${wanted}, followed by "@SECONDS" if the fault is to happen later.`,
    );
  if (seconds === undefined) return { deed, names };
  if (!/^\d+(\.\d+)?$/.test(seconds) || Number(seconds) > SIMULATE_LIMITS.atSeconds)
    throw new InvalidArgumentError(`Write seconds after the "@", at most ${SIMULATE_LIMITS.atSeconds}.`);
  return { deed, names, atSeconds: Number(seconds) };
}

/** The options for faults, each with its argument and description. */
const DEEDS: readonly (readonly [Deed, string, string])[] = [
  ["kill", "node", "the daemon of the node dies, as after kill -9"],
  ["power-off", "node", "the machine loses its power"],
  ["cut", "a,b", "two nodes, ping nodes or quorums do not reach each other"],
  ["isolate", "node", "the node reaches nothing, and nothing reaches it"],
  ["freeze", "node", "the whole machine is paused"],
  ["stop", "node", "an operator runs `systole stop` on the node"],
  ["standby", "node", "an operator runs `systole node standby` on the node"],
];

/** The options add their faults to `steps` in the order of the command line. */
function stepOptions(steps: Step[]): readonly Option[] {
  return DEEDS.map(([deed, argument, description]) =>
    new Option(`--${deed} <${argument}>`, `${description}; repeatable`).argParser((text: string) => {
      if (steps.length >= SIMULATE_LIMITS.steps)
        throw new InvalidArgumentError(`At most ${SIMULATE_LIMITS.steps} faults can be given.`);
      steps.push(parseStep(deed, text));
      return text;
    }),
  );
}

export const commands: Commands = (program, terminal, machine) => {
  const steps: Step[] = [];
  const simulate = program
    .command("simulate")
    .description(
      "simulate faults in this cluster on a virtual clock, and show what would happen, when and why",
    )
    .addOption(haDir())
    .addOption(runDir())
    .addOption(ownName())
    .addOption(insecure());
  for (const option of stepOptions(steps)) simulate.addOption(option);
  simulate
    .addOption(
      new Option(
        "--lives <count>",
        `number of random runs; ${SIMULATE_DEFAULTS.lives} unless given`,
      ).argParser(wholeNumber(1, SIMULATE_LIMITS.lives)),
    )
    .addOption(
      new Option("--hours <hours>", "instead of --lives: simulate this many hours of cluster time")
        .argParser(number("hours", SIMULATE_LIMITS.hours))
        .conflicts("lives"),
    )
    .addOption(
      new Option("--seed <number>", "seed of the first run; random unless given").argParser(
        wholeNumber(0, SIMULATE_LIMITS.seed),
      ),
    )
    .addOption(
      new Option("--agents-take <seconds>", "duration of each start and stop of a resource")
        .default(SIMULATE_DEFAULTS.agentsTakeSeconds)
        .argParser(number("seconds", SIMULATE_LIMITS.agentsTakeSeconds)),
    )
    .option(
      "--attribute <setting>",
      "assume an attribute that agents set: NAME=VALUE, or NODE:NAME=VALUE; repeatable",
      addAttribute,
    )
    .option("--verbose", "print each random run line by line")
    .option("--json", "print JSON")
    .addHelpText("after", AFTER_HELP)
    .action(async (options: Omit<SimulateOptions, "steps">) => {
      const { simulate: run } = await import("./simulate.js");
      return untilInterrupted(machine, (signal) => run(machine, { ...options, steps }, terminal, signal));
    });
};
