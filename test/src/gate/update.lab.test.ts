// One short `systole update` on two real daemons. Reboots and failures are in test/src/lab/update.lab.test.ts.
import { afterAll, expect, it } from "vitest";
import { describeInLab } from "../lab/in-lab.js";
import { HEARTBEAT_FILES, RebootingLab, TWO } from "../lab/rebooting-lab.js";

describeInLab("an update", () => {
  let cluster: RebootingLab;
  afterAll(() => cluster?.close());

  it("runs its command once, while the peer has the address, and takes the group back", async () => {
    cluster = await RebootingLab.open(TWO, HEARTBEAT_FILES);
    const command = ["sh", "-c", 'echo "$SYSTOLE_NODE" $(ip -brief -4 address show eth0) >> /var/log/runs'];
    expect(await cluster.run("alpha", "update", "--local", "--reboot", "never", "--", ...command)).toMatch(
      /^0: .*alpha hands over.*alpha is updated, and runs .*the update is done/,
    );
    expect(cluster.lab.node("alpha").read("/var/log/runs")).toMatch(/^alpha \S+ UP 10\.10\.180\.11\/24\n$/);
    await cluster.servedBy("alpha");
  });
});
