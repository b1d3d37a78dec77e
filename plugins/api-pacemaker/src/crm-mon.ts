// crm_mon: the state of the cluster, once, as XML. It always shows the present state, also to a caller that has set CIB_file.
import { MUST_SCORE } from "@systole/sdk";
import { parseOptions, unsupported } from "./call.js";
import type { ClusterGroup, ClusterNode, ClusterState, PlacedResource, Program } from "./cluster-state.js";
import { constraintsOf } from "./constraints.js";
import { VERSION } from "./node-programs.js";
import { printXml, xml, type Xml } from "./xml.js";

const OPTIONS = {
  olderXml: "-X --as-xml",
  format: "--output-as =",
  ignored: "-1 --one-shot -r --inactive -A --show-node-attributes",
} as const;

export const crmMon: Program = ({ args }, state) => {
  const options = parseOptions(args, OPTIONS);
  if (!options.has("olderXml") && options.get("format") !== "xml") unsupported("output other than XML");
  const groups = state.groups();
  const resources = groups.flatMap(({ copies }) => copies.flat());
  const nodes = state.nodes.map((node) => nodeXml(node, resources, state));
  const parts = [
    summaryXml(state, resources.length),
    xml("nodes", {}, nodes),
    xml("resources", {}, groups.flatMap(groupXml)),
    xml("node_attributes", {}, attributesXml(state)),
    xml("bans", {}, bansXml(state)),
  ].filter(({ children }) => children.length > 0);
  if (options.has("olderXml")) return printXml(xml("crm_mon", { version: VERSION }, parts));
  const head = { "api-version": "2.25", request: ["crm_mon", ...args].join(" ") };
  return printXml(xml("pacemaker-result", head, [...parts, xml("status", { code: 0, message: "OK" })]));
};

function summaryXml(state: ClusterState, resources: number): Xml {
  const { name, id } = state.coordinator;
  return xml("summary", {}, [
    xml("current_dc", { present: true, name, id, with_quorum: state.hasQuorum }),
    xml("nodes_configured", { number: state.nodes.length }),
    xml("resources_configured", { number: resources }),
    xml("cluster_options", { "stonith-enabled": state.fencing }),
  ]);
}

function nodeXml(node: ClusterNode, resources: readonly PlacedResource[], state: ClusterState): Xml {
  const mode = state.view.record?.modes[node.name];
  return xml("node", {
    name: node.name,
    id: node.id,
    online: node.online,
    standby: mode === "standby",
    maintenance: mode === "maintenance",
    pending: false,
    unclean: node.unclean,
    expected_up: node.expectedUp,
    is_dc: node === state.coordinator,
    resources_running: resources.filter((resource) => resource.node === node).length,
    type: "member",
  });
}

function groupXml({ name, cloneId, promotable, copies }: ClusterGroup): readonly Xml[] {
  const content = copies.flatMap((copy, number) => {
    const id = cloneId === undefined ? `${name}-group` : `${name}-group:${number}`;
    const resources = copy.map(resourceXml);
    return copy.length > 1 ? xml("group", { id, number_resources: copy.length }, resources) : resources;
  });
  return cloneId === undefined ? content : [xml("clone", { id: cloneId, multi_state: promotable }, content)];
}

function resourceXml({ instance, agent, role, failed, node }: PlacedResource): Xml {
  const places = node === undefined ? [] : [xml("node", { name: node.name, id: node.id })];
  const state = { role, active: node !== undefined, orphaned: false, blocked: false, managed: true, failed };
  return xml(
    "resource",
    { id: instance, resource_agent: agent, ...state, nodes_running_on: places.length },
    places,
  );
}

function attributesXml({ nodes, attributes: { forever, reboot } }: ClusterState): readonly Xml[] {
  return nodes.flatMap(({ name: node, online }) => {
    const values = Object.entries({ ...forever[node], ...reboot[node] })
      .filter(([name]) => online && !name.startsWith("#"))
      .toSorted(([one], [other]) => (one < other ? -1 : 1))
      .map(([name, value]) => xml("attribute", { name, value }));
    return values.length === 0 ? [] : xml("node", { name: node }, values);
  });
}

/** The handlers of DRBD look for the id of their constraint, or of its rule. */
function bansXml(state: ClusterState): readonly Xml[] {
  const role = { "promoted-only": true, master_only: true };
  return constraintsOf(state).flatMap(({ id, group, banned }) =>
    banned.map((node) => xml("ban", { id, resource: `${group}-clone`, node, weight: -MUST_SCORE, ...role })),
  );
}
