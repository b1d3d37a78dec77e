// Intentionally wrong checks, for the tests of the contract.
import type { Finding } from "@systole/core/ports";
import type { CheckSubject } from "../check-contract.js";
import type { SubjectSource } from "../contract.js";
import type { ContractTrial } from "./contract-trial.js";

const FULL: Finding = {
  level: "degraded",
  name: "full",
  about: [],
  text: "it is full",
  matters: "it fails",
  advice: "empty it",
};

function source(examine: (faults: Finding[]) => readonly Finding[]): SubjectSource<CheckSubject> {
  return {
    open() {
      const faults: Finding[] = [];
      return { check: { examine: async () => examine(faults) }, break: async () => void faults.push(FULL) };
    },
  };
}

export const checks: ContractTrial<CheckSubject> = {
  right: source((faults) => faults),
  wrong: [
    { name: "always complains", source: source(() => [FULL]), caughtBy: ["in-order"] },
    { name: "repairs what it finds", source: source((faults) => faults.splice(0)), caughtBy: ["finds"] },
    {
      name: "gives no advice",
      source: source((faults) => faults.map((one) => ({ ...one, advice: "" }))),
      caughtBy: ["finds"],
    },
  ],
};
