#!/usr/bin/env node
// The entry point: bin/systole imports it in a checkout, and the installed package runs it.
import { runCommandLine } from "./cli.js";
import { processTerminal } from "./commands/terminal.js";
import { hurry } from "./host/priority.js";

/** A finished command ends after this time, even if a socket or timer was left open. */
const LINGER_MS = 2000;

/** Node's own modules that every daemon uses. */
const BUILT_IN = ["assert", "cluster", "crypto", "dns", "fs/promises", "perf_hooks", "timers/promises", "vm"];

/** V8 enlarges its heap because the objects made during start-up stay. An idle daemon never uses these 5 MB. */
function keepHeapSmall(): void {
  // After a change of V8's flags, Node must compile its own modules instead of using the compiled code that it contains.
  for (const name of BUILT_IN) process.getBuiltinModule(name);
  process.getBuiltinModule("node:v8").setFlagsFromString("--semi-space-growth-factor=1");
}

async function main(): Promise<void> {
  const args = process.argv.slice(2);
  if (args[0] === "run") {
    hurry();
    keepHeapSmall();
  }
  process.exitCode = await runCommandLine(args, processTerminal());
  setTimeout(() => process.exit(), LINGER_MS).unref();
}

void main();
