// The lines of systole.yaml for services that their agents have proposed. `init` and `add` write the same. Pure, but for the secrets.
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { inline, keyText } from "../../kit/yaml-text.js";
import type { Proposal } from "../../node/plugins/standalone-setup.js";

const SECRET_BYTES = 32;
const KEYS = ["plugins", "groups", "constraints", "resources"] as const;

/** The entries of keys of the top level, each on a line of its own. */
export type Entries = Readonly<Partial<Record<(typeof KEYS)[number], readonly string[]>>>;

export function newSecret(): string {
  return `${randomBytes(SECRET_BYTES).toString("hex")}\n`;
}

/** By parameter: its file, which lies beside systole.yaml. */
export function secretFilesOf({ name, secrets }: Proposal, directory = ""): Readonly<Record<string, string>> {
  return Object.fromEntries(secrets.map((parameter) => [parameter, join(directory, `${name}.${parameter}`)]));
}

/** The services of the command line as a group names them. A replicated one has its own group. */
export function membersFor(services: readonly string[], proposals: readonly Proposal[]): readonly string[] {
  return services.flatMap((text) => {
    const { name = text, isReplicated = false } = proposals.find(({ service }) => service === text) ?? {};
    return isReplicated ? [] : name;
  });
}

export function proposedEntries(proposals: readonly Proposal[]): Entries {
  const resource = (proposal: Proposal): string => {
    const { name, agent, parameters } = proposal;
    const files = Object.entries(secretFilesOf(proposal)).map(([key, file]) => [key, { file }]);
    return `${keyText(name)}: ${inline({ agent, parameters: { ...parameters, ...Object.fromEntries(files) } })}`;
  };
  return {
    plugins: proposals.flatMap(({ plugin }) => (plugin === undefined ? [] : `- { use: ${plugin} }`)),
    resources: proposals.map(resource),
  };
}

export const primaryGroupOf = (group: string): string => `${group}-address`;
export const standbyGroupOf = (group: string): string => `${group}-standby`;

/** The group of a replicated resource. */
export function copiesEntries(group: string, resource: string): Entries {
  const settings = inline({ resources: [resource], promotable: {} });
  return { groups: [`${keyText(group)}: ${settings} # an instance on each node; one is the primary`] };
}

/** Makes the group `name` follow the primary of `group`. */
export function followerEntries(group: string, name: string): Entries {
  return {
    constraints: [
      `- ${inline({ together: [group, name], role: "promoted" })} # the virtual IP is on the primary`,
      `- ${inline({ start: name, after: group, role: "promoted" })} # once that accepts writes`,
    ],
  };
}

/** The group that follows a standby of `group`. */
export function standbyEntries(group: string, resource: string, addresses: readonly string[]): Entries {
  if (addresses.length === 0) return {};
  const attribute = `replica.${resource}`;
  return {
    groups: [
      `${keyText(standbyGroupOf(group))}: # on a replica that has caught up, or else on the primary`,
      `  resources: ${inline(addresses)}`,
      "  failback: auto",
      `  rules: # ${attribute} is 2 on the primary, and 1 on such a replica`,
      `    - ${inline({ never: `not defined ${attribute} or ${attribute} < 1` })}`,
      `    - ${inline({ score: 1000, if: `${attribute} = 1` })}`,
    ],
  };
}

/** The entries of one key, indented. */
export function linesOf(key: keyof Entries, all: readonly Entries[]): string {
  return all.flatMap((entries) => entries[key] ?? []).reduce((text, line) => `${text}  ${line}\n`, "");
}

/** The key with its entries. Empty without any. */
export function sectionOf(key: keyof Entries, all: readonly Entries[]): string {
  const lines = linesOf(key, all);
  return lines && `${key}:\n${lines}`;
}

export function sectionsOf(all: readonly Entries[]): string {
  return KEYS.map((key) => sectionOf(key, all)).join("");
}
