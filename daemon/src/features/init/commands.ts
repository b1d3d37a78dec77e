// Declares `systole init`.
import { collect, type Commands, haDir, runDir, stateDir } from "../../kit/options.js";
import type { InitOptions } from "./init.js";

const INIT_HELP = `
Without --node, this machine becomes a running cluster, and the command prints the line with which the next machine joins:
  systole init --address 192.0.2.10 --service nginx
It changes nothing if the machine has that configuration already.

In a cloud, its API moves the virtual IP (docs/recipes/clouds.md):
  systole init --cloud aws --address 203.0.113.10 --service nginx

With --node for other nodes, it only writes files with a shared key, which you copy to them:
  systole init --yes --cluster web --node alpha=192.0.2.11 --node bravo=192.0.2.12 \\
    --interface eth0 --address 192.0.2.10/24 --service nginx
`;

export const commands: Commands = (program, terminal, machine) => {
  program
    .command("init")
    .description("make this machine the first node of a cluster; asks for what the options leave open")
    .addOption(haDir("directory to write to"))
    .addOption(stateDir())
    .addOption(runDir())
    .option(
      "--cluster <name>",
      "name of the cluster and its group; otherwise web, db for a database, or on a terminal that of the service",
    )
    .option(
      "--node <name=address>",
      "a node, this one first; repeat for each node. One other node is added to this one",
      collect,
    )
    .option("--interface <name>", "interface for heartbeats and virtual IPs")
    .option(
      "--address <address/prefix>",
      "virtual IP (VIP) that the cluster keeps on one of its nodes, optionally with /INTERFACE; repeatable",
      collect,
    )
    .option("--service <name>", "service that runs with the VIP, such as nginx; repeatable", collect)
    .option("--everywhere", "run the service on every node, and move only the VIP; sessions do not move")
    .option("--leave-data", "accept that the data of the service stays behind when its group moves")
    .option(
      "--standby-address <address/prefix>",
      "with a database: VIP that leads to a replica, for reads; repeatable",
      collect,
    )
    .option(
      "--preset <name>",
      "how soon an unreachable node counts as offline: lan, vm, cloud, wan; otherwise chosen for this machine",
    )
    .option(
      "--ping <address>",
      "host that shows whether one of two nodes reaches the network; default: the gateway",
    )
    .option("--watchdog", "fence by watchdog: a node that hangs is reset; needs three nodes")
    .option("--no-watchdog", "do not offer that")
    .option("--cloud <name>", "the cloud whose API moves the VIP: aws or hetzner")
    .option("--cloud-token-file <file>", "its API token, if it needs one; - is standard input")
    .option("--cloud-option <key=value>", "a setting of its plugin, such as an endpoint; repeatable", collect)
    .option("--fence", "with --cloud: an unreachable node is powered off before another takes over")
    .option("--no-fence", "do not offer that")
    .option("--token-file <file>", "invite machines with these tokens, one in each line; - is standard input")
    .option("--no-start", "write the files, but do not start the daemon")
    .option("--json", "print ok, changed, reason, address and token as JSON")
    .option("--yes", "ask no questions; fail if an answer is missing")
    .option("--force", "replace an existing systole.yaml")
    .addHelpText("after", INIT_HELP)
    .action(async (options: InitOptions) => (await import("./init.js")).init(machine, options, terminal));
};
