import { expect, it } from "vitest";
import { type DriverFacts, flawOf } from "./watchdog-drivers.js";

const USUAL = { hasMagicClose: true, isGuest: false, ipmiAction: undefined };

it.each<[string, Partial<DriverFacts>, boolean]>([
  ["iTCO_wdt", {}, true],
  ["iTCO_wdt", { isGuest: true }, false],
  ["i6300ESB timer", { isGuest: true }, true],
  ["Software Watchdog", { isGuest: true }, true],
  ["IPMI", { hasMagicClose: false, ipmiAction: "power_cycle" }, true],
  ["IPMI", { hasMagicClose: false, ipmiAction: "none" }, false],
  ["any other", { hasMagicClose: false }, false],
])("%s with %j can be counted on: %s", (identity, facts, isGood) => {
  expect(flawOf("/dev/watchdog", { identity, ...USUAL, ...facts }) === undefined).toBe(isGood);
});
