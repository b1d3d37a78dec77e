// Declares `systole update`.
import type { Command } from "commander";
import type { Terminal } from "../commands/terminal.js";

/** `done` receives the exit code. */
export function addUpdateCommands(
  _program: Command,
  _terminal: Terminal,
  _done: (exitCode: number) => void,
): void {}
