// Operations of many resources begin a few at a time, the most important first.
import { expect, it } from "vitest";
import type { OperationResult } from "../ports/index.js";
import { type Applicant, FewAtOnce } from "./admission.js";
import { ResourceQueue } from "./resource-queue.js";

/** Queues 100 operations. Those in `first` are the most important ones. Returns in which order they begin. */
function crowd(first: readonly number[] = []) {
  let [nowMs, wake] = [0, [] as (() => void)[]];
  const clock = {
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    wakeAt: (_: number, then: () => void) => {
      wake.push(then);
      return () => (wake = wake.filter((one) => one !== then));
    },
  };
  const admission = new FewAtOnce(clock);
  const [begun, ends] = [[] as number[], [] as (() => void)[]];
  for (let index = 0; index < 100; index += 1)
    admission.apply({
      rank: () => (first.includes(index) ? 0 : 1),
      begin: () => {
        begun.push(index);
        ends.push(admission.begun());
      },
    });
  const passLately = (): void => {
    nowMs += 1000;
    for (const then of wake.splice(0)) then();
  };
  return { begun, ends, passLately };
}

it("a few operations begin at once, and each that ends lets the next one begin", () => {
  const { begun, ends } = crowd();
  const atOnce = begun.length;
  expect(atOnce).toBeLessThan(10);
  for (let ended = 0; ended < 100; ended += 1) {
    expect(begun).toHaveLength(Math.min(100, atOnce + ended));
    ends[ended]?.();
    ends[ended]?.();
  }
  expect(begun).toEqual(Array.from({ length: 100 }, (_, index) => index));
});

it("the most important operations begin first, even if they were requested last", () => {
  const { begun, ends } = crowd([98, 99]);
  const atOnce = begun.length;
  for (const end of ends) end();
  expect(begun.slice(atOnce, atOnce + 3)).toEqual([98, 99, atOnce]);
});

it("operations that take long do not delay others", () => {
  const { begun, passLately } = crowd();
  const atOnce = begun.length;
  passLately();
  expect(begun).toHaveLength(2 * atOnce);
});

it("a status that waits because of other resources does not time out, and begins before their starts", async () => {
  let [nowMs, alarms] = [0, [] as { atMs: number; wake: () => void }[]];
  const clock = {
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    wakeAt: (atMs: number, wake: () => void) => {
      const alarm = { atMs, wake };
      alarms.push(alarm);
      return () => (alarms = alarms.filter((one) => one !== alarm));
    },
  };
  const pass = (ms: number): void => {
    nowMs += ms;
    for (const { atMs, wake } of alarms.splice(0)) if (atMs <= nowMs) wake();
  };
  const admission = new FewAtOnce(clock);
  const applied = new Set<Applicant>();
  admission.apply = (applicant) => void applied.add(applicant);
  const answers: OperationResult[] = [];
  const ask = (resource: string, action: "start" | "status"): void => {
    const perform = () => Promise.resolve({ ok: true, state: "running" } as const);
    const turn = { action, urgent: false, timeoutMs: 20_000, controller: new AbortController(), perform };
    void new ResourceQueue(resource, clock, admission).run(turn).then((answer) => answers.push(answer));
  };
  ask("db", "status");
  for (let waits = 0; waits < 4; waits += 1) pass(30_000);
  ask("web", "start");
  const [status, start] = applied;
  expect(status?.rank()).toBeLessThan(start?.rank() ?? 0);
  status?.begin();
  await expect.poll(() => answers).toEqual([{ ok: true, state: "running" }]);
});
