// Tests which of an agent's answers count when it is asked whether a resource could start.
import { expect, it } from "vitest";
import type { ResourceAgent } from "../ports/index.js";
import { startProblemsOf } from "./obstacles.js";

const spec = { name: "web", args: [], parameters: {} };

it.each([
  [["a typo"], undefined, { certain: [], all: ["a typo"], configured: ["a typo"] }],
  [[], "no file", { certain: ["no file"], all: ["no file"], configured: [] }],
  [["a typo"], "no test", { certain: ["a typo"], all: ["a typo"], configured: ["a typo"] }],
] as const)("validate finds %j, and test %j", async (complaints, reason, expected) => {
  const agent = {
    validate: async () => complaints,
    ...(reason !== "no test" && { test: async () => reason }),
  } as unknown as ResourceAgent;
  for (const wanted of ["certain", "all", "configured"] as const)
    expect(await startProblemsOf({ agent, spec }, wanted)).toEqual(expected[wanted]);
});

it("has no answer if the agent gives up because its time is over", async () => {
  const limit = new AbortController();
  const validate = async (): Promise<readonly string[]> => (limit.abort(), ["interrupted"]);
  const agent = { validate } as unknown as ResourceAgent;
  expect(await startProblemsOf({ agent, spec }, "all", limit.signal)).toBeUndefined();
});
