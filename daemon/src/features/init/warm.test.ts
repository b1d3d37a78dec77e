import { expect, it } from "vitest";
import { namesAddress } from "./warm.js";

it.each([
  ["80", "192.0.2.10", false],
  ["*:443", "192.0.2.10", false],
  ["192.0.2.100:80", "192.0.2.10", false],
  ["[::]:80", "2001:db8::10", false],
  ["192.0.2.10", "192.0.2.10", true],
  ["192.0.2.10:443", "192.0.2.10", true],
  ["ipv4@192.0.2.10:80", "192.0.2.10", true],
  ["[2001:DB8::10]:80", "2001:db8::10", true],
  ["2001:db8::10:80", "2001:db8::10", true],
])("a service that listens on %s needs %s to start: %s", (place, address, needs) => {
  expect(namesAddress(place, address)).toBe(needs);
});
