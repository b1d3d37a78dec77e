// The register through signed calls: lost answers, replays, lost stores and stores without registers. test/src/hosts has it on every store.
import { RealClock } from "@systole/sdk/testkit";
import { beforeEach, describe, expect, it } from "vitest";
import { WitnessClient } from "./client.js";
import { LeasesInMemory } from "./leases.js";
import { MAX_REGISTER_BYTES, parseRegisterQuestion, type RegisterContent } from "./registers.js";
import { live, SECRET, URL, WitnessNetwork } from "./testing/witness-and-nodes.js";
import { clusterKey } from "./witness.js";

let network: WitnessNetwork;
let node: WitnessClient;

beforeEach(async () => {
  network = new WitnessNetwork();
  const key = await clusterKey(SECRET, "web");
  node = new WitnessClient({ url: URL, cluster: "web", key, clock: new RealClock(), fetch: network.fetch });
  await node.hello("alpha", live());
  network.store.clear();
});

const read = async () => (await node.readRegister(live())) as RegisterContent;
const write = async (text: string) => node.writeRegister(text, (await read()).version, live());

describe("the register of a cluster", () => {
  it.each(["", "two\nlines\n"])("keeps the text %j apart from the lease", async (text) => {
    expect((await read()).text).toBeUndefined();
    expect(await write(text)).toBe(true);
    expect((await read()).text).toBe(text);
    expect(await network.store.read("web")).toBeUndefined();
  });

  it("has no version from before the store was lost, also with the same text or none", async () => {
    const empty = await read();
    await write("one");
    const written = await read();
    network.store.clear();
    for (const step of [() => undefined, read, () => write("one")]) {
      await step();
      for (const { version } of [empty, written])
        expect(await node.writeRegister("old", version, live())).toBe(false);
    }
  });

  it("confirms a write whose first answer was lost", async () => {
    const { version } = await read();
    network.intercept = async (request, forward) => {
      network.intercept = (next) => forward(next);
      await forward(request);
      throw new Error("connection reset");
    };
    expect(await node.writeRegister("one", version, live())).toBe(true);
  });

  it("is not changed by calls that arrive again", async () => {
    await write("one");
    const earlier = network.requests.splice(0);
    await write("two");
    for (const request of earlier) await network.handler(request);
    expect((await read()).text).toBe("two");
  });

  it("refuses a text that is too long, and says what to do", async () => {
    await expect(write("x".repeat(MAX_REGISTER_BYTES + 1))).rejects.toThrow("at most 300000; shorten");
  });

  it.each([
    [{ text: 1 }, "must have a text"],
    [{ text: "ä" }, "ASCII"],
    [{ next: "a\nb" }, "UUID"],
  ])("refuses a write with %j", (fields, reason) => {
    const question = { op: "write", text: "", version: "", next: crypto.randomUUID(), ...fields };
    expect(parseRegisterQuestion(JSON.stringify(question))).toContain(reason);
  });

  it("is not taken for empty when it is damaged", async () => {
    await network.store.registers.write("web", "rubbish", undefined, live());
    await expect(read()).rejects.toThrow("HTTP 500");
    expect(network.events.at(-1)).toMatchObject({ reason: expect.stringContaining("is damaged") });
  });

  it("is unsupported with a store that has only leases", async () => {
    const leases = new LeasesInMemory();
    const store = { clock: leases.clock, read: leases.read.bind(leases), write: leases.write.bind(leases) };
    network.handler = network.createHandler({ store });
    expect(await node.readRegister(live())).toBe("unsupported");
    await expect(node.writeRegister("one", "", live())).rejects.toThrow("keeps only leases");
    expect((await node.hello("alpha", live())).kind).toBe("answered");
  });
});
