// Incidents on real daemons: which messages each kind of fault causes, and which node sends them.
import { expect, it, vi, type TestContext } from "vitest";
import { describeInLab } from "./in-lab.js";
import { BROKEN, IncidentLab, MAJORITY, type Name, RUNNING } from "./incident-lab.js";
import { LabPower, powerFiles } from "./power.js";
import { pause } from "./wait.js";

vi.setConfig({ testTimeout: 400_000, maxConcurrency: 3 });

const TWO = ["alpha", "bravo"] as const;
const THREE = [...TWO, "charlie"] as const;
const PLACEMENT = "policy: placement";

async function started(
  { onTestFinished }: TestContext,
  names: readonly Name[],
  yaml: string,
): Promise<IncidentLab> {
  const cluster = await IncidentLab.open({ names, yaml, files: powerFiles(names) });
  onTestFinished(() => cluster.lab.close());
  await cluster.start();
  return cluster;
}

describeInLab("incidents", () => {
  it.concurrent.for([
    { names: TWO, yaml: "isolation: hold\npolicy: haresources" },
    { names: THREE, yaml: `${MAJORITY}\n${PLACEMENT}` },
  ])("a pulled cable is one message, and one when it is over: $names", async ({ names, yaml }, context) => {
    const cluster = await started(context, names, yaml);
    const { lab } = cluster;
    await lab.network.pullCable(lab.node("alpha").host);
    await cluster.untilTold(/alpha is not heard/);
    await lab.network.plugCable(lab.node("alpha").host);
    await cluster.untilTold(/Resolved/);
    expect(cluster.titles).toEqual([
      "bravo: alpha is not heard; web moved to bravo",
      "bravo: Resolved: alpha is not heard",
    ]);
    expect(cluster.told[0]?.fields.text).toMatch(/web: moved from alpha to bravo; users waited \d/);
  });

  it.concurrent("60 groups move in one message, and another node closes it when the reporter is gone too", async (context) => {
    const groups = Array.from(
      { length: 59 },
      (_, n) => `  g${n}: { resources: [10.10.180.${100 + n}/24/eth0], prefer: [alpha, bravo] }`,
    );
    const cluster = await started(context, THREE, `${groups.join("\n")}\n${MAJORITY}`);
    const { lab } = cluster;
    await cluster.cutPower("alpha");
    await cluster.untilTold(/^bravo: alpha is not heard; 60 groups moved to bravo/);
    await cluster.cutPower("bravo");
    await cluster.untilTold(/^charlie: Outage: bravo is not heard/);
    await Promise.all(TWO.map((name) => lab.restorePower(name)));
    await cluster.untilTold(/Resolved/);
    expect(cluster.told.map(({ name }) => name)).toEqual([
      "incident.opened",
      "incident.updated",
      "incident.closed",
    ]);
    expect(new Set(cluster.told.map(({ fields }) => fields.incident)).size).toBe(1);
    for (const { fields } of cluster.told) expect(fields.text.length).toBeLessThan(2000);
  });

  it.concurrent("planned changes and drills are none; a crash on a node that does not report is one, also across a new daemon", async (context) => {
    const cluster = await started(context, THREE, `${MAJORITY}\n${PLACEMENT}`);
    const { lab } = cluster;
    await lab.systole("bravo", "restart-daemon");
    await lab.node("alpha").stop();
    await lab.node("alpha").start();
    await cluster.servedBy("alpha");
    const server = 'require("node:http").createServer((_, answer) => answer.end()).listen(80)';
    for (const name of THREE) lab.node(name).host.spawn([process.execPath, "-e", server], "ignore");
    const drill = await lab.run("bravo", "drill", "--stop-service", "--ignore", "runs-twice");
    expect(drill.stdout + drill.stderr).toContain("the drill has passed");
    const update = await lab.run(
      "bravo",
      "update",
      "--nodes",
      "alpha",
      "--ignore",
      "runs-twice",
      "--",
      "true",
    );
    expect(update.stdout + update.stderr).toContain("done");
    await lab.systole("alpha", "move", "web", "charlie");
    await cluster.servedBy("charlie");
    // A crash right after a move is told as a part of it.
    await pause(3000);
    lab.node("charlie").remove(RUNNING);
    await cluster.untilTold(/store has failed/);
    await lab.systole("alpha", "restart-daemon");
    await cluster.untilTold(/Resolved/);
    expect(cluster.titles).toEqual([
      "alpha: charlie finds that store has failed; web restarted on charlie",
      "alpha: Resolved: charlie finds that store has failed",
    ]);
  });

  it.concurrent("a service that cannot start again is moved, and the incident lasts until the cleanup", async (context) => {
    const cluster = await started(context, TWO, "isolation: hold");
    const alpha = cluster.lab.node("alpha");
    alpha.write([{ path: BROKEN, text: "no licence" }]);
    alpha.remove(RUNNING);
    await cluster.untilTold(/web moved to bravo/);
    expect(cluster.told[0]?.fields.text).toMatch(/no licence[^]*systole cleanup web/);
    alpha.remove(BROKEN);
    await cluster.lab.systole("alpha", "cleanup", "web");
    await cluster.untilTold(/Resolved/);
    expect(cluster.titles).toHaveLength(2);
  });

  it.concurrent("a cable that is pulled five times is one incident, with few messages", async (context) => {
    const cluster = await started(context, THREE, MAJORITY);
    const { network } = cluster.lab;
    const { host } = cluster.lab.node("alpha");
    for (let round = 0; round < 5; round += 1) {
      await network.pullCable(host);
      await cluster.servedBy("bravo", ["bravo"]);
      await network.plugCable(host);
      await cluster.servedBy("alpha");
    }
    await cluster.untilTold(/Resolved/);
    expect(cluster.told.at(-1)?.fields.text).toMatch(/alpha \w+ not heard \(\d times/);
    expect(cluster.titles.length).toBeLessThanOrEqual(5);
  });

  it.concurrent("an update that stops is one, until it is abandoned", async (context) => {
    const cluster = await started(context, TWO, "isolation: hold");
    await cluster.lab.run("alpha", "update", "--ignore", "runs-twice", "--", "false");
    await cluster.untilTold(/update/);
    expect(cluster.told[0]?.fields.text).toContain("`systole update --continue`");
    await cluster.lab.systole("alpha", "update", "--abandon");
    await cluster.untilTold(/Resolved/);
    expect(cluster.titles).toHaveLength(2);
  });

  it.concurrent("a fenced node is one incident", async (context) => {
    const cluster = await started(
      context,
      TWO,
      "plugins: [{ use: ./power }]\nfence: [power]\nfencing: { action: off }",
    );
    const { lab } = cluster;
    const power = new LabPower<Name>({
      names: TWO,
      node: (name) => lab.node(name),
      afterPowerLoss: (name) => cluster.cutPower(name),
    });
    context.onTestFinished(() => power.close());
    lab.node("alpha").freeze();
    await cluster.untilTold(/web moved to bravo/);
    await lab.restorePower("alpha");
    await cluster.untilTold(/Resolved/);
    expect(cluster.titles).toHaveLength(2);
    expect(cluster.told[0]?.fields.text).toContain("counts alpha as fenced");
  });

  it.concurrent("in a total partition each side speaks, and one message ends it", async (context) => {
    const cluster = await started(context, THREE, MAJORITY);
    const hosts = THREE.map((name) => cluster.lab.node(name).host);
    await cluster.lab.network.separate(hosts);
    for (const name of THREE) await cluster.untilTold(new RegExp(`^${name}: Outage`));
    await cluster.lab.network.rejoin(hosts);
    await cluster.untilTold(/Resolved/);
    expect(cluster.titles).toHaveLength(4);
  });
});
