// Today's client with the witness of a release, and the client of a release with today's witness.
import * as todaysWitness from "@systole/witness";
import * as todaysClient from "@systole/witness/client";
import { join } from "node:path";
import { listen } from "@systole/sdk/functions/node";
import { RealClock } from "@systole/sdk/testkit";
import { expect, it, onTestFinished } from "vitest";
import { bundle } from "../hosts/bundle.js";
import { releasedLauncher, RELEASES } from "./released-program.js";

const KEY = "the key of a cluster in this test, long enough";

async function connect(
  { WitnessClient }: typeof todaysClient,
  { witness, LeasesInMemory }: typeof todaysWitness,
) {
  const handler = witness({ store: new LeasesInMemory(), keyOf: () => KEY, longestTtlMs: 100 });
  const { url, close } = await listen({ fetch: handler }, { port: 0 });
  onTestFinished(close);
  return new WitnessClient({ url, cluster: "web", key: KEY, clock: new RealClock() });
}

it.each(RELEASES)(
  "leases pass between %s and today's program, which finds a register from 1.1.0 on",
  { timeout: 1_000_000 },
  async (release) => {
    const dist = join(await releasedLauncher(release), "../../witness/dist");
    // Bundled, because the test runner would resolve the packages of the release to their sources.
    const script = await bundle({
      entry: `export * from "${dist}/index.js"; export * from "${dist}/client.js";`,
      for: "workers",
    });
    const url = `data:text/javascript;base64,${Buffer.from(script).toString("base64")}`;
    const released = (await import(url)) as typeof todaysWitness & typeof todaysClient;
    const [newNode, oldNode] = [
      await connect(todaysClient, released),
      await connect(released, todaysWitness),
    ];
    const signal = AbortSignal.timeout(20_000);
    const isBeforeRegisters = RELEASES.indexOf(release) < RELEASES.indexOf("1.1.0");
    expect((await newNode.readRegister(signal)) === "unsupported").toBe(isBeforeRegisters);
    for (const node of [newNode, oldNode])
      await expect
        .poll(() => node.acquire("alpha", 100, signal), { timeout: 5000 })
        .toMatchObject({ answer: { result: "granted" } });
  },
);
