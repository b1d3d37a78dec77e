// The cluster as a CIB, Pacemaker's database: nodes, attributes, resources and the constraints of constraints.ts. It has no history of operations.
import type { AttributeValues, ScriptedResource } from "@systole/sdk";
import { clusterProperties } from "./attribute-programs.js";
import type { ClusterGroup, ClusterNode, ClusterState } from "./cluster-state.js";
import { constraintsOf, constraintXml } from "./constraints.js";
import { FEATURE_SET } from "./node-programs.js";
import { xml, type Xml } from "./xml.js";

export function cibOf(state: ClusterState): Xml {
  const head = {
    crm_feature_set: FEATURE_SET,
    "validate-with": "none",
    epoch: state.view.record?.version ?? 0,
    num_updates: 0,
    admin_epoch: 0,
    "have-quorum": Number(state.hasQuorum),
    "dc-uuid": state.coordinator.id,
  };
  const { forever, reboot } = state.attributes;
  const nodes = state.nodes.map(({ id, name }) =>
    xml("node", { id, uname: name }, pairs("instance_attributes", `nodes-${id}`, forever[name])),
  );
  const constraints = constraintsOf(state).map((constraint) => constraintXml(constraint, state));
  return xml("cib", head, [
    xml("configuration", {}, [
      xml("crm_config", {}, pairs("cluster_property_set", "cib-bootstrap-options", clusterProperties(state))),
      xml("nodes", {}, nodes),
      xml("resources", {}, state.groups().flatMap(groupXml)),
      xml("constraints", {}, constraints),
    ]),
    xml(
      "status",
      {},
      state.nodes.map((node) => nodeState(node, reboot[node.name])),
    ),
  ]);
}

function pairs(tag: string, id: string, values: AttributeValues = {}): readonly Xml[] {
  const children = Object.entries(values).map(([name, value]) =>
    xml("nvpair", { id: `${id}-${name}`, name, value }),
  );
  return children.length === 0 ? [] : [xml(tag, { id }, children)];
}

function groupXml({ name, cloneId, promotable, copies: [resources = []] }: ClusterGroup): readonly Xml[] {
  const primitives = resources.map(primitiveXml);
  const content = primitives.length > 1 ? [xml("group", { id: `${name}-group` }, primitives)] : primitives;
  if (cloneId === undefined) return content;
  const meta = { ...resources[0]?.meta, promotable: String(promotable) };
  return [xml("clone", { id: cloneId }, [...pairs("meta_attributes", `${cloneId}-meta`, meta), ...content])];
}

function primitiveXml({ instance: id, agent, parameters }: ScriptedResource): Xml {
  const [kind = "", provider = "", type] = agent.split(":");
  const named = type === undefined ? { type: provider } : { provider, type };
  return xml(
    "primitive",
    { id, class: kind, ...named },
    pairs("instance_attributes", `${id}-set`, parameters),
  );
}

function nodeState({ id, name, online, expectedUp }: ClusterNode, values?: AttributeValues): Xml {
  const membership = {
    in_ccm: online,
    crmd: online ? "online" : "offline",
    join: online ? "member" : "down",
    expected: expectedUp ? "member" : "down",
  };
  return xml("node_state", { id, uname: name, ...membership }, [
    xml("transient_attributes", { id }, pairs("instance_attributes", `status-${id}`, values)),
  ]);
}
