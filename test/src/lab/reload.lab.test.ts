// A change of parameters on a running cluster, with Pacemaker's agent Dummy: `fake` is reloadable, and `state` is not.
import { expect, it, onTestFinished } from "vitest";
import { describeInLab, PATIENCE_MS } from "./in-lab.js";
import { PlacementLab } from "./placement-lab.js";

const NODES = { alpha: "10.10.180.221", bravo: "10.10.180.222" };
const NEXT = "/etc/ha.d/next.yaml";

const configuration = (parameters: string): string => `cluster: reload
policy: placement
timings: { keepalive: 500ms, deadtime: 10s, initdead: 20s }
nodes: { alpha: { address: ${NODES.alpha} }, bravo: { address: ${NODES.bravo} } }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
groups: { service: { resources: [dummy], prefer: [bravo] } }
resources: { dummy: { agent: "ocf:pacemaker:Dummy", parameters: { ${parameters} } } }
`;

describeInLab("a changed parameter", () => {
  it("is reloaded if the agent can, and otherwise restarts the resource, as the plan says", async () => {
    const files = [
      { path: "/etc/ha.d/systole.yaml", text: configuration("fake: one") },
      { path: "/etc/ha.d/cluster.key", text: "a-key-of-this-test\n", mode: 0o600 },
    ];
    const lab = await PlacementLab.open({ nodes: NODES, files, held: [] });
    onTestFinished(async () => void (await lab.close()));
    const events = () =>
      lab
        .node("bravo")
        .logTail(1000)
        .match(/(?<=resource\.)(started|stopped|reloaded)/g);
    const apply = async (parameters: string): Promise<string> => {
      lab.node("alpha").write([{ path: NEXT, text: configuration(parameters) }]);
      const { stdout: plan } = await lab.run("alpha", "plan", NEXT);
      expect(await lab.run("alpha", "apply", NEXT)).toMatchObject({ code: 0 });
      return plan;
    };
    await Promise.all([lab.node("alpha").start(), lab.node("bravo").start()]);
    await expect.poll(events, { timeout: PATIENCE_MS }).toEqual(["started"]);

    expect(await apply("fake: two")).toContain("the agent reloads dummy");
    await expect.poll(events, { timeout: PATIENCE_MS }).toEqual(["started", "reloaded"]);

    expect(await apply("fake: two, state: /run/dummy")).toContain("restart");
    await expect
      .poll(events, { timeout: PATIENCE_MS })
      .toEqual(["started", "reloaded", "stopped", "started"]);
  });
});
