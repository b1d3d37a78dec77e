// These cases of the resource agents' contract check that an agent does not take an outage of its backend for the end of its resource.
import type { OperationResult } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { expectAnswer } from "./expectations.js";
import { during } from "./outage.js";
import {
  demand,
  demandFailure,
  live,
  type ResourceAgentSubject,
  start,
  status,
  stop,
  textOf,
} from "./resource-agent-bench.js";

/** The daemon's default limit for `status`. With a shorter one, an agent that retries would be aborted before it gives its answer. */
const STATUS_MS = 20_000;
/** The limit of an operation that is expected to be aborted. */
const SHORT_MS = 1000;

export const outageContract: readonly ContractCase<ResourceAgentSubject>[] = [
  {
    id: "broken-backend",
    name: "returns unknown from status, not stopped or error, while its backend refuses",
    needs: ["break", "mend"],
    async run(subject) {
      const { agent, resource } = subject;
      await start(subject);
      await during(subject, subject.break, async () => {
        const result = await agent.status(resource, live(), { withinMs: STATUS_MS });
        demandDoubt(result, "status while the backend refuses");
      });
      await status(subject, "running", "status after the backend has returned");
    },
  },
  {
    id: "stalled-backend",
    name: "returns timeout or unknown from status soon after the signal aborts, while its backend does not answer",
    needs: ["stall", "mend"],
    async run(subject) {
      const { agent, resource } = subject;
      await start(subject);
      const when = "status while the backend does not answer";
      await during(subject, subject.stall, async () => {
        const ask = (): Promise<OperationResult> => agent.status(resource, live(), { withinMs: SHORT_MS });
        demandDoubt(await expectAnswer(ask, when), when);
      });
      await status(subject, "running", "status after the backend has returned");
    },
  },
  {
    id: "stop-without-backend",
    name: "reports no stop that has not happened while its backend refuses, and stops once it is back",
    needs: ["break", "mend"],
    async run(subject) {
      const { agent, resource } = subject;
      await start(subject);
      const ask = (): Promise<OperationResult> => agent.stop(resource, live(), { withinMs: SHORT_MS });
      const result = await during(subject, subject.break, () =>
        expectAnswer(ask, "stop while the backend refuses"),
      );
      if (result.ok)
        await status(subject, "stopped", "status after a stop that succeeded without the backend");
      await stop(subject, "stop after the backend has returned");
    },
  },
];

/** `running` is true as well: an agent may have another way to see its resource. */
function demandDoubt(result: OperationResult, when: string): void {
  if (!result.ok) return demandFailure(result, ["unknown", "timeout"], when);
  demand(result.state === "running", `${when} must return unknown or timeout; it returned ${textOf(result)}`);
}
