// Services that run on the next node before it takes over: nginx by its own agent, and a script that knows nothing of that.
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { MARK_SCRIPT, MARKS, THREE, WEB } from "../lab-kit/machine-files.js";

async function clusterWith(keys: string, keysOfApp = "handover: true") {
  const lab = await Lab.open({
    files: [MARK_SCRIPT],
    init: ["--address", WEB, "--service", "nginx"],
    apply: `groups: { web: { resources: [${WEB}/24, nginx, "mark::app"], prefer: [${THREE.join()}], ${keys} } }
resources: { "mark::app": { ${keysOfApp} } }`,
  });
  onTestFinished(() => lab.close());
  await lab.servedBy("alpha");
  const nginxOn = (name: string) =>
    lab
      .node(name)
      .host.processes()
      .find(({ commandLine }) => commandLine.includes("nginx: master"))?.pid;
  const hasApp = async (name: string) =>
    (await lab.node(name).host.run(["test", "-e", `${MARKS}/app`])).code === 0;
  const untilWarm = (name: string) =>
    lab.until(`${name} to be warm`, async () => (await hasApp(name)) && nginxOn(name));
  return { lab, nginxOn, hasApp, untilWarm };
}

describeInLab("a warm standby", () => {
  it("starts when the serving node falls silent, and serves with the same nginx", async () => {
    const { lab, nginxOn } = await clusterWith("", "handover: false");
    expect(nginxOn("bravo")).toBeUndefined();
    await lab.power.switchOff("alpha");
    const pid = await lab.until("nginx to run on bravo", () => nginxOn("bravo"));
    await lab.servedBy("bravo", ["bravo", "charlie"]);
    expect([nginxOn("bravo"), nginxOn("charlie")]).toEqual([pid, undefined]);
    expect(lab.node("bravo").logTail(100)).toMatch(/resource\.warmed.*group\.claimed/s);
  });

  it("with `warm: true` is shown in the status, and started again when it has ended", async () => {
    const { lab, nginxOn, untilWarm } = await clusterWith(
      "warm: true",
      "handover: true, monitor: { every: 1s }",
    );
    const pid = await untilWarm("bravo");
    await expect.poll(() => lab.systole("charlie", "status")).toContain("warm standby on bravo");
    lab.node("bravo").signal("nginx: ");
    await lab.node("bravo").shell(`rm ${MARKS}/app`);
    expect(await untilWarm("bravo")).not.toBe(pid);
    expect(nginxOn("charlie")).toBeUndefined();
  });

  it("with `warm: true` is no problem, outlasts its daemon, and follows the next node", async () => {
    const { lab, nginxOn, hasApp, untilWarm } = await clusterWith("warm: true");
    const pid = await untilWarm("bravo");
    await lab.systole("bravo", "restart-daemon");
    await lab.servedBy("alpha");
    expect([nginxOn("bravo"), lab.holdersOf(WEB)]).toEqual([pid, ["alpha"]]);
    expect((await lab.status("alpha", { peers: true }))?.alerts).toEqual([]);
    await lab.systole("alpha", "node", "standby");
    expect(nginxOn("bravo")).toBe(pid);
    await untilWarm("charlie");
    await lab.node("charlie").stop();
    expect([nginxOn("charlie"), await hasApp("charlie")]).toEqual([undefined, false]);
  });
});
