import { expect, it } from "vitest";
import { machine } from "../../../testkit/real-machine.js";
import { parseSystoleYaml } from "./parse-systole-yaml.js";

it("parses systole.yaml in a time that grows linearly with the number of keys", () => {
  const cpuOf = (keys: number): number => {
    const text = `groups:\n${Array.from({ length: keys }, (_, index) => `  g${index}: {}\n`).join("")}`;
    const before = process.cpuUsage();
    parseSystoleYaml(machine.installation, text, "systole.yaml");
    return process.cpuUsage(before).user;
  };
  // Warms up with another text, because the reader remembers what it has read.
  cpuOf(2001);
  // With sixteen times as many keys, comparing each key with each would take 256 times as long.
  expect(cpuOf(32_000)).toBeLessThan(80 * cpuOf(2000));
});
