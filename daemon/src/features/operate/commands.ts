// Declares the commands for a running cluster: `systole standby`, `move`, `ban` and the like, and `systole node`.
import type { GroupSet, NodeRequest } from "@systole/core/ports";
import { Argument, InvalidArgumentError } from "commander";
import {
  addOperation,
  lasting,
  oneNode,
  type Lasting,
  type OneNode,
  type Commands,
} from "../../kit/options.js";
import { operate, type OperateOptions } from "../../node/control/operate.js";
import { addAttributeCommands } from "./attributes.js";
import type * as cost from "./cost.js";
import type { CostOptions } from "./cost.js";

const YES = [
  "--yes",
  "do not ask, even if this costs the quorum, the last spare node or subscribers",
] as const;

const moveGroups: typeof cost.moveGroups = async (...given) =>
  (await import("./cost.js")).moveGroups(...given);
const takeOut: typeof cost.takeOut = async (...given) => (await import("./cost.js")).takeOut(...given);

const groupSet = () =>
  new Argument("[groups]", "all, those whose home is this node (local), or another node (foreign)")
    .choices(["all", "local", "foreign"])
    .default("all");

export const commands: Commands = (program, terminal, machine) => {
  const operation = (name: string, description: string) => addOperation(program, name, description);
  operation("standby", "move groups off this node once; to keep them away, prefer `node standby`")
    .addArgument(groupSet())
    .option(...YES)
    .action((set: GroupSet, options: CostOptions) =>
      moveGroups(machine, { command: "standby", set }, options, terminal),
    );
  operation("takeover", "move groups from other nodes to this node, and end its standby")
    .addArgument(groupSet())
    .option(...YES)
    .action((set: GroupSet, options: CostOptions) =>
      moveGroups(machine, { command: "takeover", set }, options, terminal),
    );
  operation("move", "move one group to a node; without a node, to the next that can run it")
    .argument("<group-or-resource>", "as `systole status` shows it, or one of its resources")
    .argument("[node]", "the node to run it on")
    .addOption(lasting("keep the node preferred for so long, e.g. 10m"))
    .option(...YES)
    .action((group: string, node: string | undefined, options: CostOptions & Lasting) =>
      moveGroups(machine, { command: "move", group, to: node, forMs: options.for }, options, terminal),
    );
  addRecordCommands(program, terminal, machine);
  operation("restart", "restart a resource where it runs, and the resources that start after it")
    .argument(
      "<resource-or-group>",
      "as `systole status` shows it; a group restarts all its resources, a replicated one on each node in turn",
    )
    .addOption(oneNode("restart it on this node; for a group with copies"))
    .action((name: string, options: OperateOptions & OneNode) =>
      operate(machine, { command: "restart", name, node: options.node }, options, terminal),
    );
  operation(
    "restart-daemon",
    "replace the daemon, e.g. after an upgrade, while its groups keep running",
  ).action((options: OperateOptions) => operate(machine, { command: "restart-daemon" }, options, terminal));
  operation("cleanup", "clear failures on every node, and start what stayed stopped because of them")
    .argument("[group-or-resource]", "as `systole status` shows it; without it, every group")
    .addOption(oneNode("clear only the failures on this node"))
    .action((name: string | undefined, options: OperateOptions & OneNode) =>
      operate(machine, { command: "cleanup", name, node: options.node }, options, terminal),
    );
  operation("stop", "stop the daemon after it has handed over or stopped its groups")
    .option(...YES)
    .action((options: CostOptions) => takeOut(machine, { command: "stop" }, options, terminal));
  addNodeCommands(program, terminal, machine);
  addAttributeCommands(program, terminal, machine);
};

type BanOptions = CostOptions & { readonly promotion?: boolean };

const SWITCHES = {
  disable: "stop a group and the groups that need it, and keep them stopped",
  enable: "let a disabled group run again, and the groups that need it",
} as const;

const addRecordCommands: Commands = (program, terminal, machine) => {
  addOperation(program, "ban", "keep a group off a node; without a node, off the one where it runs")
    .argument("<group-or-resource>", "as `systole status` shows it, or one of its resources")
    .argument("[node]", "the node that must not run it")
    .option("--promotion", "let the replica on the node run, but never promote it")
    .option(...YES)
    .addOption(lasting("how long it lasts, e.g. 10m; without it, until `systole clear`"))
    .action(async (group: string, node: string | undefined, options: BanOptions & Lasting) => {
      const command = options.promotion === true ? "ban-promotion" : "ban";
      return takeOut(machine, { command, group, node, forMs: options.for }, options, terminal);
    });
  addOperation(program, "unban", "end one ban, and keep the other moves and bans of the group")
    .argument("<group-or-resource>", "as `systole status` shows it, or one of its resources")
    .argument("<node>", "the node that it is banned from")
    .option("--promotion", "end the ban on the promotion")
    .action(async (group: string, node: string, options: BanOptions) => {
      const command = options.promotion === true ? "unban-promotion" : "unban";
      return operate(machine, { command, group, node }, options, terminal);
    });
  for (const command of ["disable", "enable"] as const)
    addOperation(program, command, SWITCHES[command])
      .argument("<group-or-resource>", "as `systole status` shows it, or one of its resources")
      .action((group: string, options: OperateOptions) =>
        operate(machine, { command, group }, options, terminal),
      );
  addOperation(program, "clear", "remove the placement that `move` and `ban` set for a group, or for all")
    .argument("[group-or-resource]", "as `systole status` shows it; without it, everything")
    .action((group: string | undefined, options: OperateOptions) =>
      operate(machine, { command: "clear", group }, options, terminal),
    );
  addOperation(
    program,
    "maintenance",
    "switch maintenance on or off: Systole starts and stops nothing, and ignores failures",
  )
    .addArgument(new Argument("<switch>", "whether maintenance is on").choices(["on", "off"]))
    .argument("[group-or-resource]", "as `systole status` shows it; without it, the whole cluster")
    .action(async (word: "on" | "off", group: string | undefined, options: OperateOptions) => {
      if (word === "off") await (await import("./cost.js")).warnOfForks(machine, group, options, terminal);
      return operate(machine, { command: "maintenance", on: word === "on", group }, options, terminal);
    });
};

const NODE_HELP = `
standby, maintenance and online apply to the node that you name, or to this one. They last until you end them, even across
restarts. Before you work on a machine, use \`node standby\` rather than \`standby\`. Beside a node that runs heartbeat, this node
can only give its groups away once, and take them back.

Examples:
  systole node standby             move all groups off this node, e.g. before you work on the machine
  systole node online              let it run groups again
  systole node maintenance third   neither start nor stop anything on third, and ignore failures
  systole node attribute third disk ssd   set an attribute that placement rules use; without a value, restore the configured one
  systole node weight third 50     set the weight that heartbeat clients read; quorum votes are set in systole.yaml
  systole node site third berlin   record where the machine stands
`;

function parseWeight(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Write a whole number, e.g. 100.");
}

/** Adds `node standby`, `online`, `maintenance`, `attribute`, `weight` and `site`. */
const addNodeCommands: Commands = (program, terminal, machine) => {
  const edit = (request: NodeRequest, options: OperateOptions): Promise<number> =>
    operate(machine, { command: "node", edit: request }, options, terminal);
  const node = program
    .command("node")
    .description(
      "add, delete and describe nodes of the running cluster; put a node in standby or maintenance",
    )
    .helpCommand(false)
    .addHelpText("after", NODE_HELP);
  const command = (name: string, description: string) => addOperation(node, name, description);
  addModeCommands(node, terminal, machine);
  command("weight", "set the weight that heartbeat clients read; quorum votes are set in systole.yaml")
    .argument("<node>", "as `systole status` shows it")
    .argument("<weight>", "a whole number; 100 is what every node has at first", parseWeight)
    .action((name: string, weight: number, options: OperateOptions) =>
      edit({ kind: "weight", node: name, weight }, options),
    );
  command("site", "set the site of a node, i.e. where the machine stands")
    .argument("<node>", "as `systole status` shows it")
    .argument("<site>", "a word of at most 64 characters")
    .action((name: string, site: string, options: OperateOptions) =>
      edit({ kind: "site", node: name, site }, options),
    );
};

const MODES = {
  standby: "put a node in standby: move all its groups to other nodes",
  online: "end standby or maintenance: the node runs groups again, and takes back those whose home it is",
  maintenance: "put a node in maintenance: start and stop nothing on it, and ignore failures",
} as const;

/** Adds the subcommands of `node` for modes and attributes. */
const addModeCommands: Commands = (node, terminal, machine) => {
  addOperation(node, "standby", MODES.standby)
    .argument("[node]", "as `systole status` shows it; without it, this node")
    .option(...YES)
    .action((name: string | undefined, options: CostOptions) =>
      takeOut(machine, { command: "node-mode", mode: "standby", node: name }, options, terminal),
    );
  for (const mode of ["online", "maintenance"] as const)
    addOperation(node, mode, MODES[mode])
      .argument("[node]", "as `systole status` shows it; without it, this node")
      .action((name: string | undefined, options: OperateOptions) =>
        mode === "online"
          ? operate(machine, { command: "node-mode", mode, node: name }, options, terminal)
          : takeOut(machine, { command: "node-mode", mode, node: name }, { ...options, yes: true }, terminal),
      );
  addOperation(
    node,
    "attribute",
    "set an attribute of a node that placement rules use, in place of the configured value",
  )
    .argument("<node>", "as `systole status` shows it")
    .argument("<name>", "name of the attribute")
    .argument("[value]", "without it, the configured value counts again")
    .option(
      "--until-reboot",
      "the node keeps the value only until its daemon stops; it overrides a lasting one",
    )
    .action(
      async (
        name: string,
        attribute: string,
        value: string | undefined,
        options: OperateOptions & { untilReboot?: boolean },
      ) => {
        const command = options.untilReboot === true ? "node-attribute-until-reboot" : "node-attribute";
        return operate(machine, { command, node: name, name: attribute, value }, options, terminal);
      },
    );
};
