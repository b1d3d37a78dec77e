import { expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { checkWarmGroups } from "./handover.js";
import { Problems } from "./problem.js";
import { parseSystoleYaml } from "./systole-yaml/parse-systole-yaml.js";

it.each([
  ["", "", /^$/],
  ["", "constraints: [{ apart: [web, other] }]", /^web is named in a constraint/],
  [", clone: {}", "", /^web is already a clone/],
  ["", "resources: { nginx: { handover: false } }", /^web has `handover: false` for nginx/],
])("warns of `warm: true` only where it has no effect: %s%s", (keys, more, said) => {
  const { value } = parseSystoleYaml(
    machine.installation,
    `groups: { web: { resources: [nginx], warm: true${keys} } }\n${more}`,
    "file",
  );
  const problems = new Problems("file");
  checkWarmGroups(value, new Map(), problems);
  expect(problems.found.map(({ message }) => message).join()).toMatch(said);
});
