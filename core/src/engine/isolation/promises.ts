// Counts the votes of nodes that have given way. ownership/giving-way.ts has the rules.

/** Nodes that have given way, each with the nodes to which it has. */
export type Promises = readonly (readonly [node: string, to: readonly string[]])[];

/** The nodes of a side, followed by those that have given way to it. A node passes the votes that it holds on with its own. */
export function votesOf(side: readonly string[], promises: Promises): readonly string[] {
  const gained = promises.find(([node, to]) => !side.includes(node) && to.every((one) => side.includes(one)));
  return gained === undefined ? side : votesOf([...side, gained[0]], promises);
}
