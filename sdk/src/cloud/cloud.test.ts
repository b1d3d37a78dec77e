import { CloudError } from "@systole/core/ports";
import { expect, it, onTestFinished } from "vitest";
import { listen } from "../functions/node.js";
import { RealClock } from "../real-clock.js";
import { isInNetwork } from "./assignment.js";
import { Rest } from "./rest.js";

it.each([
  ["10.0.1.5", "10.0.0.0/23", true],
  ["10.0.2.5", "10.0.0.0/23", false],
  ["10.0.0.1", "10.0.0.1", true],
  ["10.0.0.10", "10.0.0.1", false],
  ["2001:db8:0:1::5", "2001:db8:0:1::/64", true],
  ["2001:db8::5", "2001:db8:0:1::/64", false],
  ["2001:0db8:0:1:0:0:0:5", "2001:db8:0:1::/64", true],
  ["10.0.0.129", "10.0.0.1/25", false],
  ["10.0.0.254", "10.0.0.1/24", true],
  ["11.0.0.1", "10.0.0.1/0", true],
  ["::1", "0.0.0.0/0", false],
])("%s in %s: %s", (address, network, expected) => {
  expect(isInNetwork(address, network)).toBe(expected);
});

it.each([
  ["POST", [403], "refused", 1],
  ["POST", [429, 503, 423], "unavailable", 6],
  ["POST", [502, 429], "unknown", 6],
  ["POST", [504, 422], "unknown", 2],
  ["GET", [502], "unavailable", 6],
])(
  "a %s that is answered with %j has the failure %s after %i attempts",
  async (method, statuses, failure, attempts) => {
    let calls = 0;
    const fetch = async () =>
      Response.json({}, { status: statuses[Math.min((calls += 1), statuses.length) - 1] ?? 0 });
    const server = await listen({ fetch }, { port: 0 });
    onTestFinished(() => server.close());
    const clock = Object.assign(new RealClock(), {
      wakeAt: (_: number, wake: () => void) => (setImmediate(wake), () => undefined),
    });
    const rest = new Rest({ base: server.url, token: async () => "t", clock, refusal: () => undefined });
    const error = await rest.ask(method, "/", new AbortController().signal).catch((cause: unknown) => cause);
    expect([CloudError.failureOf(error), calls]).toEqual([failure, attempts]);
    expect(error).toMatchObject({ status: statuses.at(-1), body: {} });
  },
);
