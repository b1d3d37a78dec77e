// Converts Pacemaker's primitives, groups, clones and promotable clones. Each outermost one becomes a group.
import { basename } from "node:path";
import { MUST_SCORE } from "@systole/core/ports";
import { parseBoolean, parseInteger } from "../../config/config-file.js";
import { isProxy } from "../../config/handover.js";
import { parseAddressResource } from "../../config/resolve-resource.js";
import { unlessEmpty, type Mapping } from "../draft.js";
import { SECRET_NAME, type Statement } from "../statement.js";
import { Attributes, parseScore, parseTime, parseTimeout, roleOf } from "./cib-values.js";
import type { PacemakerFiles } from "./corosync.js";

export interface CibGroup {
  readonly name: string;
  readonly resources: string[];
  readonly keys: Mapping;
  /** The sum of location constraints, by node. */
  readonly scores: Map<string, number>;
  /** The same for the promoted role. */
  readonly promotionScores: Map<string, number>;
  readonly isStopped: boolean;
}

export interface Primitive {
  readonly element: Statement;
  /** The element, and its template. */
  readonly definitions: readonly Statement[];
  /** The group and the clone around it, from the inside. */
  readonly containers: readonly Statement[];
  readonly agentClass: string;
  readonly provider: string;
  readonly type: string;
  readonly meta: Attributes;
}

export interface CibResources {
  /** By the id of each primitive, group and clone. */
  readonly groups: ReadonlyMap<string, CibGroup>;
  readonly devices: readonly Primitive[];
}

const KINDS = ["primitive", "group", "clone", "master"];
const UNUSABLE: readonly (readonly [RegExp, string])[] = [
  [
    /^ocf:(pacemaker|heartbeat):(pingd?|ethmonitor|ifspeed|Health\w+)$/,
    "This agent only sets attributes in Pacemaker, and was left out. Write its test as a check of the agent `track` (plugins/agent-command/README.md).",
  ],
  [
    /^ocf:(pacemaker|heartbeat):(ClusterMon|SysInfo|NodeUtilization|attribute)$/,
    "This agent needs Pacemaker's database, and was left out. Use `alerts` or the metrics (docs/monitoring.md).",
  ],
  [
    /^ocf:pacemaker:remote$/,
    "Systole has no remote nodes. Install Systole on the machine, and add it under `nodes`.",
  ],
  [
    /^(?!(ocf|lsb|systemd|service|heartbeat|stonith):)/,
    "Systole has no such class of agents, so the resource was left out. Use a systemd unit, or the agent `command`.",
  ],
];

export function convertResources(files: PacemakerFiles): CibResources {
  const { cib } = files;
  const elements = cib.all(...KINDS);
  const members = new Set(elements.flatMap((one) => one.all("resource_ref").map(({ first }) => first)));
  const tree = new ResourceTree(cib, elements);
  const groups = new Map<string, CibGroup>();
  const devices: Primitive[] = [];
  for (const element of elements.filter(({ first }) => !members.has(first))) {
    const all = tree.primitivesOf(element, []);
    devices.push(...all.filter(({ agentClass }) => agentClass === "stonith"));
    const primitives = all.filter(({ agentClass }) => agentClass !== "stonith");
    // A stopped member keeps the members after it from running.
    const stopped = primitives.map((one) => isStopped(one, files)).indexOf(true);
    const rest = stopped < 0 ? [] : primitives.splice(stopped);
    for (const part of [rest, primitives]) {
      if (part.length === 0) continue;
      const name = part === rest && stopped > 0 ? `${element.first}-stopped` : element.first;
      const group = {
        name,
        resources: part.map((one) => one.element.first),
        keys: groupKeys(element, part, files),
        scores: new Map(),
        promotionScores: new Map(),
        isStopped: part === rest,
      };
      for (const { first } of part.flatMap((one) => [one.element, ...one.containers]))
        groups.set(first, group);
      for (const one of part)
        files.draft.resources.set(one.element.first, {
          ...(nativeProxy(one, files) ?? withHandover(agentKeys(one, files))),
          ...recoveryKeys(one, files),
        });
    }
  }
  tree.reportUnreached(elements);
  return { groups, devices };
}

/** Finds the primitives of groups and clones, which contain their members or name them. */
class ResourceTree {
  private readonly byId: ReadonlyMap<string, Statement>;
  private readonly reached = new Map<string, Statement>();
  private readonly defaults: readonly Statement[];

  constructor(
    private readonly cib: Statement,
    elements: readonly Statement[],
  ) {
    this.byId = new Map(elements.map((one) => [one.first, one]));
    this.defaults = cib.all("rsc_defaults");
  }

  primitivesOf(element: Statement, containers: readonly Statement[]): readonly Primitive[] {
    if (this.reached.has(element.first) || containers.length > 2)
      return (
        element.report("This id is used twice, or nested too deeply. Correct it, and convert again.") ?? []
      );
    this.reached.set(element.first, element);
    if (element.key === "primitive") return this.primitive(element, containers);
    const members = element.all(...KINDS, "resource_ref");
    if (members.length === 0)
      element.report(
        "This has no members. If it should have some, convert the output of `cibadmin --query`.",
      );
    return members.flatMap((member) => {
      const found =
        member.key === "resource_ref"
          ? (this.byId.get(member.first) ??
            member.report("This member is not defined. Convert the output of `cibadmin --query`."))
          : member;
      return found === undefined ? [] : this.primitivesOf(found, [element, ...containers]);
    });
  }

  reportUnreached(elements: readonly Statement[]): void {
    for (const one of elements)
      if (this.reached.get(one.first) !== one)
        one.report("This id is used twice, or contains itself. Correct it, and convert again.");
  }

  private primitive(element: Statement, containers: readonly Statement[]): readonly Primitive[] {
    const id = element.value("template");
    const templates =
      id === undefined
        ? []
        : this.cib.children.filter(({ key, first }) => key === "template" && first === id);
    const definitions = [element, ...templates.map((one) => one.take())];
    const [agentClass = "", provider = "", type = ""] = ["class", "provider", "type"].map(
      (key) => new Attributes(definitions).get(key)?.first,
    );
    const advice = UNUSABLE.find(([pattern]) => pattern.test(`${agentClass}:${provider}:${type}`))?.[1];
    if (advice !== undefined) return element.report(advice) ?? [];
    const meta = Attributes.of("meta_attributes", ...definitions, ...containers, ...this.defaults);
    return [{ element, definitions, containers, agentClass, provider, type, meta }];
  }
}

function isStopped({ meta, containers }: Primitive, { properties }: PacemakerFiles): boolean {
  const roles = [meta, ...containers.map((one) => Attributes.of("meta_attributes", one))].flatMap(
    (one) => one.get("target-role") ?? [],
  );
  for (const role of roles)
    if (roleOf(role.first) === "unpromoted")
      role.report("Systole will promote a copy. To prevent that, remove the group from this file.");
  for (const [key, unusual] of [
    ["is-managed", false],
    ["maintenance", true],
  ] as const)
    if (meta.flag(key) === unusual)
      meta
        .get(key)
        ?.report(
          "Systole will start and manage this resource. Remove it from this file, or run `systole maintenance on GROUP` after the start.",
        );
  return (
    properties.flag("stop-all-resources") === true || roles.some(({ first }) => roleOf(first) === "stopped")
  );
}

function groupKeys(
  element: Statement,
  primitives: readonly Primitive[],
  { properties }: PacemakerFiles,
): Mapping {
  const isClone = element.key === "clone" || element.key === "master";
  const usual = properties.get("default-resource-stickiness");
  const parse = (text: string): number | undefined => (text.startsWith("-") ? undefined : parseScore(text));
  const each = primitives.map(
    ({ meta }) => (meta.get("resource-stickiness") ?? usual)?.as(parse) ?? Number(isClone),
  );
  // Both systems add up the stickiness of all members, but Systole has one value for them.
  const stickiness = each.includes(MUST_SCORE)
    ? MUST_SCORE
    : Math.ceil(each.reduce((sum, one) => sum + one, 0) / each.length);
  if (!isClone) return { stickiness };
  const meta = Attributes.of("meta_attributes", element);
  const count = (...names: string[]): number | undefined =>
    meta.get(...names)?.as((text) => parseInteger(text, 1, 100));
  const perNode = count("clone-node-max");
  const clone = { max: count("clone-max"), "per-node": perNode === 1 ? undefined : perNode };
  if (meta.flag("promotable") !== true && element.key !== "master") return { stickiness, clone };
  return {
    stickiness,
    clone: unlessEmpty(clone),
    promotable: { promoted: count("promoted-max", "master-max") },
  };
}

/** Systole's own agents also end kept connections between two requests. Undefined: they cannot take the resource's place. */
function nativeProxy(
  { element, definitions, containers, agentClass, type }: Primitive,
  { draft }: PacemakerFiles,
): Mapping | undefined {
  const agent = /^(nginx|haproxy)(?:\.service)?$/.exec(type)?.[1];
  if (agent === undefined || agentClass === "heartbeat") return undefined;
  if (agentClass !== "ocf") {
    draft.todo(
      `Systole's own agent runs ${agent}, so that planned moves cut no connection. If you have changed its unit or init script, write \`agent: ${agentClass === "lsb" ? "lsb" : "systemd"}:${agent}\` and \`handover: true\`.`,
      element,
    );
    return { agent };
  }
  const pairs = [...Attributes.of("instance_attributes", ...definitions, ...containers).pairs()];
  const parameters = pairs.map(
    ([name, value]) => [NATIVE_PARAMETERS.get(`${agent} ${name}`), value] as const,
  );
  if (parameters.some(([name]) => name === undefined)) return undefined;
  return { agent, parameters: unlessEmpty(Object.fromEntries(parameters) as Mapping) };
}

const NATIVE_PARAMETERS: ReadonlyMap<string, string> = new Map([
  ["nginx configfile", "configfile"],
  ["nginx httpd", "httpd"],
  ["haproxy conffile", "configfile"],
  ["haproxy binpath", "binpath"],
]);

function withHandover(keys: Mapping): Mapping {
  return isProxy(String(keys["agent"])) ? { ...keys, handover: true } : keys;
}

function agentKeys(
  { element, definitions, containers, agentClass, provider, type }: Primitive,
  { draft }: PacemakerFiles,
): Mapping {
  if (agentClass === "service")
    draft.todo(
      "The class `service` was read as a systemd unit. For an init script, write `lsb:` instead.",
      element,
    );
  if (agentClass === "service" || agentClass === "systemd") return { agent: `systemd:${type}` };
  if (agentClass === "lsb" && type.startsWith("/"))
    draft.todo(
      "Systole looks for this script in /etc/init.d. Put a link to it there on every node.",
      element,
    );
  if (agentClass === "lsb") return { agent: `lsb:${basename(type)}` };
  const attributes = Attributes.of("instance_attributes", ...definitions, ...containers);
  // The keys of an object that are numbers are sorted.
  if (agentClass === "heartbeat")
    return {
      agent: `heartbeat:${type}`,
      arguments: Object.values(Object.fromEntries(attributes.pairs((key) => /^\d+$/.test(key)))),
    };
  const parameters = Object.fromEntries(attributes.pairs());
  if (/^(controld|o2cb|clvmd?|lvmlockd)$/.test(type) || /^(gfs2|ocfs2)$/.test(parameters["fstype"] ?? ""))
    draft.todo(
      "Cluster file systems and their lock manager need Corosync and Pacemaker's fencing. Keep Pacemaker for this cluster, or use a file system that one node mounts.",
      element,
    );
  if (type === "nginx" && parameters["status10url"] === undefined)
    draft.todo(
      "If `systole check` says that STATUSURL is invalid, add the parameter `status10url: http://localhost/`, or use Systole's own `agent: nginx`.",
      element,
    );
  if (provider === "heartbeat" && /^(IPaddr2?|IPv6addr)$/.test(type)) {
    const isCloned = containers.some(({ key }) => key !== "group");
    if (isCloned)
      draft.todo(
        "Nodes cannot share the load of one address. Move the address into a group that is no clone.",
        element,
      );
    const address = nativeAddress(parameters);
    if (address !== undefined) return { agent: "ipaddr", arguments: [address] };
    draft.todo(
      "With these parameters the address keeps its OCF agent, and has no address guard. If you can, write `agent: ipaddr` and `arguments: [ADDRESS/PREFIX/INTERFACE]`.",
      element,
    );
  }
  if (Object.keys(parameters).some((name) => SECRET_NAME.test(name))) {
    draft.isSecret = true;
    draft.todo(
      "A parameter of this resource looks like a password. Keep this file readable only by root.",
      element,
    );
  }
  return { agent: `ocf:${provider}:${type}`, parameters: unlessEmpty(parameters) };
}

/** The address as Systole's own agent takes it. Undefined: that agent cannot express the parameters. */
function nativeAddress(parameters: Readonly<Record<string, string>>): string | undefined {
  const { ip, ipv6addr, cidr_netmask: prefix, nic, iflabel, broadcast, ...others } = parameters;
  if (Object.keys(others).length > 0 || (iflabel && !nic) || ((nic || broadcast) && !prefix))
    return undefined;
  const text = [ip ?? ipv6addr, prefix, iflabel ? `${nic}:${iflabel}` : nic, broadcast]
    .filter(Boolean)
    .join("/");
  return parseAddressResource(text).ok ? text : undefined;
}

function recoveryKeys({ definitions, meta }: Primitive, { cib, properties, draft }: PacemakerFiles): Mapping {
  const defaults = Attributes.of("meta_attributes", ...cib.all("op_defaults")).sets;
  const found = new Map<string, Attributes>();
  // The monitor of the promoted copy matters most.
  const isPromoted = (op: Statement): number => Number(roleOf(op.peek("role")?.first) === "promoted");
  for (const op of definitions
    .flatMap((one) => one.all("op"))
    .toSorted((one, other) => isPromoted(other) - isPromoted(one))) {
    const name = op.value("name") ?? "";
    const isRepeated = (op.one("interval")?.as(parseTime) ?? "0s") !== "0s";
    if (op.one("enabled")?.as(parseBoolean) === false) op.report("This operation is disabled.", true);
    else if (name === "promote" || name === "demote")
      op.report(
        "Promotion and demotion have no time limits of their own. Try them with `systole agents test --promote`.",
      );
    else if (!["start", "stop", "monitor"].includes(name))
      op.report("Systole does not call this action.", true);
    else if (found.has(name) || roleOf(op.value("role")) === "stopped" || (name === "monitor" && !isRepeated))
      op.report(
        "A resource has one monitor for all roles, and another operation was converted or none. Check its `monitor` and `timeouts`.",
      );
    else found.set(name, new Attributes([op, ...Attributes.of("meta_attributes", op).sets, ...defaults]));
  }
  const timeout = (name: string): string | undefined =>
    (
      (found.get(name) ?? new Attributes(defaults)).get("timeout") ?? properties.get("default-action-timeout")
    )?.as(parseTimeout);
  const every = found.get("monitor")?.get("interval")?.as(parseTime);
  const reaction = found.get("monitor")?.get("on-fail");
  const onFail = ON_FAIL.get(reaction?.first ?? "");
  if (reaction !== undefined && reaction.first !== onFail)
    draft.todo(
      `Systole has no such reaction, and uses \`on-fail: ${onFail ?? "restart"}\`. See docs/resources.md for the others.`,
      reaction,
    );
  const threshold = meta.get("migration-threshold")?.as(parseScore) ?? 0;
  return {
    monitor: unlessEmpty({ every }),
    timeouts: unlessEmpty({ start: timeout("start"), stop: timeout("stop"), monitor: timeout("monitor") }),
    "on-fail": onFail,
    "migration-threshold": threshold > 0 && threshold < MUST_SCORE ? Math.min(1000, threshold) : undefined,
    "failure-timeout": meta.get("failure-timeout")?.as(parseTime),
  };
}

const ON_FAIL: ReadonlyMap<string, string> = new Map(Object.entries({ restart: "restart", stop: "stop", ignore: "ignore", fence: "fence", standby: "move", block: "ignore" })); // prettier-ignore
