import { type Attributes, CloudError, type ClusterAccess } from "@systole/core/ports";
import { expect, it } from "vitest";
import { RealClock } from "../real-clock.js";
import { ClusterMachines } from "./machines.js";

it("takes its own id from the attribute only while the metadata service is down", async () => {
  const forever: Record<string, object> = {};
  let answer: string | CloudError = new CloudError("unavailable", "no answer");
  const machines = new ClusterMachines(
    async () => (typeof answer === "string" ? answer : Promise.reject(answer)),
    { view: () => ({ node: "alpha" }) } as ClusterAccess,
    { view: () => ({ forever }) } as Attributes,
    new RealClock(),
  );
  const ownId = () => machines.idOf("alpha", new AbortController().signal);
  await expect(ownId()).rejects.toThrow("no answer");
  forever["alpha"] = { "cloud.machine": "42" };
  expect(await ownId()).toBe("42");
  answer = new CloudError("refused", "another cloud");
  await expect(ownId()).rejects.toThrow("another cloud");
  answer = "43";
  expect(await ownId()).toBe("43");
});
