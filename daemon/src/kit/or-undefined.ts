// For calls whose reason of failure does not matter, such as reading a file that may be missing.

/** Returns undefined if `call` throws. */
export function orUndefined<Value>(call: () => Value): Value | undefined {
  try {
    return call();
  } catch {
    return undefined;
  }
}
