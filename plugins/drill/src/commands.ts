// Declares `systole drill`.
import { InvalidArgumentError, Option } from "commander";
import {
  addExclusive,
  addShared,
  type Commands,
  parseMoment,
  parseSpan,
  spanOption,
} from "@systole/daemon/internal";
import type { DrillOptions } from "./drill.js";

const MAX_FAULT = "10m";
const MAX_URL_LENGTH = 2000;
const MAX_AHEAD_MS = 366 * 86_400_000;

const DRILL_HELP = `
Without a fault, the group moves to another node and back. The faults interrupt real users. plugins/drill/README.md is the guide.

Examples:
  systole drill web
  systole drill web --cut-link --at 03:00 --max-gap 5s
  systole drill db --stop-service --url tcp://192.0.2.10:5432
`;

export const commands: Commands = (program, terminal, machine) => {
  const exclusive = [
    new Option("--kill-daemon", "kill the daemon of the node that runs the group"),
    new Option("--freeze-daemon", "freeze that daemon, to see that the watchdog resets its machine"),
    new Option("--cut-link", "drop all network traffic of that node"),
    new Option("--stop-service", "stop the named resource, or the last service of the group"),
    new Option("--list", "show the reports of earlier drills, and planned drills"),
    new Option("--follow", "show the drill that is under way"),
    new Option("--cancel", "remove planned drills"),
  ];
  const command = program
    .command("drill")
    .description("try a failover for real, measure the gap that users see, and undo it")
    .argument("[group]", "a group or one of its resources; needed if there are several groups");
  addExclusive(command, exclusive);
  command
    .option("--at <time>", "begin later, e.g. 03:00 or 30m", (text) =>
      parseFuture(text, machine.clock.wallMs()),
    )
    .addOption(spanOption("--for <time>", "how long the fault lasts", MAX_FAULT))
    .option("--url <url>", "what the client requests; default: the group's virtual IP", parseUrl)
    .option("--from <node>", "the node that runs the client")
    .addOption(spanOption("--max-gap <time>", "the drill fails if the gap is longer"));
  addShared(command)
    .addHelpText("after", DRILL_HELP)
    .action(async (group: string | undefined, options: DrillOptions) => {
      const { drill } = await import("./drill.js");
      return drill(machine, group, options, terminal);
    });
};

/** Like `parseMoment`, for a time after `nowMs`. */
export function parseFuture(text: string, nowMs: number): number {
  try {
    const moment = new Date(/^[\d.]+[a-z]+$/.test(text) ? nowMs + parseSpan(text) : parseMoment(text, nowMs));
    if (/^\d\d?:/.test(text)) moment.setDate(moment.getDate() + 1);
    const aheadMs = moment.getTime() - nowMs;
    // A day without a time would mean midnight in UTC.
    if (aheadMs > 0 && aheadMs <= MAX_AHEAD_MS && /[:a-z]/.test(text)) return moment.getTime();
  } catch {
    // The message of `parseMoment` is about times in the past.
  }
  throw new InvalidArgumentError(
    "Write a time within the next year: `03:00`, `YYYY-MM-DD 03:00`, or a delay such as `30m`.",
  );
}

function parseUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const isUsable =
    url !== undefined && (url.protocol === "tcp:" ? url.port !== "" : /^https?:$/.test(url.protocol));
  if (isUsable && url.href.length <= MAX_URL_LENGTH) return url.href;
  throw new InvalidArgumentError(
    `Write http://HOST/PATH, https://HOST/PATH or tcp://HOST:PORT, in at most ${MAX_URL_LENGTH} characters.`,
  );
}
