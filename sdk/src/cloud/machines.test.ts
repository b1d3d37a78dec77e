import { type Attributes, CloudError, type ClusterAccess } from "@systole/core/ports";
import { expect, it, onTestFinished, vi } from "vitest";
import { RealClock } from "../real-clock.js";
import { ClusterMachines } from "./machines.js";
import { PowerDevice } from "./power-device.js";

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

it.each([
  ["the same token", "a", "a", true],
  ["the token of another project", "a", "b", false],
  ["a token that neither has seen it", "b", "b", false],
])("a deleted machine, for a new daemon with %s", async (_, ofAlpha, ofBravo, ok) => {
  const forever: Record<string, Record<string, string>> = { alpha: {}, bravo: {} };
  const projects: Record<string, string[]> = { a: ["alpha", "bravo"], b: ["bravo"] };
  const nodes = Object.keys(forever).map((name) => ({ name, kind: "normal" }));
  const attributes = {
    view: () => ({ forever }),
    write: async ({ node = "", name = "", value = "" }) =>
      Object.assign(forever[node] ?? {}, { [name]: value }),
  } as unknown as Attributes;
  const daemon = (node: string, token: string) => {
    const look = vi.fn<(id: string) => Promise<"on">>(async (id) =>
      projects[token]?.includes(id) ? "on" : Promise.reject(new Error("404")),
    );
    const api = {
      credentials: async () => token,
      getPower: look,
      setPower: look,
      testPower: async () => undefined,
      isNotFound: () => true,
    };
    const cluster = { view: () => ({ node, nodes }) } as unknown as ClusterAccess;
    const machines = new ClusterMachines(async () => node, cluster, attributes, new RealClock(), api);
    onTestFinished(() => machines.stop());
    return { machines, look, device: new PowerDevice(machines, api, new RealClock(), 1) };
  };
  const alpha = daemon("alpha", ofAlpha);
  await alpha.machines.start();
  await vi.waitFor(
    () => expect(alpha.look.mock.calls.length > 1 || forever["alpha"]?.["cloud.proof"]).toBeTruthy(),
    10_000,
  );
  projects["a"] = ["bravo"];
  const { device } = daemon("bravo", ofBravo);
  expect(await device.execute("off", "alpha", new AbortController().signal)).toMatchObject({ ok });
});
