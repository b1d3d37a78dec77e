// The cluster that a reader of the README makes, in front of a client. The tests build on each other.
import { beforeAll, afterAll, it, expect } from "vitest";
import type { Attempt } from "../lab-kit/answer-log.js";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, YAML_FILE, WEB } from "../lab-kit/machine-files.js";
import { readmeBlock, formAsPrinted } from "../lab-kit/page-steps.js";
import { untilConsensus } from "../lab-kit/record-commands.js";
import { pause } from "../lab-kit/wait.js";

const START = readmeBlock("start");
const ADDRESS = /--address (\S+)/.exec(START)?.[1] ?? "";

const SITE = { path: "/etc/nginx/site.conf", text: "gzip on;\n" };

describeInLab("the cluster of the README", () => {
  let lab: Lab;
  let attempts: readonly Attempt[];
  const answering = (): string | undefined => attempts.at(-1)?.answeredBy;

  beforeAll(async () => {
    const files = (name: string) => (name === "alpha" ? [SITE] : []);
    lab = await Lab.withFiles({ files });
  });
  afterAll(() => lab.close());

  it("is made by init and join, which copy the configuration of nginx", async () => {
    await formAsPrinted(lab, START);
    attempts = lab.askAlways(ADDRESS, 3000, 20);
    await lab.servedBy("alpha");
    await expect.poll(answering).toBe("alpha");
    await untilConsensus(lab, "charlie", THREE);
    for (const node of lab.nodes) expect(node.read(SITE.path)).toBe(SITE.text);
  });

  it("applies an edit on all nodes", async () => {
    const text = lab
      .node("bravo")
      .read(YAML_FILE)
      .replace(/^sync:/m, `  api: { resources: [${WEB}/24], prefer: [charlie] }\nsync:`);
    lab.node("bravo").write([{ path: YAML_FILE, text }]);
    expect(await resultOf(lab.node("bravo"), ["apply"])).toMatchObject({ code: 0, changed: true });
    await lab.settled("web alpha, api charlie");
    expect(lab.holdersOf(WEB)).toEqual(["charlie"]);
    for (const node of lab.nodes) await expect.poll(() => node.read(YAML_FILE)).toBe(text);
  });

  it("moves the service, and has lost no request", async () => {
    await lab.systole("charlie", "move", "web", "bravo");
    await lab.servedBy("bravo");
    // A request that gets no answer is reported after the client's time limit.
    await pause(3000);
    expect(answering()).toBe("bravo");
    expect(attempts.filter(({ answeredBy }) => answeredBy === undefined)).toEqual([]);
  });

  it("serves after a power cut, and takes the machine back", async () => {
    await lab.inject({ kind: "power-off", node: "bravo" });
    await expect.poll(answering).toBeOneOf(["alpha", "charlie"]);
    const [successor = "", ...others] = lab.holdersOf(ADDRESS);
    expect(others).toEqual([]);
    await lab.inject({ kind: "start", node: "bravo" });
    // The move has ended, so the group does not go back by itself.
    await lab.servedBy(successor);
    await lab.systole("alpha", "move", "web", "bravo");
    await expect.poll(answering).toBe("bravo");
  });
});
