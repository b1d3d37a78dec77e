// Declares `systole init`.
import { type Commands, haDir } from "../../kit/options.js";
import type { InitOptions } from "./init.js";

const INIT_HELP = `
Examples without questions:
  systole init --yes --node bravo --address 192.0.2.10 --service nginx     this machine and bravo; finds out the rest
  systole init --yes --cluster web --node alpha=192.0.2.11 --node bravo=192.0.2.12 \\
    --interface eth0 --address 192.0.2.10/24 --service nginx
`;

const collect = (value: string, earlier: readonly string[] = []): readonly string[] => [...earlier, value];

export const commands: Commands = (program, terminal) => {
  program
    .command("init")
    .description("write a first systole.yaml and its key; asks for what the options leave open")
    .addOption(haDir("directory to write to"))
    .option("--cluster <name>", "name of the cluster")
    .option(
      "--node <name=address>",
      "a node, this one first; repeat for each node. One other node is added to this one",
      collect,
    )
    .option("--interface <name>", "interface that carries the cluster's messages and addresses")
    .option(
      "--address <address/prefix>",
      "address that the cluster keeps on one of its nodes; repeatable",
      collect,
    )
    .option("--service <name>", "service that runs with the address, such as nginx; repeatable", collect)
    .option("--preset <name>", "how soon a silent node counts as dead: lan, vm, cloud, wan")
    .option(
      "--ping <address>",
      "host that shows whether a node reaches the network; the gateway unless given",
    )
    .option("--watchdog", "fence by watchdog: a node that hangs is reset; needs three nodes")
    .option("--no-watchdog", "do not offer that")
    .option("--yes", "ask no questions; fail if an answer is missing")
    .option("--force", "replace an existing systole.yaml; an existing key is kept")
    .addHelpText("after", INIT_HELP)
    .action(async (options: InitOptions) => (await import("./init.js")).init(options, terminal));
};
