// Reads `systole explain --json`, so that a test asserts events and their fields, and not the sentences that are made from them.
import { expect } from "vitest";
import type { Lab } from "./lab.js";

/** The fields of an event, with its name as `event` and the node that has reported it as `on`. */
export type Step = Readonly<Record<string, unknown>>;

export interface Explanation {
  readonly endedDaemon?: { readonly node: string; readonly died: boolean };
  readonly seenBy: readonly string[];
  readonly notAsked: readonly string[];
  readonly unanswered: readonly { readonly node: string; readonly code: string }[];
  readonly stories: readonly {
    readonly unserved: readonly { readonly group: string; readonly ms: number }[];
    readonly steps: readonly JournalEntry[];
  }[];
}

export interface JournalEntry {
  readonly node: string;
  readonly name: string;
  readonly fields: Step;
}

export function stepOf({ node, name, fields }: JournalEntry): Step {
  return { ...fields, on: node, event: name };
}

export function stepsOf({ stories }: Explanation): readonly Step[] {
  return stories.flatMap(({ steps }) => steps.map(stepOf));
}

export async function explained(lab: Lab, node: string, ...args: readonly string[]): Promise<Explanation> {
  return JSON.parse(await lab.systole(node, "explain", ...args, "--json")) as Explanation;
}

/** Steps with the fields of `wanted` occur in this order. Others may stand between them. */
export function expectInOrder(explanation: Explanation, ...wanted: readonly Step[]): void {
  const steps = stepsOf(explanation);
  let from = 0;
  for (const one of wanted) {
    const matcher = expect.objectContaining(one);
    const at = steps.slice(from).findIndex((step) => matcher.asymmetricMatch(step));
    const story = steps.map((step) => JSON.stringify(step)).join("\n");
    expect(at, `${JSON.stringify(one)} after step ${from} of\n${story}\n`).not.toBe(-1);
    from += at + 1;
  }
}
