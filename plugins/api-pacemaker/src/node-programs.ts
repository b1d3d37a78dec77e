// crm_node, crmadmin and pacemakerd, which tell of nodes and versions.
import { EXIT, Exit, lastOf, parseOptions, unsupported } from "./call.js";
import type { Program } from "./cluster-state.js";

/** The release of Pacemaker whose programs these resemble, and its feature set. Agents choose their options by them. */
export const VERSION = "2.1.5";
export const FEATURE_SET = "3.16.0";
export const VERSION_TEXT = `Pacemaker ${VERSION}\nProvided by Systole\n`;

export const pacemakerd: Program = ({ args }) => {
  if (!parseOptions(args, { features: "-F --features" }).has("features")) unsupported("starting Pacemaker");
  return `Pacemaker ${VERSION} (Build: systole)\n Supporting v${FEATURE_SET}:\n`;
};

const NODE_OPTIONS = {
  name: "-n --name",
  id: "-i --cluster-id",
  list: "-l --list",
  partition: "-p --partition",
  quorum: "-q --quorum",
} as const;

export const crmNode: Program = ({ args }, state) => {
  const { nodes } = state;
  switch (lastOf(parseOptions(args, NODE_OPTIONS), ["name", "id", "list", "partition", "quorum"])) {
    case "name":
      return `${state.node().name}\n`;
    case "id":
      return `${state.node().id}\n`;
    case "list":
      return nodes.map(({ id, name, online }) => `${id} ${name} ${online ? "member" : "lost"}\n`).join("");
    case "partition":
      return `${nodes.flatMap(({ name, online }) => (online ? `${name} ` : [])).join("")}\n`;
    case "quorum":
      return state.hasQuorum ? "1\n" : "0\n";
    case undefined:
      throw new Exit(EXIT.usage, "the command is missing");
  }
};

export const crmadmin: Program = ({ args }, state) => {
  const options = parseOptions(args, { status: "-S --status =", ignored: "-t --timeout =" });
  const node = state.node(options.get("status") ?? unsupported("crmadmin without --status"));
  if (!node.online) throw new Exit(EXIT.timeout, `${node.name} does not answer`);
  return `Controller on ${node.name} in state ${node === state.coordinator ? "S_IDLE" : "S_NOT_DC"}: ok\n`;
};
