// One short `systole update` on two real daemons. Reboots and failures are in update.lab.test.ts.
import { afterAll, expect, it } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openWithReboots, HEARTBEAT_PAIR } from "../lab-kit/reboots.js";

describeInLab("an update", () => {
  let lab: Lab;
  const update = (name: string, ...args: readonly string[]) => resultOf(lab.node(name), ["update", ...args]);
  afterAll(() => lab.close());

  it("runs its command once, while the peer has the address, and takes the group back", async () => {
    lab = await openWithReboots(HEARTBEAT_PAIR);
    const command = ["sh", "-c", 'echo "$SYSTOLE_NODE" $(ip -brief -4 address show eth0) >> /var/log/runs'];
    expect(await update("alpha", "--local", "--reboot", "never", "--", ...command)).toMatchObject({
      code: 0,
      state: "done",
      updated: ["alpha"],
    });
    expect(lab.node("alpha").read("/var/log/runs")).toMatch(/^alpha \S+ UP 10\.10\.180\.11\/24\n$/);
    await lab.servedBy("alpha");
  });
});
