// The names of groups and resources may be in any script. These are the exceptions.
import type { ClusterModel } from "@systole/core";
import { type Position, type Problem, Problems } from "./problem.js";
import type { LoadedConfig } from "./read-config.js";

/** Control characters, and halves of surrogate pairs. Only an escape of YAML writes them. */
const UNTYPABLE = /[\p{Cc}\p{Cs}]/u;
/** @limit Configuration: Characters in the name of a group. `check` warns, and commands such as `move` and `ban` refuse the name. */
const MAX_GROUP_NAME = 255;

/** The names of the groups and of their resources. */
export function namesIn({ groups }: Pick<ClusterModel, "groups">): ReadonlySet<string> {
  return new Set(groups.flatMap(({ key, resources }) => [key, ...resources.map(({ name }) => name)]));
}

/** Names that no command could be given. A daemon starts with them, and `known` ones pass, so that a cluster that has one can rename it. */
export function untypableNames(
  { draft, resourcesPath, resourcePlaces, keyPlace }: LoadedConfig,
  known: ReadonlySet<string> = new Set(),
): readonly Problem[] {
  const problems = new Problems(resourcesPath);
  const placeOf = (name: string): Position => resourcePlaces.get(name) ?? keyPlace("groups", name);
  for (const name of namesIn(draft ?? { groups: [] })) {
    const code = UNTYPABLE.exec(name)?.[0].charCodeAt(0);
    if (code === undefined || known.has(name)) continue;
    const character = `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
    problems.error(
      placeOf(name),
      "name.invalid",
      `the name ${JSON.stringify(name)} contains ${character}, which is not a printable character; delete it`,
    );
  }
  for (const { key } of draft?.groups ?? []) {
    const warn = (message: string): void => problems.warning(placeOf(key), "name.invalid", message);
    if (key.length > MAX_GROUP_NAME)
      warn(
        `the name of this group has ${key.length} characters, but commands such as move and ban take at most ${MAX_GROUP_NAME}; give the group a shorter name`,
      );
    if (key !== key.normalize())
      warn(
        `the name ${key} has an accent as a separate character, so a command will not find it as a keyboard writes it; replace it with ${key.normalize()}`,
      );
  }
  return problems.found;
}
