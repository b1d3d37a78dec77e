import { afterEach, beforeEach, expect, it, vi } from "vitest";
import type { Clock, ResourceAgent } from "../ports/index.js";
import { OBSTACLE_LIMITS, Obstacles } from "./obstacles.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const clock: Clock = {
  nowMs: () => Date.now(),
  wallMs: () => Date.now(),
  wakeAt(atMs, wake) {
    const timer = setTimeout(wake, atMs - Date.now());
    return () => clearTimeout(timer);
  },
};

function watching(canWatch = true) {
  const world = { answer: async (): Promise<string | undefined> => undefined, isCutOff: false, asked: 0 };
  const seen = { reasons: [] as string[], events: [] as string[] };
  const passed: string[] = [];
  let changed = (): void => undefined;
  const agent: Pick<ResourceAgent, "obstacle" | "watch"> = {
    obstacle: () => ((world.asked += 1), world.answer()),
    ...(canWatch && { watch: (listener) => ((changed = listener), () => undefined) }),
  };
  const obstacles = new Obstacles({
    clock,
    isCutOff: () => world.isCutOff,
    input(input) {
      seen.reasons = input.obstacles.map((one) => one.join(": "));
      passed.push(...(input.passed ?? []));
    },
    event: ({ name }) => seen.events.push(name),
  });
  const follow = (...names: string[]): void =>
    obstacles.follow(
      new Map(
        names.map((name) => [
          name,
          { agent: agent as ResourceAgent, spec: { name, args: [], parameters: {} } },
        ]),
      ),
    );
  follow("a", "b");
  const become = async (reason: string | undefined, forMs = 0): Promise<readonly string[]> => {
    world.answer = async () => reason;
    changed();
    await vi.advanceTimersByTimeAsync(forMs);
    return seen.reasons;
  };
  return { world, seen, passed, become, follow };
}

it("reports an obstacle at once, with one event, and its end when it has been gone for a while", async () => {
  const { become, seen } = watching();
  expect(await become("no link")).toEqual(["a: no link", "b: no link"]);
  expect(await become(undefined, OBSTACLE_LIMITS.holdMs - 1)).toHaveLength(2);
  await become("no link");
  expect(await become(undefined, OBSTACLE_LIMITS.holdMs - 1)).toHaveLength(2);
  await vi.advanceTimersByTimeAsync(1);
  expect(seen).toEqual({ reasons: [], events: ["obstacle.found", "obstacle.gone"] });
});

it("asks only an agent that cannot watch again and again", async () => {
  const [watcher, other] = [watching(), watching(false)];
  expect(await other.become("no disk", OBSTACLE_LIMITS.pollMs)).toHaveLength(2);
  expect(watcher.world.asked).toBe(2);
});

it("reports an obstacle of a time in which the node was cut off only as one that has passed", async () => {
  const { become, world, seen, passed } = watching();
  world.isCutOff = true;
  await become("no link", 500);
  world.isCutOff = false;
  await become(undefined, OBSTACLE_LIMITS.pollMs);
  expect(seen.events).toEqual([]);
  expect(passed).toEqual(["a", "b"]);
});

it.each([() => Promise.reject(new Error("broken")), () => new Promise<never>(() => undefined)])(
  "keeps the last answer of an agent that fails or hangs, and asks it again",
  async (answer) => {
    const { become, world, seen } = watching();
    await become("no link");
    world.answer = answer;
    await vi.advanceTimersByTimeAsync(60_000);
    expect(seen.reasons).toHaveLength(2);
    expect(await become(undefined, 60_000)).toEqual([]);
  },
);

it("logs once that an agent fails", async () => {
  const { world, seen } = watching(false);
  world.answer = () => Promise.reject(new Error("broken"));
  await vi.advanceTimersByTimeAsync(60_000);
  expect(seen.events).toEqual(["obstacle.unknown"]);
});

it("forgets a resource that is no longer configured", async () => {
  const { become, follow, seen } = watching();
  await become("no link");
  follow("b");
  expect(seen.reasons).toEqual(["b: no link"]);
});
