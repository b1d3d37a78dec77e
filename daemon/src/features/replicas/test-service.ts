// The service `replica-test`: says why the replica on this node could not start again with its files as they are.
import { specOf, startProblemsOf } from "@systole/core";
import * as v from "valibot";
import type { Service } from "../../node/peers/service.js";

export const TestAnswer = v.object({ reason: v.optional(v.string()) });

export const testService: Service<string> = {
  input: v.string(),
  forReaders: () => false,
  async answer(resource, { handle, model, signal }): Promise<v.InferOutput<typeof TestAnswer>> {
    const member = model()
      .groups.flatMap(({ resources }) => resources)
      .find(({ name }) => name === resource);
    const [agent, spec] = [member && handle.agent?.(member.agent), specOf(model(), resource)];
    if (spec === undefined || agent?.test === undefined) return {};
    const [reason] = (await startProblemsOf({ agent, spec }, "certain", signal)) ?? [];
    return { reason };
  },
};
