import { expect, it } from "vitest";
import { failure } from "../control/call-answers.js";
import { whyUnanswered } from "./questions.js";

it("takes only a node that lacks the service for one of 1.2", () => {
  const answer = { node: "bravo", ...failure("unsupported", "the node runs heartbeat") };
  expect(whyUnanswered(answer)).toBe("bravo: the node runs heartbeat");
  expect(whyUnanswered({ ...answer, lacksService: true })).toContain("bravo still runs Systole 1.2");
});
