// Calls to a plugin that `serve` runs as a function: results, repeated calls, time limits, and refused calls.
import { attemptCall, repeatCall } from "@systole/core/http";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { RealClock } from "../real-clock.js";
import type { WithoutTime } from "./function-client.js";
import {
  callFunction,
  setUp,
  serveFunction,
  calls,
  tearDown,
  lamp,
  logged,
  resource,
  signedCall,
  start,
  status,
} from "./testing/lamp.js";

beforeEach(setUp);
afterEach(tearDown);

describe("a plugin in a function", () => {
  it("carries out a call for the calling node, and returns the result of its agent", async () => {
    serveFunction();
    expect(await callFunction(start)).toEqual({ ok: true, state: "running" });
    expect(calls).toEqual(["start alpha"]);
    expect(logged).toEqual(['{"level":"info","event":"lamp.done","action":"start"}']);
    const broken = { ...resource, args: [] };
    const validate: WithoutTime = { port: "resource-agent", operation: "validate", resource: broken };
    expect(await callFunction(validate)).toEqual({ problems: ["a lamp has one argument"] });
    expect(await callFunction({ ...validate, operation: "describe" })).toMatchObject({
      ok: true,
      description: { title: "lamp" },
    });
  });

  it("starts a resource once for a repeated call, but repeats status calls", async () => {
    serveFunction();
    const [startCall, statusCall] = [signedCall(start), signedCall(status)];
    for (const call of [startCall, startCall, statusCall, statusCall])
      await attemptCall(call, new AbortController().signal);
    expect(calls).toEqual(["start alpha", "status alpha", "status alpha"]);
  });

  it("aborts an operation at the deadline of the call, and refuses a call after its deadline", async () => {
    serveFunction();
    const slow = { ...start, resource: { ...resource, parameters: { colour: "slow" } } };
    expect(await callFunction(slow, {}, 1000)).toEqual({
      ok: false,
      kind: "timeout",
      reason: "too slow (in start of the plugin lamp)",
    });
    expect(await callFunction(start, {}, -1)).toMatchObject({ kind: "stale" });
    expect(calls).toEqual([]);
  });

  it("keeps the deadline although the function's clock is behind", async () => {
    serveFunction(lamp, { nowMs: () => Date.now() - 60_000 });
    const slow = { ...start, resource: { ...resource, parameters: { colour: "slow" } } };
    expect(await callFunction(slow, {}, 1000)).toMatchObject({ kind: "timeout" });
  });

  it("shortens the error message of an agent to 500 characters", async () => {
    serveFunction();
    const answer = await callFunction({ ...start, resource: { ...resource, parameters: { colour: "odd" } } });
    expect(answer).toEqual({ ok: false, kind: "error", reason: "x".repeat(500) });
  });

  it.each<[string, object, string]>([
    [
      "an unknown resource agent",
      { ...start, name: "sun" },
      'this function has no resource-agent "sun": it has lamp',
    ],
    [
      "a port that the plugin does not provide",
      { port: "fence-device", operation: "off", node: "a" },
      "this function has no fence-device",
    ],
    [
      "one of several notifiers without its name",
      { port: "notifier", operation: "notify", event: eventOf() },
      "this function has more than one notifier, so the call must name one: it has left, right",
    ],
    [
      "an unknown operation",
      { ...start, operation: "burn" },
      "the function does not know this call; the node may have another version",
    ],
    [
      "an unknown field",
      { ...start, force: true },
      "the function does not know this call; the node may have another version",
    ],
    [
      "an invalid resource",
      { ...start, resource: { name: "lamp" } },
      "the function does not know this call; the node may have another version",
    ],
    [
      "too many arguments",
      { ...start, resource: { ...resource, args: Array(1001).fill("") } },
      "the function does not know this call; the node may have another version",
    ],
  ])("refuses a call with %s", async (_what, call, reason) => {
    serveFunction();
    expect(await callFunction(call as WithoutTime)).toMatchObject({ kind: "refused", body: reason });
    expect(calls).toEqual([]);
  });

  it("changes a resource for one node at a time, but answers status calls meanwhile", async () => {
    serveFunction();
    const slow = { ...start, node: "bravo", resource: { ...resource, parameters: { colour: "slow" } } };
    // Long enough for all other calls that do not wait for it.
    const first = callFunction(slow, {}, 2000);
    await new Promise((go) => setTimeout(go, 20));
    const tooLate = callFunction({ ...start, node: "charlie" }, {}, 50);
    const next = callFunction(start);
    const other = callFunction({ ...start, node: "delta", resource: { ...resource, name: "other" } });
    expect(await callFunction({ ...status, node: "echo" })).toMatchObject({ ok: true });
    expect(await tooLate).toMatchObject({ kind: "stale" });
    expect(await other).toMatchObject({ ok: true });
    expect(calls.slice(0, 2).toSorted()).toEqual(["start delta", "status echo"]);
    expect(await first).toMatchObject({ kind: "timeout" });
    expect(await next).toMatchObject({ ok: true });
    expect(calls.at(-1)).toBe("start alpha");
  });

  it("sends an event to the named notifier", async () => {
    serveFunction();
    const call: WithoutTime = { port: "notifier", operation: "notify", name: "right", event: eventOf() };
    expect(await callFunction(call)).toEqual({ ok: true });
    expect(calls).toEqual(["right node.dead"]);
  });
});

it("answers a node whose clock is an hour behind, which repeats the call with the function's time", async () => {
  serveFunction(lamp, { nowMs: () => Date.now() + 3_600_000 });
  const { id: _id, dateMs: _dateMs, body: _body, ...rest } = signedCall(start);
  const body = (dateMs: number) => JSON.stringify({ ...start, untilMs: dateMs + 5000 });
  const result = await repeatCall(
    { call: { ...rest, body }, attemptTimeoutMs: 1000, clock: new RealClock() },
    new AbortController().signal,
  );
  expect(result).toMatchObject({ kind: "answered" });
  expect(calls).toEqual(["start alpha"]);
});

function eventOf() {
  return { name: "node.dead", severity: "critical", atWallMs: 1, node: "alpha", fields: {} } as const;
}
