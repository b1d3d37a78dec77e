// crm_resource and crm_failcount, which tell of one resource.
import { Exit, lastOf, parseOptions, required, unsupported } from "./call.js";
import type { ClusterState, Program } from "./cluster-state.js";

const RESOURCE_OPTIONS = {
  locate: "-W --locate",
  get: "-g --get-parameter =",
  change: "-p --set-parameter -d --delete-parameter =",
  ban: "-B --ban",
  fail: "-F --fail",
  resource: "-r --resource =",
  node: "-N --node -H --host-uname =",
  meta: "-m --meta",
  utilization: "-z --utilization",
  promoted: "--promoted --master",
  quiet: "-Q --quiet",
  value: "-v --parameter-value =",
} as const;

export const crmResource: Program = async ({ args }, state) => {
  const options = parseOptions(args, RESOURCE_OPTIONS);
  const command =
    lastOf(options, ["locate", "get", "change", "ban", "fail"]) ?? unsupported("lists of resources");
  const id = required(options.get("resource"), "the name of the resource");
  switch (command) {
    case "locate":
      return locate(id, options.has("quiet"), state);
    case "get": {
      const { meta, parameters } = state.resource(id);
      const values = options.has("utilization") ? {} : options.has("meta") ? meta : parameters;
      const name = options.get("get") ?? "";
      if (!Object.hasOwn(values, name)) throw new Exit(0, `${id} has no attribute ${name}`);
      return `${values[name]}\n`;
    }
    case "change":
      // Agents of virtual machines report their size by default. No placement depends on it.
      return options.has("utilization") ? "" : unsupported("changes of the configuration by agents");
    case "ban": {
      const node = state.node(options.get("node") ?? unsupported("a ban without --node")).name;
      const role = options.has("promoted") && ({ role: "promoted" } as const);
      await state.record({
        kind: "wish",
        wish: { kind: "ban", group: state.groupOf(id).name, node, ...role },
      });
      return "";
    }
    case "fail":
      state.restart(state.resource(id).name);
      return "";
  }
};

function locate(id: string, quiet: boolean, state: ClusterState): string {
  const lines = state.groupOf(id).copies.flatMap((copy) => {
    const { node, role } = copy.find(({ instance }) => instance === id) ?? copy[0] ?? {};
    if (node === undefined) return [];
    const promoted = role === "Promoted" ? " Promoted" : "";
    return quiet ? `${node.name}\n` : `resource ${id} is running on: ${node.name}${promoted}\n`;
  });
  if (lines.length === 0 && !quiet) throw new Exit(0, `resource ${id} is NOT running`);
  return lines.join("");
}

const FAILCOUNT_OPTIONS = {
  query: "-G --query --get-value",
  resource: "-r --resource --resource-id =",
  node: "-N --node -U --uname =",
  quiet: "-q -Q --quiet",
} as const;

/** Other nodes report only the sum for a group, so that is the count of each of its resources. */
export const crmFailcount: Program = ({ args }, state) => {
  const options = parseOptions(args, FAILCOUNT_OPTIONS);
  const id = required(options.get("resource"), "the name of the resource");
  const { name } = state.node(options.get("node"));
  const count = state.groupOf(id).failures.find(({ node }) => node === name)?.count ?? 0;
  return options.has("quiet") ? `${count}\n` : `scope=status  name=fail-count-${id} value=${count}\n`;
};
