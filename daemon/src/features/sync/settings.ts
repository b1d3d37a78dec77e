// Turns `sync` of systole.yaml into the rules of the model, and checks it against the rest of the configuration.
import { resolve } from "node:path";
import type { SyncRule } from "@systole/core";
import { didYouMean } from "@systole/sdk";
import type { WrittenGroup } from "../../node/config/cluster-settings.js";
import type { Machine } from "../../node/config/local-machine.js";
import type { Problems } from "../../node/config/problem.js";
import type { SealingChoice } from "../../node/config/security.js";
import type { SyncYaml } from "../../node/config/systole-yaml/group-schema.js";
import type { SystoleSettings } from "../../node/config/systole-yaml/parse-systole-yaml.js";

export const SEAL_ADVICE =
  "run `systole keys new` on each node, copy the .pub files to the other nodes, and raise `security.mode` step by step to `enforce` (docs/security.md)";
export const DATABASE_ADVICE = "a copy of its files would be damaged; use the database's own replication";

const OF_ONE_MACHINE = ["/proc", "/sys", "/dev", "/run", "/var/run", "/boot", "/var/lib/systole"];
const DATABASES = ["postgresql", "pgsql", "mysql", "mongodb", "redis", "etcd", "ldap"];

/** Whether `path` is `directory` or lies below it. Both are normalized. */
export function isWithin(path: string, directory: string): boolean {
  return path === directory || directory === "/" || path.startsWith(`${directory}/`);
}

export function overlaps(one: string, other: string): boolean {
  return isWithin(one, other) || isWithin(other, one);
}

export function syncRules(sync: SyncYaml): readonly SyncRule[] {
  return Object.entries(sync).map(([group, { paths, exclude = [], copy = "manual", test, reload }]) => ({
    group,
    paths: paths.map((path) => resolve(path)).toSorted(),
    exclude: exclude.map((one) => (one.startsWith("/") ? resolve(one) : one.replace("/", ""))).toSorted(),
    copy,
    ...(test !== undefined && { test }),
    ...(reload !== undefined && { reload }),
  }));
}

interface Surroundings {
  readonly groups: readonly WrittenGroup[];
  readonly haDirectory: string;
  readonly sealing: SealingChoice;
  readonly machine: Pick<Machine, "isExecutableFile">;
}

export function checkSync(
  { settings: { sync = {} }, place }: SystoleSettings,
  { groups, haDirectory, sealing, machine }: Surroundings,
  problems: Problems,
): void {
  const keys = groups.map(({ key, resources }) => key ?? resources[0]?.text ?? "");
  const own = [haDirectory, resolve(haDirectory, sealing.directory), ...OF_ONE_MACHINE];
  const earlier: string[] = [];
  for (const [group, files] of Object.entries(sync)) {
    if (!keys.includes(group)) {
      const advice = didYouMean(group, keys) || `; write one of: ${keys.join(", ")}`;
      problems.error(place("sync", group), "yaml.group-unknown", `there is no group "${group}"${advice}`);
    }
    const paths = files.paths.map((path) => resolve(path));
    for (const [position, path] of paths.entries()) {
      const message = pathProblem(path, own, earlier) ?? certbotProblem(path, paths);
      if (message !== undefined)
        problems.error(place("sync", group, "paths", position), "sync.path-refused", message);
      else earlier.push(path);
    }
    for (const key of ["test", "reload"] as const) {
      const program = files[key]?.[0];
      if (program === undefined || machine.isExecutableFile(program)) continue;
      const message = `this machine has no program ${program}, so the ${key} fails; install it, or correct the path`;
      problems.warning(place("sync", group, key), "yaml.program-missing", message);
    }
  }
  if (earlier.length > 0 && sealing.mode !== "enforce") {
    const message = `files are compared but not copied, because not all frames are sealed; ${SEAL_ADVICE}`;
    problems.warning(place("sync"), "sync.not-sealed", message);
  }
}

function pathProblem(path: string, own: readonly string[], earlier: readonly string[]): string | undefined {
  const kept = own.find((one) => overlaps(path, one));
  if (kept !== undefined)
    return `${path} cannot be copied, because each node needs its own ${kept}; name only the files of the service`;
  if (DATABASES.some((name) => isWithin(path, `/var/lib/${name}`)))
    return `${path} belongs to a database, and ${DATABASE_ADVICE}`;
  const twice = earlier.find((one) => overlaps(path, one));
  return twice && `${path} overlaps with ${twice}, which is listed already; delete one of the two`;
}

function certbotProblem(path: string, paths: readonly string[]): string | undefined {
  if (!isWithin(path, "/etc/letsencrypt/live")) return undefined;
  if (paths.some((one) => overlaps(one, "/etc/letsencrypt/archive"))) return undefined;
  return `${path} has only links to the certificates in /etc/letsencrypt/archive; write /etc/letsencrypt`;
}
