// The reason why a group runs where it does, or does not run: a code and names for programs, and a sentence for people. The sentence may be reworded.
import type { GroupCause } from "../ports/index.js";

export interface Reason {
  readonly cause: GroupCause;
  /** Names of the nodes and groups that are involved. */
  readonly about: readonly string[];
  readonly text: string;
}

export function because(cause: GroupCause, about: readonly (string | undefined)[], text: string): Reason {
  return { cause, about: about.filter((name) => name !== undefined), text };
}

/** An obstacle on a node has the cause `failed`, because the group does not work there and must stop at once. */
export function cannotServe(node: string, obstacle: string): Reason {
  return because("failed", [node], `${node} cannot serve it: ${obstacle}`);
}

/** The cause is that of the first reason. */
export function joined(text: string, first: Reason, ...others: readonly (Reason | undefined)[]): Reason {
  const about = [first, ...others].flatMap((one) => one?.about ?? []);
  return { cause: first.cause, about: [...new Set(about)], text };
}

/** A sentence names at most so many groups. */
const MAX_NAMED = 20;

/** The first items of a list in a sentence, and then the number of the others. */
export function firstOnes(items: readonly string[]): readonly string[] {
  const more = items.length - MAX_NAMED;
  return more > 1 ? [...items.slice(0, MAX_NAMED), `and ${more} more`] : items;
}
