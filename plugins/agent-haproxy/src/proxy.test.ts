import { expect, it } from "vitest";
import { proxyOf } from "./proxy.js";

const unit = {
  command: "/opt/haproxy -Ws -f /srv/main.cfg -f /srv/conf.d -p /run/h.pid -S /run/m.sock -L here".split(" "),
  environment: { PORT: "80" },
};
const OF_UNIT = {
  options: "-f /srv/main.cfg -f /srv/conf.d -L here".split(" "),
  environment: unit.environment,
  pidFile: "/run/h.pid",
};

it.each([
  [{}, OF_UNIT],
  [{ extraopts: "-f /srv/conf.d" }, OF_UNIT],
  [{ extraopts: "-f /srv/more" }, { options: "-f /srv/main.cfg -f /srv/more".split(" ") }],
  [{ configfile: "/srv/mail.cfg" }, { options: ["-f", "/srv/mail.cfg"] }],
  [{ binpath: "/srv/haproxy" }, { options: ["-f", "/etc/haproxy/haproxy.cfg"] }],
])("takes from the unit what %j leaves open", async (given, expected) => {
  const resource = { name: "haproxy", args: [], parameters: { binpath: "/opt/haproxy", ...given } };
  expect(await proxyOf(resource, unit, "/dev/null")).toMatchObject(expected);
});
