// Wing and Gong's test of linearizability for one register, with Lowe's cache of visited states.

/** A read only `expects`, a write only `writes`, and a compare-and-set does both. */
export interface Access {
  readonly startMs: number;
  /** Infinity: its outcome is unknown, so it may take effect at any later time, or never. */
  readonly endMs: number;
  readonly expects?: string;
  readonly writes?: string;
}

export function isLinearizable(history: readonly Access[], first: string): boolean {
  const visited = new Set<string>();
  const search = (left: readonly Access[], value: string): boolean => {
    const firstEndMs = Math.min(...left.map(({ endMs }) => endMs));
    if (firstEndMs === Infinity) return true;
    const state = `${left.map((one) => history.indexOf(one)).join()} ${value}`;
    if (visited.has(state)) return false;
    visited.add(state);
    return left.some(
      ({ startMs, expects = value, writes = value }, index) =>
        startMs <= firstEndMs && expects === value && search(left.toSpliced(index, 1), writes),
    );
  };
  return search(history, first);
}
