// `systole restart-daemon` succeeds only when the new daemon has found the resources running.
import { expect, it } from "vitest";
import { daemons } from "./in-test.js";
import { installScript } from "./machine/scripts.js";
import { set, stop, when } from "./operator.js";
import { ADDRESS } from "./simulated-daemons.js";

it("waits for the check of each resource, and reports a group that has stopped", async () => {
  const cluster = await daemons(0);
  const { alpha, world } = cluster;
  let exitCode = 0;
  installScript(alpha, "shop");
  await alpha.must(`init --yes --preset vm --address ${ADDRESS} --service shop`);
  alpha.programs.set("shop", (process) => process.sleep(2000).then(() => exitCode));
  const beganMs = world.nowMs;
  const out = `version ${alpha.version} runs now, and has adopted the groups\n`;
  expect(await alpha.systole("restart-daemon")).toEqual({ code: 0, out, err: "" });
  expect(world.nowMs - beganMs).toBeGreaterThan(2000);
  await expect(alpha.must("restart-daemon --timeout 2")).rejects.toThrow(/124:\n.*has not checked all/);
  await cluster.pass(5000);
  exitCode = 3;
  await expect(alpha.must("restart-daemon")).rejects.toThrow(
    /with 1:\n.*but \w+ did not keep running on this node/,
  );
});

it("does not use an edit of a password, which `check` and `apply` refuse if it is not UTF-8", async () => {
  const { alpha } = await daemons(1);
  alpha.write("/etc/ha.d/token", "Bearer pass\n", 0o600);
  set(alpha, {
    alerts: [{ webhook: "http://192.0.2.99/", headers: { Authorization: { file: "/etc/ha.d/token" } } }],
  });
  await alpha.must("apply");
  alpha.files.write("/etc/ha.d/token", Buffer.from("\uFEFFBearer pass\n", "utf16le"), { mode: 0o600 });
  await expect(alpha.must("check")).rejects.toThrow(/token cannot be read: it is not UTF-8/);
  await expect(alpha.must("apply")).rejects.toThrow(/token cannot be read: it is not UTF-8/);
  await alpha.must("restart-daemon");
  expect(alpha.read("/run/systole/applied/etc/ha.d/token")).toBe("Bearer pass\n");
});

it("gives the reason if the installed program cannot check the configuration", async () => {
  const cluster = await daemons(1);
  const { alpha } = cluster;
  const answer = alpha.systole("restart-daemon");
  await cluster.until(() => alpha.process("examine-configuration") !== undefined);
  alpha.process("examine-configuration")?.signal("SIGKILL");
  expect(await answer).toMatchObject({ code: 1, err: expect.stringContaining("could not be checked") });
});

it("fails when the new daemon has begun anew", async () => {
  const { alpha, world } = await daemons(2, { hasSystemd: false });
  // The new daemon stands still for longer than deadtime.
  alpha.daemon?.own(() => world.after(0, () => alpha.daemon && world.after(20_000, alpha.daemon.block())));
  await expect(alpha.must("restart-daemon")).rejects.toThrow(/with 1:\n.*started too late/);
});

it("leaves no examination running if the daemon is stopped meanwhile", async () => {
  const cluster = await daemons(2, { hasSystemd: false });
  const { alpha } = cluster;
  void alpha.systole("plan");
  await when(alpha, () => alpha.process("examine-configuration") !== undefined);
  alpha.process("examine-configuration")?.block();
  await stop(alpha);
  expect(alpha.process("examine-configuration")).toBeUndefined();
});
