// Every agent in Debian's package fence-agents: the plugin understands how it describes itself.
// @module-tag soak
import fenceAgents from "@systole/fence-agents";
import { existsSync, readdirSync } from "node:fs";
import { beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { LabError } from "../lab-kit/wait.js";

const DIRECTORY = "/usr/sbin";
/** Problems that are expected when only the name of the agent is configured. */
const NOT_SAID = /: (fence_\w+ needs the parameter |hosts\.one: fence_\w+ needs to know the plug)/;
/** Agents that cannot fence a node by themselves, as their description or the plugin says. */
const UNSUITED = ["ack_manual", "compute", "evacuate", "heuristics_ping", "legacy", "watchdog"]
  .map((name) => `fence_${name}`)
  // Some come with Pacemaker.
  .filter((name) => existsSync(`${DIRECTORY}/${name}`));

describeInLab("fence agents of the package fence-agents", () => {
  let agents: readonly string[] = [];
  beforeAll(() => {
    agents = readdirSync(DIRECTORY).filter((file) => file.startsWith("fence_"));
    if (!existsSync(`${DIRECTORY}/fence_dummy`)) throw new LabError("missing: apt-get install fence-agents");
  });

  it("describe themselves, and name their parameters", async () => {
    expect(agents.length).toBeGreaterThan(70);
    const settings = { hosts: { one: {} }, parameters: { no_such_parameter: "1" } };
    const devices = Object.fromEntries(agents.map((agent) => [agent, { agent, ...settings }]));
    const result = await fenceAgents.config?.["~standard"].validate({ devices });
    const problems = result?.issues?.map(({ message }) => message) ?? [];
    const unknown = problems.filter((problem) => problem.includes("has no parameter no_such_parameter"));
    expect(unknown).toHaveLength(agents.length - UNSUITED.length);
    const others = problems.filter((problem) => !unknown.includes(problem) && !NOT_SAID.test(problem));
    expect(others.map((problem) => /^devices\.(\w+): \1 cannot be used/.exec(problem)?.[1])).toEqual(
      UNSUITED,
    );
  });
});
