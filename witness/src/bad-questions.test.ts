// Tests that the witness refuses replayed, forged and invalid questions, and that nodes refuse invalid answers.
import { HttpClient } from "@systole/sdk/functions/node";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { WitnessClient } from "./client.js";
import { clusterKey } from "./witness.js";
import { PURPOSE } from "./question.js";
import { attemptCall } from "@systole/sdk/http";
import { live, SECRET, URL, WitnessNetwork } from "./testing/witness-and-nodes.js";

let network: WitnessNetwork;
let alpha: WitnessClient;
let bravo: WitnessClient;

beforeEach(async () => {
  network = new WitnessNetwork();
  vi.spyOn(HttpClient.prototype, "fetch").mockImplementation(network.fetch);
  await network.registerCluster();
  alpha = await network.node();
  bravo = await network.node();
});
afterEach(() => void vi.restoreAllMocks());

/** Sends a recorded request again, and returns the HTTP status. */
async function replay(request: Request | undefined): Promise<number> {
  if (request === undefined) throw new Error("nothing was recorded");
  return (await network.handler(request.clone())).status;
}

async function holderNow(): Promise<string | undefined> {
  const asked = await bravo.hello("observer", live());
  return asked.kind === "answered" && asked.answer.result === "known" ? asked.answer.holder : "?";
}

describe("a replayed question", () => {
  it("is refused", async () => {
    await alpha.acquire("alpha", 10_000, live());
    expect(await replay(network.requests.at(-1))).toBe(409);
  });

  it("does not release a lease that was granted later", async () => {
    await alpha.acquire("alpha", 10_000, live());
    await alpha.release("alpha", 1, live());
    const release = network.requests.at(-1);
    await alpha.acquire("alpha", 10_000, live());
    expect(await replay(release)).toBe(409);
    expect(await holderNow()).toBe("alpha");
  });

  it("does not renew a lease that has ended", async () => {
    await alpha.acquire("alpha", 500, live());
    const acquire = network.requests.at(-1);
    network.advance(500);
    expect(await replay(acquire)).toBe(409);
    expect(await holderNow()).toBeUndefined();
  });

  it("is not granted later if it was denied before", async () => {
    await alpha.acquire("alpha", 500, live());
    await bravo.acquire("bravo", 10_000, live());
    const denied = network.requests.at(-1);
    network.advance(500);
    expect(await replay(denied)).toBe(409);
    expect(await holderNow()).toBeUndefined();
  });

  it("is refused if it arrives after a later question of the same node", async () => {
    const delayed: Request[] = [];
    const waiting = new AbortController();
    network.intercept = async (request) => {
      delayed.push(request.clone());
      waiting.abort();
      throw new Error("lost");
    };
    await alpha.acquire("alpha", 10_000, waiting.signal);
    network.intercept = (request, forward) => forward(request);
    await alpha.release("alpha", 1, live());
    expect(await replay(delayed[0])).toBe(409);
    expect(await holderNow()).toBeUndefined();
  });

  it("is not sent by the node itself, if a later question has overtaken a release", async () => {
    await alpha.acquire("alpha", 10_000, live());
    const delayed: (() => void)[] = [];
    network.intercept = async (request, forward) => {
      const { op } = (await request.clone().json()) as { readonly op: string };
      if (op === "release") await new Promise<void>((resolve) => delayed.push(resolve));
      return forward(request);
    };
    const released = alpha.release("alpha", 1, live());
    await vi.waitFor(() => expect(delayed).toHaveLength(1));
    expect(await alpha.acquire("alpha", 10_000, live())).toMatchObject({ answer: { result: "granted" } });
    const before = network.requests.length;
    delayed[0]?.();
    expect((await released).kind).toBe("unreachable");
    expect(network.requests).toHaveLength(before);
    expect(await holderNow()).toBe("alpha");
  });

  it("from before the witness lost its data is too old when the witness grants again", async () => {
    await alpha.acquire("alpha", 10_000, live());
    const acquire = network.requests.at(-1);
    network.store.clear();
    await bravo.hello("observer", live());
    network.advance(60_000);
    expect(await replay(acquire)).toBe(409);
    expect(await holderNow()).toBeUndefined();
  });
});

describe("a forged question", () => {
  const changes: readonly (readonly [string, (request: Request) => Promise<Request> | Request])[] = [
    [
      "another date",
      (request) => withHeader(request, "systole-date", new Date(network.clock.wallMs() + 5).toISOString()),
    ],
    ["an invalid date", (request) => withHeader(request, "systole-date", "yesterday")],
    ["another id", (request) => withHeader(request, "systole-id", crypto.randomUUID())],
    ["the name of another cluster", (request) => withHeader(request, "systole-key", "mail")],
    [
      "a truncated body",
      async (request) => new Request(request, { method: "POST", body: (await request.text()).slice(0, -1) }),
    ],
    ["another path", (request) => new Request("https://witness.example/other", request)],
    ["no signature", (request) => withHeader(request, "systole-signature", "")],
  ];
  it.each(changes)("with %s is refused", async (_what, change) => {
    const statuses: number[] = [];
    network.intercept = async (request, forward) => {
      const response = await forward(await change(request));
      statuses.push(response.status);
      return response;
    };
    expect((await alpha.acquire("alpha", 10_000, live())).kind).toBe("unreachable");
    expect(statuses).toEqual([401]);
    network.intercept = (request, forward) => forward(request);
    expect(await holderNow()).toBeUndefined();
  });

  it("with the key of another cluster is refused", async () => {
    const otherCluster = await network.node("web", network.clock, await clusterKey(SECRET, "mail"));
    const asked = await otherCluster.acquire("alpha", 10_000, live());
    expect(asked).toMatchObject({
      kind: "unreachable",
      reason: expect.stringContaining("HTTP 401") as string,
    });
    expect(await holderNow()).toBeUndefined();
  });

  it("that is too long is refused with status 413", async () => {
    const body = "x".repeat(310_000);
    const response = await network.handler(new Request(URL, { method: "POST", body }));
    expect(response.status).toBe(413);
  });

  it("sent as a GET request is refused with status 405", async () => {
    expect((await network.handler(new Request(URL))).status).toBe(405);
  });
});

describe("an invalid question", () => {
  it.each([
    ["", "must be a JSON object"],
    ["[]", "must be a JSON object"],
    [`{"op":"acquire"`, "must be a JSON object"],
    [`{"op":"steal","holder":"alpha","epoch":0}`, "op must be"],
    [`{"op":"acquire","holder":"","epoch":0,"ttlMs":1000}`, "holder must be"],
    [`{"op":"acquire","holder":"a\\nb","epoch":0,"ttlMs":1000}`, "holder must be"],
    [`{"op":"acquire","holder":"${"x".repeat(256)}","epoch":0,"ttlMs":1000}`, "holder must be"],
    [`{"op":"acquire","holder":"alpha","epoch":0,"ttlMs":1e99}`, "ttlMs must be"],
    [`{"op":"acquire","holder":"alpha","epoch":0,"ttlMs":0}`, "ttlMs must be"],
    [`{"op":"acquire","holder":"alpha","epoch":0}`, "ttlMs must be"],
    [`{"op":"acquire","holder":"alpha","epoch":3,"ttlMs":1000,"holds":4}`, "holds must be"],
    [`{"op":"acquire","holder":"alpha","epoch":-1,"ttlMs":1000}`, "epoch must be"],
    [`{"op":"acquire","holder":"alpha","epoch":9007199254740991,"ttlMs":1000}`, "epoch must be"],
    [`{"op":"hello","holder":"alpha","epoch":0,"more":"${"x".repeat(1024)}"}`, "at most 1024"],
  ])("such as %s is refused with a reason, and does not change the lease", async (body, sentence) => {
    const before = await network.store.read("web");
    const key = await clusterKey(SECRET, "web");
    const call = { url: URL, key, keyName: "web", purpose: PURPOSE, id: crypto.randomUUID() };
    const attempt = await attemptCall({ ...call, dateMs: network.clock.wallMs(), body }, live());
    expect(attempt).toMatchObject({ kind: "refused", body: expect.stringContaining(sentence) as string });
    expect(await network.store.read("web")).toEqual(before);
  });

  it("includes one from the 101st node of a cluster within 30 seconds", async () => {
    const names = Array.from({ length: 100 }, (_, index) => `node-${index}`);
    for (const name of names) expect((await alpha.hello(name, live())).kind).toBe("answered");
    expect(await alpha.hello("one more", live())).toMatchObject({ kind: "unreachable" });
    network.advance(30_001);
    expect((await alpha.hello("one more", live())).kind).toBe("answered");
  });
});

describe("an invalid answer", () => {
  it.each([
    ["a server error", () => new Response("broken", { status: 500 })],
    ["the page of a proxy", () => new Response("<html>", { status: 200 })],
    [
      "a redirect",
      () => new Response(null, { status: 302, headers: { location: "https://elsewhere.example" } }),
    ],
    ["a closed connection", () => Promise.reject(new Error("connection reset"))],
  ])("such as %s makes the witness unreachable", async (_what, forge) => {
    network.intercept = async () => forge();
    expect((await alpha.acquire("alpha", 10_000, AbortSignal.timeout(30))).kind).toBe("unreachable");
  });

  it("includes one that belongs to another question", async () => {
    const recorded: Response[] = [];
    network.intercept = async (request, forward) => {
      const response = await forward(request);
      recorded.push(response.clone());
      return recorded[0]?.clone() ?? response;
    };
    await alpha.acquire("alpha", 10_000, live());
    expect((await alpha.acquire("alpha", 10_000, live())).kind).toBe("unreachable");
  });
});

function withHeader(request: Request, name: string, value: string): Request {
  const headers = new Headers(request.headers);
  headers.set(name, value);
  return new Request(request, { headers });
}
