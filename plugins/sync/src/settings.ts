// Turns `sync` of systole.yaml into the rules of the model, and checks it against the rest of the configuration.
import { resolve } from "node:path";
import {
  type BundledSettings,
  DATABASE_ADVICE,
  isWithin,
  overlaps,
  SEAL_ADVICE,
  type SettingsContext,
  type SyncRule,
} from "@systole/daemon/internal";
import type { Problems } from "@systole/daemon/internal/host";
import { syncSchema, type SyncYaml } from "./schema.js";

export const settings: BundledSettings<SyncYaml> = {
  schema: syncSchema,
  check: checkSync,
  value: syncRules,
};

const OF_ONE_MACHINE = ["/proc", "/sys", "/dev", "/run", "/var/run", "/boot", "/var/lib/systole"];
const DATABASES = ["postgresql", "pgsql", "mysql", "mongodb", "redis", "etcd", "ldap"];

function syncRules(sync: SyncYaml): readonly SyncRule[] {
  return Object.entries(sync).map(
    ([group, { paths, exclude = [], copy = "manual", follow, test, reload, "per-node": perNode }]) => ({
      group,
      paths: paths.map((path) => resolve(path)).toSorted(),
      exclude: exclude.map((one) => (one.startsWith("/") ? resolve(one) : one.replace("/", ""))).toSorted(),
      copy,
      ...(perNode !== undefined && { perNode: perNode.map((path) => resolve(path)) }),
      ...(follow === true && { follow }),
      ...(test !== undefined && { test }),
      ...(reload !== undefined && { reload }),
    }),
  );
}

function checkSync(
  sync: SyncYaml,
  { place, groupProblem, haDirectory, sealing, facts }: SettingsContext,
  problems: Problems,
): void {
  const own = [haDirectory, resolve(haDirectory, sealing.directory), ...OF_ONE_MACHINE];
  const earlier: string[] = [];
  for (const [group, files] of Object.entries(sync)) {
    const unknown = groupProblem(group);
    if (unknown !== undefined) problems.error(place(group), "yaml.group-unknown", unknown);
    const paths = files.paths.map((path) => resolve(path));
    for (const [position, path] of paths.entries()) {
      const message = pathProblem(path, own, earlier) ?? certbotProblem(path, paths);
      if (message !== undefined)
        problems.error(place(group, "paths", position), "sync.path-refused", message);
      else earlier.push(path);
    }
    for (const key of ["test", "reload"] as const) {
      const program = files[key]?.[0];
      if (program === undefined || facts.isExecutableFile(program)) continue;
      const message = `this machine has no program ${program}, so the ${key} fails; install it, or correct the path`;
      problems.warning(place(group, key), "yaml.program-missing", message);
    }
  }
  if (earlier.length > 0 && sealing.mode !== "enforce") {
    const message = `files are compared but not copied, because not all traffic is encrypted; ${SEAL_ADVICE}`;
    problems.warning(place(), "sync.not-sealed", message);
  }
}

function pathProblem(path: string, own: readonly string[], earlier: readonly string[]): string | undefined {
  const kept = own.find((one) => overlaps(path, one));
  if (kept !== undefined)
    return `${path} cannot be copied, because each node needs its own ${kept}; list only the files of the service`;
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
