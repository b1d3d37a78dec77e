import { expect, it } from "vitest";
import { serviceIn } from "./systemd.js";

it.each([
  ["0::/system.slice/systole.service\n", "systole.service"],
  ["0::/systole.service\n", "systole.service"],
  ["12:cpu:/\n1:name=systemd:/system.slice/systole@two.service\n0::/\n", "systole@two.service"],
  ["0::/user.slice/user-0.slice/session-3.scope\n", undefined],
  ["0::/system.slice/docker-0123abcd.scope\n", undefined],
  ["0::/user.slice/user-0.slice/user@0.service/app.slice/run-1.scope\n", undefined],
  ["0::/\n", undefined],
])("the control group %j belongs to the service %s", (cgroups, service) => {
  expect(serviceIn(cgroups)).toBe(service);
});
