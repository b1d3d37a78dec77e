// Requests that last, on two real daemons under the home rule. `init` does not make such a cluster, so the files are written by hand.
import { expect, it, onTestFinished } from "vitest";
import { describeInLab, joined, openStarted, settledOn, statusOf } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { memberLines, TWO, yamlFiles, YAML_FILE } from "../lab-kit/machine-files.js";

describeInLab("a cluster with heartbeat's files", () => {
  it("keeps standby through a restart, and obeys bans and maintenance", async () => {
    const lab = await openStarted();
    onTestFinished(() => lab?.close());
    const ask = async (...args: readonly string[]): Promise<unknown> =>
      JSON.parse(await lab.systole("master", ...args, "--json"));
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
    expect(await lab.systole("master", "status")).not.toMatch(/refused|decides/);
  });
});

const PAIR = `cluster: pair
timings: { keepalive: 200ms, deadtime: 5s, initdead: 10s }
${memberLines(TWO)}
groups:
  web: { resources: [10.10.180.20/24/eth0], prefer: [alpha] }
`;

describeInLab("a pair whose systole.yaml needs no placement", () => {
  it("takes a configuration by `systole apply`", async () => {
    const lab = await Lab.withFiles({ nodes: TWO, files: yamlFiles(PAIR) });
    onTestFinished(() => lab.close());
    await lab.start();
    await lab.settled("web alpha");
    const more = "  www: { resources: [10.10.180.21/24/eth0], prefer: [bravo] }\n";
    lab.node("alpha").write([{ path: YAML_FILE, text: PAIR + more }]);
    for (const changed of [true, false])
      expect(JSON.parse((await lab.run("alpha", "apply", "--json")).stdout)).toMatchObject({
        ok: true,
        changed,
      });
    expect(lab.node("bravo").read(YAML_FILE)).toContain("10.10.180.21/");
  });
});
