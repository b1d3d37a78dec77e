// The names by which a primary and its sync set know the standbys: `NODE/ID`. A name ends with its copy, so a replaced machine that still streams
// confirms nothing for its successor. The bare `NODE` stands for any copy on that node. It is used if the agent has no ids.
import type { Confirmers } from "../../ports/index.js";

/** With an id of 8 characters, a name has at most 63. */
const NODE_CHARACTERS = 54;

export function copyName(node: string, copyId: string | undefined): string {
  return copyId ? prefixOf(node) + copyId : node;
}

/** All names that stand for this copy. */
export function namesOfCopy(node: string, copyId: string | undefined): readonly string[] {
  return [node, copyName(node, copyId)];
}

/** The name of the replica on `node` among the confirmers. Undefined: they have none. */
export function confirmerOn(node: string, confirmers: Confirmers | undefined): string | undefined {
  return confirmers?.nodes.find((name) => isOnNode(name, node));
}

export function isOnNode(name: string, node: string): boolean {
  return name === node || name.startsWith(prefixOf(node));
}

/** For messages. */
export function nodesOf(names: readonly string[]): readonly string[] {
  return [...new Set(names.map((name) => name.replace(/\/\w+$/, "")))];
}

function prefixOf(node: string): string {
  return `${node.slice(0, NODE_CHARACTERS)}/`;
}
