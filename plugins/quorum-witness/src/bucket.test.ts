// Tests what the quorum adds for a bucket.
import { HttpClient } from "@systole/sdk/functions/node";
import { RecordingLogger, VirtualClock } from "@systole/sdk/testkit";
import { FakeBucket } from "@systole/witness/testing";
import * as v from "valibot";
import { expect, it, onTestFinished, vi } from "vitest";
import { WitnessConfig } from "./witness-config.js";
import { WitnessQuorum } from "./witness-quorum.js";

const BUCKET = { url: "s3://votes/prod?endpoint=http://127.0.0.1:9", key: { env: "KEY" } };

function quorumOf(clock: VirtualClock, key: string): WitnessQuorum {
  const config = v.parse(WitnessConfig, { cluster: "web", witnesses: [BUCKET] });
  const places = { env: { KEY: key }, read: () => Promise.reject(new Error("there are no files here")) };
  return new WitnessQuorum({ config, places, clock, log: new RecordingLogger() });
}

it("frees a lease that a question has left behind, long before the next regular greeting", async () => {
  const [server, clock, { signal }] = [new FakeBucket(), new VirtualClock(), new AbortController()];
  vi.spyOn(HttpClient.prototype, "fetch").mockImplementation((url, init = {}) =>
    server.fetch(String(url), init),
  );
  onTestFinished(() => void vi.restoreAllMocks());
  const quorum = quorumOf(clock, "ID:SECRET");
  const nextGreeting = async (): Promise<unknown> => {
    const waitMs = (clock.nextAlarmMs ?? 0) - clock.nowMs();
    clock.advance(waitMs);
    await vi.waitUntil(() => clock.pending === 1, { interval: 1, timeout: 30_000 });
    return [waitMs, JSON.parse(server.objects.get("/votes/prod/web.lease") ?? "").state];
  };
  await quorum.start();
  await vi.waitUntil(() => clock.pending === 1, { interval: 1, timeout: 30_000 });
  expect(await nextGreeting()).toEqual([11_000, "free"]);
  const question = { self: "alpha", nodes: ["alpha", "bravo"], alive: ["alpha"] };
  expect(await quorum.ask(question, signal)).toEqual({ kind: "granted", forMs: 9000 });
  expect(await nextGreeting()).toEqual([10_100, "free"]);
  const foreign = { v: 1, state: "held", holder: "bravo", epoch: 2, ttlMs: 10_000 };
  server.objects.set("/votes/prod/web.lease", JSON.stringify(foreign));
  expect(await nextGreeting()).toEqual([600_000, "held"]);
  expect(await nextGreeting()).toEqual([10_100, "free"]);
  expect(await nextGreeting()).toEqual([600_000, "free"]);
  await quorum.stop(signal);
  expect(clock.pending).toBe(0);
});

it("does not start with the key of another kind of witness", async () => {
  await expect(quorumOf(new VirtualClock(), "0".repeat(64)).start()).rejects.toMatchObject({
    code: "SECRET_UNREADABLE",
  });
});

it.each([{ url: "s3://votes?regoin=x" }, { ca: "/ca.pem" }])("refuses %j", (change) => {
  expect(v.is(WitnessConfig, { cluster: "web", witnesses: [{ ...BUCKET, ...change }] })).toBe(false);
});
