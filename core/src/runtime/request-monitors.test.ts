// Tests how the request of a resource changes the answers of its agent.
import { expect, it } from "vitest";
import type { Clock, OperationResult, ResourceAgent, ResourceState } from "../ports/index.js";
import { RequestMonitors } from "./request-monitors.js";

const spec = { name: "web", args: [], parameters: {} };
const { signal } = new AbortController();
const clock: Clock = {
  nowMs: () => 0,
  wallMs: () => 0,
  wakeAt(_atMs, wake) {
    const immediate = setImmediate(wake);
    return () => clearImmediate(immediate);
  },
};

/** The request fails while `failures` is above 0. */
function setUp(silentStatus = false) {
  const service = { state: "stopped" as ResourceState, failures: 0 };
  const become = (state: ResourceState) => (): Promise<OperationResult> => {
    if (!silentStatus) service.state = state;
    return Promise.resolve({ ok: true, state });
  };
  const plain: ResourceAgent = {
    supports: { announce: false, silentStatus },
    start: become("running"),
    stop: become("stopped"),
    status: () => Promise.resolve({ ok: true, state: service.state }),
    validate: () => Promise.resolve([]),
  };
  const monitors = new RequestMonitors(clock, () =>
    Promise.resolve(service.failures-- > 0 ? "it is refused" : undefined),
  );
  monitors.configure({ requests: { web: { tcp: "localhost:80" } } });
  const { agent } = monitors.monitored({ spec, agent: plain });
  return { service, agent };
}

it.each([false, true])("decides about a started resource only; silent script: %s", async (isSilent) => {
  const { service, agent } = setUp(isSilent);
  service.failures = 5;
  expect(await agent.status(spec, signal)).toEqual({ ok: true, state: "stopped" });
  expect(await agent.start(spec, signal)).toEqual({ ok: true, state: "running" });
  expect(service.failures).toBeLessThan(0);
  service.failures = 1;
  expect(await agent.status(spec, signal)).toEqual({ ok: true, state: "running" });
  service.failures = 2;
  expect(await agent.status(spec, signal)).toEqual({ ok: true, state: "failed", reason: "it is refused" });
  await agent.stop(spec, signal);
  expect(await agent.status(spec, signal)).toEqual({ ok: true, state: "stopped" });
});

it("fails a start that is not answered within its time limit", async () => {
  const { service, agent } = setUp();
  service.failures = Number.POSITIVE_INFINITY;
  const reason = "it was started, but it is refused";
  expect(await agent.start(spec, AbortSignal.abort())).toEqual({ ok: false, kind: "timeout", reason });
});

it("fails a start at once if the service has ended", async () => {
  const { service, agent } = setUp();
  service.failures = Number.POSITIVE_INFINITY;
  const started = agent.start(spec, signal);
  service.state = "failed";
  const reason = "it has ended after its start, and it is refused";
  expect(await started).toEqual({ ok: false, kind: "error", reason });
});
