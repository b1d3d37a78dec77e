import { execFileSync } from "node:child_process";
import { expect, it, onTestFinished } from "vitest";
import { CLUSTER_ADDRESS } from "./cluster-files.js";
import { describeInLab } from "./in-lab.js";
import { Lab } from "./lab.js";
import { hostEnvironment } from "./requirements.js";

describeInLab("the record of an address's holders", () => {
  it("counts a second holder only if it is not silent, however late the news of the silence is", async () => {
    const lab = await Lab.withFiles({ nodes: ["alpha", "bravo"] });
    onTestFinished(() => lab.close());
    const holders = lab.watch(CLUSTER_ADDRESS, 5);
    // Blocks, so that no line of `nft monitor` is read before the next sample.
    const shell = (node: string, script: string) => {
      const [program = "", ...args] = lab.node(node).host.enter(["sh", "-ec", script]);
      execFileSync(program, args, { env: hostEnvironment() });
    };
    const add = `ip address add ${CLUSTER_ADDRESS}/24 dev eth0`;
    const table = `table arp systole_1 { set silent { type ipv4_addr; elements = { ${CLUSTER_ADDRESS} }; }; }`;

    shell("alpha", add);
    expect(holders.now()).toEqual(["alpha"]);
    shell("bravo", `nft '${table}'; ${add}`);
    expect(holders.now()).toEqual(["alpha"]);
    shell("bravo", "nft delete table arp systole_1");
    expect(holders.now()).toEqual(["alpha", "bravo"]);
  });
});
