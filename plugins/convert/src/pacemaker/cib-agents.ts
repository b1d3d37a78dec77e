// Converts one primitive of Pacemaker into a resource: its agent, its parameters, and its rules for monitoring and recovery.
import { basename } from "node:path";
import { MUST_SCORE } from "@systole/sdk";
import type { FormatRules } from "@systole/sdk/daemon";
import { unlessEmpty, type Mapping } from "../draft.js";
import type { Statement } from "../statement.js";
import { withSecretFiles } from "./cib-fencing.js";
import { type Primitive, subjectOf } from "./cib-resources.js";
import { Attributes, parseScore, parseTime, parseTimeout, roleOf } from "./cib-values.js";
import type { PacemakerFiles } from "./corosync.js";
import { parseBoolean } from "../values.js";

export function resourceKeys(primitive: Primitive, isPromotable: boolean, files: PacemakerFiles): Mapping {
  return {
    ...(nativeProxy(primitive, files) ?? withHandover(agentKeys(primitive, files), files.draft.format)),
    ...recoveryKeys(primitive, isPromotable, files),
  };
}

/** Systole's own agents also end kept connections between two requests. Undefined: they cannot take the resource's place. */
function nativeProxy(
  { element, attributes, agentClass, type }: Primitive,
  { draft }: PacemakerFiles,
): Mapping | undefined {
  const agent = /^(nginx|haproxy)(?:\.service)?$/.exec(type)?.[1];
  if (agent === undefined || agentClass === "heartbeat") return undefined;
  if (agentClass !== "ocf") {
    draft.todo(
      `Systole's own agent runs ${agent}, so that switchovers drop no connections. If you have changed its unit or init script, write \`agent: ${agentClass === "lsb" ? "lsb" : "systemd"}:${agent}\` and \`handover: true\`.`,
      element,
    );
    return { agent };
  }
  const pairs = [...attributes.pairs()];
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

function withHandover(keys: Mapping, format: FormatRules): Mapping {
  return format.isProxy(String(keys["agent"])) ? { ...keys, handover: true } : keys;
}

function agentKeys(
  { element, attributes, containers, agentClass, provider, type }: Primitive,
  files: PacemakerFiles,
): Mapping {
  const { draft } = files;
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
  // The keys of an object that are numbers are sorted.
  if (agentClass === "heartbeat")
    return {
      agent: `heartbeat:${type}`,
      arguments: Object.values(Object.fromEntries(attributes.pairs((key) => /^\d+$/.test(key)))),
    };
  if (agentClass !== "ocf") return { agent: `${agentClass}:${type}` };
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
        "Nodes cannot share the load of one virtual IP. Move the VIP into a group that is not a clone.",
        element,
      );
    const address = nativeAddress(parameters, draft.format);
    if (address !== undefined) return { agent: "ipaddr", arguments: [address] };
    draft.todo(
      "With these parameters the virtual IP keeps its OCF agent, and has no VIP guard. If you can, write `agent: ipaddr` and `arguments: [ADDRESS/PREFIX/INTERFACE]`.",
      element,
    );
  }
  return {
    agent: `ocf:${provider}:${type}`,
    parameters: withSecretFiles(element.first, attributes.pairs(), files),
  };
}

/** The address as Systole's own agent takes it. Undefined: that agent cannot express the parameters. */
function nativeAddress(
  parameters: Readonly<Record<string, string>>,
  format: FormatRules,
): string | undefined {
  const { ip, ipv6addr, cidr_netmask: prefix, nic, iflabel, broadcast, ...others } = parameters;
  if (Object.keys(others).length > 0 || (iflabel && !nic) || ((nic || broadcast) && !prefix))
    return undefined;
  const text = [ip ?? ipv6addr, prefix, iflabel ? `${nic}:${iflabel}` : nic, broadcast]
    .filter(Boolean)
    .join("/");
  return format.address(text).ok ? text : undefined;
}

/** The operations that Systole has, by name. The monitor of the promoted role is called `promoted`. */
function operationsOf({ definitions }: Primitive, isPromotable: boolean): ReadonlyMap<string, Statement> {
  const known = ["start", "stop", "monitor", ...(isPromotable ? ["promote", "demote", "promoted"] : [])];
  const found = new Map<string, Statement>();
  for (const op of definitions.flatMap((one) => one.all("op"))) {
    const [action = "", role] = [op.value("name"), roleOf(op.value("role"))];
    const name = action === "monitor" && role === "promoted" ? role : action;
    const isRepeated = (op.one("interval")?.as(parseTime) ?? "0s") !== "0s";
    if (op.one("enabled")?.as(parseBoolean) === false) op.report("This operation is disabled.", true);
    else if (/^(notify|reload(-agent)?)$/.test(name))
      op.report("This action has the time limit of a start.", true);
    else if (!known.includes(name)) op.report("Systole does not call this action.", true);
    else if (found.has(name) || role === "stopped" || (action === "monitor" && !isRepeated))
      op.report(
        "A resource has one monitor for each role in which it runs, and another operation was converted or none. Check its `monitor` and `timeouts`.",
      );
    else found.set(name, op);
  }
  return found;
}

function recoveryKeys(
  primitive: Primitive,
  isPromotable: boolean,
  { cib, properties, draft }: PacemakerFiles,
): Mapping {
  const operations = operationsOf(primitive, isPromotable);
  const settingsOf = (name: string): Attributes => {
    const op = operations.get(name);
    const [action, interval = "0"] = op === undefined ? [name] : [op.value("name"), op.value("interval")];
    const isMeant = (expression: Statement): boolean =>
      expression.value("name") === action &&
      parseTime(expression.value("interval") ?? interval) === parseTime(interval);
    const subject = { facts: { ...subjectOf(primitive).facts, op_expression: isMeant } };
    const own = op === undefined ? [] : [op];
    return new Attributes([
      ...own,
      ...Attributes.for(subject, "meta_attributes", [...own, ...cib.all("op_defaults")]).sets,
    ]);
  };
  const timeout = (name: string): string | undefined =>
    (settingsOf(name).get("timeout") ?? properties.get("default-action-timeout"))?.as(parseTimeout);
  const interval = (name: string): string | undefined => operations.get(name)?.one("interval")?.as(parseTime);
  // Both monitors have one time limit and one reaction. Those of the promoted instance matter most.
  const monitors = ["promoted", "monitor"].filter((name) => operations.has(name));
  const [reaction] = monitors.flatMap((name) => settingsOf(name).get("on-fail") ?? []);
  const onFail = ON_FAIL.get(reaction?.first ?? "");
  if (reaction !== undefined && reaction.first !== onFail)
    draft.todo(
      `Systole has no such reaction, and uses \`on-fail: ${onFail ?? "restart"}\`. See docs/reference/resources.md for the others.`,
      reaction,
    );
  const threshold = primitive.meta.get("migration-threshold")?.as(parseScore) ?? 0;
  return {
    monitor: unlessEmpty({ every: interval("monitor"), promoted: interval("promoted") }),
    timeouts: unlessEmpty({
      start: timeout("start"),
      stop: timeout("stop"),
      ...(isPromotable && { promote: timeout("promote"), demote: timeout("demote") }),
      monitor: [...monitors, "monitor"].map(timeout).find(Boolean),
    }),
    "on-fail": onFail,
    "migration-threshold": threshold > 0 && threshold < MUST_SCORE ? Math.min(1000, threshold) : undefined,
    "failure-timeout": primitive.meta.get("failure-timeout")?.as(parseTime),
  };
}

const ON_FAIL: ReadonlyMap<string, string> = new Map(Object.entries({ restart: "restart", stop: "stop", ignore: "ignore", fence: "fence", standby: "move", block: "stop" })); // prettier-ignore
