// The invariants of an address in a cloud, with a provider whose every answer the test chooses.
import { Clock, Cloud, CloudError, type CloudFailure, pause, ResourceAgent } from "@systole/sdk";
import { service, TestHost, VirtualClock } from "@systole/sdk/testkit";
import { describe, expect, it, onTestFinished } from "vitest";
import plugin from "./index.js";

const ADDRESS = "203.0.113.10";
const RESOURCE = { name: ADDRESS, args: [ADDRESS], parameters: {} };
const MONITOR = { monitor: { everyMs: 10_000 } };
const HANDOVER = { handover: true };
const { signal } = new AbortController();

async function node(holder: string | undefined = "other") {
  const clock = new VirtualClock();
  const api = {
    holder: holder as string | undefined,
    calls: [] as string[],
    reads: undefined as CloudFailure | undefined,
    writes: undefined as CloudFailure | undefined,
    readMs: 0,
    assignMs: 0,
    isSilent: false,
  };
  const cloud: Cloud = {
    async holderOf(_address, asker) {
      api.calls.push("holderOf");
      if (api.isSilent) await new Promise(() => undefined);
      if (api.reads) throw new CloudError(api.reads, "no reading");
      if (api.readMs > 0) await pause(clock, api.readMs, signal);
      return api.holder === "self" ? asker : api.holder;
    },
    async assign(_address, _node, waits) {
      api.calls.push("assign");
      if (api.writes) throw new CloudError(api.writes, "no writing");
      if (api.assignMs > 0) await pause(clock, api.assignMs, waits);
      waits.throwIfAborted();
      api.holder = "self";
    },
  };
  const host = await TestHost.boot(plugin, {
    config: { cloud: "fake" },
    services: [service(Clock, clock), service(Cloud, cloud)],
  });
  onTestFinished(() => host.close());
  const agent = host.get(ResourceAgent, "ipaddr") as Required<ResourceAgent>;
  const pass = async (forMs: number) => {
    for (let ms = 0; ms < forMs; ms += 1000) {
      await new Promise(setImmediate);
      await clock.advance(1000);
    }
  };
  const after = async <Value>(forMs: number, work: Promise<Value>) => (await pass(forMs), work);
  const has = async () =>
    (await host.network.addresses.list()).map((one) => `${one.address}/${one.prefixLength}/${one.interface}`);
  return { agent, api, pass, after, has };
}

const FAILURES = ["refused", "unavailable", "unknown"] as const;

describe("an address in a cloud", () => {
  it.each([
    ["other", ["holderOf", "assign"]],
    ["self", ["holderOf"]],
  ])("that %s holds is assigned at most once, and a stop asks nothing", async (holder, calls) => {
    const { agent, api, has, pass } = await node(holder);
    expect(await agent.start(RESOURCE, signal)).toEqual({ ok: true, state: "running" });
    expect(await has()).toContain(`${ADDRESS}/32/lo`);
    await agent.stop(RESOURCE, signal);
    await pass(200_000);
    expect([api.calls, api.holder]).toEqual([calls, "self"]);
    expect(await has()).not.toContain(`${ADDRESS}/32/lo`);
  });

  it.each(FAILURES)(
    "starts while the API answers %s, is in doubt, and comes when the API is back",
    async (failure) => {
      const { agent, api, pass, after } = await node();
      api.reads = failure;
      expect(await after(11_000, agent.start(RESOURCE, signal))).toMatchObject({
        ok: true,
        state: "running",
      });
      expect(await agent.status(RESOURCE, signal, MONITOR)).toMatchObject({
        kind: "unknown",
        reason: expect.stringContaining("no reading"),
      });
      api.reads = undefined;
      await pass(61_000);
      expect(api.holder).toBe("self");
      expect(await agent.status(RESOURCE, signal, MONITOR)).toEqual({ ok: true, state: "running" });
    },
  );

  it("is an obstacle when it has not come for a while after its start, also after the stop", async () => {
    const { agent, api, pass, after } = await node();
    api.reads = "unavailable";
    await after(11_000, agent.start(RESOURCE, signal));
    expect(await agent.obstacle(RESOURCE, signal)).toBeUndefined();
    await pass(20_000);
    expect(await agent.obstacle(RESOURCE, signal)).toContain("no reading");
    await agent.stop(RESOURCE, signal);
    expect(await agent.obstacle(RESOURCE, signal)).toContain("no reading");
  });

  it("is in doubt, and then an obstacle, while its first call has no answer", async () => {
    const { agent, api, pass, after } = await node();
    api.isSilent = true;
    await after(11_000, agent.start(RESOURCE, signal));
    expect(await agent.status(RESOURCE, signal, MONITOR)).toMatchObject({ kind: "unknown" });
    await pass(20_000);
    expect(await agent.obstacle(RESOURCE, signal)).toContain("not answered");
  });

  it("ends its obstacle on the serving node before any other, whenever the API comes back", async () => {
    const ofSpare = new Set();
    for (let downMs = 31_000; downMs < 50_000; downMs += 2000) {
      const [serving, spare] = [await node(), await node()];
      serving.api.reads = spare.api.reads = "unavailable";
      void serving.agent.start(RESOURCE, signal);
      for (let ms = 0; ms < downMs || (await serving.agent.obstacle(RESOURCE, signal)); ms += 1000) {
        if (ms >= downMs) serving.api.reads = spare.api.reads = undefined;
        const obstacle = await spare.agent.obstacle(RESOURCE, signal);
        if (ms >= downMs) ofSpare.add(obstacle);
        await Promise.all([serving.pass(1000), spare.pass(1000)]);
      }
    }
    expect([...ofSpare]).toEqual([expect.stringContaining("no reading")]);
  });

  it.each([
    ["unavailable", undefined],
    [undefined, "unavailable"],
  ] as const)(
    "keeps the result of a test when an earlier question is answered later (%s, then %s)",
    async (was, is) => {
      const { agent, api, pass } = await node();
      api.reads = was;
      await agent.remarks(RESOURCE, signal);
      await pass(601_000);
      Object.assign(api, { reads: undefined, readMs: 2000 });
      await agent.obstacle(RESOURCE, signal);
      Object.assign(api, { reads: is, readMs: 0 });
      const [remark] = await agent.remarks(RESOURCE, signal);
      expect(remark?.split(": ").at(-1)).toBe(is && "no reading");
      await pass(3000);
      expect(await agent.obstacle(RESOURCE, signal)).toBe(remark?.replace("to this machine", "here"));
    },
  );

  it("does not start if the cloud refuses to take it from another machine", async () => {
    const { agent, api } = await node();
    api.writes = "refused";
    expect(await agent.start(RESOURCE, signal)).toMatchObject({ ok: false, kind: "not-here" });
    expect(await agent.obstacle(RESOURCE, signal)).toContain("no writing");
  });

  it.each(FAILURES)("never fails while it is served and the API answers %s", async (failure) => {
    const { agent, api, pass } = await node();
    await agent.start(RESOURCE, signal);
    api.reads = api.writes = failure;
    const seen = new Set();
    for (let round = 0; round < 30; round += 1) {
      const result = await agent.status(RESOURCE, signal, MONITOR);
      seen.add(result.ok ? result.state : result.kind);
      expect(await agent.obstacle(RESOURCE, signal)).toBeUndefined();
      await pass(10_000);
    }
    expect([...seen]).toEqual(["running", "unknown"]);
  });

  it("is taken back by a monitor, and by nothing else", async () => {
    const { agent, api, pass } = await node();
    await agent.start(RESOURCE, signal);
    api.holder = "other";
    await pass(100_000);
    await agent.status(RESOURCE, signal);
    await pass(1000);
    expect(api.holder).toBe("other");
    await agent.status(RESOURCE, signal, MONITOR);
    await pass(1000);
    expect(api.holder).toBe("self");
  });

  describe("in a switchover", () => {
    it("is not prepared while the API is down", async () => {
      const { agent, api } = await node();
      api.reads = "unavailable";
      expect(await agent.warm(RESOURCE, signal, HANDOVER)).toMatchObject({ ok: false, kind: "not-here" });
    });

    it.each([
      ["unavailable", false],
      ["refused", false],
      ["unknown", true],
    ] as const)("after %s, counts as started only if it may have moved: %s", async (failure, ok) => {
      const { agent, api, after, pass } = await node();
      await agent.warm(RESOURCE, signal, HANDOVER);
      api.writes = failure;
      expect(await after(31_000, agent.start(RESOURCE, signal))).toMatchObject({ ok });
      api.writes = undefined;
      await pass(100_000);
      expect(api.holder).toBe(ok ? "self" : "other");
    });

    it("is served by the former node until the cloud names another, and is not taken back", async () => {
      const { agent, api, pass, has } = await node();
      await agent.start(RESOURCE, signal);
      await agent.warm(RESOURCE, signal, HANDOVER);
      let hasDrained = false;
      void agent.drain(RESOURCE, signal).then(() => (hasDrained = true));
      await pass(100_000);
      [api.holder, api.reads] = ["other", "unavailable"];
      await pass(100_000);
      expect([hasDrained, await has()]).toEqual([false, expect.arrayContaining([`${ADDRESS}/32/lo`])]);
      api.reads = undefined;
      await agent.status(RESOURCE, signal, MONITOR);
      await pass(30_000);
      expect([hasDrained, api.holder]).toEqual([true, "other"]);
    });
  });
});
