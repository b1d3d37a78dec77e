// Declares `systole arbiter` and its subcommands.
import { Option } from "commander";
import { addOperation, type Commands, runDir } from "../../kit/options.js";
import type { AddOptions, InitOptions } from "./arbiter.js";

const HELP = `
Examples:
  systole arbiter init --on workers arbiter     write the folder, and print how to deploy it
  systole arbiter add arbiter https://web-arbiter.example.workers.dev/
  systole node delete arbiter                   remove it again

plugins/transport-http/README.md is the guide.
`;

export const commands: Commands = (program, terminal, machine) => {
  const arbiter = program
    .command("arbiter")
    .description("add a third vote that runs in a cloud function, as a member of the cluster")
    .helpCommand(false)
    .addHelpText("after", HELP);
  arbiter
    .command("init")
    .description(
      "write a folder with the function and its keys, ready to deploy; changes nothing in the cluster",
    )
    .argument("<folder>", "a new directory")
    .addOption(
      new Option("--on <host>", "Cloudflare Workers or AWS Lambda")
        .choices(["workers", "lambda"])
        .makeOptionMandatory(),
    )
    .option("--name <name>", "its name in the cluster", "arbiter")
    .option("--json", "print ok, changed and reason as JSON")
    .addOption(runDir())
    .action(async (folder: string, options: InitOptions) =>
      (await import("./arbiter.js")).initArbiter(machine, folder, options, terminal),
    );
  addOperation(arbiter, "add", "make the deployed function a member, while the groups keep running")
    .argument("<folder>", "as `systole arbiter init` has written it")
    .argument("<url>", "of the function")
    .option("--yes", "ask no questions")
    .action(async (folder: string, url: string, options: AddOptions) =>
      (await import("./arbiter.js")).addArbiter(machine, folder, url, options, terminal),
    );
};
