// What `drill`, `status` and `leave` do in a cluster of `init --cloud`, against the mock of Hetzner Cloud.
// @module-tag soak
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, TWO } from "../lab-kit/machine-files.js";
import { FLOATING_IP } from "./hetzner.js";
import { LabCloud } from "./lab-cloud.js";
import { hetznerIn } from "./lab-hetzner.js";

async function clusterOf(nodes: readonly string[]) {
  const lab = await Lab.withFiles({ nodes });
  onTestFinished(() => lab.close());
  const cloud = new LabCloud(lab);
  const provider = await hetznerIn(cloud);
  await cloud.serve(provider);
  await formCluster(lab, { init: [...provider.init, "--address", FLOATING_IP, "--service", "nginx"] });
  await lab.until("the router", () => cloud.holderOf(FLOATING_IP) === "alpha");
  return { lab, cloud, state: provider.mock.state };
}

describeInLab("commands in a cloud", () => {
  it("refuse a drill while the API is down", async () => {
    const { lab, cloud } = await clusterOf(TWO);
    cloud.health = "down";
    const { code, stdout } = await lab.run("alpha", "drill", "--json");
    expect([code, JSON.parse(stdout)]).toMatchObject([
      1,
      { result: "refused", problem: expect.stringContaining("HTTP 503") },
    ]);
  });

  it("fail a drill in which the address does not follow", { timeout: 400_000 }, async () => {
    const { lab, cloud } = await clusterOf(TWO);
    const drill = lab.run("alpha", "drill", "--json", "--kill-daemon", "--for", "45s");
    await lab.until("the fault", async () => (await lab.status("alpha")) === undefined, 90_000);
    cloud.health = "down";
    await lab.until(
      "bravo to doubt, and to know why",
      async () =>
        (await lab.status("bravo"))?.alerts?.some(({ text }) => /cannot tell whether.*HTTP 503/.test(text)),
      90_000,
    );
    cloud.health = "good";
    await drill;
    await lab.until(
      "the report",
      async () =>
        /"result": "(passed|failed)"/.test((await lab.run("bravo", "drill", "--list", "--json")).stdout),
      120_000,
    );
    expect(JSON.parse(await lab.systole("bravo", "drill", "--list", "--json"))).toMatchObject({
      reports: [{ result: "failed", problem: expect.stringContaining("HTTP 503") }],
    });
  });

  it("need no cleanup for a drill after a move that the cloud has refused", async () => {
    const { lab, state } = await clusterOf(TWO);
    state.failures = 1000;
    expect((await lab.run("alpha", "move", "web", "bravo")).code).toBe(1);
    expect((await lab.run("alpha", "status")).stdout).not.toContain("systole cleanup");
    state.failures = 0;
    // An obstacle outlasts its cause by two seconds, and a drill is refused until then.
    await lab.until(
      "the obstacle to end by itself",
      async () => (await lab.status("alpha"))?.alerts?.every(({ name }) => name !== "cannot-serve"),
      15_000,
    );
    await lab.systole("alpha", "drill");
  });

  it("let one node after the other leave", async () => {
    const { lab } = await clusterOf(THREE);
    await lab.systole("alpha", "leave", "--yes");
    expect(await lab.run("bravo", "leave", "--yes")).toMatchObject({ code: 0 });
    await lab.systole("charlie", "leave", "--yes", "--force");
  });
});
