#!/usr/bin/env node
// The entry point: bin/systole imports it in a checkout, and the installed package runs it.
import { runCommandLine } from "./cli.js";
import { processTerminal } from "./kit/terminal.js";
import { raisePriority } from "./node/host/priority.js";
import { prepareV8 } from "./node/host/v8-settings.js";

/** A finished command ends after this time, even if a socket or timer was left open. */
const LINGER_MS = 2000;

async function main(): Promise<void> {
  const args = process.argv.slice(2);
  if (args[0] === "run") {
    // bin/systole has chosen the runtime of the package, but a daemon of a package without one has started this process with its own.
    if (process.execPath !== process.argv[0])
      (await import("./node/host/replace-daemon.js")).loadExecute()?.(process.env);
    raisePriority();
    prepareV8();
    (await import("./node/host/inherited-children.js")).reapInheritedChildren();
  }
  process.exitCode = await runCommandLine(args, processTerminal());
  setTimeout(() => process.exit(), LINGER_MS).unref();
}

void main();
