// The key `overrides`: what differs on single machines stands in the one file, under the name of the node.
import { didYouMean } from "@systole/sdk";
import type { Located, Problems } from "../problem.js";
import type { MediumYaml } from "./cluster-schema.js";
import { SHARED } from "./own-settings.js";
import type { SystoleSettings } from "./parse-systole-yaml.js";

type Names = Readonly<Record<string, string>>;

/** With different values of these, nodes may disagree on when, and whether, to take over. */
const DECIDING = ["preset", "timings", "quorum", "isolation", "fence", "fencing"];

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
          `${name} has its own \`${key}\`, so in a network partition the nodes may disagree on when, and whether, to take over; delete it here`,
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
