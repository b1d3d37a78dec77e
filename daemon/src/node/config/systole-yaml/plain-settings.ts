// The settings of a systole.yaml as plain data, before they are checked. Needs no parser.

export type Path = readonly PropertyKey[];
export type Settings = Readonly<Record<string, unknown>>;

export function isMapping(value: unknown): value is Settings {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function valueAt(value: unknown, path: Path): unknown {
  return path.reduce<unknown>(
    (part, key) =>
      typeof part === "object" && part !== null && Object.hasOwn(part, key)
        ? Reflect.get(part, key)
        : undefined,
    value,
  );
}
