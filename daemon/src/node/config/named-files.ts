// Finds the files that a configuration names, so that other nodes can get them.

/** The keys whose values can be the paths of secrets and certificates. */
const PATH_KEYS: ReadonlySet<string> = new Set(["file", "ca", "cert", "key"]);

/** As they are written. A log is no such file. */
export function filesNamedIn(settings: object | undefined): string[] {
  return pathsIn({ ...settings, logging: undefined });
}

function pathsIn(value: unknown): string[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, part]) =>
    typeof part === "string" && PATH_KEYS.has(key) ? part : pathsIn(part),
  );
}
