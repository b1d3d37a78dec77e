// Alerts on two real daemons: the program of plugins/alerts/README.md hears of nodes and resources.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";
import { pageText } from "../lab-kit/page-steps.js";
import { waitFor } from "../lab-kit/wait.js";

const AGENT = "/etc/ha.d/alert.sh";
const FILE = "/var/log/alerts";
const PATIENCE_MS = 60_000;

const SETTINGS = `groups:
  web: { resources: [${WEB}/24/eth0], prefer: [alpha], failback: auto }
alerts:
  - { program: ${AGENT}, recipients: [${FILE}] }
`;

const page = pageText("plugins/alerts/README.md");
const agent = /<!-- agent -->\n```sh\n([^]*?)```/.exec(page)?.[1] ?? "";

describeInLab("alerts", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await Lab.open({
      nodes: TWO,
      files: [{ path: AGENT, text: agent, mode: 0o755 }],
      settings: SETTINGS,
    });
    await lab.settled("web alpha", TWO);
  });
  afterAll(() => lab.close());

  /** What the agent on a node has written, without the times. */
  const lines = (name: string): readonly string[] =>
    lab
      .node(name)
      .read(FILE)
      .split("\n")
      .map((line) => line.slice(line.indexOf(" ") + 1))
      .filter((line) => line !== "");

  async function until(name: string, line: string): Promise<void> {
    const isThere = (): boolean => lines(name).includes(line);
    await waitFor(`"${line}" on ${name}`, isThere, {
      timeoutMs: PATIENCE_MS,
      describe: () => lines(name).join("\n"),
    });
  }

  it("each node reports its own start and its own resources", async () => {
    await until("alpha", `start of ${WEB}/24/eth0 on alpha: ok`);
    for (const name of TWO) await until(name, `node ${name} is member`);
    expect(lines("bravo")).toEqual(["node bravo is member"]);
  });
});
