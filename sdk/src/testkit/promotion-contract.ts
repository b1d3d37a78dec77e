// The cases of the resource agents' contract for resources that can be promoted.
import type { OperationResult, ResourceAgent } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import {
  demand,
  demandState,
  demandTimeout,
  textOf,
  live,
  start,
  status,
  stop,
  type ResourceAgentSubject,
} from "./resource-agent-bench.js";

type Promotable = ResourceAgentSubject & Required<Pick<ResourceAgent, "promote" | "demote">>;

/** The contract does not know the names of nodes. */
const NO_COPIES = { promoted: [], unpromoted: [], demote: [], stop: [], start: [], promote: [] };

export const promotionContract: readonly ContractCase<ResourceAgentSubject>[] = [
  {
    id: "promote-declared",
    name: "has promote and demote if, and only if, supports.promote is true",
    async run({ agent }) {
      const { promote = false } = agent.supports;
      for (const name of ["promote", "demote"] as const) {
        const offered = typeof agent[name] === "function";
        demand(
          offered === promote,
          `supports.promote is ${promote}, but ${name} is ${offered ? "implemented" : "missing"}`,
        );
      }
    },
  },
  promotionCase(
    "promote",
    "is not promoted after start, and is promoted after one or two calls of promote",
    async (subject) => {
      await start(subject);
      await expectRole(subject, undefined, "status after start");
      await promote(subject);
      await expectRole(subject, "promoted", "status after promote");
      await promote(subject, "the second promote");
    },
  ),
  promotionCase(
    "demote",
    "continues to run after demote, is no longer promoted, and can be promoted again",
    async (subject) => {
      await start(subject);
      await promote(subject);
      await demote(subject);
      await expectRole(subject, undefined, "status after demote");
      await demote(subject, "the second demote");
      await promote(subject, "promote after demote");
    },
  ),
  promotionCase(
    "stop-promoted",
    "stops a promoted resource, which is not promoted after the next start",
    async (subject) => {
      await start(subject);
      await promote(subject);
      await stop(subject, "stop of a promoted resource");
      await status(subject, "stopped", "status after that stop");
      await start(subject, "start after that stop");
      await expectRole(subject, undefined, "status after that start");
    },
  ),
  promotionCase(
    "aborted-promote",
    "returns timeout for an aborted promote and an aborted demote, after which demote works",
    async (subject) => {
      const { resource } = subject;
      await start(subject);
      await demandTimeout(() => subject.promote(resource, AbortSignal.abort()), "promote");
      await demandTimeout(() => subject.demote(resource, AbortSignal.abort()), "demote");
      await demote(subject, "demote after an aborted demote");
    },
  ),
  promotionCase("promotion-score", "has a whole number as its promotion score, or none", async (subject) => {
    const { agent, resource, attributes } = subject;
    const before = await agent.status(resource, live());
    await start(subject);
    await promote(subject);
    const result = await agent.status(resource, live());
    demand(
      before.ok && result.ok,
      `status must succeed; it returned ${textOf(before)}, then ${textOf(result)}`,
    );
    const { promotionScore: score, promotionAttribute: name } = result;
    demand(
      score === undefined || Number.isSafeInteger(score),
      `promotionScore must be a whole number; it is ${score}`,
    );
    demand(
      before.promotionAttribute === name,
      "status must return the same promotionAttribute in every state",
    );
    if (name === undefined || attributes === undefined) return;
    const { reboot, forever } = attributes.view();
    for (const { [name]: value = "0" } of [reboot, forever].flatMap((byNode) => Object.values(byNode)))
      demand(
        /^[+-]?(\d+|INFINITY)$/.test(value),
        `the attribute ${name} must be a whole number; it is "${value}"`,
      );
  }),
  promotionCase(
    "notify",
    "asks for notifications in every state or in none, and keeps its role through them",
    async (subject) => {
      const { agent, resource } = subject;
      const asks = async (): Promise<boolean> => {
        const result = await agent.status(resource, live());
        return result.ok && result.needsNotifications === true;
      };
      const whileStopped = await asks();
      await start(subject);
      demand(
        whileStopped === (await asks()),
        "status must return the same needsNotifications in every state",
      );
      if (!whileStopped) return;
      demand(agent.notify !== undefined, "status returns needsNotifications, but notify is missing");
      for (const when of ["pre", "post"] as const) {
        const notification = { when, action: "start" } as const;
        const result = await agent.notify(resource, live(), { notification, transition: NO_COPIES });
        demand(result.ok, `notify must succeed; it returned ${textOf(result)}`);
      }
      await expectRole(subject, undefined, "status after notify");
    },
  ),
];

/** A case that runs on the subject's promotable resource. */
function promotionCase(
  id: string,
  name: string,
  run: (subject: Promotable) => Promise<void>,
): ContractCase<ResourceAgentSubject> {
  return {
    id,
    name,
    needs: "promotable",
    async run(subject) {
      const { agent, promotable: resource } = subject;
      if (resource === undefined) return;
      demand(resource.promotable !== undefined, "the subject's promotable resource must have `promotable`");
      const [promote, demote] = [agent.promote?.bind(agent), agent.demote?.bind(agent)];
      demand(promote !== undefined && demote !== undefined, "the agent must have promote and demote");
      await run({ ...subject, resource, promote, demote });
    },
  };
}

function demandRole(result: OperationResult, role: "promoted" | undefined, when: string): void {
  demandState(result, "running", when);
  const found = result.ok ? result.role : undefined;
  const roleText = (one: "promoted" | undefined): string =>
    one === undefined ? "without a role" : `role ${one}`;
  demand(
    found === role,
    `${when} must return ${roleText(role)}; it returned ${textOf(result)}, ${roleText(found)}`,
  );
}

async function expectRole(subject: Promotable, role: "promoted" | undefined, when: string): Promise<void> {
  demandRole(await subject.agent.status(subject.resource, live()), role, when);
}

async function promote(subject: Promotable, when = "promote"): Promise<void> {
  demandRole(await subject.promote(subject.resource, live()), "promoted", when);
}

async function demote(subject: Promotable, when = "demote"): Promise<void> {
  demandRole(await subject.demote(subject.resource, live()), undefined, when);
}
