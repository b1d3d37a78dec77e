// The reason why a group runs where it does, or does not run: a code and names for programs, and a sentence for people. The sentence may be reworded.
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
  return because("failed", [node], `${node} cannot serve it: ${obstacle}`);
}

/** The cause and the first names are those of the first reason. */
export function joined(text: string, first: Reason, ...others: readonly (Reason | undefined)[]): Reason {
  const about = [first, ...others].flatMap((one) => one?.about ?? []);
  return { cause: first.cause, about: [...new Set(about)], text };
}

/** What a reason says about a node, and the same in the past. Longer phrases come first. */
const PAST: Readonly<Record<string, string>> = {
  "is dead, and must be fenced": "was dead",
  "is dead": "was dead",
  "is not there": "was not there",
  "is leaving": "was leaving",
  "is stopping": "was stopping",
  "is in standby": "was in standby",
  "cannot serve it": "could not serve it",
  "reaches more": "reached more",
  "has the highest": "had the highest",
  "is the only node that can": "was the only node that could",
};
const ABOUT_A_NODE = new RegExp(`(?<=^|; )(\\S+) (${Object.keys(PAST).join("|")})`, "g");

/** The reason of a claim is shown as long as the claim lasts. This puts what it says about nodes that are `fit` now into the past. */
export function inRetrospect(text: string, fit: (node: string) => boolean): string {
  return text.replace(ABOUT_A_NODE, (all, node: string, phrase: string) =>
    // A node stops only for a moment, whatever it does afterwards.
    fit(node) || phrase === "is stopping" ? `${node} ${PAST[phrase]}` : all,
  );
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
  return absent.length === 0 ? "every node" : `every node except ${firstOnes(absent).join(", ")} (not heard)`;
}
