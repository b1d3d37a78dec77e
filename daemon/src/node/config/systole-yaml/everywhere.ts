// `everywhere: true` is short for two groups and two constraints: the services are a clone, and the addresses run beside one of its copies. Pure.
import type { Problems } from "../problem.js";
import { looksLikeAddress } from "../resolve-resource.js";
import { DISK } from "../known-services.js";
import type { GroupYaml } from "./group-schema.js";
import type { SystoleSettings } from "./schema.js";

/** The clone with the services of such a group. */
export const everywhereOf = (group: string): string => `${group}-everywhere`;

const ADDRESS = /^(?:[\w-]+:)*(?:ipaddr2?|ipv6addr)(?:::|$)/i;

/** The long form. Its places are those of the short one. */
export function withEverywhere(file: SystoleSettings, problems: Problems): SystoleSettings {
  const short = Object.entries(file.settings.groups ?? {}).filter(
    ([, { everywhere }]) => everywhere === true,
  );
  return short.reduce((before, [key, group]) => expanded(before, key, group, problems), file);
}

function expanded(file: SystoleSettings, key: string, group: GroupYaml, problems: Problems): SystoleSettings {
  const { groups = {}, resources = {}, constraints = [] } = file.settings;
  const [clone, at] = [everywhereOf(key), file.place("groups", key, "everywhere")];
  const agentOf = (name: string): string => resources[name]?.agent ?? name;
  const addresses = group.resources.filter((name) => looksLikeAddress(name) || ADDRESS.test(agentOf(name)));
  const services = group.resources.filter((name) => !addresses.includes(name));
  const disk = services.find((name) => DISK.test(agentOf(name).replace(/::.*/, "").replace(/^.*:/, "")));
  const refusal = [
    disk !== undefined && `${disk} must not run on several nodes; put it into another group`,
    (group.clone ?? group.promotable) !== undefined && `${key} is already a clone; delete \`everywhere\``,
    clone in groups && `\`everywhere\` needs the name ${clone} for the services of ${key}; rename that group`,
  ].find((one) => one !== false);
  if (refusal !== undefined) problems.error(at, "yaml.contradiction", refusal);
  if (refusal !== undefined || services.length === 0) return file;
  if (addresses.length === 0)
    return { ...file, settings: { ...file.settings, groups: { ...groups, [key]: { ...group, clone: {} } } } };
  const parts = {
    [key]: { ...group, resources: addresses },
    [clone]: { resources: services, clone: {}, ...(group.never && { never: group.never }) },
  };
  return {
    settings: {
      ...file.settings,
      groups: { ...groups, ...parts },
      constraints: [...constraints, { together: [clone, key] }, { start: key, after: clone }],
    },
    place(...path) {
      const [section, name, field, position] = path;
      if (section === "constraints" && (name === undefined ? 0 : Number(name)) >= constraints.length)
        return at;
      if (section !== "groups" || (name !== key && name !== clone)) return file.place(...path);
      const member = field === "resources" ? parts[name]?.resources[Number(position)] : undefined;
      return file.place(
        section,
        key,
        ...(member === undefined ? path.slice(2) : ["resources", group.resources.indexOf(member)]),
      );
    },
  };
}
