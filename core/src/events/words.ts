// Parts of sentences.

/** A duration for people: seconds with two decimals. */
export function secondsText(ms: number): string {
  return `${(ms / 1000).toFixed(2)}s`;
}

/** A set of groups, from the point of view of the node `of`. heartbeat only distinguishes groups whose home is a node from all others. */
export function setText(set: string, of = "it"): string {
  const words: Readonly<Record<string, string>> = {
    all: "all groups",
    none: "no groups",
    local: of === "it" ? "its home groups" : `the home groups of ${of}`,
    foreign: "the groups with another home node",
  };
  return words[set] ?? set;
}
