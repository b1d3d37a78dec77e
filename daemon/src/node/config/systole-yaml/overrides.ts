// The key `overrides`: what differs on single machines stands in the one file, under the name of the node.
import { didYouMean } from "@systole/sdk";
import { definedFields } from "../../../kit/defined-fields.js";
import type { Located, Problems } from "../problem.js";
import type { MediumYaml } from "./cluster-schema.js";
import type { SystoleSettings } from "./parse-systole-yaml.js";
import { type Settings, isMapping, valueAt } from "./reader.js";

type Names = Readonly<Record<string, string>>;

/** All nodes must have the same values of these. */
const SHARED = ["nodes", "arbiter", "groups", "resources", "constraints", "defaults", "policy", "overrides"];
/** With different values of these, nodes may disagree on when, and whether, to take over. */
const DECIDING = ["preset", "timings", "quorum", "isolation", "fence", "fencing"];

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

/** That of this node. Warns of names that are no nodes. */
export function overrideOf(
  { settings, place }: SystoleSettings,
  self: string,
  problems: Problems,
): { readonly interfaces?: Names | undefined; readonly watchdog?: Located<string> } {
  const nodes = Object.keys(settings.nodes ?? {}).map((name) => name.toLowerCase());
  const all = Object.entries(settings.overrides ?? {});
  for (const [name] of all.filter(([one]) => !nodes.includes(one.toLowerCase()))) {
    const advice = didYouMean(name, nodes) || "; delete it here";
    problems.warning(
      place("overrides", name),
      "yaml.node-unknown",
      `${name} is not under \`nodes\`${advice}`,
    );
  }
  for (const [name, { settings: own = {} }] of all)
    for (const key of Object.keys(own)) {
      const at = place("overrides", name, "settings", key);
      if (SHARED.includes(key))
        problems.error(at, "yaml.contradiction", `all nodes must have the same \`${key}\`; delete it here`);
      if (DECIDING.includes(key))
        problems.warning(
          at,
          "yaml.contradiction",
          `${name} has its own \`${key}\`, so after a cut the nodes may disagree on when, and whether, to take over; delete it here`,
        );
    }
  const [name = "", { interfaces, watchdog: value } = {}] =
    all.find(([one]) => one.toLowerCase() === self) ?? [];
  return { interfaces, ...(value && { watchdog: { value, at: place("overrides", name, "watchdog") } }) };
}

export function withInterfaces(medium: MediumYaml, names: Names): MediumYaml {
  const renamed = (["unicast", "broadcast", "multicast"] as const).flatMap((kind) => {
    const part = medium[kind];
    const isOther = part !== undefined && Object.hasOwn(names, part.interface);
    return isOther ? [[kind, { ...part, interface: names[part.interface] }] as const] : [];
  });
  return { ...medium, ...Object.fromEntries(renamed) };
}
