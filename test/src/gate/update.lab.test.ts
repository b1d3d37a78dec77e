// One short `systole update` on two real daemons. Reboots and failures are in test/src/lab/update.lab.test.ts.
import { afterAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openWithReboots, HEARTBEAT_PAIR, outputOf } from "../lab-kit/reboots.js";

describeInLab("an update", () => {
  let lab: Lab;
  afterAll(() => lab?.close());

  it("runs its command once, while the peer has the address, and takes the group back", async () => {
    lab = await openWithReboots(HEARTBEAT_PAIR);
    const command = ["sh", "-c", 'echo "$SYSTOLE_NODE" $(ip -brief -4 address show eth0) >> /var/log/runs'];
    expect(await outputOf(lab, "alpha", "update", "--local", "--reboot", "never", "--", ...command)).toMatch(
      /^0: .*alpha hands over.*alpha is updated, and runs .*the update is done/,
    );
    expect(lab.node("alpha").read("/var/log/runs")).toMatch(/^alpha \S+ UP 10\.10\.180\.11\/24\n$/);
    await lab.servedBy("alpha");
  });
});
