#!/usr/bin/env node
// The entry point: bin/systole imports it in a checkout, and the installed package runs it.
import { runCommandLine } from "./cli.js";
import { FEATURES } from "./features.js";
import type { Installation } from "./kit/machine.js";
import { processTerminal } from "./kit/terminal.js";
import { linuxMachine } from "./linux/machine.js";
import { raisePriority } from "./linux/priority.js";
import { prepareV8 } from "./linux/v8-settings.js";
import { offersOf } from "./node/feature.js";
import { status } from "./features/status/index.js";

/** A finished command ends after this time, even if a socket or timer was left open. */
const LINGER_MS = 2000;

/** These start sooner without plugins: they only talk to the daemon, or start it. */
const WITHOUT_PLUGINS = ["move", "standby", "takeover", "run", "--version"];
/** Monitoring runs these often, and they need no other feature. */
const OF_STATUS = ["status", "monitor"];

async function offersFor(command: string): Promise<Installation["offered"]> {
  if (OF_STATUS.includes(command)) return offersOf([status]);
  return WITHOUT_PLUGINS.includes(command)
    ? offersOf(FEATURES)
    : (await import("./extensions/index.js")).offersWith();
}

async function main(): Promise<void> {
  const args = process.argv.slice(2);
  if (args[0] === "run") {
    // bin/systole has chosen the runtime of the package, but a daemon of a package without one has started this process with its own.
    if (process.execPath !== process.argv[0]) (await import("./linux/execute.js")).execute(process.env);
    raisePriority();
    prepareV8();
    (await import("./linux/inherited-children.js")).reapInheritedChildren();
  }
  const machine = linuxMachine(await offersFor(args[0] ?? ""));
  process.exitCode = await runCommandLine(machine, args, processTerminal());
  setTimeout(() => process.exit(), LINGER_MS).unref();
}

void main();
