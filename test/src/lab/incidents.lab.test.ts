// Incidents on real daemons: which messages each kind of fault causes, and which node sends them.
import { expect, it, vi, type TestContext } from "vitest";
import { cutsBetween } from "../lab-kit/faults.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import {
  BROKEN,
  RUNNING,
  type IncidentOptions,
  openIncidentLab,
  untilTold,
  titlesIn,
  toldIn,
} from "../lab-kit/incidents.js";
import type { Lab } from "../lab-kit/lab.js";
import { TWO, THREE } from "../lab-kit/machine-files.js";
import { powerFiles } from "../lab-kit/power.js";

vi.setConfig({ testTimeout: 400_000, maxConcurrency: 3 });

async function started({ onTestFinished }: TestContext, options: IncidentOptions): Promise<Lab> {
  const lab = await openIncidentLab(options);
  onTestFinished(() => lab.close());
  return lab;
}

describeInLab("incidents", () => {
  it.concurrent.for([{ names: TWO, byHand: "isolation: hold\npolicy: haresources" }, { names: THREE }])(
    "a pulled cable is one message, and one when it is over: $names",
    async (options, context) => {
      const lab = await started(context, options);

      await lab.inject({ kind: "pull-cable", node: "alpha" });
      await untilTold(lab, /alpha is not heard/);
      await lab.inject({ kind: "mend" });
      await untilTold(lab, /Resolved/);
      expect(titlesIn(lab)).toEqual([
        "bravo: alpha is not heard; web moved to bravo",
        "bravo: Resolved: alpha is not heard",
      ]);
      expect(toldIn(lab)[0]?.fields.text).toMatch(/web: moved from alpha to bravo; users waited \d/);
    },
  );

  it.concurrent("60 groups move in one message, and another node closes it when the reporter is gone too", async (context) => {
    const groups = Array.from(
      { length: 59 },
      (_, n) => `  g${n}: { resources: [10.10.180.${100 + n}/24/eth0], prefer: [alpha, bravo] }`,
    );
    const lab = await started(context, { names: THREE, groups: groups.join("\n") });

    await lab.inject({ kind: "power-off", node: "alpha" });
    await untilTold(lab, /^bravo: alpha is not heard; 60 groups moved to bravo/);
    await lab.inject({ kind: "power-off", node: "bravo" });
    await untilTold(lab, /^charlie: Outage: alpha is not heard \(and 1 more\); 60 groups are not served/);
    await Promise.all(TWO.map((name) => lab.inject({ kind: "start", node: name })));
    await untilTold(lab, /Resolved/);
    expect(toldIn(lab).map(({ name, fields }) => `${name}: ${fields.text}`)).toEqual(
      ["opened", "updated", "closed"].map((kind) => expect.stringMatching(`^incident.${kind}: `)),
    );
    expect(new Set(toldIn(lab).map(({ fields }) => fields.incident)).size).toBe(1);
    for (const { fields } of toldIn(lab)) expect(fields.text.length).toBeLessThan(2000);
  });

  it.concurrent("planned changes and drills are none; a crash on a node that does not report is one, also across a new daemon", async (context) => {
    const lab = await started(context, { names: THREE });

    await lab.systole("bravo", "restart-daemon");
    await lab.node("alpha").stop();
    await lab.node("alpha").start();
    await lab.servedBy("alpha");
    const server = 'require("node:http").createServer((_, answer) => answer.end()).listen(80)';
    for (const name of THREE) lab.node(name).host.spawn([process.execPath, "-e", server], "ignore");
    await lab.systole("bravo", "drill", "--stop-service", "--ignore", "runs-twice");
    await lab.systole("bravo", "update", "--nodes", "alpha", "--ignore", "runs-twice", "--", "true");
    await lab.systole("alpha", "move", "web", "charlie");
    await lab.servedBy("charlie");
    lab.node("charlie").remove(RUNNING);
    await untilTold(lab, /store has failed/);
    await lab.systole("alpha", "restart-daemon");
    await untilTold(lab, /Resolved/);
    // A snapshot of a concurrent test needs the `expect` of that test.
    const { expect } = context;
    expect(titlesIn(lab)).toMatchInlineSnapshot(`
      [
        "alpha: charlie finds that store has failed; web restarted on charlie",
        "alpha: Resolved: charlie finds that store has failed",
      ]
    `);
  });

  it.concurrent("a service that cannot start again is moved, and the incident lasts until the cleanup", async (context) => {
    const lab = await started(context, { names: TWO });
    const alpha = lab.node("alpha");
    alpha.write([{ path: BROKEN, text: "no licence" }]);
    alpha.remove(RUNNING);
    await untilTold(lab, /web moved to bravo/);
    expect(toldIn(lab)[0]?.fields.text).toMatch(/no licence[^]*systole cleanup web/);
    alpha.remove(BROKEN);
    await lab.systole("alpha", "cleanup", "web");
    await untilTold(lab, /Resolved/);
    expect(titlesIn(lab)).toHaveLength(2);
  });

  it.concurrent("a cable that is pulled five times is one incident, with few messages", async (context) => {
    const lab = await started(context, { names: THREE });

    for (let round = 0; round < 5; round += 1) {
      await lab.inject({ kind: "pull-cable", node: "alpha" });
      await lab.servedBy("bravo", ["bravo", "charlie"]);
      await lab.inject({ kind: "mend" });
      await lab.servedBy("alpha");
    }
    await untilTold(lab, /Resolved/);
    expect(toldIn(lab).at(-1)?.fields.text).toMatch(/alpha \w+ not heard \(\d times/);
    expect(titlesIn(lab).length).toBeLessThanOrEqual(5);
  });

  it.concurrent("an update that stops is one, until it is abandoned", async (context) => {
    const lab = await started(context, { names: TWO });
    await lab.run("alpha", "update", "--ignore", "runs-twice", "--", "false");
    await untilTold(lab, /update/);
    expect(toldIn(lab)[0]?.fields.text).toContain("`systole update --continue`");
    await lab.systole("alpha", "update", "--abandon");
    await untilTold(lab, /Resolved/);
    expect(titlesIn(lab)).toHaveLength(2);
  });

  it.concurrent("a fenced node is one incident", async (context) => {
    const lab = await started(context, {
      names: TWO,
      settings: "plugins: [{ use: ./power }]\nfence: [power]\nfencing: { action: off }",
      files: powerFiles(TWO),
    });

    lab.node("alpha").freeze();
    await untilTold(lab, /web moved to bravo/);
    await lab.inject({ kind: "start", node: "alpha" });
    await untilTold(lab, /Resolved/);
    expect(titlesIn(lab)).toHaveLength(2);
    expect(toldIn(lab)[0]?.fields.text).toContain("counts alpha as fenced");
  });

  it.concurrent("in a total partition each side speaks, and one message ends it", async (context) => {
    const lab = await started(context, { names: THREE });
    await lab.inject(...cutsBetween(THREE));
    for (const name of THREE) await untilTold(lab, new RegExp(`^${name}: Outage`));
    await lab.inject({ kind: "mend" });
    await untilTold(lab, /Resolved/);
    expect(titlesIn(lab)).toHaveLength(4);
  });
});
