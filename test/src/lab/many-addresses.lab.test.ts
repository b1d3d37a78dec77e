// Real daemons with a thousand addresses. The work for them must cost no sign of life, no lease and no connection.
import { expect, it, onTestFinished } from "vitest";
import { sendSignal } from "../lab-kit/host.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { ManyAddresses, type ManyAddressesOptions } from "../lab-kit/many-addresses.js";
import { pause, waitFor } from "../lab-kit/wait.js";

const TROUBLE =
  /address\.(?:lapsed|forfeited|put-back|given-up|keep-failed|not-handed-over|rules-(?:lost|unprotected)|contested)|guard\.(?:removed|stands-still)|events-lost|node\.changed .* to=dead/gu;
const SLOW = { timeout: 300_000 };

async function started(options: Omit<ManyAddressesOptions, "implementation">): Promise<ManyAddresses> {
  const lab = await ManyAddresses.open({ implementation: "systole", ...options });
  onTestFinished(async () => {
    lab.node("alpha").thaw();
    await lab.hosts.close();
  });
  await lab.start();
  return lab;
}

const MIXED = { ipv4: 800, ipv6: 200, asGroups: false };

describeInLab("a thousand addresses", () => {
  it.each([
    { as: "one group of both families", ...MIXED },
    { as: "one group of IPv6", ipv4: 0, ipv6: 1000, asGroups: false },
    // Three daemons that place a thousand groups by rules need more than a busy test machine has.
    { as: "a thousand groups", ...MIXED, asGroups: true, isPair: true },
  ])(
    "move as $as without a lost request or a cut connection, through a reload of the firewall",
    { ...SLOW, tags: "soak" },
    async (options) => {
      const lab = await started(options);
      const rules = (name: "alpha" | "bravo"): Promise<string> =>
        lab.node(name).host.must(["nft", "list", "tables"]);
      const traffic = await lab.trafficDuring(async () => {
        await lab.move();
        await lab.untilAnswers("bravo");
        for (const name of ["alpha", "bravo"] as const)
          await lab.node(name).host.must(["nft", "flush", "ruleset"]);
        // The log does not always tell: the end of a drain also writes the tables again.
        for (const name of ["alpha", "bravo"] as const)
          await expect.poll(() => rules(name), { timeout: 20_000 }).toSatisfy(hasBothCopies);
        await pause(1000);
      });
      expect(traffic).toMatchObject({ lost: 0, connections: 100, cut: 0 });
      await lab.untilHolds("alpha", 0);
      await expect.poll(() => rules("alpha"), { timeout: 30_000 }).toBe("");
      expect(await lab.held("bravo")).toBe(1000);
      expect(lab.hosts.logs(Infinity).match(TROUBLE)).toBeNull();
      expect(lab.hosts.logs(Infinity).match(/ address\.\S+/gu)?.length).toBeLessThan(200);
    },
  );

  it(
    "keep their connections when the new owner's daemon is replaced during the drain",
    { ...SLOW, tags: "soak" },
    async () => {
      // A new daemon must have started within it.
      const lab = await started({ ...MIXED, deadMs: 10_000 });
      const traffic = await lab.trafficDuring(async () => {
        await lab.move();
        await lab.hosts.systole("bravo", "restart-daemon");
        const tables = (): Promise<string> => lab.node("bravo").host.must(["nft", "list", "tables"]);
        await expect.poll(tables, { timeout: 20_000 }).toContain("_owned");
        await pause(2000);
      });
      expect(traffic).toMatchObject({ lost: 0, cut: 0 });
      expect(lab.hosts.logs(Infinity).match(TROUBLE)).toBeNull();
    },
  );

  it("all answer on the other node after the cable was pulled", { ...SLOW, tags: "soak" }, async () => {
    const lab = await started(MIXED);
    await lab.hosts.inject({ kind: "pull-cable", node: "alpha" });
    await lab.untilAnswers("bravo");
    // Longer than a lease.
    await pause(8000);
    expect(await lab.held("bravo")).toBe(1000);
    expect(lab.node("bravo").logTail(Infinity).match(TROUBLE)).toEqual([
      "node.changed node=alpha from=active to=dead",
    ]);
  });

  it("are removed by the guard of a frozen daemon before the other node adds one", SLOW, async () => {
    const lab = await started(MIXED);
    lab.node("alpha").freeze();
    expect(await leftAtTakeover(lab)).toBe(0);
  });

  it("are removed by the kernel in time if the guard is killed too", { ...SLOW, tags: "soak" }, async () => {
    const lab = await started(MIXED);
    const alpha = lab.node("alpha");
    alpha.freeze();
    for (const { pid, program } of alpha.host.processes())
      if (program === "systole-guard") sendSignal(pid, "SIGKILL");
    expect(await leftAtTakeover(lab)).toBe(0);
  });

  it("are restored when another program removes them all", { ...SLOW, tags: "soak" }, async () => {
    const lab = await started(MIXED);
    const lines = lab.addresses.map(
      (one) => `address del ${one}/${one.includes(":") ? "64" : "16"} dev eth0\n`,
    );
    await lab.node("alpha").host.must(["ip", "-batch", "-"], lines.join(""));
    await lab.untilHolds("alpha", 1000);
    await lab.untilAnswers("alpha");
    expect(lab.hosts.logs(Infinity)).not.toMatch(/to=dead|given-up|forfeited/u);
  });
});

/** Whether `nft list tables` shows owned tables, and beside each the copy that a reload deletes. */
function hasBothCopies(listing: string): boolean {
  const tables = listing.split("\n");
  const owned = tables.filter((table) => table.endsWith("_owned"));
  return owned.length > 0 && owned.every((table) => tables.includes(table.replace("_owned", "")));
}

/** How many addresses `alpha` still has when `bravo` has its first. */
async function leftAtTakeover(lab: ManyAddresses): Promise<number> {
  await waitFor("bravo's first address", async () => (await lab.held("bravo")) > 0, { timeoutMs: 60_000 });
  const left = await lab.held("alpha");
  await lab.untilAnswers("bravo");
  return left;
}
