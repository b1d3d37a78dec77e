// What the configuration says about switchovers: which resources may run on two nodes for a moment, and which groups therefore keep their connections.
import type { ClusterModel } from "@systole/core";
import { isRecord, writtenName, type GroupMember, type GroupSpec } from "@systole/core/ports";
import type { ResourceMeaning } from "./check-cluster.js";
import { DISK, PROXY } from "./known-services.js";
import type { Problems } from "./problem.js";
import { ADDRESS, isShared, typeOf } from "./resource-risks.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";

/** Whether `handover: true` is known to be safe for a resource or agent that is written like this. */
export function isProxy(text: string): boolean {
  return PROXY.test(text);
}

/** Refuses `handover: true` where two nodes at once would destroy data, or answer for one address. */
export function checkHandovers(
  { settings: { resources = {}, groups = {} }, place }: SystoleSettings,
  meanings: ReadonlyMap<string, ResourceMeaning>,
  problems: Problems,
): void {
  const copied = Object.values(groups).flatMap((one) => ((one.clone ?? one.promotable) ? one.resources : []));
  for (const [name, { handover, parameters }] of Object.entries(resources)) {
    const meaning = meanings.get(name);
    if (handover !== true || meaning === undefined || copied.includes(name)) continue;
    const { agent, args } = meaning;
    const type = typeOf(agent, args);
    const fstype = parameters?.["fstype"] ?? meaning.parameters?.["fstype"];
    const mount = { args, parameters: typeof fstype === "string" ? { fstype } : {} };
    if (!(DISK.test(type) || ADDRESS.test(type)) || isShared(mount)) continue;
    const instead = ADDRESS.test(type) ? ", or write the virtual IP as ADDRESS/PREFIX/INTERFACE" : "";
    const message = `${type} must never run on two nodes, which this would allow during a switchover; delete \`handover: true\`${instead}`;
    problems.error(place("resources", name, "handover"), "yaml.contradiction", message);
  }
}

/** Warns of `warm: true` where it would have no effect. */
export function checkWarmGroups(
  { settings: { groups = {}, constraints = [], resources = {} }, place }: SystoleSettings,
  meanings: ReadonlyMap<string, ResourceMeaning>,
  problems: Problems,
): void {
  const constrained = new Set(
    constraints.flatMap(({ together = [], apart = [], start, after }) => [
      ...together,
      ...apart,
      start,
      after,
    ]),
  );
  for (const [name, { warm, clone, promotable, resources: members }] of Object.entries(groups)) {
    const service = members.find((one) => meanings.get(one)?.agent !== "ipaddr");
    const why = [
      constrained.has(name) && "is named in a constraint, so it may not be able to run on the next node",
      (clone ?? promotable) !== undefined && "is already a clone",
      service !== undefined &&
        resources[service]?.handover === false &&
        `has \`handover: false\` for ${service}`,
    ].find(Boolean);
    if (warm !== true || why === undefined) continue;
    problems.warning(
      place("groups", name, "warm"),
      "yaml.contradiction",
      `${name} ${why}; delete \`warm: true\``,
    );
  }
}

export interface PlannedMove {
  readonly group: string;
  readonly keepsConnections: boolean;
  /** The resource that cannot be handed over, if that is the cause. */
  readonly resource?: string;
  /** What the move does, and what would change that. */
  readonly note: string;
}

/** One entry for each group with an address that moves. `agentCan` tells whether an agent hands over without the key. `hindered`: resources with a remark about this machine. */
export function plannedMoves(
  model: ClusterModel,
  agentCan: (agent: string) => boolean,
  hindered: readonly string[] = [],
): readonly PlannedMove[] {
  const isUnable = ({ agent, canHandOver }: GroupMember): boolean => !(canHandOver ?? agentCan(agent));
  const isAddress = ({ agent, name }: GroupMember): boolean =>
    agent === "ipaddr" || isAddressScript(model, name);
  const moving = model.groups.filter((one) => !isClone(model, one) && one.resources.some(isAddress));
  return moving.map((group): PlannedMove => {
    const cut = { group: group.key, keepsConnections: false };
    const members = [group, ...boundTo(group, model)].flatMap(({ resources }) => resources);
    const unable = members.find(isUnable);
    if (unable === undefined) {
      const address = members.find(({ agent, name }) => agent === "ipaddr" && hindered.includes(name));
      const note =
        whyAddressesCut(model) ??
        (address &&
          `drops connections, because this node cannot hand ${writtenName(address.name)} over; see the warning above`);
      return note === undefined
        ? { ...cut, keepsConnections: true, note: "keeps connections" }
        : { ...cut, note };
    }
    const resource = writtenName(unable.name);
    if (isAddressScript(model, unable.name))
      return {
        ...cut,
        resource,
        note: `drops connections, because only the built-in agent can hand over a virtual IP; write ${resource} as ADDRESS/PREFIX/INTERFACE`,
      };
    if (model.resources.some(({ name, promotable }) => name === unable.name && promotable !== undefined))
      return {
        ...cut,
        resource,
        note: `ends connections when ${resource} is demoted, and moves the virtual IP after that`,
      };
    const isBefore =
      group.resources.slice(group.resources.indexOf(unable)).some(isAddress) &&
      group.resources.includes(unable);
    const which = isBefore
      ? `all connections, because ${resource}`
      : `the connections that need ${resource}, which`;
    const remedy = "if it may run on two nodes for a moment, set `handover: true` for it";
    return { ...cut, resource, note: `drops ${which} must stop first; ${remedy}` };
  });
}

function isAddressScript({ resources }: ClusterModel, name: string): boolean {
  const { args = [] } = resources.find((spec) => spec.name === name) ?? {};
  return args.slice(0, 2).some((type) => ADDRESS.test(type));
}

function isClone({ placement }: ClusterModel, { key }: GroupSpec): boolean {
  const { clone, promotable } = placement?.groups.find(({ name }) => name === key) ?? {};
  return (clone ?? promotable) !== undefined;
}

/** The groups that `together` moves along with this one. A clone stays where it is, unless the constraint means its promoted copy. */
function boundTo(group: GroupSpec, model: ClusterModel): readonly GroupSpec[] {
  const bonds = (model.placement?.constraints ?? []).filter((one) => one.kind === "together");
  const family = new Set([group]);
  for (const member of family)
    for (const { names, by, role } of bonds) {
      if (by !== undefined || !names.includes(member.key)) continue;
      for (const other of model.groups.filter(({ key }) => names.includes(key)))
        if (!isClone(model, other) || (role === "promoted" && other.key === names[0])) family.add(other);
    }
  return [...family].slice(1);
}

function whyAddressesCut({ plugins }: ClusterModel): string | undefined {
  const settings = plugins.find(({ use }) => use === "agent-ipaddr")?.with;
  const { cloud, drainMs } = isRecord(settings) ? settings : {};
  if (cloud !== undefined) return "refuses no new connection, but the cloud drops open connections";
  return drainMs === 0 ? "drops connections, because `addresses.drain` is 0s" : undefined;
}
