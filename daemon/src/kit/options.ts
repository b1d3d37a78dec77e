// Options that several commands have, and the times and durations that they take.
import { parseDuration, DURATION } from "@systole/core/durations";
import type { Clock } from "@systole/core/ports";
import { InvalidArgumentError, Option, type Command } from "commander";
import type { Machine } from "./machine.js";
import type { Terminal } from "./terminal.js";

export const DEFAULT_RUN_DIRECTORY = "/run/systole";

export const DEFAULT_STATE_DIRECTORY = "/var/lib/systole";

const MAX_TIMEOUT_SECONDS = 3600;

/** Longer than the daemon's own limit, so that its reason arrives. */
const DEFAULT_TIMEOUT_SECONDS = 150;

/** Seconds, or a duration with its unit. Returns seconds. */
export function parseSeconds(text: string, most: number): number {
  const seconds = parseDuration(/\d$/.test(text) ? `${text}s` : text) / 1000;
  if (seconds > 0 && seconds <= most) return seconds;
  throw new InvalidArgumentError(`Write seconds, more than 0 and at most ${most}.`);
}

export function wholeNumber(least: number, most: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
    throw new InvalidArgumentError(`Write a whole number from ${least} to ${most}.`);
  };
}

export const DEFAULT_HA_DIRECTORY = "/etc/ha.d";

/** Declares commands below `program`. Their actions resolve to the exit code. */
export type Commands = (program: Command, terminal: Terminal, machine: Machine) => void;

declare module "commander" {
  interface Command {
    action(run: (...args: never[]) => Promise<number | void>): this;
  }
}

export const haDir = (description = "directory of the configuration files"): Option =>
  new Option("--ha-dir <dir>", description).default(DEFAULT_HA_DIRECTORY);

/** For an option that can be repeated. */
export const collect = (value: string, earlier: readonly string[] = []): readonly string[] => [
  ...earlier,
  value,
];

export const ownName = (): Option =>
  new Option("--node <name>", "name of this node, if `uname -n` prints another");

export const insecure = (): Option =>
  new Option("--insecure", "accept method crc in authkeys, which protects against no attacker");

export const runDir = () =>
  new Option("--run-dir <dir>", "directory of the control socket").default(DEFAULT_RUN_DIRECTORY);

export const stateDir = () =>
  new Option("--state-dir <dir>", "directory where the daemon keeps its state and event log").default(
    DEFAULT_STATE_DIRECTORY,
  );

export interface OneNode {
  /** In lower case. Absent: the whole cluster. */
  readonly node?: string | undefined;
}

/** Narrows a command for the whole cluster to one node. */
export const oneNode = (description: string) =>
  new Option("--node <name>", description).argParser((name) => name.toLowerCase());

/** A point in time, as milliseconds since 1970. */
export const moment = (clock: Clock, flags: string, description: string) =>
  new Option(flags, description).argParser((text) => parseMoment(text, clock.wallMs()));

/** In seconds. */
export const timeout = () =>
  new Option("--timeout <seconds>", "how long to wait for the result")
    .default(DEFAULT_TIMEOUT_SECONDS)
    .argParser((text) => parseSeconds(text, MAX_TIMEOUT_SECONDS));

/** For a command that requests an operation. */
export const jsonAnswer = () => new Option("--json", "print ok, reason, tookMs and changed as JSON");

export interface Lasting {
  /** Milliseconds. */
  readonly for?: number;
}

/** How long a move or ban lasts. */
export const lasting = (description: string) => new Option("--for <time>", description).argParser(parseSpan);

/** Adds a command that requests an operation from the daemon. */
export function addOperation(parent: Command, name: string, description: string): Command {
  return parent
    .command(name)
    .description(description)
    .addOption(runDir())
    .addOption(timeout())
    .addOption(jsonAnswer());
}

const CLOCK = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(\.\d{1,3})?)?$/;

const ADVICE =
  "Write a time such as `10:02` or `2026-11-25 10:02:11`, or how long ago: `30s`, `15m`, `1h`, `2d`.";

/** Parses a duration into whole milliseconds. */
export function parseSpan(text: string): number {
  const ms = parseDuration(text);
  if (ms > 0 && Number.isSafeInteger(ms)) return ms;
  throw new InvalidArgumentError(
    "Write a duration above 0 with its unit, such as `30s`, `10m`, `2h` or `1d`.",
  );
}

/** Parses a time into milliseconds since 1970. A time of day means its latest occurrence before `nowMs`, in local time; a duration counts back from `nowMs`. */
export function parseMoment(text: string, nowMs: number): number {
  if (DURATION.test(text)) return nowMs - parseDuration(text);
  const clock = CLOCK.exec(text);
  if (clock !== null) {
    const [, hours, minutes, seconds = 0, rest = 0] = clock;
    const moment = new Date(nowMs);
    moment.setHours(Number(hours), Number(minutes), Number(seconds), Number(rest) * 1000);
    if (moment.getTime() > nowMs) moment.setDate(moment.getDate() - 1);
    return moment.getTime();
  }
  const ms = /^\d{4}-\d{2}-\d{2}/.test(text) ? Date.parse(text.replace(/ (?=\d)/, "T")) : Number.NaN;
  if (Number.isNaN(ms)) throw new InvalidArgumentError(ADVICE);
  return ms;
}
