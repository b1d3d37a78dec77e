// Declares `systole add` and `systole remove`.
import { addOperation, collect, type Commands } from "../../kit/options.js";
import type { AddOptions } from "./add.js";
import type { RemoveOptions } from "./remove.js";

const ADD_HELP = `
A virtual IP (VIP) with a service makes a new group, named after the service. One of them alone joins the only group.
The command changes nothing if the cluster has them already.

Examples:
  systole add --address 192.0.2.11 --service systemd:shop    a new group, shop
  systole add --address 192.0.2.12 --group web               one more VIP for web
`;

const REMOVE_HELP = `
Their settings, their paths under \`sync\` and the constraints of a group go too. Files stay, and units stay disabled.
A database is removed with its virtual IPs, and keeps its data.
The command changes nothing if the cluster does not have them.

Examples:
  systole remove shop          the group, with all its resources
  systole remove 192.0.2.12    one virtual IP
`;

export const commands: Commands = (program, terminal, machine) => {
  addOperation(program, "add", "add a virtual IP or a service to the cluster, on every node")
    .option("--address <address/prefix>", "virtual IP (VIP), as for `init`; repeatable", collect)
    .option(
      "--standby-address <address/prefix>",
      "with a database: VIP that leads to a replica, for reads; repeatable",
      collect,
    )
    .option("--service <name>", "service, such as nginx or systemd:UNIT; repeatable", collect)
    .option("--group <name>", "group that gets them; it is made if it does not exist")
    .option("--interface <name>", "interface for the VIPs, if it is not that of their network")
    .option("--everywhere", "run the service on every node, and move only the VIP; sessions do not move")
    .option("--leave-data", "accept that the data of the service stays behind when its group moves")
    .option("--replace-files", "replace files of the service that someone has written on another node")
    .option("--stop-services", "stop a service that runs with data on another node")
    .option("--keep-files", "do not copy the files of the service from this node to the others")
    .option("--yes", "ask no questions")
    .addHelpText("after", ADD_HELP)
    .action(async (options: AddOptions) => (await import("./add.js")).add(machine, options, terminal));
  addOperation(program, "remove", "stop a group, a virtual IP or a service, and remove it from the cluster")
    .argument("[names...]", "groups or resources")
    .option("--address <address>", "virtual IP; repeatable", collect)
    .option("--service <name>", "service, also if a group has its name; repeatable", collect)
    .option("--group <name>", "remove them only from this group; alone, remove the group")
    .option("--yes", "ask no questions")
    .addHelpText("after", REMOVE_HELP)
    .action(async (names: readonly string[], options: RemoveOptions) =>
      (await import("./remove.js")).remove(machine, names, options, terminal),
    );
};
