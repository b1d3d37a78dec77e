// What Systole has set up stays set up while other programs change interfaces and addresses.
import { afterAll, beforeAll, expect, it } from "vitest";
import { CLUSTER_ADDRESS, GATEWAY, MASTER, NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, openStarted, PATIENCE_MS, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { LabNetwork } from "../lab-kit/network.js";
import { openPair } from "../lab-kit/pair.js";

const PATIENTLY = { timeout: PATIENCE_MS, interval: 100 };
const OWN = [`address add ${MASTER}/24 dev eth0`, "link set eth0 up", `route replace default via ${GATEWAY}`];

describeInLab("a change of the serving node's interface", () => {
  let lab: Lab;
  const ip = (...lines: readonly string[]): Promise<string> =>
    lab.node("master").host.must(["ip", "-oneline", "-batch", "-"], `${lines.join("\n")}\n`);

  beforeAll(async () => {
    // A deadtime in which the peer takes over nothing.
    const variant = { deadtimeSeconds: 10, initdeadSeconds: 20, ping: false };
    lab = await openStarted({ variant });
  });
  afterAll(() => lab.close());

  it.each([
    ["another hardware address", ["link set eth0 address 02:00:00:00:77:01"]],
    ["a flush of its addresses", ["address flush dev eth0", ...OWN]],
    ["a new lease of DHCP", [`address del ${MASTER}/24 dev eth0`, ...OWN]],
    [
      "a macvlan that takes its name",
      [
        "link set eth0 down",
        "address flush dev eth0",
        "link set eth0 name card up",
        "link add link card name eth0 index 50 type macvlan",
        ...OWN,
      ],
    ],
    [
      "a new one with the same index",
      ["link del eth0", "link add link card name eth0 index 50 type macvlan", ...OWN],
    ],
    [
      "a bridge in its place",
      ["link del eth0", "link add name eth0 type bridge", "link set card master eth0", ...OWN],
    ],
  ])("is followed: %s", async (_, lines) => {
    await ip(...lines);
    await settledOn(lab, "master");
    await joined(lab, "master");
    const mac = /ether (\S+)/.exec(await ip("link show eth0"))?.[1];
    const neighbour = (): Promise<string> => lab.client.must(["ip", "neighbour", "show", CLUSTER_ADDRESS]);
    await expect.poll(neighbour, PATIENTLY).toContain(mac);
    await expect.poll(() => ip(`route get ${GATEWAY}`), PATIENTLY).toContain(`src ${MASTER}`);
  });

  it("is followed: the node's address moves onto a bridge with another name", async () => {
    await ip(
      "link set card nomaster",
      "link add name br0 up type bridge",
      "link set card master br0",
      `address del ${MASTER}/24 dev eth0`,
      ...OWN.map((line) => line.replace("eth0", "br0")),
    );
    await expect.poll(() => ip("address show dev br0"), PATIENTLY).toContain(CLUSTER_ADDRESS);
    await settledOn(lab, "master");
    expect(await ip("route show")).not.toContain("eth0");
    expect(lab.node("master").logTail()).not.toContain("resource.failed");
  });

  it("leaves the node able to hear a host that claims the address", async () => {
    await lab.gateway.must(["ip", "address", "add", `${CLUSTER_ADDRESS}/32`, "dev", "lo"]);
    await lab.gateway.must(["arping", "-U", "-c", "1", "-I", "eth0", CLUSTER_ADDRESS]);
    await expect.poll(() => lab.node("master").logTail(), PATIENTLY).toContain("address.contested");
  });
});

describeInLab("the same link-local address on two interfaces", () => {
  let lab: Lab;
  const [LAN, GUESTS] = ["fe80::1/64/eth0", "fe80::1/64/eth1"];

  /** The nodes that answer for the address on an interface, to a host that has forgotten its neighbours. */
  async function answering(name: string): Promise<readonly NodeName[]> {
    const { client } = lab;
    await client.must(["ip", "neighbour", "flush", "dev", name]);
    await client.run(["ping", "-c", "1", "-W", "1", `fe80::1%${name}`]);
    const known = await client.must(["ip", "neighbour", "show", "fe80::1", "dev", name]);
    const links = await Promise.all(
      NODE_NAMES.map((node) => lab.node(node).host.must(["ip", "link", "show", name])),
    );
    return NODE_NAMES.filter((_, index) =>
      known.includes(/ether (\S+)/.exec(links[index] ?? "")?.[1] ?? "?"),
    );
  }
  const owners = async (): Promise<string> => [await answering("eth0"), await answering("eth1")].join(" ");
  const logs = (): string => NODE_NAMES.map((name) => lab.node(name).logTail(500)).join("\n");

  beforeAll(async () => {
    lab = await openPair({
      variant: { resources: LAN, deadtimeSeconds: 5, initdeadSeconds: 10, moreGroups: [`master ${GUESTS}`] },
    });
    const hosts = [...lab.nodes.map(({ host }) => host), lab.client];
    const attachments = hosts.map((host, index) => ({ host, address: `10.10.181.${index + 1}` }));
    await LabNetwork.build(lab.gateway, attachments, { device: "eth1" });
    await lab.start();
    await joined(lab, "master");
  });
  afterAll(() => lab.close());

  it("is two addresses, which are restored, handed over and guarded each by itself", async () => {
    await expect.poll(owners, PATIENTLY).toBe("master master");
    await lab.node("master").host.must(["ip", "address", "del", "fe80::1/64", "dev", "eth0"]);
    await expect.poll(logs, PATIENTLY).toContain("address.put-back address=fe80::1 interface=eth0");
    await lab.systole("master", "move", GUESTS, "cluster1");
    await expect.poll(owners, PATIENTLY).toBe("master cluster1");
    await lab.systole("cluster1", "restart-daemon");
    await joined(lab, "cluster1");
    await lab.systole("master", "move", LAN, "cluster1");
    await expect.poll(owners, PATIENTLY).toBe("cluster1 cluster1");
    expect(logs()).not.toMatch(/not-handed-over|resource\.failed/);
    await lab.node("cluster1").killHard();
    await expect.poll(owners, PATIENTLY).toBe("master master");
    await expect
      .poll(() => lab.node("cluster1").host.must(["ip", "address"]), PATIENTLY)
      .not.toContain("fe80::1/");
  });
});
