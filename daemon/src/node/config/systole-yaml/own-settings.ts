// What a systole.yaml means to one node, with its `overrides`, before the file is checked.
import { definedFields } from "../../../kit/defined-fields.js";
import { type Settings, isMapping, valueAt } from "./plain-settings.js";

/** All nodes must have the same values of these. */
export const SHARED = [
  "nodes",
  "arbiter",
  "groups",
  "resources",
  "constraints",
  "defaults",
  "policy",
  "overrides",
];

/** The entry of a node in a file that is not checked yet, with the name as it is written. */
export function overrideIn(file: Settings, node: string): readonly [string, Settings] | undefined {
  const all = Object.entries(isMapping(file["overrides"]) ? file["overrides"] : {});
  const [name, override] = all.find(([one]) => one.toLowerCase() === node) ?? [];
  return name !== undefined && isMapping(override) ? [name, override] : undefined;
}

/** The file with the `settings` of that node in their places. The same object, if it has none. */
export function withOwnSettings(file: Settings, node: string): Settings {
  const merged = (usual: unknown, own: unknown): unknown => {
    if (!isMapping(own)) return own ?? undefined;
    const entries = Object.entries(own).map(([key, part]) => [key, merged(valueAt(usual, [key]), part)]);
    return definedFields({ ...(isMapping(usual) && usual), ...Object.fromEntries(entries) });
  };
  const own = overrideIn(file, node)?.[1]["settings"];
  if (!isMapping(own)) return file;
  const allowed = Object.entries(own).filter(([key]) => !SHARED.includes(key));
  return merged(file, Object.fromEntries(allowed)) as Settings;
}

/** The same with its interfaces and its watchdog, for comparing what two files mean to a node. */
export function settingsFor(file: Settings, node: string): Settings {
  const { interfaces, watchdog } = overrideIn(file, node)?.[1] ?? {};
  const renamed = (key: string, value: unknown): unknown =>
    key === "interface" ? (valueAt(interfaces, [String(value)]) ?? value) : value;
  const own = withOwnSettings(file, node);
  const media: unknown = own["media"] && JSON.parse(JSON.stringify(own["media"]), renamed);
  return definedFields({ ...own, media, watchdog: watchdog ?? own["watchdog"] });
}
