// Tests `lead` on a virtual clock, with the decisions of a real witness and without a network.
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { type Asked, WitnessClient } from "./client.js";
import { lead, type LeadOptions } from "./lead.js";
import { decide, type LeaseRecord } from "./leases.js";
import type { Question } from "./question.js";

const witness = { url: "https://witness.example/", key: "k".repeat(64) };

let record: LeaseRecord;
let longestTtlMs: number;
let dateMs: number;
/** The time that an answer takes. Infinity: the witness stalls. */
let delayMs: number;
let warnings: string[];
let stopping: AbortController;

async function ask(question: Question, signal: AbortSignal): Promise<Asked> {
  const askedAtMs = performance.now();
  if (!signal.aborted && delayMs === Infinity)
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
  if (signal.aborted) return { kind: "unreachable", reason: "no answer" };
  const clock = { name: "test", spreadMs: 0 };
  const decision = decide(record, question, {
    nowMs: askedAtMs,
    clock,
    longestTtlMs,
    dateMs: ++dateMs,
    wallMs: 0,
  });
  if (decision.kind !== "answer") throw new Error(decision.kind);
  record = decision.record;
  if (delayMs > 0) await sleep(delayMs);
  return { kind: "answered", answer: decision.answer, askedAtMs };
}

beforeEach(() => {
  vi.useFakeTimers();
  record = { epoch: 0, holder: "", untilMs: 0, ttlMs: 0, readyAtMs: 0, clock: "test", askedAtMs: {} };
  [longestTtlMs, dateMs, delayMs, warnings, stopping] = [60_000, 0, 0, [], new AbortController()];
  vi.spyOn(WitnessClient.prototype, "acquire").mockImplementation((holder, ttlMs, signal) =>
    ask({ op: "acquire", holder, ttlMs, epoch: 0 }, signal),
  );
  vi.spyOn(WitnessClient.prototype, "release").mockImplementation((holder, epoch, signal) =>
    ask({ op: "release", holder, epoch }, signal),
  );
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
const advance = (ms: number): Promise<unknown> => vi.advanceTimersByTimeAsync(ms);
const options = (): LeadOptions => ({
  witness,
  signal: stopping.signal,
  warn: (text) => warnings.push(text),
});

interface Process {
  readonly runs: { readonly signal: AbortSignal; readonly epoch: number }[];
  readonly ended: Promise<void>;
}

/** Its work waits for its signal, and then calls `end`. */
function start(end: (signal: AbortSignal) => unknown = () => undefined, given = options()): Process {
  const runs: Process["runs"] = [];
  const ended = lead("mailer", given, async (signal, epoch) => {
    runs.push({ signal, epoch });
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    await end(signal);
  });
  return { runs, ended };
}

it("runs the work in one process for as long as the witness answers", async () => {
  const [first, second] = [start(), start()];
  await advance(100_000);
  expect(first.runs.map(({ signal, epoch }) => [signal.aborted, epoch])).toEqual([[false, 1]]);
  expect([second.runs, warnings]).toEqual([[], []]);
});

it.each([
  { grantedMs: 10_000, stallsAtMs: 500, abortsAtMs: 7500 },
  { grantedMs: 10_000, stallsAtMs: 3000, abortsAtMs: 10_000 },
  { grantedMs: 4000, stallsAtMs: 500, abortsAtMs: 3000 },
])(
  "counts a lease of $grantedMs ms from before the question, when the witness stalls at $stallsAtMs ms",
  async (row) => {
    [longestTtlMs, delayMs] = [row.grantedMs, 800];
    const { runs } = start();
    await advance(row.stallsAtMs);
    delayMs = Infinity;
    await advance(row.abortsAtMs - row.stallsAtMs - 1);
    expect(runs[0]?.signal.aborted).toBe(false);
    await advance(1);
    expect(runs[0]?.signal.aborted).toBe(true);
  },
);

it("does not begin with a grant that has arrived too late", async () => {
  delayMs = 8000;
  const { runs } = start();
  await advance(30_000);
  expect(runs).toEqual([]);
});

it("aborts at once when the witness has given the lease to another process", async () => {
  const { runs } = start();
  await advance(0);
  record = { ...record, holder: "another", epoch: 2 };
  await advance(2500);
  expect(runs[0]?.signal.reason).toMatchObject({ message: expect.stringContaining("another process") });
});

it("runs the work again after a loss, when its last run has ended, and with a higher epoch", async () => {
  const { runs } = start((signal) => sleep(20_000).then(() => signal.throwIfAborted()));
  await advance(0);
  delayMs = Infinity;
  await advance(8000);
  delayMs = 0;
  await advance(19_000);
  expect(runs).toHaveLength(1);
  await advance(1000);
  expect(runs.map(({ epoch }) => epoch)).toEqual([1, 2]);
  expect(warnings).toEqual(["mailer: the lease is lost, so the work is aborted: it was not renewed in time"]);
});

it("gives the lease back when the work returns, and leaves its signal aborted", async () => {
  const signals: AbortSignal[] = [];
  await lead("mailer", options(), async (signal) => signals.push(signal));
  expect([record.holder, signals.map(({ aborted }) => aborted)]).toEqual(["", [true]]);
});

it("gives the lease back when the work throws, and rejects with its error", async () => {
  await expect(lead("mailer", options(), () => Promise.reject(new Error("no mail")))).rejects.toThrow(
    "no mail",
  );
  expect(record).toMatchObject({ holder: "", epoch: 1 });
});

it("keeps the lease after the caller's signal has aborted, until the work has ended", async () => {
  const first = start(() => sleep(30_000).then(() => Promise.reject(new Error("no mail"))));
  const waiting = start();
  const other = start(undefined, { witness });
  await advance(0);
  stopping.abort();
  await waiting.ended;
  await advance(29_000);
  expect(other.runs).toEqual([]);
  await advance(4000);
  await first.ended;
  expect([first.runs.length, waiting.runs.length, other.runs[0]?.epoch]).toEqual([1, 0, 2]);
  expect(warnings).toEqual(["mailer: the aborted work has failed: no mail"]);
});

it("says once why it cannot ask the witness", async () => {
  vi.mocked(WitnessClient.prototype.acquire).mockResolvedValue({ kind: "unreachable", reason: "HTTP 401" });
  start();
  await advance(30_000);
  expect(warnings).toEqual(["mailer: the witness cannot be asked: HTTP 401"]);
});

it.each([
  ["a/b", { witness }, "not a valid name"],
  ["mailer", { witness: { ...witness, url: "witness:8470" } }, "witness.url"],
  ["mailer", { witness: { ...witness, key: "" } }, "systole witness key mailer"],
  ["mailer", { witness, leaseMs: 10 }, "leaseMs must be"],
])("refuses the job %s with %j", async (job, given, reason) => {
  await expect(lead(job, given, async () => undefined)).rejects.toThrow(reason);
});
