// Tests the lease in a bucket on a virtual clock: the rule of one holder in random lives, and the cases that give it its shape.
import { VirtualClock } from "@systole/sdk/testkit";
import { expect, it } from "vitest";
import { BucketLease } from "./bucket-lease.js";
import type { Asked } from "./client.js";
import type { TextStore } from "./leases.js";

const TTL_MS = 1000;
const signal = new AbortController().signal;

/** One object whose version is its text, as an ETag is. Each request takes `delayMs()` to arrive, and its answer again. */
class World {
  readonly clock = new VirtualClock();
  text: string | undefined;
  writes = 0;
  delayMs = (): number => 0;
  /** The node gives up, and the request may arrive all the same. */
  isGivenUp = (): boolean => false;

  readonly store: TextStore = {
    read: () =>
      this.#send(() => (this.text === undefined ? undefined : { text: this.text, version: this.text })),
    write: (_cluster, text, over) =>
      this.#send(() => {
        if (this.text !== over) return false;
        [this.text, this.writes] = [text, this.writes + 1];
        return true;
      }),
  };

  /** A daemon that has just started. Its clock has an origin of its own. */
  node(originMs = 0): BucketLease {
    const clock = { nowMs: () => originMs + this.clock.nowMs() };
    return new BucketLease({
      store: this.store,
      cluster: "web",
      clock,
      ttlMs: TTL_MS,
      prove: async () => undefined,
    });
  }

  async sleep(ms: number): Promise<void> {
    if (ms > 0) await new Promise<void>((wake) => this.clock.wakeAt(this.clock.nowMs() + ms, wake));
  }

  /** Far faster than `advanceAsync`. */
  async run(): Promise<void> {
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      const { nextAlarmMs } = this.clock;
      if (nextAlarmMs === undefined) return;
      this.clock.advance(nextAlarmMs - this.clock.nowMs() + 1e-6);
    }
  }

  async #send<Value>(apply: () => Value): Promise<Value> {
    const arrived = this.sleep(this.delayMs()).then(apply);
    if (this.isGivenUp()) throw new Error("no answer");
    await arrived;
    await this.sleep(this.delayMs());
    return arrived;
  }
}

const resultOf = (asked: Asked): string => (asked.kind === "answered" ? asked.answer.result : asked.reason);
const ask = async (node: BucketLease, holder: string, side?: readonly string[]): Promise<string> =>
  resultOf(await node.acquire(holder, TTL_MS, signal, side));

/** With a free lease. */
async function readyWorld(): Promise<World> {
  const world = new World();
  const first = world.node();
  await first.hello("", signal);
  world.clock.advance(TTL_MS);
  await first.hello("", signal);
  return world;
}

/** Returns how often the lease has changed hands. Throws when a node is granted it while another may rely on its own. */
async function live(seed: number): Promise<number> {
  let state = seed;
  const random = (): number => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
  const world = new World();
  world.delayMs = () => random() * (random() < 0.1 ? 3 * TTL_MS : 30);
  world.isGivenUp = () => random() < 0.05;
  const endsMs = new Map<string, number>();
  let [last, changes] = ["", 0];
  const act = async (holder: string, originMs: number): Promise<void> => {
    let node = world.node(originMs);
    let epoch = 0;
    for (let step = 0; step < 60; step += 1, await world.sleep(random() ** 3 * 1.5 * TTL_MS)) {
      const choice = random();
      if (choice < 0.04) world.text = undefined;
      else if (choice < 0.08) node = world.node(originMs);
      else if (choice < 0.2) void node.hello("", signal);
      else if (choice < 0.35) void (endsMs.delete(holder), node.release(holder, epoch, signal));
      else {
        const asked = await node.acquire(holder, random() < 0.2 ? TTL_MS / 5 : TTL_MS, signal);
        if (asked.kind !== "answered" || asked.answer.result !== "granted") continue;
        ({ epoch } = asked.answer);
        const [nowMs, endMs] = [world.clock.nowMs(), asked.askedAtMs - originMs + asked.answer.ttlMs];
        endsMs.set(holder, Math.max(endMs, endsMs.get(holder) ?? 0));
        const holders = [...endsMs].filter(([, untilMs]) => untilMs > nowMs).map(([name]) => name);
        if (holders.length > 1) throw new Error(`seed ${seed}: ${holders.join(" and ")} at ${nowMs} ms`);
        if (holder !== last) [last, changes] = [holder, changes + 1];
      }
    }
  };
  await Promise.all([act("alpha", 0), act("bravo", 1e7), act("charlie", -1e7), world.run()]);
  return changes;
}

it("never has two holders, whatever is late, lost, restarted or deleted", async () => {
  const [first = 1, last = first] = (process.env["SYSTOLE_SEEDS"] ?? "1-50").split("-").map(Number);
  let changes = 0;
  for (let seed = first; seed <= last; seed += 1) changes += await live(seed * 7919);
  expect(changes).toBeGreaterThan(5 * (last - first + 1));
}, 3_600_000);

it("grants a free lease at the first look, and writes nothing while it is free", async () => {
  const world = await readyWorld();
  const { writes } = world;
  await world.node().hello("", signal);
  expect(world.writes).toBe(writes);
  expect(await ask(world.node(), "alpha")).toBe("granted");
});

it("counts from the first look at a held lease, however old it is", async () => {
  const world = await readyWorld();
  const bravo = world.node();
  await ask(world.node(), "alpha");
  world.clock.advance(100 * TTL_MS);
  expect(await ask(bravo, "bravo")).toBe("held");
  world.clock.advance(TTL_MS - 1);
  expect(await ask(bravo, "bravo")).toBe("held");
  world.clock.advance(1);
  expect(await ask(bravo, "bravo")).toBe("granted");
});

it("lets the holder keep a lease that was deleted, with its epoch", async () => {
  const world = await readyWorld();
  const alpha = world.node();
  const { answer } = (await alpha.acquire("alpha", TTL_MS, signal)) as { answer: object };
  world.text = undefined;
  expect(await ask(world.node(), "bravo")).toBe("not-yet");
  expect(await alpha.acquire("alpha", TTL_MS, signal)).toMatchObject({ answer });
});

it("keeps a later lease when a release is late", async () => {
  const world = await readyWorld();
  const alpha = world.node();
  await ask(alpha, "alpha");
  world.delayMs = () => 100;
  const released = alpha.release("alpha", 1, signal);
  world.delayMs = () => 0;
  await ask(alpha, "alpha");
  await Promise.all([released, world.run()]);
  expect(await ask(world.node(), "bravo")).toBe("held");
});

it("renews the lease of a node of the same side before it relies on it", async () => {
  const world = await readyWorld();
  const charlie = world.node();
  await ask(world.node(), "alpha");
  await ask(charlie, "charlie");
  world.clock.advance(TTL_MS - 1);
  expect(await world.node().acquire("bravo", TTL_MS, signal, ["alpha", "bravo"])).toMatchObject({
    answer: { result: "held", holder: "alpha", forMs: TTL_MS },
  });
  world.clock.advance(TTL_MS - 1);
  expect(await ask(charlie, "charlie")).toBe("held");
});

it("does not replace an object that is no lease", async () => {
  const world = new World();
  world.text = "a file of somebody else";
  expect([await ask(world.node(), "alpha"), world.writes]).toEqual([expect.stringContaining("damaged"), 0]);
});
