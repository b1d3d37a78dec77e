// Matches the names of files against patterns of the shell.

/** Matches one character of a name, or with `*` any number of characters. */
type Matcher = "*" | ((character: string) => boolean);

/**
 * Returns whether a file name matches one level of a glob(3) pattern. As in a shell, only a dot matches a leading dot. No regular expression is used,
 * because a pattern with many stars would take years. This takes at most pattern length times name length steps.
 */
export function matchesSegment(pattern: string, name: string): boolean {
  if (name.startsWith(".") && !pattern.startsWith(".")) return false;
  const matchers = matchersOf(pattern);
  const characters = [...name];
  let next = 0;
  let at = 0;
  /** The position after the last star, and the end of the characters that the star has matched so far. */
  let retry: { readonly next: number; at: number } | undefined;
  while (at < characters.length) {
    const matcher = matchers[next];
    if (matcher === "*") {
      next += 1;
      retry = { next, at };
    } else if (matcher?.(characters[at] ?? "") === true) {
      next += 1;
      at += 1;
    } else if (retry === undefined) {
      return false;
    } else {
      retry.at += 1;
      ({ next, at } = retry);
    }
  }
  return matchers.slice(next).every((rest) => rest === "*");
}

function matchersOf(pattern: string): readonly Matcher[] {
  return partsOf(pattern).map((part): Matcher => {
    if (part === "*") return "*";
    if (part === "?") return () => true;
    return part.startsWith("[") && part.endsWith("]") && part.length > 2
      ? setMatcher(part)
      : (character) => character === part;
  });
}

/** Splits a pattern into characters and sets such as `[a-z]`. An empty set or one without `]` is split into its characters. */
function partsOf(pattern: string): readonly string[] {
  const parts: string[] = [];
  const lastClose = pattern.lastIndexOf("]");
  for (let at = 0; at < pattern.length;) {
    const isSet = pattern[at] === "[" && at + 2 <= lastClose && pattern[at + 1] !== "]";
    const part = isSet
      ? pattern.slice(at, pattern.indexOf("]", at + 2) + 1)
      : String.fromCodePoint(pattern.codePointAt(at) ?? 0);
    parts.push(part);
    at += part.length;
  }
  return parts;
}

/** Matches the characters of a set such as `[a-z0]`, or all others for `[!a-z]`. */
function setMatcher(set: string): (character: string) => boolean {
  const isNegated = set.startsWith("[!") && set.length > 3;
  const ranges = set.slice(isNegated ? 2 : 1, -1).match(/[^]-[^]|[^]/gu) ?? [];
  return (character) => {
    const isInside = ranges.some((range) => {
      const [first = "", , last = first] = [...range];
      return first <= character && character <= last;
    });
    return isInside !== isNegated;
  };
}
