// Converts Pacemaker's fence devices and fencing levels. Passwords go into files of their own.
import { join } from "node:path";
import { unlessEmpty, type Mapping } from "../draft.js";
import { numberIn, SECRET_NAME, type Statement } from "../statement.js";
import type { CibResources, Primitive } from "./cib-resources.js";
import { type Attributes, parseTime, parseTimeout, roleOf, type NodeAttributes } from "./cib-values.js";
import type { PacemakerFiles } from "./corosync.js";
import { addSbd, isSbdDisk, isWatchdog, reliesOnWatchdog, SBD_DEVICE } from "./sbd.js";

/** Agents of management controllers, which switch one machine and take no plug. */
const WITHOUT_PLUG = /^fence_(ipmilan|ilo(?!_moonshot)|idrac|imm|drac$|redfish|amt|rsa|rsb|alom|hpilo|dummy)/;
/** Parameters that Pacemaker reads itself. */
const OF_PACEMAKER = /^(pcmk_|(action|priority|provides|stonith-timeout)$)/;

function isFencingEnabled({ properties }: PacemakerFiles): boolean {
  return (properties.flag("stonith-enabled") ?? properties.flag("fencing-enabled")) !== false;
}

/** Pacemaker starts nothing that requires fencing while it has no means to fence. A text without any property is taken for an excerpt. */
export function disableUnfenced(files: PacemakerFiles, resources: CibResources): void {
  const { properties } = files;
  const hasMeans = resources.devices.length > 0 || reliesOnWatchdog(files, []);
  if (!isFencingEnabled(files) || hasMeans || properties.sets.length === 0) return;
  const members = resources.families.flatMap((family) => family.members);
  const fenced = members.filter(({ meta }) => !/^(nothing|quorum)$/.test(meta.get("requires")?.first ?? ""));
  resources.disable(fenced, "it requires fencing, and there is no fence device");
}

export function addFencing(
  files: PacemakerFiles,
  primitives: readonly Primitive[],
  nodes: NodeAttributes,
): { readonly byDevice: boolean; readonly byWatchdog: boolean } {
  const { properties, draft } = files;
  const isEnabled = isFencingEnabled(files);
  const usable = primitives.filter(
    ({ element, meta }) =>
      (isEnabled && roleOf(meta.get("target-role")?.first) !== "stopped") ||
      element.report(
        "Fencing or this device is disabled, so the device was left out. To use it, enable it, and convert again.",
      ),
  );
  const ofSbd = addSbd(files, usable, nodes, isEnabled);
  const devices = usable.filter((one) => !isWatchdog(one));
  const kinds = { byDevice: devices.length > 0, byWatchdog: ofSbd["watchdog"] === true };
  if (!kinds.byDevice && !kinds.byWatchdog) {
    doWithoutFencing(files);
    return kinds;
  }
  const ofNodes = new Map([...nodes.keys()].map((name): [string, Mapping] => [name, {}]));
  addDevices(usable, ofNodes, files);
  const nameOf = (one: Primitive): string => (isSbdDisk(one) ? SBD_DEVICE : one.element.first);
  addLevels(files.cib, new Map(devices.map((one) => [one.element.first, nameOf(one)])), nodes, ofNodes);
  draft.settings.fence = unlessEmpty([...new Set(devices.map(nameOf))]);
  draft.settings.fencing = {
    ...ofSbd,
    action: properties.get("stonith-action", "fencing-action")?.as((text) =>
      new Map([
        ["reboot", "reset"],
        ["off", "off"],
        ["poweroff", "off"],
      ]).get(text),
    ),
    timeout: properties.get("stonith-timeout", "fencing-timeout")?.as(parseTimeout),
    "priority-delay": properties.get("priority-fencing-delay")?.as(parseTimeout),
    nodes: unlessEmpty(Object.fromEntries([...ofNodes].map(([name, keys]) => [name, unlessEmpty(keys)]))),
  };
  return kinds;
}

function doWithoutFencing(files: PacemakerFiles): void {
  const { draft } = files;
  if (isFencingEnabled(files))
    draft.todo(
      "Pacemaker required fencing, but no device was converted, so Systole takes over without it. Add a device before you run shared disks or databases (docs/guides/fencing.md).",
    );
  for (const [name, keys] of draft.resources) {
    if (keys["on-fail"] !== "fence") continue;
    keys["on-fail"] = "stop";
    draft.todo(
      `${name} has \`on-fail: stop\`, because there is no fence device. Write \`fence\` again when you have added one.`,
    );
  }
}

function addDevices(
  devices: readonly Primitive[],
  ofNodes: ReadonlyMap<string, Mapping>,
  files: PacemakerFiles,
): void {
  const ofSbd = devices.filter((one) => isSbdDisk(one) || isWatchdog(one));
  for (const { definitions, attributes } of ofSbd) {
    for (const op of definitions.flatMap((one) => one.all("op")))
      op.report(
        "Each node watches its own watchdog and disks, and `systole status` shows their state.",
        true,
      );
    for (const name of ["power_timeout", "timeout_bypass", "method", "sbd_path"])
      attributes.get(name)?.report("Systole writes to the disk itself, and waits for its msgwait.", true);
  }
  for (const { attributes } of ofSbd.filter(isSbdDisk)) {
    const slots = [...plugsOf(attributes, undefined)];
    addDelays(
      attributes,
      slots.map(([node]) => node),
      ofNodes,
    );
    if (slots.some(([node, slot]) => node !== slot.toLowerCase()))
      attributes
        .get("pcmk_host_map")
        ?.report(
          "A node's slot on the disk must have its name under `nodes`. Check it with `sbd -d DISK list`.",
        );
  }
  for (const use of ["fence-agents", "fence-stonith"]) {
    const own = devices.filter(
      (one) => !ofSbd.includes(one) && one.type.startsWith("fence_") === (use === "fence-agents"),
    );
    if (own.length > 0)
      files.draft.plugins.push({
        use,
        with: { devices: new Map(own.map((one) => [one.element.first, deviceOf(one, ofNodes, files)])) },
      });
  }
}

function addDelays(
  attributes: Attributes,
  nodes: readonly string[],
  ofNodes: ReadonlyMap<string, Mapping>,
): void {
  for (const [node, keys] of ofNodes) {
    if (!nodes.includes(node)) continue;
    const delay = attributes.get("pcmk_delay_base")?.as(parseTime);
    if (delay !== undefined && delay !== "0s") keys["delay"] = delay;
  }
}

function deviceOf(
  { element, definitions, attributes, type }: Primitive,
  ofNodes: ReadonlyMap<string, Mapping>,
  files: PacemakerFiles,
): Mapping {
  for (const op of definitions.flatMap((one) => one.all("op")))
    op.report("Systole does not monitor fence devices. Run `systole fence test NODE` from a timer.");
  const given = attributes.pairs((name) => !OF_PACEMAKER.test(name));
  if (!type.startsWith("fence_")) return { type, parameters: withSecretFiles(element.first, given, files) };
  const plug = given.get("plug") ?? given.get("port");
  given.delete("plug");
  given.delete("port");
  const plugs = plugsOf(attributes, plug);
  const takesPlug = attributes.get("pcmk_host_argument")?.first !== "none" && !WITHOUT_PLUG.test(type);
  if (!takesPlug && plug !== undefined && !given.has("ip") && !given.has("ipaddr") && !ofNodes.has(plug))
    given.set("ip", plug);
  const hosts = [...plugs].filter(([node]) => ofNodes.has(node));
  if (
    hosts.length < plugs.size ||
    (hosts.length === 0 && !takesPlug) ||
    hosts.some(([, one]) => one.includes(","))
  )
    files.draft.todo(
      "Check `hosts` of this device: it must name each node that it fences, with one plug (plugins/fence-agents/README.md).",
      element,
    );
  addDelays(
    attributes,
    hosts.map(([node]) => node),
    ofNodes,
  );
  return {
    agent: type,
    parameters: withSecretFiles(element.first, given, files),
    hosts: unlessEmpty(Object.fromEntries(hosts.map(([node, one]) => [node, takesPlug ? one : {}]))),
  };
}

/** The plug of each node. A fixed plug counts for all nodes of the device; without a list, it is taken as the name of the node. */
function plugsOf(attributes: Attributes, fixed: string | undefined): ReadonlyMap<string, string> {
  const listed = attributes.get("pcmk_host_list")?.first.split(/[\s,;]+/) ?? [];
  const mapped = attributes.get("pcmk_host_map")?.first.split(/[\s;]+/) ?? [];
  const entries =
    unlessEmpty([...listed, ...mapped].filter((entry) => entry !== "")) ??
    (fixed === undefined ? [] : [fixed]);
  return new Map(
    entries.map((entry) => {
      const [node = ""] = entry.split(/[:=]/);
      return [node.toLowerCase(), fixed ?? (entry.slice(node.length + 1) || node)];
    }),
  );
}

/** Replaces each password by the path of a new file. */
export function withSecretFiles(
  owner: string,
  values: ReadonlyMap<string, string>,
  { draft, around }: PacemakerFiles,
): Mapping | undefined {
  const entries = [...values].map(([key, value]): [string, unknown] => {
    if (!SECRET_NAME.test(key) || value === "") return [key, value];
    const name = `${owner}.${key}.secret`.replaceAll(/[^\w.-]/g, "_");
    draft.secrets.push({ name, text: `${value}\n`, mode: 0o600 });
    return [key, { file: join(around.haDirectory, name) }];
  });
  return unlessEmpty(Object.fromEntries(entries));
}

/** `known`: the new name of each device, by its id. */
function addLevels(
  cib: Statement,
  known: ReadonlyMap<string, string>,
  nodes: NodeAttributes,
  ofNodes: ReadonlyMap<string, Mapping>,
): void {
  const levels = cib.all("fencing-level").flatMap((level) => {
    const [target, attribute, value, pattern] = [
      "target",
      "target-attribute",
      "target-value",
      "target-pattern",
    ].map((key) => level.value(key));
    const targets = [...nodes].filter(([name, attributes]) =>
      attribute === undefined
        ? name === (target?.toLowerCase() ?? name)
        : attributes.get(attribute) === value,
    );
    const ids = level.value("devices")?.split(",") ?? [""];
    const devices = ids.flatMap((id) => known.get(id) ?? []);
    // Pacemaker allows no other name for this device.
    if (ids.join() === "watchdog" && devices.length === 0)
      return (
        level.report("The watchdog needs no level: it fences a node that no device has fenced.", true) ?? []
      );
    if (pattern !== undefined || targets.length === 0 || devices.length < ids.length)
      return (
        level.report(
          "This level has a pattern, an unknown node, or a device that was left out. Write it under `fencing.nodes.NAME.levels`.",
        ) ?? []
      );
    return [{ index: level.one("index")?.as(numberIn(0, 1000)) ?? 0, targets: new Map(targets), devices }];
  });
  levels.sort((one, other) => one.index - other.index);
  for (const [name, keys] of ofNodes)
    keys["levels"] = unlessEmpty(
      levels
        .filter(({ targets }) => targets.has(name))
        .map(({ devices }) => (devices.length === 1 ? devices[0] : devices)),
    );
}
