// Clusters that `init --cloud` and `join` make, against moto and the mock of Hetzner Cloud, with a router that follows the API.
import hetznerFunction from "@systole/cloud-hetzner/function";
import { describe, expect, it, onTestFinished } from "vitest";
import type { Attempt } from "../lab-kit/answer-log.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, TWO, WEB, YAML_FILE } from "../lab-kit/machine-files.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { soakUnless } from "../soak.js";
import { FLOATING_IP } from "./hetzner.js";
import { AWS_ADDRESSES, LabAws } from "./lab-aws.js";
import { API_URL, LabCloud, type Provider } from "./lab-cloud.js";
import { ALIAS_IP, hetznerIn } from "./lab-hetzner.js";

async function machinesIn<One extends Provider>(
  open: (cloud: LabCloud) => Promise<One>,
  nodes: readonly string[] = TWO,
) {
  const lab = await Lab.withFiles({ nodes });
  onTestFinished(() => lab.close());
  const cloud = new LabCloud(lab);
  const provider = await open(cloud);
  await cloud.serve(provider);
  const init = (address: string, ...more: string[]) => [
    ...provider.init,
    "--address",
    address,
    "--service",
    "nginx",
    ...more,
  ];
  const answeredBy = async (attempts: readonly Attempt[], node: string) => {
    const sinceMs = monotonicMs();
    await lab.until(
      `an answer of ${node}`,
      () => attempts.some((one) => one.sentMs > sinceMs && one.answeredBy === node),
      90_000,
    );
  };
  /** Requests that were under way when the router switched are open connections, which a cloud cuts. */
  const lostAmong = (attempts: readonly Attempt[]) =>
    attempts.filter(
      ({ answeredBy: by, sentMs, doneMs }) =>
        !by && !cloud.changes.some(({ atMs }) => sentMs < atMs && sentMs > atMs - 150 && doneMs > atMs - 150),
    );
  const form = async (address: string, ...more: string[]) => {
    await formCluster(lab, { init: init(address, ...more) });
    await lab.until("the router", () => cloud.holderOf(address) === "alpha");
    return lab.askAlways(address, 3000, 25);
  };
  return { lab, cloud, provider, init, form, answeredBy, lostAmong };
}

const problemsOf = async (lab: Lab, node: string) =>
  (await lab.run(node, "status")).stdout.replaceAll(/\s+/g, " ");

describeInLab("a cluster in a cloud", () => {
  for (const [what, open, address] of [
    ["a floating IP of Hetzner", hetznerIn, FLOATING_IP],
    ["an Elastic IP", LabAws.open, AWS_ADDRESSES.elastic],
    ["a private address of AWS", LabAws.open, AWS_ADDRESSES.private],
    ["a route of AWS", LabAws.open, AWS_ADDRESSES.routed],
  ] as const)
    it(
      `moves ${what} in one step through a flaky API, and replaces a lost machine`,
      soakUnless(address === FLOATING_IP || address === AWS_ADDRESSES.elastic),
      async () => {
        const { lab, cloud, form, answeredBy, lostAmong } = await machinesIn<Provider>(open);
        const attempts = await form(address);
        cloud.health = "flaky";
        await lab.systole("alpha", "move", "web", "bravo");
        await answeredBy(attempts, "bravo");
        await lab.until("alpha to let go", () => lab.holdersOf(address).join() === "bravo");
        expect(lostAmong(attempts)).toEqual([]);
        expect(cloud.changes.map(({ node }) => node)).toEqual(["alpha", "bravo"]);
        await lab.power.switchOff("bravo");
        await answeredBy(attempts, "alpha");
      },
    );

  it("moves an alias IP of Hetzner, and keeps the other aliases", { tags: "soak" }, async () => {
    const { lab, provider, form, answeredBy } = await machinesIn(hetznerIn);
    const { servers } = provider.mock.state;
    for (const [id, server] of servers) server.aliases = [`10.20.1.${id}`];
    const attempts = await form(ALIAS_IP);
    await lab.systole("alpha", "move", "web", "bravo");
    await answeredBy(attempts, "bravo");
    expect([42, 43].map((id) => servers.get(id)?.aliases)).toEqual([
      ["10.20.1.42"],
      ["10.20.1.43", ALIAS_IP],
    ]);
  });

  it.each(["down", "silent"] as const)(
    "stops nothing while the API is %s, and fails over when it is back",
    { tags: "soak" },
    async (health) => {
      const { lab, cloud, form, answeredBy, lostAmong } = await machinesIn(hetznerIn);
      const attempts = await form(FLOATING_IP);
      cloud.health = health;
      const move = await lab.run("alpha", "move", "web", "bravo");
      expect(move).toMatchObject({ code: 1, stderr: expect.stringMatching(/HTTP 503|no answer/) });
      expect((await lab.run("alpha", "move", "web")).code).toBe(1);
      expect((await lab.run("alpha", "node", "standby")).code).toBe(1);
      await lab.systole("alpha", "restart-daemon");
      await pause(10_000);
      expect(lostAmong(attempts)).toEqual([]);
      await lab.node("bravo").stop();
      await lab.node("alpha").stop();
      await lab.start(["alpha", "bravo"]);
      await answeredBy(attempts, "alpha");
      await lab.power.switchOff("alpha");
      await lab.until("bravo to doubt", async () =>
        (await problemsOf(lab, "bravo")).includes(`where it delivers ${FLOATING_IP}`),
      );
      cloud.health = "good";
      await answeredBy(attempts, "bravo");
    },
  );

  it("warns of a stop while the API is down", { tags: "soak" }, async () => {
    const { lab, cloud, form } = await machinesIn(hetznerIn);
    await form(FLOATING_IP);
    cloud.health = "down";
    expect((await lab.run("alpha", "stop")).stderr).toMatch(/no other node can serve web.*HTTP 503/s);
  });

  it("leaves a node that has taken over and cannot reach the API", { tags: "soak" }, async () => {
    const { lab, cloud, form, answeredBy } = await machinesIn(hetznerIn, ["alpha", "bravo", "charlie"]);
    const attempts = await form(FLOATING_IP);
    await lab.systole("alpha", "node", "standby", "charlie");
    cloud.cutOff = "bravo";
    await lab.power.switchOff("alpha");
    await lab.until("bravo to doubt", async () =>
      (await problemsOf(lab, "bravo")).includes(`where it delivers ${FLOATING_IP}`),
    );
    await lab.systole("charlie", "node", "online", "charlie");
    await answeredBy(attempts, "charlie");
    expect(await problemsOf(lab, "charlie")).toContain("bravo cannot serve web");
  });

  it("does not copy a token that the cloud refuses", { tags: "soak" }, async () => {
    const { lab, form } = await machinesIn(hetznerIn);
    await form(FLOATING_IP);
    await lab.node("alpha").host.must(["sh", "-c", "echo typo > /etc/ha.d/hetzner.token"]);
    expect(await lab.run("alpha", "apply")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("401"),
    });
    expect(await lab.node("bravo").host.must(["cat", "/etc/ha.d/hetzner.token"])).not.toContain("typo");
  });

  it("is not made if the cloud accepts the assignment and then fails", { tags: "soak" }, async () => {
    const { lab, provider, init } = await machinesIn(hetznerIn);
    provider.mock.state.failures = 1000;
    await expect(formCluster(lab, { init: init(FLOATING_IP) })).rejects.toThrow(
      /does not deliver.*action_failed/s,
    );
  });

  it("loses nothing when the API fails in the middle of a move", { tags: "soak" }, async () => {
    const { lab, cloud, provider, form, answeredBy, lostAmong } = await machinesIn(hetznerIn);
    const attempts = await form(FLOATING_IP);
    provider.mock.state.failures = 1000;
    expect(await lab.run("alpha", "move", "web", "bravo")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("action_failed"),
    });
    await lab.servedBy("alpha");
    Object.assign(provider.mock.state, { failures: 0, slowMs: 70_000 });
    await lab.until(
      "bravo to be fit",
      async () => (await lab.run("alpha", "move", "web", "bravo")).code === 0,
    );
    expect(cloud.holderOf(FLOATING_IP)).toBe("alpha");
    await answeredBy(attempts, "bravo");
    expect(lostAmong(attempts)).toEqual([]);
  });

  it(
    "takes back an address that was assigned elsewhere, and asks little at rest",
    { tags: "soak" },
    async () => {
      const { cloud, provider, form, answeredBy } = await machinesIn(hetznerIn);
      const attempts = await form(FLOATING_IP);
      await pause(15_000);
      const before = cloud.calls.api;
      await pause(30_000);
      expect(cloud.calls.api - before).toBeLessThanOrEqual(1);
      provider.mock.state.floatingIps.set(4711, 44);
      provider.mock.state.changed();
      await pause(500);
      await answeredBy(attempts, "alpha");
    },
  );

  it.each([
    ["Hetzner", hetznerIn, FLOATING_IP],
    ["AWS", LabAws.open, AWS_ADDRESSES.routed],
  ] as const)("fences through the API of %s", { tags: "soak" }, async (_what, open, address) => {
    const { lab, form, answeredBy } = await machinesIn<Provider>(open, THREE);
    const attempts = await form(address, "--fence");
    await lab.until(
      "the device to know alpha",
      async () => (await lab.run("charlie", "fence", "test", "alpha")).code === 0,
    );
    await lab.inject({ kind: "hang", node: "alpha" });
    await lab.until("another node to answer", () =>
      attempts.some(({ answeredBy: by = "alpha" }) => by !== "alpha"),
    );
    expect(lab.power.isOff("alpha")).toBe(true);
    await answeredBy(attempts, lab.holdersOf(address)[0] ?? "");
  });

  it("moves an address through a function, while the nodes have no token", { tags: "soak" }, async () => {
    const key = "k".repeat(32);
    const { lab, answeredBy, lostAmong } = await machinesIn(async (cloud) => {
      const provider = await hetznerIn(cloud);
      const config = { api: provider.mock.url, nodes: { alpha: 42, bravo: 43 }, addresses: [FLOATING_IP] };
      const env = {
        SYSTOLE_KEY: key,
        SYSTOLE_CONFIG: JSON.stringify(config),
        HCLOUD_TOKEN: provider.mock.token,
      };
      return { ...provider, api: (request: Request) => hetznerFunction.fetch(request, env) };
    });
    lab.node("alpha").write([{ path: "/etc/ha.d/function.key", text: key, mode: 0o600 }]);
    const settings = `plugins: [{ use: agent-function, with: { clouds: { mine: { url: "${API_URL}", cluster: web, key: { file: /etc/ha.d/function.key } } } } }]
addresses: { cloud: mine }`;
    await formCluster(lab, { init: ["--address", `${FLOATING_IP}/32`, "--service", "nginx"], settings });
    const attempts = lab.askAlways(FLOATING_IP, 3000, 25);
    await lab.systole("alpha", "move", "web", "bravo");
    await answeredBy(attempts, "bravo");
    expect(lostAmong(attempts)).toEqual([]);
  });

  describe("init", () => {
    it("names what is wrong at AWS, and changes nothing", { tags: "soak" }, async () => {
      const { lab, provider, init } = await machinesIn(LabAws.open);
      const refusal = async (address: string) =>
        (await lab.run("alpha", "init", ...init(address))).stderr.replaceAll(/\s+/g, " ");
      expect(await refusal(AWS_ADDRESSES.otherZone)).toContain("outside the range of the VPC");
      expect(await refusal("198.51.100.1")).toContain("not an Elastic IP");
      expect(await refusal(lab.node("bravo").address)).toContain("is the own address of");
      await provider.ec2.associateAddress({
        PublicIp: AWS_ADDRESSES.elastic,
        InstanceId: provider.machines[1]?.instance,
      });
      expect(await refusal(AWS_ADDRESSES.elastic)).toMatch(/is assigned to the machine i-.* --force/);
      provider.forbidden.add("CreateRoute");
      expect(await refusal(AWS_ADDRESSES.routed)).toContain("lacks the right ec2:CreateRoute");
      expect([provider.changes, lab.node("alpha").has(YAML_FILE)]).toEqual([[], false]);
    });

    it("names a token that may only read, and a standby finds it later", { tags: "soak" }, async () => {
      const { lab, provider, init, form } = await machinesIn(hetznerIn);
      provider.mock.state.isReadOnly = true;
      expect((await lab.run("alpha", "init", ...init(FLOATING_IP))).stderr).toContain("Read & Write");
      provider.mock.state.isReadOnly = false;
      await form(FLOATING_IP);
      provider.mock.state.isReadOnly = true;
      await lab.systole("bravo", "restart-daemon");
      await lab.until("the problem", async () => (await problemsOf(lab, "alpha")).includes("Read & Write"));
    });

    it("asks no metadata service without --cloud", { tags: "soak" }, async () => {
      const { lab, cloud } = await machinesIn(hetznerIn);
      await lab.gateway.must([
        "nft",
        "table ip seen { chain packets_in { type filter hook prerouting priority 0; ip daddr 169.254.0.0/16 counter drop; }; }",
      ]);
      await formCluster(lab, { init: ["--address", WEB] });
      await lab.run("alpha", "doctor");
      expect(await lab.gateway.must(["nft", "list", "table", "ip", "seen"])).toContain("packets 0 ");
      expect(cloud.calls).toEqual({ api: 0, metadata: 0 });
    });
  });
});
