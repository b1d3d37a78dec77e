// Tests the `stonith` and `stonith_host` lines of ha.cf.
import { describe, expect, it } from "vitest";
import { checkStonith, stonithPlugin } from "./fencing-config.js";
import { parseHaCf } from "./heartbeat-files/parse-ha-cf.js";
import { Problems } from "./problem.js";

/** Returns the fence plugin that node `self` runs for these lines of ha.cf, and all problems. */
function read(self: string, ...lines: readonly string[]) {
  const { value, problems } = parseHaCf(["node master cluster1", "bcast eth0", ...lines].join("\n"), "ha.cf");
  const stonithProblems = new Problems("ha.cf");
  checkStonith(self, value, ["witness"], stonithProblems);
  const all = [...problems, ...stonithProblems.found].map(
    ({ severity, code, line }) => `${line} ${severity} ${code}`,
  );
  return { plugin: stonithPlugin(self, value), problems: all };
}

const device = (settings: object) => ({
  use: "fence-stonith",
  with: { devices: { stonith: { from: "*", ...settings } } },
});

describe("stonith and stonith_host", () => {
  it("become a device of fence-stonith", () => {
    expect(read("master", "stonith apcmaster /etc/ha.d/apc")).toEqual({
      plugin: device({ type: "apcmaster", configFile: "/etc/ha.d/apc" }),
      problems: [],
    });
    expect(read("master", "stonith_host * external/ssh  master cluster1 # both")).toEqual({
      plugin: device({ type: "external/ssh", parameters: "master cluster1" }),
      problems: [],
    });
  });

  it("keep parameters unchanged, also commas, blanks and a repeated type", () => {
    const { plugin } = read("master", "stonith_host master apc  apc,1  apc");
    expect(plugin).toEqual(device({ type: "apc", parameters: "apc,1  apc" }));
  });

  it("apply only to the node that they name, in any letter case", () => {
    const line = "stonith_host MASTER null cluster1";
    expect(read("master", line).plugin).toEqual(device({ type: "null", parameters: "cluster1" }));
    expect(read("cluster1", line)).toEqual({ plugin: undefined, problems: ["3 warning stonith.not-here"] });
  });

  it("apply once: the last line replaces earlier ones, with a warning", () => {
    const lines = ["stonith null /etc/ha.d/null", "stonith_host * ssh a", "stonith_host other apc x"];
    expect(read("master", ...lines)).toEqual({
      plugin: device({ type: "ssh", parameters: "a" }),
      problems: ["3 warning stonith.replaced"],
    });
  });

  it.each([
    ["stonith", "3 error stonith.incomplete"],
    ["stonith apc", "3 error stonith.incomplete"],
    ["stonith apc /etc/apc more", "3 error stonith.incomplete"],
    ["stonith apc etc/apc", "3 error path.relative"],
    ["stonith_host *", "3 error stonith.incomplete"],
    ["stonith_host * ../../bin/sh x", "3 error stonith.invalid-type"],
  ])("report an error for `%s`", (line, problem) => {
    expect(read("master", line)).toEqual({ plugin: undefined, problems: [problem] });
  });
});
