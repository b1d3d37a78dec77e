// Writes a situation as Pacemaker's cluster information base (CIB): the XML file of configuration and status that its scheduler reads.
import type { NodeStanding, PlacementState, RunningInstance } from "@systole/core/engine";
import {
  MUST_SCORE,
  type PlacementConstraint,
  type PlacementGroup,
  type PlacementRules,
} from "@systole/core/ports";

/**
 * The scheduler needs only the name of an agent, which need not be installed. The device allows nodes to be fenced, and runs on no node.
 */
export const FENCE_DEVICE = "zz-fence";

/** The id of a group's outermost element. */
function outerId({ name, clone, promotable, resources }: PlacementGroup): string {
  if (clone !== undefined || promotable !== undefined) return `${name}-clone`;
  return resources.length > 1 ? `${name}-group` : (resources[0]?.name ?? name);
}

function pair(id: string, name: string, value: string): string {
  return `<nvpair id="${id}-${name.replaceAll(/[^\w-]/g, "-")}" name="${name}" value="${value}"/>`;
}

interface ClusterFile {
  readonly rules: PlacementRules;
  readonly state: PlacementState;
  readonly fencing: boolean;
}

export function cibOf({ rules, state, fencing }: ClusterFile): string {
  const groups = rules.groups.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const sorted = { ...rules, groups };
  return `<cib crm_feature_set="3.0.14" validate-with="pacemaker-3.2" epoch="1" num_updates="0" admin_epoch="0" have-quorum="${state.quorum ? 1 : 0}">
<configuration>
<crm_config><cluster_property_set id="options">
${pair("options", "stonith-enabled", String(fencing))}
${pair("options", "no-quorum-policy", rules.noQuorum ?? "stop")}
${pair("options", "maintenance-mode", String(state.maintenance === "cluster"))}
${pair("options", "concurrent-fencing", "true")}
</cluster_property_set></crm_config>
<nodes>
${rules.nodes.map(({ name, attributes }) => nodeXml(name, attributes, state)).join("\n")}
</nodes>
<resources>
${groups.map((group) => groupXml(group, state)).join("\n")}
<primitive id="${FENCE_DEVICE}" class="stonith" type="fence_dummy"/>
</resources>
<constraints>
${constraintsXml(sorted, state)}
</constraints>
</configuration>
${statusXml(sorted, state)}
</cib>
`;
}

function nodeXml(
  name: string,
  attributes: Readonly<Record<string, string>>,
  { nodes }: PlacementState,
): string {
  const standing = nodes.find((one) => one.name === name)?.standing;
  const all = {
    ...attributes,
    standby: String(standing === "standby"),
    maintenance: String(standing === "maintenance"),
  };
  const pairs = Object.entries(all).map(([key, value]) => pair(`node-${name}`, key, value));
  return `<node id="${name}" uname="${name}"><instance_attributes id="node-${name}">${pairs.join("")}</instance_attributes></node>`;
}

function groupXml(group: PlacementGroup, state: PlacementState): string {
  const left = group.resources.some(({ name }) => state.maintenance.includes(name));
  const meta = {
    "resource-stickiness": String(stickinessOf(group)),
    ...(state.maintenance.includes(group.name) || left ? { "is-managed": "false" } : {}),
  };
  const primitives = group.resources.map((resource) =>
    primitiveXml(resource, group.promotable !== undefined),
  );
  const inner =
    primitives.length > 1
      ? `<group id="${group.name}-group">${metaXml(`${group.name}-group`, meta)}${primitives.join("")}</group>`
      : primitives.join("").replace(/(<primitive [^>]*>)/, `$1${metaXml(`${group.name}-one`, meta)}`);
  return group.clone === undefined && group.promotable === undefined ? inner : cloneXml(group, inner);
}

function stickinessOf({ failback, stickiness = 1, resources }: PlacementGroup): number {
  return failback === "manual" ? Math.ceil(100_000 / resources.length) : stickiness;
}

function cloneXml({ name, clone, promotable }: PlacementGroup, inner: string): string {
  const perNode = clone?.perNode ?? 1;
  const meta = {
    interleave: "true",
    "clone-node-max": String(perNode),
    "globally-unique": String(perNode > 1),
    ...(clone?.max === undefined ? {} : { "clone-max": String(clone.max) }),
    ...(promotable === undefined
      ? {}
      : {
          promotable: "true",
          "promoted-max": String(promotable.promoted),
          "master-max": String(promotable.promoted),
        }),
  };
  return `<clone id="${name}-clone">${metaXml(`${name}-clone`, meta)}${inner}</clone>`;
}

function primitiveXml(
  { name, rules = {} }: PlacementGroup["resources"][number],
  promotable: boolean,
): string {
  const { onFail = "restart", migrationThreshold = 3, failureTimeoutMs = 600_000 } = rules;
  const meta = {
    "migration-threshold": String(onFail === "move" ? 1 : migrationThreshold),
    "failure-timeout": `${failureTimeoutMs / 1000}s`,
  };
  const words = onFail === "move" ? "restart" : onFail;
  const ops = promotable
    ? `<op id="${name}-m1" name="monitor" interval="9s" role="Master" on-fail="${words}"/><op id="${name}-m2" name="monitor" interval="10s" role="Slave" on-fail="${words}"/>`
    : `<op id="${name}-m2" name="monitor" interval="10s" on-fail="${words}"/>`;
  const type = promotable ? "Stateful" : "Dummy";
  return `<primitive id="${name}" class="ocf" provider="pacemaker" type="${type}">${metaXml(name, meta)}<operations>${ops}</operations></primitive>`;
}

function metaXml(id: string, values: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(values).map(([key, value]) => pair(`${id}-meta`, key, value));
  return `<meta_attributes id="${id}-meta">${pairs.join("")}</meta_attributes>`;
}

/** Preferences, constraints, and moves and bans of operators. */
function constraintsXml(rules: PlacementRules, { wishes }: PlacementState): string {
  const ids = new Map<string, string>();
  for (const group of rules.groups) {
    for (const { name } of group.resources) ids.set(name, outerId(group));
    ids.set(group.name, outerId(group));
  }
  const idOf = (name: string): string => ids.get(name) ?? name;
  const lines = [
    ...rules.nodes.map(({ name }) => locationXml(FENCE_DEVICE, name, -MUST_SCORE)),
    ...rules.groups.flatMap((group) => rules.nodes.flatMap(({ name }) => preferencesXml(group, name))),
    ...wishes.map(({ kind, group, node }) =>
      locationXml(idOf(group), node, kind === "move" ? MUST_SCORE : -MUST_SCORE, `cli-${kind}`),
    ),
    ...rules.constraints.map((one, index) => constraintXml(one, index, idOf)),
  ];
  return lines.join("\n");
}

function preferencesXml(group: PlacementGroup, node: string): readonly string[] {
  const id = outerId(group);
  const worth = worthOf(group, node);
  const lines = worth === 0 ? [] : [locationXml(id, node, worth)];
  if (group.promotable !== undefined && worth !== 0)
    lines.push(
      `<rsc_location id="promote-${id}-${node}" rsc="${id}"><rule id="promote-${id}-${node}-rule" role="Master" score="${score(worth)}"><expression id="promote-${id}-${node}-where" attribute="#uname" operation="eq" value="${node}"/></rule></rsc_location>`,
    );
  if (group.never?.includes(node) === true) lines.push(locationXml(id, node, -MUST_SCORE, "never"));
  return lines;
}

/** The scores of preferred nodes, as docs/reference/placement.md explains them. */
function worthOf({ prefer }: PlacementGroup, node: string): number {
  if (prefer === undefined) return 0;
  const entries: readonly (readonly [string, number])[] = Array.isArray(prefer)
    ? prefer.map((name: string, place: number) => [name, (prefer.length - place) * 100] as const)
    : Object.entries(prefer);
  return entries.find(([name]) => name === node)?.[1] ?? 0;
}

function locationXml(id: string, node: string, worth: number, kind = "prefer"): string {
  return `<rsc_location id="${kind}-${id}-${node}" rsc="${id}" node="${node}" score="${score(worth)}"/>`;
}

function constraintXml(one: PlacementConstraint, index: number, idOf: (name: string) => string): string {
  const id = `constraint-${index}`;
  if (one.kind === "start-after") {
    const kind = one.score === undefined ? "Mandatory" : "Optional";
    const actions = one.role === "promoted" ? `first-action="promote" then-action="start"` : "";
    return `<rsc_order id="${id}" first="${idOf(one.after)}" then="${idOf(one.start)}" kind="${kind}" ${actions}/>`;
  }
  const worth = (one.kind === "apart" ? -1 : 1) * (one.score ?? MUST_SCORE);
  const role = one.kind === "together" && one.role === "promoted" ? `with-rsc-role="Master"` : "";
  const by = one.by === undefined ? "" : `node-attribute="${one.by}"`;
  return `<rsc_colocation id="${id}" rsc="${idOf(one.names[1])}" with-rsc="${idOf(one.names[0])}" score="${score(worth)}" ${role} ${by}/>`;
}

function score(worth: number): string {
  if (worth >= MUST_SCORE) return "INFINITY";
  return worth <= -MUST_SCORE ? "-INFINITY" : String(worth);
}

/** Digests of the parameters of an operation, which are empty here. With other digests Pacemaker would restart the resource. */
const DIGESTS = { once: "f2317cad3d54cec5d7d7aa7d0bf35cf8", repeated: "4811cef7f7f94e3a35a70be7916cb2fd" };
const UUID = "00000000-0000-0000-0000-000000000000";

interface Done {
  readonly action: string;
  readonly intervalMs: number;
  readonly expected: number;
  readonly code: number;
  readonly call: number;
}

/** The state of each node, with the last operations on each resource. */
function statusXml(rules: PlacementRules, state: PlacementState): string {
  return `<status>\n${rules.nodes.map(({ name }) => nodeStateXml(name, rules, state)).join("\n")}\n</status>`;
}

function nodeStateXml(node: string, rules: PlacementRules, state: PlacementState): string {
  const standing = state.nodes.find(({ name }) => name === node)?.standing ?? "lost";
  const resources = rules.groups.flatMap((group) => histories(group, node, standing, state));
  return `<node_state id="${node}" uname="${node}" ${membership(standing)} crm-debug-origin="test">
<transient_attributes id="${node}"><instance_attributes id="status-${node}">${transientAttributes(node, rules, state)}</instance_attributes></transient_attributes>
<lrm id="${node}"><lrm_resources>${resources.join("")}</lrm_resources></lrm>
</node_state>`;
}

function membership(standing: NodeStanding): string {
  if (standing === "unclean") return `in_ccm="false" crmd="offline" join="down" expected="member"`;
  if (standing === "lost") return `in_ccm="false" crmd="offline" join="down" expected="down"`;
  return `in_ccm="true" crmd="online" join="member" expected="member"`;
}

function transientAttributes(node: string, { groups }: PlacementRules, state: PlacementState): string {
  const failures = state.failures
    .filter((one) => one.node === node)
    .flatMap(({ resource, count, lastAtMs, start }) => {
      const operation = `${resource}#${start === true ? "start_0" : "monitor_10000"}`;
      const worth = start === true ? "INFINITY" : String(count);
      const seconds = String(Math.floor(lastAtMs / 1000));
      return [
        pair(`status-${node}`, `fail-count-${operation}`, worth),
        pair(`status-${node}`, `last-failure-${operation}`, seconds),
      ];
    });
  const promotion = state.promotion
    .filter((one) => one.node === node)
    .flatMap(({ group, score }) =>
      (groups.find(({ name }) => name === group)?.resources ?? []).map(({ name }) =>
        pair(`status-${node}`, `master-${name}`, String(score)),
      ),
    );
  return [pair(`status-${node}`, "probe_complete", "true"), ...failures, ...promotion].join("");
}

function histories(
  group: PlacementGroup,
  node: string,
  standing: NodeStanding,
  { running, failures }: PlacementState,
): readonly string[] {
  const here = running.filter((one) => one.group === group.name && one.node === node);
  const unique = (group.clone?.perNode ?? 1) > 1;
  const type = group.promotable === undefined ? "Dummy" : "Stateful";
  return group.resources.flatMap(({ name }, place) => {
    const last = place === group.resources.length - 1;
    const startFailed = failures.some(
      (one) => one.resource === name && one.node === node && one.start === true,
    );
    const found = here.map((one) => historyXml(instanceId(name, one, unique), type, node, doneBy(one, last)));
    if (found.length > 0 || standing === "lost" || standing === "unclean") return found;
    const probe: Done = { action: "monitor", intervalMs: 0, expected: 7, code: 7, call: 1 };
    const tried: readonly Done[] = startFailed
      ? [
          { action: "start", intervalMs: 0, expected: 0, code: 1, call: 2 },
          { action: "stop", intervalMs: 0, expected: 0, code: 0, call: 3 },
        ]
      : [];
    return [historyXml(unique ? `${name}:0` : name, type, node, [probe, ...tried])];
  });
}

function instanceId(name: string, { instance }: RunningInstance, unique: boolean): string {
  return unique ? `${name}:${instance}` : name;
}

/** The operations on a running resource; in a failed group the last resource has failed. */
function doneBy({ role, condition }: RunningInstance, last: boolean): readonly Done[] {
  const start: Done = { action: "start", intervalMs: 0, expected: 0, code: 0, call: 2 };
  const promote: Done = { action: "promote", intervalMs: 0, expected: 0, code: 0, call: 3 };
  const isPromoted = role === "promoted";
  const healthy: Done = {
    action: "monitor",
    intervalMs: isPromoted ? 9000 : 10_000,
    expected: isPromoted ? 8 : 0,
    code: isPromoted ? 8 : 0,
    call: 4,
  };
  const done = isPromoted ? [start, promote, healthy] : [start, healthy];
  if (condition === "failed" && last)
    return [...done.slice(0, -1), { ...healthy, code: isPromoted ? 9 : 1, call: 5 }];
  if (condition === "stuck" && last)
    return [...done, { action: "stop", intervalMs: 0, expected: 0, code: 1, call: 5 }];
  return done;
}

function historyXml(resource: string, type: string, node: string, all: readonly Done[]): string {
  const ops = all.map(({ action, intervalMs, expected, code, call }) => {
    const key = `${call}:1:${expected}:${UUID}`;
    const digest = intervalMs === 0 ? DIGESTS.once : DIGESTS.repeated;
    const status = code === expected ? 0 : 4;
    const name = intervalMs === 0 ? `${resource}_${action}_last` : `${resource}_${action}_${intervalMs}`;
    return `<lrm_rsc_op id="${name}" operation_key="${resource}_${action}_${intervalMs}" operation="${action}" crm_feature_set="3.0.14" transition-key="${key}" transition-magic="${status}:${code};${key}" on_node="${node}" call-id="${call}" rc-code="${code}" op-status="${status}" interval="${intervalMs}" last-rc-change="1768478000" exec-time="0" queue-time="0" op-digest="${digest}" crm-debug-origin="test"/>`;
  });
  return `<lrm_resource id="${resource}" class="ocf" provider="pacemaker" type="${type}">${ops.join("")}</lrm_resource>`;
}
