// A change of parameters on a running cluster, with Pacemaker's agent Dummy: `fake` is reloadable, and `state` is not.
import { expect, it, onTestFinished } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab, PATIENCE_MS } from "../lab-kit/in-lab.js";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO } from "../lab-kit/machine-files.js";

const NEXT = "/etc/ha.d/next.yaml";

const configuration = (
  parameters: string,
): string => `groups: { service: { resources: [dummy], prefer: [bravo] } }
resources: { dummy: { agent: "ocf:pacemaker:Dummy", parameters: { ${parameters} } } }
`;

describeInLab("a changed parameter", () => {
  it("is reloaded if the agent can, and otherwise restarts the resource, as the plan says", async () => {
    const lab = await Lab.open({ nodes: TWO, apply: configuration("fake: one") });
    onTestFinished(() => lab.close());
    const events = () =>
      lab
        .node("bravo")
        .logTail(1000)
        .match(/(?<=resource\.)(started|stopped|reloaded)/g);
    const apply = async (parameters: string): Promise<unknown> => {
      editConfiguration(lab.node("alpha"), configuration(parameters), NEXT);
      const plan = await resultOf(lab.node("alpha"), ["plan", NEXT]);
      expect(await lab.run("alpha", "apply", NEXT)).toMatchObject({ code: 0 });
      return plan;
    };

    await expect.poll(events, { timeout: PATIENCE_MS }).toEqual(["started"]);

    expect(await apply("fake: two")).toMatchObject({
      code: 2,
      steps: [],
      quiet: [{ group: "service", why: expect.stringContaining("reloads dummy") }],
    });
    await expect.poll(events, { timeout: PATIENCE_MS }).toEqual(["started", "reloaded"]);

    expect(await apply("fake: two, state: /run/dummy")).toMatchObject({
      code: 2,
      steps: [{ kind: "restart", node: "bravo", stops: ["dummy"], starts: ["dummy"] }],
    });
    await expect
      .poll(events, { timeout: PATIENCE_MS })
      .toEqual(["started", "reloaded", "stopped", "started"]);
  });
});
