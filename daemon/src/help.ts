// The help for a newcomer: the everyday commands on one screen of 80 by 24, and ours for the words of other cluster managers.
import { externalCommands } from "./kit/external-command.js";
import type { Machine } from "./kit/machine.js";

/** By heading: a command line, and what it does. */
const EVERYDAY: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "Set up": {
    init: "make this machine the first node of a cluster",
    "join ADDRESS TOKEN": "add this machine; `systole invite` prints the line",
    add: "add a virtual IP or a service to the cluster",
    leave: "take this machine out of the cluster",
  },
  Look: {
    status: "show problems, nodes, and where each group runs",
    doctor: "show what will go wrong at the next failover",
    "explain GROUP": "show why a group is where it is",
    history: "show which node served when",
  },
  Change: {
    apply: "apply the edited systole.yaml on every node",
    "move GROUP [NODE]": "move a group to another node",
    "maintenance on|off": "stop managing the groups, or resume",
    "update -- COMMAND": "run a command on one node at a time",
  },
};
const LINE_COLUMNS = 20;

type Rows = readonly (readonly [string, string])[];

/** `names`: the commands that this program has. */
export function shortHelp(
  machine: Machine,
  description: string,
  names: readonly string[],
  ofPlugins: Rows,
): string {
  const parts = Object.entries(EVERYDAY).map(([heading, commands]) => {
    const known = Object.entries(commands).filter(([line]) => names.includes(line.replace(/ .*/, "")));
    return section(heading, known);
  });
  return `Usage: systole COMMAND [options]
${description}

${parts.join("\n")}${addedHelp(machine, names, ofPlugins)}
"systole help COMMAND" describes a command.
"systole help --all" lists all commands, with examples and exit codes.
`;
}

/** Lists the programs `systole-NAME` in PATH, except those that one of `names` hides. Empty if there are none. */
export function addedHelp(machine: Machine, names: readonly string[], ofPlugins: Rows = []): string {
  const added = [...ofPlugins, ...[...externalCommands(machine)].filter(([name]) => !names.includes(name))];
  return added.length === 0 ? "" : `\n${section("Added", added)}`;
}

function section(heading: string, rows: Rows): string {
  return `${heading}:\n${rows.map(([line, what]) => `  ${line.padEnd(LINE_COLUMNS)} ${what}\n`).join("")}`;
}

/** Commands of pcs, crm, patronictl and their relatives, and what to run instead. */
export const FOREIGN_WORDS: Readonly<Record<string, string>> = {
  "failover switchover migrate relocate":
    "`systole move GROUP [NODE]` moves a group, and `systole drill` tries a failover",
  "unmigrate unmove": "`systole clear GROUP` ends a move or ban",
  "list topology show info members crm_mon":
    "`systole status` shows the cluster, and `systole monitor` follows it",
  "pause unmanage freeze": "`systole maintenance on [GROUP]` makes the cluster start and stop nothing",
  "resume manage unfreeze": "`systole maintenance off [GROUP]` ends a maintenance",
  "online unstandby": "`systole node online [NODE]` ends a node's standby",
  "reinit reinitialize":
    "`systole recopy GROUP NODE` rebuilds the replica of a database; for others, see docs/reference/ocf-agents.md",
  "refresh reprobe failcount": "`systole cleanup [GROUP]` forgets failures",
  start: "`systemctl start systole` starts the daemon, and `systole enable GROUP` a disabled group",
  "edit-config configure constraint property cibadmin":
    "edit /etc/ha.d/systole.yaml, and run `systole apply`",
  "show-config cib": "`systole config show` shows the values in effect",
  "resource crm_resource":
    "`systole move`, `systole restart`, `systole disable` and `systole cleanup` act on groups and resources",
  "stonith stonith_admin": "`systole fence list` shows the devices, and `systole fence NODE` fences a node",
  "verify crm_verify": "`systole check` checks the configuration",
  crm_simulate: "`systole simulate` shows what a fault would do, and `systole plan` what an edit would do",
  crm_report: "`systole report` writes an archive for support",
  setup: "`systole init` makes a cluster",
  destroy: "`systole leave` takes this machine out of its cluster",
};

export function adviceFor(word: string): string | undefined {
  return Object.entries(FOREIGN_WORDS).find(([words]) => words.split(" ").includes(word))?.[1];
}
