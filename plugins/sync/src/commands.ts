// Declares `systole diff` and `systole sync`.
import { InvalidArgumentError, Option } from "commander";
import { answerParent, type Commands, runDir, timeout } from "@systole/daemon/internal";
import type { DiffOptions, SyncOptions } from "./diff-and-sync.js";

const DIFF_HELP = `
Compares the paths of \`sync\` in systole.yaml, and the files that agents name, such as the configuration and certificates of nginx. Private keys are never shown.

Exit codes: 0 equal · 2 files differ · 1 a node could not be compared · 102 no daemon answers
`;

const SYNC_HELP = `
\`sync\` in systole.yaml lists the files. docs/guides/sync-files.md is the guide.

Examples:
  systole sync web                 copy from the node that serves web
  systole sync web --from bravo    use the files of bravo on all nodes
  systole sync web --versions      list the versions that this node keeps
  systole sync web --restore 3     go back to one of them on all nodes
`;

function parseVersion(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Write a number that --versions lists.");
}

export const commands: Commands = (program, terminal, machine) => {
  program
    .command("diff")
    .description("show how the files of a group differ between the nodes")
    .argument("[group]", "name of the group; default: all groups")
    .option("--json", "print JSON, without contents of files")
    .addOption(runDir())
    .addHelpText("after", DIFF_HELP)
    .action(async (group: string | undefined, options: DiffOptions) =>
      (await import("./diff-and-sync.js")).diff(machine, group, options, terminal),
    );
  program
    .command("sync")
    .description("test the files of a group, and copy them from the serving node to the others")
    .argument("<group>", "name of the group")
    .option("--from <node>", "use the files or versions of this node, even if others have newer changes")
    .option("--versions", "list the kept versions; changes nothing")
    .addOption(
      new Option("--restore <version>", "put a kept version in place on all nodes")
        .argParser(parseVersion)
        .conflicts("versions"),
    )
    .option("--json", "print JSON")
    .addOption(runDir())
    .addOption(timeout())
    .addHelpText("after", SYNC_HELP)
    .action(async (group: string, options: SyncOptions) =>
      (await import("./diff-and-sync.js")).sync(machine, group, options, terminal),
    );
  // The daemon runs this command in a mount namespace.
  program.command("test-new-files", { hidden: true }).action(async () => {
    const { runTrial } = await import("./service-test.js");
    await answerParent(machine, (one) => runTrial(machine, one), terminal);
  });
};
