// The contract of checks: they find the fault and nothing else, in words that an operator can act on.
import type { Check, Finding } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { expectEqual, expectThat } from "./expectations.js";

/** A check of something that is in order. */
export interface CheckSubject {
  readonly check: Check;
  /** Causes a fault that the check must find. */
  readonly break: () => Promise<void>;
}

function examine({ check }: CheckSubject): Promise<readonly Finding[]> {
  return check.examine(new AbortController().signal);
}

export const checkContract: readonly ContractCase<CheckSubject>[] = [
  {
    id: "in-order",
    name: "finds nothing while all is well",
    run: async (subject) => expectEqual(await examine(subject), [], "findings"),
  },
  {
    id: "finds",
    name: "finds the fault each time, and says why it matters and what to do",
    async run(subject) {
      await subject.break();
      for (const findings of [await examine(subject), await examine(subject)]) {
        expectThat(findings.length > 0, "the fault was not found, or the first examination has removed it");
        for (const { name, text, matters, advice } of findings)
          expectThat(
            [name, text, matters, advice].every(Boolean),
            "a finding needs name, text, matters and advice",
          );
      }
    },
  },
];
