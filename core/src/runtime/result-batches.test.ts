import { expect, it } from "vitest";
import { ResultBatches } from "./result-batches.js";

function nodeWith(resources: number) {
  const alarms = new Map<() => void, number>();
  const passed: string[] = [];
  const batches = new ResultBatches({
    clock: {
      nowMs: () => 0,
      wallMs: () => 0,
      wakeAt: (atMs, wake) => (alarms.set(wake, atMs), () => void alarms.delete(wake)),
    },
    resourceCount: () => resources,
    input: ({ id, moreFollow }) => passed.push(moreFollow ? `${id} and more` : `${id}`),
  });
  const end = (id: number, isLast = false) => {
    batches.add(id, { ok: true, state: "running" }, !isLast);
  };
  return { alarms, passed, end };
}

it("passes each result on at once on a node with few resources", () => {
  const { passed, end } = nodeWith(32);
  end(1);
  expect(passed).toEqual(["1"]);
});

it("passes results on together when the last operation has ended", () => {
  const { alarms, passed, end } = nodeWith(33);
  end(1);
  end(2, true);
  expect(passed).toEqual(["1 and more", "2"]);
  expect(alarms.size).toBe(0);
});

it.each([
  [200, 100],
  [64_000, 500],
])("with %i resources waits %i ms for an operation that hangs", (resources, waitMs) => {
  const { alarms, passed, end } = nodeWith(resources);
  end(1);
  end(2);
  expect(passed).toEqual([]);
  expect([...alarms.values()]).toEqual([waitMs]);
  for (const wake of alarms.keys()) wake();
  expect(passed).toEqual(["1 and more", "2"]);
});
