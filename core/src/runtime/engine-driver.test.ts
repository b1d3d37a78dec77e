import { describe, expect, it, vi } from "vitest";
import { type OperatorRequest, textMessage } from "../ports/index.js";
import { newEngine } from "../testing/test-fixtures.js";
import { Driver, type EffectHandlers } from "./engine-driver.js";

const ignore = (): void => undefined;
const HANDLERS: EffectHandlers = {
  send: ignore,
  runAgent: ignore,
  cancelAgent: ignore,
  fence: ignore,
  askQuorum: ignore,
  checkQuorum: ignore,
  callWitness: async () => undefined,
  persist: ignore,
  persistNodes: ignore,
  event: ignore,
  happened: ignore,
  left: ignore,
  halt: ignore,
};

describe("a request for a policy without a cluster state", () => {
  it.each<OperatorRequest>([
    { kind: "record", change: { kind: "mode", node: "cluster1", mode: "standby" } },
    { kind: "move", group: "10.0.0.1", to: "cluster1", forMs: 1000 },
  ])("is refused at once if it would have to be recorded: $kind", async (request) => {
    const clock = { nowMs: () => 0, wallMs: () => 0, wakeAt: () => ignore };
    const engine = newEngine();
    const { record: _record, suspended: _suspended, ...view } = engine.view();
    vi.spyOn(engine, "view").mockReturnValue(view);
    const driver = new Driver(engine, clock, HANDLERS);
    const answer = await driver.request(request);
    expect(answer).toEqual({ ok: false, reason: expect.stringContaining("has no cluster state") });
  });
});

it("asks the engine for its deadline once for a batch of results", () => {
  const engine = newEngine();
  const driver = new Driver(engine, { nowMs: () => 0, wallMs: () => 0, wakeAt: () => ignore }, HANDLERS);
  driver.start();
  const deadline = vi.spyOn(engine, "deadline");
  const result = { ok: true, state: "stopped" } as const;
  for (let id = 1; id < 100; id += 1) driver.input({ kind: "agent.reported", id, result, moreFollow: true });
  driver.input({ kind: "agent.reported", id: 100, result });
  expect(deadline).toHaveBeenCalledTimes(1);
});

it("takes all frames of the last step for the goodbye, because a status that is due follows it", () => {
  const [engine, left] = [newEngine(), vi.fn<EffectHandlers["left"]>()];
  const clock = { nowMs: () => 0, wallMs: () => 0, wakeAt: () => ignore };
  const driver = new Driver(engine, clock, { ...HANDLERS, left });
  driver.start();
  const frames = ["shutdone", "status"].map(
    (t) => ({ kind: "frame.send", message: textMessage({ t }) }) as const,
  );
  vi.spyOn(engine, "step").mockReturnValue([...frames, { kind: "left", clean: true }]);
  driver.input({ kind: "tick" });
  expect(left.mock.calls).toEqual([[true, frames]]);
});
