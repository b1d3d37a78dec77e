// The reason why a group runs where it does, or does not run: a code and names for programs, and a sentence for people. The sentence may be reworded.
// It ends up inside the sentences of others, so it has no colon and no advice, and what an agent has said stands in parentheses.
import type { GroupCause } from "../ports/index.js";

export interface Reason {
  readonly cause: GroupCause;
  /** Names of the nodes and groups that are involved. With the cause `failed`, the first is the node of the failure. */
  readonly about: readonly string[];
  readonly text: string;
}

export function because(cause: GroupCause, about: readonly (string | undefined)[], text: string): Reason {
  return { cause, about: about.filter((name) => name !== undefined), text };
}

/** An obstacle on a node has the cause `failed`, because the group does not work there and must stop at once. */
export function cannotServe(node: string, obstacle: string): Reason {
  return because("failed", [node], `${node} cannot serve it (${obstacle})`);
}

/** The cause and the first names are those of the first reason. */
export function joined(text: string, first: Reason, ...others: readonly (Reason | undefined)[]): Reason {
  const about = [first, ...others].flatMap((one) => one?.about ?? []);
  return { cause: first.cause, about: [...new Set(about)], text };
}

export const NO_OTHER_NODE = "no other node is online";

/** Several reasons that hold together: `alpha is offline, and it is banned from bravo`. */
export function allOf(texts: readonly string[]): string {
  const all = [...new Set(texts)];
  return all.length < 2 ? all.join("") : `${all.slice(0, -1).join(", ")}, and ${all.at(-1)}`;
}

/** What a node did when a group left it. */
const DID: Partial<Record<GroupCause, string>> = {
  "node-lost": "was offline",
  "node-leaving": "was stopping",
  "node-mode": "was out of service",
};

/** The reason of a claim is shown as long as the claim lasts. This is the sentence for the time after its node has recovered. */
export function inRetrospect(cause: GroupCause, node: string, why: string): string | undefined {
  if (cause === "failed") return `it came here because ${why}`;
  return DID[cause] && `it came here when ${node} ${DID[cause]}`;
}

/** A sentence names at most so many groups. */
const MAX_NAMED = 20;

/** The first items of a list in a sentence, and then the number of the others. */
export function firstOnes(items: readonly string[]): readonly string[] {
  const more = items.length - MAX_NAMED;
  return more > 1 ? [...items.slice(0, MAX_NAMED), `and ${more} more`] : items;
}

/** For the answer to a request that the `absent` nodes have missed. */
export function everyNodeBut(absent: readonly string[]): string {
  return absent.length === 0
    ? "every node"
    : `every node except ${firstOnes(absent).join(", ")} (unreachable)`;
}
