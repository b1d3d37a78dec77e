// Declares `systole promote` and `recopy`.
import { addOperation, type Commands } from "../../kit/options.js";
import type { OrderOptions } from "./orders.js";

const NAME = ["<group-or-resource>", "a replicated one, as `systole status` shows it"] as const;

const PROMOTE_HELP = `
Use it only while there is no primary, and the nodes that may have later writes are gone. Make sure that their machines are off.
Without --accept-loss it shows what may be lost; on a terminal it then asks. For a switchover, use \`systole move\`.
While the group is disabled, it only chooses the data that counts, such as a restored backup.
`;

const RECOPY_HELP = `
The copy runs in the background, and continues after Ctrl-C or --timeout. The node keeps its old data if its disk has room.
Without room it deletes that data only if the primary is known to have all its commits, or with --replace-data.
`;

export const commands: Commands = (program, terminal, machine) => {
  addOperation(program, "promote", "make a replica the primary, even if writes are lost")
    .argument(...NAME)
    .argument("<node>", "the node whose data the cluster uses from now on")
    .option("--accept-loss", "do not ask; the writes that this replica lacks are lost")
    .addHelpText("after", PROMOTE_HELP)
    .action(async (name: string, node: string, options: OrderOptions) =>
      (await import("./orders.js")).promote(machine, name, node, options, terminal),
    );
  addOperation(program, "recopy", "rebuild a replica from the primary's data")
    .argument(...NAME)
    .argument("<node>", "the node whose data is replaced")
    .option("--yes", "do not ask, even if the node has data that is not the cluster's")
    .option("--replace-data", "delete the old data if it cannot be kept, even with commits that only it has")
    .addHelpText("after", RECOPY_HELP)
    .action(async (name: string, node: string, options: OrderOptions) =>
      (await import("./orders.js")).recopy(machine, name, node, options, terminal),
    );
};
