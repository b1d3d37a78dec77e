// Requests that last, on two real daemons under the home rule.
import { expect, it, onTestFinished } from "vitest";
import { closeLab, describeInLab, joined, openStarted, settledOn, statusOf, systole } from "./in-lab.js";
import { PlacementLab, placesOf } from "./placement-lab.js";

describeInLab("a cluster with heartbeat's files", () => {
  it("keeps standby through a restart, and obeys bans and maintenance", async () => {
    const lab = await openStarted({ implementation: "systole" });
    onTestFinished(() => closeLab(lab));
    const ask = async (...args: readonly string[]): Promise<unknown> =>
      JSON.parse(await systole(lab, "master", ...args, "--json"));
    await settledOn(lab, "master");
    await joined(lab, "cluster1");

    expect(await ask("node", "standby")).toMatchObject({ changed: true });
    await lab.node("master").stop();
    await lab.node("master").start();
    await joined(lab, "master");
    expect(await ask("node", "standby")).toMatchObject({ changed: false });
    expect(await settledOn(lab, "cluster1")).toBe("cluster1");
    expect(await ask("node", "online")).toMatchObject({ changed: true });
    expect(await settledOn(lab, "master")).toBe("master");

    const [{ key } = { key: "" }] = (await statusOf(lab, "master")).groups;
    await ask("maintenance", "on");
    await expect(ask("ban", key)).rejects.toThrow("maintenance");
    await ask("maintenance", "off");
    await ask("ban", key);
    expect(await settledOn(lab, "cluster1")).toBe("cluster1");
    expect(await systole(lab, "master", "status")).not.toMatch(/refused|decides/);
  });
});

const NODES = { alpha: "10.10.180.221", bravo: "10.10.180.222" };
const FILE = "/etc/ha.d/systole.yaml";
const PAIR = `cluster: pair
timings: { keepalive: 200ms, deadtime: 5s, initdead: 10s }
nodes: { alpha: { address: ${NODES.alpha} }, bravo: { address: ${NODES.bravo} } }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
groups:
  web: { resources: [10.10.180.20/24/eth0], prefer: [alpha] }
`;

describeInLab("a pair whose systole.yaml needs no placement", () => {
  it("takes a configuration by `systole apply`", async () => {
    const files = [
      { path: FILE, text: PAIR },
      { path: "/etc/ha.d/cluster.key", text: "a-key-of-this-test\n", mode: 0o600 },
    ];
    const lab = await PlacementLab.open({ nodes: NODES, files, held: [] });
    onTestFinished(async () => void (await lab.close()));
    await Promise.all([lab.node("alpha").start(), lab.node("bravo").start()]);
    await lab.settled("web alpha", ["alpha", "bravo"], placesOf);
    const more = "  www: { resources: [10.10.180.21/24/eth0], prefer: [bravo] }\n";
    lab.node("alpha").write([{ path: FILE, text: PAIR + more }]);
    for (const changed of [true, false])
      expect(JSON.parse((await lab.run("alpha", "apply", "--json")).stdout)).toMatchObject({
        ok: true,
        changed,
      });
    expect(lab.node("bravo").read(FILE)).toContain("10.10.180.21/");
  });
});
