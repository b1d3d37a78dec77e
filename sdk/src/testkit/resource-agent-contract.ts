// The contract of resource agents: repeated operations succeed, aborted ones return timeout, and `status` is true.
import type { OperationResult } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { withDaemonOptions } from "./daemon-options.js";
import { outageContract } from "./outage-contract.js";
import { promotionContract } from "./promotion-contract.js";
import {
  demand,
  demandFailure,
  demandState,
  demandTimeout,
  textOf,
  live,
  start,
  status,
  stop,
  type ResourceAgentSubject,
} from "./resource-agent-bench.js";
import { watchContract } from "./watch-contract.js";

export {
  resourceAgentOffers,
  type ResourceAgentNeed,
  type ResourceAgentSubject,
} from "./resource-agent-bench.js";

/** A drain may wait until it is aborted. */
const DRAIN_MS = 100;

const basicCases: readonly ContractCase<ResourceAgentSubject>[] = [
  {
    id: "status-before-start",
    name: "returns the status stopped before the first start",
    run: (subject) => status(subject, "stopped", "status before the first start"),
  },
  {
    id: "start",
    name: "returns the status running after start",
    async run(subject) {
      await start(subject);
      await status(subject, "running", "status after start");
    },
  },
  {
    id: "start-twice",
    name: "succeeds in starting a running resource, and changes nothing",
    async run(subject) {
      await start(subject);
      await start(subject, "the second start");
      await status(subject, "running", "status after two starts");
      await stop(subject, "one stop after two starts");
      await status(subject, "stopped", "status after two starts and one stop");
    },
  },
  {
    id: "stop",
    name: "returns the status stopped after stop",
    async run(subject) {
      await start(subject);
      await stop(subject);
      await status(subject, "stopped", "status after stop");
    },
  },
  {
    id: "stop-twice",
    name: "succeeds in stopping a stopped resource",
    async run(subject) {
      await start(subject);
      await stop(subject);
      await stop(subject, "the second stop");
    },
  },
  {
    id: "stop-never-started",
    name: "succeeds in stopping a resource that was never started",
    async run(subject) {
      await stop(subject, "stop before the first start");
      await status(subject, "stopped", "status after that stop");
    },
  },
  {
    id: "start-again",
    name: "starts a resource again after it was stopped",
    async run(subject) {
      await start(subject);
      await stop(subject);
      await start(subject, "start after stop");
      await status(subject, "running", "status after start, stop, start");
    },
  },
  {
    id: "aborted-start",
    name: "returns timeout for an aborted start, and leaves nothing running",
    async run(subject) {
      const { agent, resource } = subject;
      await demandTimeout(() => agent.start(resource, AbortSignal.abort()), "start");
      await status(subject, "stopped", "status after an aborted start");
    },
  },
  {
    id: "aborted-stop",
    name: "returns timeout for an aborted stop, and a later stop succeeds",
    async run(subject) {
      const { agent, resource } = subject;
      await start(subject);
      await demandTimeout(() => agent.stop(resource, AbortSignal.abort()), "stop");
      await stop(subject, "stop after an aborted stop");
    },
  },
  {
    id: "aborted-status",
    name: "returns timeout for an aborted status",
    run: ({ agent, resource }) => demandTimeout(() => agent.status(resource, AbortSignal.abort()), "status"),
  },
  {
    id: "abort-during-start",
    name: "does not throw when start is aborted midway, and stop cleans up",
    async run(subject) {
      const abort = new AbortController();
      const starting = subject.agent.start(subject.resource, abort.signal);
      queueMicrotask(() => abort.abort());
      const result = await starting;
      if (!result.ok) demandFailure(result, ["timeout"], "a start aborted midway");
      await stop(subject, "stop after a start aborted midway");
      await status(subject, "stopped", "status after that stop");
    },
  },
  {
    id: "validate",
    name: "returns no problems from validate for a valid resource",
    async run({ agent, resource }) {
      const problems: unknown = await agent.validate(resource, live());
      demand(Array.isArray(problems), "validate must return an array");
      demand(problems.length === 0, `validate must find no problems; it found: ${problems.join("; ")}`);
    },
  },
  {
    id: "validate-broken",
    name: "returns a list of sentences from validate for a broken resource, and does not throw",
    needs: "broken",
    async run({ agent, broken }) {
      if (broken === undefined) return;
      const problems: unknown = await agent.validate(broken, live());
      demand(Array.isArray(problems), "validate must return an array");
      demand(
        problems.every((problem) => typeof problem === "string" && problem !== ""),
        "each problem that validate returns must be a sentence",
      );
    },
  },
  {
    id: "start-broken",
    name: "returns not-here or error with a reason when the resource cannot run here, and leaves nothing running",
    needs: "broken",
    async run({ agent, broken }) {
      if (broken === undefined) return;
      // Of `start`, `unknown` means the same as `error`.
      demandFailure(
        await agent.start(broken, live()),
        ["not-here", "error", "unknown"],
        "start of a broken resource",
      );
      const after = await agent.status(broken, live());
      demand(!after.ok || after.state !== "running", "status of a broken resource must not be running");
    },
  },
  {
    id: "status-after-crash",
    name: "does not return the status running after a crash, and start repairs the resource",
    needs: "crash",
    async run(subject) {
      await start(subject);
      await subject.crash?.();
      const after = await subject.agent.status(subject.resource, live());
      demand(after.ok, `status after a crash must succeed; it returned ${textOf(after)}`);
      demand(after.state !== "running", "status after a crash must not be running");
      await start(subject, "start after a crash");
      await status(subject, "running", "status after that start");
    },
  },
  {
    id: "stop-after-crash",
    name: "succeeds in stopping a resource after a crash",
    needs: "crash",
    async run(subject) {
      await start(subject);
      await subject.crash?.();
      await stop(subject, "stop after a crash");
      await status(subject, "stopped", "status after that stop");
    },
  },
  {
    id: "probe",
    name: "has really started or stopped the service when start or stop succeeds",
    needs: "probe",
    async run(subject) {
      demand((await subject.probe?.()) === false, "the service must not work before the case begins");
      await start(subject);
      demand((await subject.probe?.()) === true, "start returned running, but the service does not work");
      await stop(subject);
      demand((await subject.probe?.()) === false, "stop returned stopped, but the service still works");
    },
  },
];

/** Of `AddressCapability`. */
const addressCases: readonly ContractCase<ResourceAgentSubject>[] = [
  {
    id: "announce-declared",
    name: "has announce if, and only if, supports.announce is true",
    async run({ agent }) {
      const offered = typeof agent.announce === "function";
      const { announce } = agent.supports;
      demand(
        offered === announce,
        `supports.announce is ${announce}, but announce is ${offered ? "implemented" : "missing"}`,
      );
    },
  },
  {
    id: "announce",
    name: "announces a running resource, and returns timeout for an aborted announce",
    needs: "announce",
    async run(subject) {
      await start(subject);
      const { agent, resource } = subject;
      const result = await agent.announce?.(resource, live());
      demand(
        result?.ok === true,
        `announce must succeed; it returned ${result ? textOf(result) : "nothing"}`,
      );
      await demandTimeout(
        async () => (await agent.announce?.(resource, AbortSignal.abort())) ?? result,
        "announce",
      );
    },
  },
  {
    id: "elsewhere-declared",
    name: "has elsewhere if, and only if, supports.elsewhere is true",
    async run({ agent }) {
      const offered = typeof agent.elsewhere === "function";
      const { elsewhere = false } = agent.supports;
      demand(
        offered === elsewhere,
        `supports.elsewhere is ${elsewhere}, but elsewhere is ${offered ? "implemented" : "missing"}`,
      );
    },
  },
  {
    id: "elsewhere",
    name: "finds no other host that serves the resource, and changes nothing here",
    needs: "elsewhere",
    async run(subject) {
      const { agent, resource } = subject;
      const elsewhere = agent.elsewhere?.bind(agent);
      if (elsewhere === undefined) return;
      demandState(await elsewhere(resource, live()), "stopped", "elsewhere");
      await status(subject, "stopped", "status after elsewhere");
      await start(subject);
      demandState(await elsewhere(resource, live()), "stopped", "elsewhere for a resource that runs here");
      await status(subject, "running", "status after elsewhere");
      await demandTimeout(() => elsewhere(resource, AbortSignal.abort()), "elsewhere");
    },
  },
];

/** Of `HandoverCapability`. */
const handoverCases: readonly ContractCase<ResourceAgentSubject>[] = [
  {
    id: "warm-declared",
    name: "has warm if, and only if, supports.warm or supports.handover is true",
    async run({ agent }) {
      const offered = typeof agent.warm === "function";
      const { warm = false, handover = false } = agent.supports;
      demand(
        offered === (warm || handover),
        `supports.warm is ${warm} and supports.handover ${handover}, but warm is ${offered ? "implemented" : "missing"}`,
      );
    },
  },
  {
    id: "warm",
    name: "returns the status stopped after warm, and both start and stop work after it",
    needs: "warm",
    async run(subject) {
      const { agent, resource } = subject;
      if (agent.warm === undefined) return;
      const warm = async (): Promise<void> => {
        const result = await agent.warm?.(resource, live());
        demand(result?.ok === true, `warm must succeed; it returned ${result ? textOf(result) : "nothing"}`);
        await status(subject, "stopped", "status after warm");
      };
      await warm();
      await start(subject, "start after warm");
      await status(subject, "running", "status after warm and start");
      await stop(subject);
      await warm();
      await stop(subject, "stop after warm");
      await status(subject, "stopped", "status after warm and stop");
    },
  },
  {
    id: "aborted-warm",
    name: "returns timeout for an aborted warm",
    needs: "warm",
    async run({ agent, resource }) {
      const warm = agent.warm?.bind(agent);
      if (warm !== undefined) await demandTimeout(() => warm(resource, AbortSignal.abort()), "warm");
    },
  },
  {
    id: "handover",
    name: "starts and ends a switchover without serving, and status agrees",
    needs: "handover",
    async run(subject) {
      const handOver = (): Promise<OperationResult> | undefined =>
        subject.agent.warm?.(subject.resource, live(), { handover: true });
      const before = await handOver();
      demand(before?.ok === true, "warm with handover must succeed for a stopped resource");
      await status(subject, "stopped", "status after warm with handover");
      await start(subject, "start after warm with handover");
      const after = await handOver();
      demand(after?.ok === true, "warm with handover must succeed for a running resource");
      await status(subject, after.state, "status after warm with handover of a running resource");
      await start(subject, "start of a resource that was handed over");
      await handOver();
      await stop(subject, "stop of a resource that was handed over");
      const last = await subject.agent.status(subject.resource, live());
      demand(last.ok && last.idle !== true, "a stop must end a resource that runs without serving");
    },
  },
  {
    id: "adopt-and-drain",
    name: "leaves a running resource as it is in adopt and drain, if it has them",
    async run(subject) {
      const { agent, resource } = subject;
      await start(subject, "start");
      const adopted = await agent.adopt?.(resource, live());
      demand(adopted?.ok !== false, "adopt must succeed for a running resource");
      await status(subject, "running", "status after adopt");
      await agent.drain?.(resource, live(), { withinMs: DRAIN_MS });
      await status(subject, "running", "status after drain");
    },
  },
];

/** Of `FilesCapability`. */
const filesCases: readonly ContractCase<ResourceAgentSubject>[] = [
  {
    id: "reload",
    name: "says that it can apply other parameters, and keeps running when it does",
    needs: "reloaded",
    async run(subject) {
      const { agent, resource, reloaded } = subject;
      if (reloaded === undefined) return;
      demand(
        agent.canReload !== undefined && agent.reload !== undefined,
        "the agent must have canReload and reload",
      );
      await start(subject);
      demand(await agent.canReload(resource, reloaded, live()), "canReload must return true for `reloaded`");
      demandState(await agent.reload(reloaded, live()), "running", "reload");
      await status({ agent, resource: reloaded }, "running", "status after reload");
    },
  },
  {
    id: "files",
    name: "names its files, and tests them without starting anything",
    needs: "spoil",
    async run(subject) {
      const { agent, resource } = subject;
      demand(agent.files !== undefined && agent.test !== undefined, "the agent must have files and test");
      const files = await agent.files(resource, live());
      demand((await agent.test(resource, live())) === undefined, "test must accept valid files");
      demand(files.includes((await subject.spoil?.()) ?? ""), "files must name the file that was changed");
      demand(Boolean(await agent.test(resource, live())), "test must say why it refuses invalid files");
      await status(subject, "stopped", "status after test");
    },
  },
  {
    id: "reload-files",
    name: "reloads its files without starting or stopping the resource",
    needs: "spoil",
    async run(subject) {
      const { agent, resource } = subject;
      demand(agent.reload !== undefined, "the agent must have reload");
      demandState(await agent.reload(resource, live()), "stopped", "reload of a stopped resource");
      await start(subject);
      demandState(await agent.reload(resource, live()), "running", "reload");
      await status(subject, "running", "status after reload");
    },
  },
];

/** Of `SetupCapability`. */
const setupCases: readonly ContractCase<ResourceAgentSubject>[] = [
  {
    id: "setup",
    name: "starts nothing in propose and remarks, if it has them",
    async run(subject) {
      // A rejection says that this machine has no such service.
      await subject.agent.propose?.(undefined, live()).catch(() => undefined);
      await subject.agent.remarks?.(subject.resource, live());
      await status(subject, "stopped", "status after propose and remarks");
    },
  },
];

/** Every agent must pass all cases that apply to it. */
export const resourceAgentContract: readonly ContractCase<ResourceAgentSubject>[] = [
  ...basicCases,
  ...addressCases,
  ...handoverCases,
  ...filesCases,
  ...setupCases,
  ...watchContract,
  ...promotionContract,
  ...outageContract,
].map(withDaemonOptions);
