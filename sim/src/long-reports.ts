// Makes the reports of a few groups travel like those of several hundred, which would take too long to simulate.
import type { PolicyMachine } from "@systole/core/ports";
import { Random } from "./random.js";

/** More pieces than a node sends unasked. */
const LONGEST_FILLING = 7000;

/** Adds a field to what the policy publishes. Half of the changes replace all of it, as when every group moves; the others leave it as it is. */
export function lengthenReports(policy: PolicyMachine): void {
  const step = policy.step.bind(policy);
  policy.step = (...input) =>
    step(...input).map((output) =>
      output.kind === "publish" && output.brief !== undefined
        ? {
            ...output,
            fields: { ...output.fields, filling: fillingOf(JSON.stringify(output.fields).length) },
          }
        : output,
    );
}

function fillingOf(length: number): string {
  const seed = length % 2 === 0 ? 0 : length;
  return String(seed).padEnd(1000 + new Random(seed).below(LONGEST_FILLING - 1000), "-");
}
