// Alerts on two real daemons: a program of Pacemaker's kind hears of resources and of a lost node, once each, also if a daemon was killed meanwhile.
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";
import { codeOf } from "../lab-kit/page-steps.js";
import { pause, waitFor } from "../lab-kit/wait.js";

const AGENT = "/etc/ha.d/alert.sh";
const FILE = "/var/log/alerts";
const OTHER_FILE = "/var/log/claims";
const PATIENCE_MS = 60_000;

const SETTINGS = `groups:
  web: { resources: [${WEB}/24/eth0], prefer: [alpha], failback: auto }
alerts:
  - { program: ${AGENT}, recipients: [${FILE}] }
`;

const page = codeOf("docs/alerts.md");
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

  async function until(name: string, line: string, times = 1): Promise<void> {
    const isThere = (): boolean => lines(name).filter((one) => one === line).length >= times;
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

  it("a lost node is reported by the other one", async () => {
    await lab.inject({ kind: "power-off", node: "alpha" });
    await until("bravo", "node alpha is lost");
    await until("bravo", `start of ${WEB}/24/eth0 on bravo: ok`);
    await lab.inject({ kind: "start", node: "alpha" });
    await until("alpha", "node alpha is member", 2);
    await lab.settled("web alpha", TWO);
    expect(lines("alpha").filter((line) => line.includes("bravo"))).toEqual([]);
  });

  it("a new receiver of incidents hears nothing of faults that are over", async () => {
    const receiver = `  - { program: ${AGENT}, recipients: [${OTHER_FILE}], on: [incident] }\n`;
    await lab.inject({ kind: "power-off", node: "bravo" });
    await until("alpha", "node bravo is lost");
    await lab.inject({ kind: "start", node: "bravo" });
    await lab.settled("web alpha", TWO);
    editConfiguration(lab.node("alpha"), SETTINGS + receiver);
    await lab.systole("alpha", "apply");
    // An incident is told after 3 s of calm.
    await pause(8000);
    expect(lab.nodes.map((node) => node.read(OTHER_FILE))).toEqual(["", ""]);
  });

  it("a changed list holds after an apply, for what happens from then on", async () => {
    const alpha = lab.node("alpha");
    const other = `  - { program: ${AGENT}, recipients: [${OTHER_FILE}], on: [group.claimed] }\n`;
    editConfiguration(alpha, SETTINGS + other);
    expect(await lab.systole("alpha", "apply")).toContain("alerts changed");
    expect(alpha.read(OTHER_FILE)).toBe("");
    await lab.systole("alpha", "standby");
    await lab.settled("web bravo", TWO);
    await lab.systole("alpha", "takeover");
    await lab.settled("web alpha", TWO);
    await waitFor("the other recipient", () => alpha.read(OTHER_FILE).includes("group.claimed: alpha"), {
      timeoutMs: PATIENCE_MS,
    });
  });

  it("an alert that its program refuses is sent again, also by the next daemon", async () => {
    const alpha = lab.node("alpha");
    const isRefused = (): boolean =>
      alpha.logTail(200).includes(`alert.failed receiver="${AGENT} for ${FILE}" event=resource.stopped`);
    alpha.write([{ path: AGENT, text: "#!/bin/sh\nexit 1\n", mode: 0o755 }]);
    const stopped = `stop of ${WEB}/24/eth0 on alpha: ok`;
    const before = lines("alpha").filter((line) => line === stopped).length;
    await lab.systole("alpha", "standby");
    await waitFor("the refusal", isRefused, { timeoutMs: PATIENCE_MS, describe: () => alpha.logTail() });
    await alpha.killHard();
    alpha.write([{ path: AGENT, text: agent, mode: 0o755 }]);
    await alpha.start();
    await until("alpha", stopped, before + 1);
    expect(lines("alpha").filter((line) => line === stopped).length).toBeGreaterThan(before);
  });
});
