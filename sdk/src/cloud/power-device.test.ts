import { expect, it } from "vitest";
import { RealClock } from "../real-clock.js";
import { listedMachines } from "./machines.js";
import { PowerDevice, type PowerSwitch } from "./power-device.js";

it("remembers that a node is on only while the credentials stay", async () => {
  let [token, tests] = ["good", 0];
  const power: PowerSwitch = {
    credentials: async () => token,
    getPower: async () => "on",
    setPower: async () => undefined,
    async testPower() {
      tests += 1;
      if (token !== "good") throw new Error("unauthorized");
    },
  };
  const device = new PowerDevice(
    listedMachines(new Map([["alpha", "42"]])),
    power,
    new RealClock(),
    10,
    600_000,
  );
  const status = () => device.status("alpha", new AbortController().signal);
  expect([await status(), await status(), tests]).toEqual(["on", "on", 1]);
  token = "revoked";
  expect(await status()).toBe("unknown");
});
