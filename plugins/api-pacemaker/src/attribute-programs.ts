// crm_attribute, crm_master and attrd_updater, which read and write attributes.
import type { AttributeChange, AttributeValues } from "@systole/sdk";
import { type Call, EXIT, Exit, lastOf, type Options, parseOptions, required, unsupported } from "./call.js";
import type { ClusterState, Program } from "./cluster-state.js";

const ATTRIBUTE_OPTIONS = {
  query: "-G --query --get-value",
  update: "-v --update --attr-value =",
  delete: "-D --delete --delete-attr",
  name: "-n --name --attr-name =",
  promotion: "-p --promotion ?",
  node: "-N --node -U --uname --node-uname =",
  section: "-t --type -l --lifetime =",
  default: "-d --default =",
  quiet: "-q -Q --quiet",
  ignored: "-s --set-name -i --id --attr-id =",
} as const;

type AttributeOptions = Options<keyof typeof ATTRIBUTE_OPTIONS | "resource">;

/** The part of Pacemaker's database that holds an attribute, by the words for it. */
const SECTIONS: ReadonlyMap<string, "status" | "nodes" | "crm_config"> = new Map([
  ["reboot", "status"],
  ["status", "status"],
  ["forever", "nodes"],
  ["nodes", "nodes"],
  ["crm_config", "crm_config"],
] as const);

/** Pacemaker acts on these attributes. Here they would be stored without effect. */
const COMMANDS = /^(standby|maintenance|maintenance-mode|terminate|shutdown|fail-count-.*)$/;

export const crmAttribute: Program = (call, state) =>
  useAttribute(call, state, parseOptions(call.args, ATTRIBUTE_OPTIONS));

export const crmMaster: Program = (call, state) => {
  const options = parseOptions(call.args, { ...ATTRIBUTE_OPTIONS, resource: "-r --resource =" });
  const promotion = options.get("resource") ?? "";
  return useAttribute(call, state, new Map([["section", "forever"], ["promotion", promotion], ...options]));
};

async function useAttribute(call: Call, state: ClusterState, options: AttributeOptions): Promise<string> {
  const promoted = options.get("promotion");
  const name =
    promoted === undefined
      ? required(options.get("name"), "the name of the attribute")
      : `master-${required(promoted || call.instance, "the name of the resource")}`;
  const usual = promoted === undefined ? (options.has("node") ? "nodes" : "crm_config") : "status";
  const word = options.get("section") ?? usual;
  const section = SECTIONS.get(word) ?? unsupported(`attributes of the type ${word}`);
  const target = {
    name,
    lifetime: section === "status" ? "reboot" : "forever",
    ...(section !== "crm_config" && { node: state.node(options.get("node")).name }),
  } as const;
  const command = lastOf(options, ["query", "update", "delete"]) ?? "query";
  if (command !== "query") {
    await write(
      { ...target, ...(command === "update" && { value: options.get("update") ?? "" }) },
      call,
      state,
    );
    return "";
  }
  const value = valueOf(target, state) ?? options.get("default");
  if (value === undefined) throw new Exit(EXIT.missing, `the attribute ${name} is not set`);
  return options.has("quiet") ? `${value}\n` : `scope=${section}  name=${name} value=${value}\n`;
}

/** The attributes of the cluster, with the settings that agents ask for. */
export function clusterProperties({ attributes, fencing }: ClusterState): AttributeValues {
  return { ...attributes.cluster, "stonith-enabled": String(fencing) };
}

function valueOf({ node, lifetime, name }: AttributeChange, state: ClusterState): string | undefined {
  const values = node === undefined ? clusterProperties(state) : (state.attributes[lifetime][node] ?? {});
  return Object.hasOwn(values, name) ? values[name] : undefined;
}

async function write(change: AttributeChange, call: Call, state: ClusterState): Promise<void> {
  if (COMMANDS.test(change.name)) unsupported(`changes of the attribute ${change.name}`);
  if (/^value\+[+=]/.test(change.value ?? "")) unsupported("additions to an attribute");
  if (change.lifetime === "reboot") state.delayed.drop(change);
  await state.write(change, call.signal);
}

const UPDATER_OPTIONS = {
  query: "-Q --query",
  update: "-U --update -v -B --update-both =",
  delete: "-D --delete",
  setDelay: "-Y --update-delay",
  name: "-n --name =",
  node: "-N --node =",
  all: "-A --all",
  delay: "-d --delay =",
  ignored: "-p --private -q --quiet",
  ignoredValue: "-l --lifetime -S --section -s --set =",
} as const;

export const attrdUpdater: Program = async (call, state) => {
  const options = parseOptions(call.args, UPDATER_OPTIONS);
  const name = required(options.get("name"), "the name of the attribute");
  const node = state.node(options.get("node"));
  const target = { node: node.name, lifetime: "reboot", name } as const;
  const command = lastOf(options, ["query", "update", "delete", "setDelay"]) ?? "query";
  if (command === "query") return queryUpdated(target, options.has("all"), state);
  if (command === "setDelay") {
    const waiting = state.delayed.waiting(target);
    if (waiting !== undefined) await write(waiting, call, state);
    return "";
  }
  const change = { ...target, ...(command === "update" && { value: options.get("update") ?? "" }) };
  const delayMs = millisecondsOf(options.get("delay") ?? "0");
  // A first value does not wait, because groups that depend on it could not start.
  const present = valueOf(target, state);
  const waits = delayMs > 0 && present !== undefined && present !== change.value;
  if (!waits || !state.delayed.add(change, delayMs)) await write(change, call, state);
  return "";
};

/** Shows values that are still delayed. A node without a value has an empty one, if another node has the attribute. */
function queryUpdated(target: AttributeChange, all: boolean, state: ClusterState): string {
  const values = state.nodes.map(({ name: node }) => {
    const there = { ...target, node };
    return { node, value: (state.delayed.waiting(there) ?? { value: valueOf(there, state) }).value };
  });
  if (values.every(({ value }) => value === undefined))
    throw new Exit(EXIT.unknownAttribute, `the attribute ${target.name} is not set`);
  return values
    .filter(({ node, value }) => (all ? value !== undefined : node === target.node))
    .map(({ node, value = "" }) => `name="${target.name}" host="${node}" value="${value}"\n`)
    .join("");
}

const UNIT_MS: Readonly<Record<string, number>> = { "": 1000, s: 1000, ms: 1, m: 60_000, h: 3_600_000 };

function millisecondsOf(text: string): number {
  const [, digits, unit = ""] = /^(\d{1,9})\s*(?:(ms|s|m|h)(?:ec|in|r)?)?$/.exec(text) ?? [];
  if (digits === undefined) throw new Exit(EXIT.usage, `"${text}" is not a time`);
  return Number(digits) * (UNIT_MS[unit] ?? 0);
}
