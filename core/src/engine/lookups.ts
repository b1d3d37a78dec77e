// Indexes for questions that are asked once for each group, so that the time of a decision grows with the groups and not with their square.

/** Returns the items that have a key, in their order. */
export type Index<Item> = (key: string) => readonly Item[];

/** The index is built at the first question. */
export function indexOf<Item>(
  items: readonly Item[],
  keysOf: (item: Item) => readonly string[],
): Index<Item> {
  let index: Map<string, Item[]> | undefined;
  return (wanted) => {
    if (index === undefined) {
      index = new Map();
      for (const item of items)
        for (const key of keysOf(item)) if (index.get(key)?.push(item) === undefined) index.set(key, [item]);
    }
    return index.get(wanted) ?? [];
  };
}

const sets = new WeakMap<readonly string[], ReadonlySet<string>>();

/** `names` must never be modified. */
export function isAmong(name: string, names: readonly string[] | undefined): boolean {
  return (
    names !== undefined && names.length > 0 && sets.getOrInsertComputed(names, () => new Set(names)).has(name)
  );
}
