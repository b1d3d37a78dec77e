// Declares `systole history`.
import { moment, runDir, type Commands } from "@systole/daemon/internal";
import type { HistoryOptions } from "./history.js";

export const commands: Commands = (program, terminal, machine) => {
  program
    .command("history")
    .description("show which node served each group when, with failovers, moves, updates and drills")
    .argument("[groups...]", "show only these")
    .addOption(
      moment(
        machine.clock,
        "--since <time>",
        "begin at a time, or so long ago, e.g. 1h or 30d (default: 1d)",
      ),
    )
    .option("--json", "print JSON")
    .addOption(runDir())
    .action(async (groups: readonly string[], options: HistoryOptions) =>
      (await import("./history.js")).history(machine, groups, options, terminal),
    );
};
