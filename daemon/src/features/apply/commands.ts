// Declares `systole plan`, `apply` and `reload`.
import { jsonAnswer, runDir, timeout, type Commands, haDir, ownName } from "../../kit/options.js";
import { operate, type OperateOptions } from "../../node/control/operate.js";
import type { LocalOptions } from "./apply-local.js";
import type { PlanOptions } from "./plan-and-apply.js";

const PLAN_HELP = `
Exit codes: 0 nothing to do · 2 something to do · 6 the file has errors · 1 refused, the reason is on stderr ·
  102 no daemon answers
`;

const OVERWRITE =
  "use this file even if it reverts changes that others have applied since, and replace secret files that differ on other nodes";

export const commands: Commands = (program, terminal, machine) => {
  program
    .command("plan")
    .description("show what a changed configuration would start, stop and move; changes nothing")
    .argument("[file]", "path of a systole.yaml; default: the one that the daemon reads")
    .option("--overwrite", OVERWRITE)
    .option("--json", "print JSON")
    .addOption(runDir())
    .addHelpText("after", PLAN_HELP)
    .action(async (file: string | undefined, options: PlanOptions) =>
      (await import("./plan-and-apply.js")).plan(machine, file, options, terminal),
    );
  program
    .command("apply")
    .description("apply a changed configuration on every node; if one node refuses it, none applies it")
    .argument("[file]", "path of a systole.yaml; default: the one that the daemon reads")
    .option("--overwrite", OVERWRITE)
    .option("--no-undo", "keep the change even if a group that was served is not served with it")
    .option(
      "--force",
      "continue even if the file has no groups, a changed group is being moved, a node does not answer at its new address, the only transport gets other settings, or deadtime is too short for a new daemon to adopt the groups",
    )
    .option(
      "--local",
      "load the file on this node alone, because it cannot reach its peers or the daemons are stopped",
    )
    .option("-y, --yes", "ask no questions")
    .addOption(haDir("with --local: directory of the configuration files"))
    .addOption(ownName())
    .addOption(runDir())
    .addOption(timeout())
    .addOption(jsonAnswer())
    .action(
      async (file: string | undefined, options: LocalOptions & PlanOptions & { readonly local?: boolean }) =>
        options.local === true
          ? (await import("./apply-local.js")).applyLocal(machine, file, options, terminal)
          : (await import("./plan-and-apply.js")).apply(machine, file, options, terminal),
    );
  program
    .command("reload")
    .description("read this node's configuration files again and apply them, as SIGHUP does")
    .addOption(runDir())
    .addOption(timeout())
    .addOption(jsonAnswer())
    .action((options: OperateOptions) => operate(machine, { command: "reload" }, options, terminal));
};
