// Decides what `systole add` writes into systole.yaml, apart from `sync`.
import { type ClusterModel, isSameData } from "@systole/core";
import type { Machine, System } from "../../kit/machine.js";
import { looksLikeAddress } from "../../node/config/resolve-resource.js";
import { valueAt } from "../../node/config/systole-yaml/plain-settings.js";
import { settingsOf } from "../../node/config/systole-yaml/reader.js";
import { pluginAgentsOf } from "../../node/plugins/standalone-providers.js";
import { type Proposal, proposalsFor, replicatedIn } from "../../node/plugins/standalone-setup.js";
import { withSettings } from "../../node/reconfigure/edit-settings.js";
import { addressesIn } from "../../node/reconfigure/edit-systole-yaml.js";
import { loadResourceRules } from "../init/index.js";
import {
  isCalled,
  meaningOf,
  type Member,
  membersIn,
  withEntries,
  withoutWarm,
  withResources,
} from "./edit-groups.js";
import type { FileChange } from "./file-change.js";

export interface Wanted {
  readonly address?: readonly string[];
  readonly standbyAddress?: readonly string[];
  readonly service?: readonly string[];
  readonly group?: string;
  readonly interface?: string;
  readonly everywhere?: boolean;
}

/** A replicated resource. */
export interface Database {
  readonly group: string;
  readonly resource: string;
  /** Absent: the cluster has it already. */
  readonly proposal?: Proposal;
}

export interface Addition {
  /** The same as before if the cluster has everything. */
  readonly text: string;
  /** The group of the addresses, and of the services other than the database. */
  readonly group: string;
  readonly addresses: readonly string[];
  /** The names of the resources that are new in that group, and of those that are new in the cluster. */
  readonly services: readonly string[];
  readonly unknown: readonly string[];
  readonly proposals: readonly Proposal[];
  readonly database: Database | undefined;
}

export async function additionOf(machine: Machine, wanted: Wanted, change: FileChange): Promise<Addition> {
  const rules = await loadResourceRules();
  const { address = [], standbyAddress = [] } = wanted;
  const members = membersIn(change.text);
  const model = await change.modelOf(change.text);
  const { database, proposals, others } = await servicesOf(machine, wanted, members, model);
  if (database === undefined && standbyAddress.length > 0) throw new Error(rules.NO_STANDBY);
  const group =
    database === undefined
      ? groupFor({ ...wanted, service: others }, members)
      : (members.find((one) => address.some((text) => isCalled(one, text)))?.group ??
        rules.primaryGroupOf(database.group));
  const isNewIn = (key: string) => (text: string) =>
    !members.some((one) => one.group === key && isCalled(one, text));
  const addresses = await completed(machine.system, address.filter(isNewIn(group)), wanted, change.text);
  const services = others.filter(isNewIn(group));
  const unknown = services.filter((text) => !members.some((one) => isCalled(one, text)));
  const plain = unknown.filter((text) => !proposals.some(({ name }) => name === text));
  const agents = rules.agentsFor(machine, plain, change.haDirectory, await pluginAgentsOf(machine, model));
  const settings = rules.resourceLines(plain, agents);
  const entries = [rules.proposedEntries(proposals)];
  if (database?.proposal !== undefined) entries.push(rules.copiesEntries(database.group, database.resource));
  const hasGroup = members.some((one) => one.group === group);
  const isGrowing = addresses.length + services.length > 0;
  if (database !== undefined && (hasGroup ? database.proposal !== undefined : isGrowing))
    entries.push(rules.followerEntries(database.group, group));
  let text = withEntries(change.text, rules.sectionsOf(entries));
  if (isGrowing) text = withResources(text, { group, addresses, services, settings });
  // A timer would fire on a warm standby too.
  const hasTimer = services.some((name) => name.endsWith(".timer"));
  if (wanted.everywhere === true || hasTimer || (database !== undefined && text !== change.text))
    text = withoutWarm(text, group);
  if (wanted.everywhere === true) {
    if (database !== undefined || others.length === 0) throw new Error(rules.NOT_EVERYWHERE);
    text = withEverywhereKey(text, group, others);
  } else if (services.length > 0 && valueAt(settingsOf(text), ["groups", group, "everywhere"]) === true)
    throw new Error(`the services of ${group} run on every node; add --everywhere, or name another --group`);
  const addition = { text, group, addresses, services, unknown, proposals, database };
  if (database === undefined) return addition;
  const standby = rules.standbyGroupOf(database.group);
  const reading = await completed(
    machine.system,
    standbyAddress.filter(isNewIn(standby)),
    wanted,
    change.text,
  );
  text = members.some((one) => one.group === standby)
    ? withResources(text, { group: standby, addresses: reading, services: [], settings: "" })
    : withEntries(text, rules.sectionsOf([rules.standbyEntries(database.group, database.resource, reading)]));
  return { ...addition, text, addresses: [...addresses, ...reading] };
}

function withEverywhereKey(text: string, group: string, named: readonly string[]): string {
  const path = ["groups", group, "everywhere"];
  if (valueAt(settingsOf(text), path) === true) return text;
  const other = membersIn(text).find(
    (one) =>
      one.group === group && !looksLikeAddress(one.meaning) && !named.some((name) => isCalled(one, name)),
  );
  if (other !== undefined)
    throw new Error(
      `${other.name} of ${group} would run on every node too; name it with --service, or name another --group`,
    );
  return withSettings(text, (draft) => draft.setIn(path, true));
}

/** Tells the database that is meant from the `others`, which are named as a group names them. */
async function servicesOf(
  machine: Machine,
  { service = [], standbyAddress = [], group }: Wanted,
  members: readonly Member[],
  model: ClusterModel | undefined,
): Promise<Pick<Addition, "database" | "proposals"> & { readonly others: readonly string[] }> {
  const { DATABASE_GROUP, membersFor } = await loadResourceRules();
  const present = model === undefined ? [] : await replicatedIn(machine, model);
  const unknown = service.filter((text) => !members.some((one) => isCalled(one, text)));
  const proposals = await proposalsFor(machine, unknown, model);
  const proposal = proposals.find(({ isReplicated }) => isReplicated);
  const candidates = present.filter((one) => (group ?? one.group) === one.group);
  const isIt = (name: string) => (text: string) =>
    members.some((one) => one.name === name && isCalled(one, text));
  const meant =
    present.find(({ spec }) => isSameData(spec.parameters, proposal?.parameters)) ??
    candidates.find(({ spec }) => service.some(isIt(spec.name))) ??
    (standbyAddress.length > 0 && !proposal && candidates.length === 1 ? candidates[0] : undefined);
  const rest = proposals.filter((one) => one !== proposal);
  const others = membersFor(service, proposals).filter((text) => !isIt(meant?.spec.name ?? "")(text));
  if (meant !== undefined)
    return { database: { group: meant.group, resource: meant.spec.name }, proposals: rest, others };
  if (proposal === undefined) return { database: undefined, proposals, others };
  const key = group ?? DATABASE_GROUP;
  if (members.some((one) => one.group === key))
    throw new Error(
      `there is a group ${key} already; ${proposal.agent} needs a new one, so name it with --group`,
    );
  const isTaken = members.some(({ name }) => name === proposal.name);
  const named = { ...proposal, name: isTaken ? `${proposal.name}-${key}` : proposal.name };
  return {
    database: { group: key, resource: named.name, proposal: named },
    proposals: [named, ...rest],
    others,
  };
}

/** The group that is named, that has one of the resources, that an address and a service make, or the only one. */
export function groupFor({ address = [], service = [], group }: Wanted, members: readonly Member[]): string {
  if (address.length + service.length === 0)
    throw new Error("name an --address, a --service or both; `systole add --help` has examples");
  if (group !== undefined) return group;
  const groupsOf = (some: readonly Member[]): string[] => [...new Set(some.map((one) => one.group))];
  const having = (texts: readonly string[]): string[] =>
    groupsOf(members.filter((one) => texts.some((text) => isCalled(one, text))));
  const [all, related = []] = [
    groupsOf(members),
    [having(address), having(service)].find(({ length }) => length > 0),
  ];
  const [first] = service;
  if (related.length === 0 && first !== undefined && (address.length > 0 || all.length === 0)) {
    // Of `systemd:shop`, or `ocf:heartbeat:apache::port=80`.
    const name = meaningOf(first).replace(/::.*/, "").replace(/^.*:/, "");
    if (!all.includes(name)) return name;
    throw new Error(`there is a group ${name} already; name it, or a new one, with --group`);
  }
  const [only = "web", ...others] = related.length > 0 ? related : all;
  if (others.length === 0) return only;
  throw new Error(`name the group with --group: ${[only, ...others].join(", ")}, or a new one`);
}

/** Gives each address its prefix. One outside the networks of this machine also gets an interface: that of the nodes, unless another is named. */
async function completed(
  system: System,
  given: readonly string[],
  options: Wanted,
  text: string,
): Promise<readonly string[]> {
  const { judgeAddress, networkOf, onInterface, ownNetworks, withoutPrefix, withPrefix } =
    await loadResourceRules();
  const isCloud = valueAt(settingsOf(text), ["addresses", "cloud"]) !== undefined;
  const facts = { networks: ownNetworks(system), isCloud };
  const ofNodes = networkOf([...addressesIn(text).values()].flat(), facts)?.interface;
  return given.map((one) => {
    const address = withPrefix(one, facts);
    const problem = judgeAddress(address);
    if (problem !== undefined) throw new Error(`--address ${one}: ${problem}`);
    if (isCloud) return withoutPrefix(address);
    const device = options.interface ?? (networkOf([address], facts) === undefined ? ofNodes : undefined);
    return device === undefined ? address : onInterface(address, device);
  });
}
