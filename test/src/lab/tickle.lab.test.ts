// Clients that only wait learn of a failover, and keep every connection that is alive. The tests of a cluster build on each other.
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { CLIENT } from "../lab-kit/cluster-files.js";
import type { LabFault } from "../lab-kit/faults.js";
import type { Host } from "../lab-kit/host.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { ECHO_PORT, LISTED_WITHIN_MS, startEchoServer, WaitingClients } from "../lab-kit/waiting-clients.js";

const WEB6 = "fd00:180::20";
/** So many that each round of tickles is needed behind a firewall. */
const COUNT = 300;
/** Longer than all rounds of tickles. */
const TICKLED_WITHIN_MS = 5000;
const STATEFUL =
  "add table inet f; add chain inet f in { type filter hook input priority 0; }; add rule inet f in meta l4proto tcp ct state invalid drop";
const NO_HEARTBEATS =
  "add table inet u; add chain inet u in { type filter hook input priority 0; }; add rule inet u in udp dport 694 drop";
const REDIRECT = `add table inet n; add chain inet n in { type nat hook prerouting priority -100; }; add rule inet n in tcp dport 99 redirect to :${ECHO_PORT}`;

let lab: Lab;
let clients: WaitingClients[] = [];

const nft = (host: Host, rules: string) => host.must(["nft", rules]);
const owner = (): string => lab.holdersOf(WEB).join();
const others = (name: string): string[] => lab.names.filter((one) => one !== name);
const tickles = (): number => lab.logs(10_000).split("address.tickled").length - 1;
const ended = (): number[] => clients.map(({ endedAtMs }) => endedAtMs.length);

async function connect(addresses: readonly string[], port?: number): Promise<void> {
  clients = await Promise.all(addresses.map((address) => WaitingClients.connect(lab, address, COUNT, port)));
  await pause(LISTED_WITHIN_MS);
}

/** How many connections are lost when tickles would have had their time, and how often any were sent. */
async function harm(): Promise<{ lost: number[]; tickles: number }> {
  await pause(TICKLED_WITHIN_MS);
  return { lost: await Promise.all(clients.map((one) => one.lost())), tickles: tickles() };
}

async function healthy(): Promise<void> {
  for (const name of lab.names)
    await lab.until(
      `${name} to be healthy`,
      async () => (await lab.run(name, "status", "--check")).code === 0,
    );
}

afterEach(() => clients.splice(0).forEach((one) => one.close()));

async function openThreeNodes(): Promise<void> {
  lab = await Lab.withFiles();
  await lab.prepare(async () => {
    for (const [index, host] of [lab.client, ...lab.nodes.map((node) => node.host)].entries())
      await host.must(["ip", "address", "add", `fd00:180::10${index}/64`, "dev", "eth0", "nodad"]);
    await formCluster(lab, {
      apply: `groups: { web: { resources: [${WEB}/24/eth0, "${WEB6}/64/eth0"] } }`,
    });
    for (const { host } of lab.nodes) await startEchoServer(lab, host);
    await healthy();
  });
}

describeInLab("clients that wait, with three nodes, IPv4 and IPv6", () => {
  beforeAll(openThreeNodes, 240_000);
  afterAll(() => lab.close());

  it("keep their connections through restart-daemon, a switchover, and a move back", async () => {
    const first = owner();
    await connect([WEB, WEB6]);
    await lab.systole(first, "restart-daemon");
    expect(await harm()).toEqual({ lost: [0, 0], tickles: 0 });
    await lab.systole(first, "move", "web", others(first)[0] ?? "");
    expect(await harm()).toEqual({ lost: [0, 0], tickles: 0 });
    await lab.systole(first, "move", "web", first);
    expect(await harm()).toEqual({ lost: [0, 0], tickles: 0 });
    await lab.systole(first, "clear", "web");
  });

  it("keep their connections while the whole network stands still", async () => {
    await lab.until("one owner", () => lab.holdersOf(WEB).length === 1);
    const first = owner();
    await connect([WEB, WEB6]);
    await Promise.all(lab.names.map((node) => lab.inject({ kind: "isolate", node })));
    await lab.until("the loss of the quorum", () => lab.node(first).logTail(50).includes("serves=false"));
    await lab.inject({ kind: "mend" });
    await lab.servedBy(first);
    expect(await Promise.all(clients.map((one) => one.lost()))).toEqual([0, 0]);
  });

  it("keep their connections to a machine that has paused, and whose addresses were taken over early", async () => {
    const fault: LabFault = { kind: "freeze", node: owner() };
    await connect([WEB, WEB6]);
    await lab.until("the forecast", async () => (await lab.status(fault.node))?.forecast?.[0]?.isEarly);
    await lab.inject(fault);
    await lab.until("the early takeover", () => lab.holdersOf(WEB).length === 2);
    await lab.end(fault);
    expect(await harm()).toEqual({ lost: [0, 0], tickles: 0 });
    expect(lab.logs(10_000)).toContain("node.unanswering");
  });

  it("learn of a cut, through stateful firewalls, from a daemon that was restarted", async () => {
    await lab.until("one owner", () => lab.holdersOf(WEB).length === 1);
    const fault: LabFault = { kind: "isolate", node: owner() };
    for (const host of [lab.client, ...lab.nodes.map((node) => node.host)]) await nft(host, STATEFUL);
    await connect([WEB, WEB6]);
    for (const name of others(fault.node)) await lab.systole(name, "restart-daemon");
    await pause(2 * LISTED_WITHIN_MS);
    await lab.inject(fault);
    await expect.poll(ended).toEqual([COUNT, COUNT]);
    await nft(lab.client, "delete table inet f");
    await lab.end(fault);
    await healthy();
  });

  it("learn of a killed daemon whose service has died without a word", async () => {
    await lab.until("one owner", () => lab.holdersOf(WEB).length === 1);
    const node = lab.node(owner());
    await connect([WEB, WEB6]);
    await nft(
      node.host,
      "add table inet m; add chain inet m out { type filter hook output priority 0; }; add rule inet m out meta l4proto tcp drop",
    );
    await node.killAll();
    await expect.poll(ended).toEqual([COUNT, COUNT]);
    await nft(node.host, "delete table inet m");
    await startEchoServer(lab, node.host);
    await lab.start([node.name]);
    await healthy();
  });

  it("learn of a loss of power, also if the kernel had passed their connections on", async () => {
    await lab.until("one owner", () => lab.holdersOf(WEB).length === 1);
    const node = lab.node(owner());
    await nft(node.host, REDIRECT);
    await connect([WEB, WEB6], 99);
    await lab.inject({ kind: "power-off", node: node.name });
    await expect.poll(ended).toEqual([COUNT, COUNT]);
  });

  it("are in no log", () => {
    expect(tickles()).toBeGreaterThan(0);
    expect(lab.logs(10_000)).not.toMatch(new RegExp(`${CLIENT}|fd00:180::100`));
  });
});

describeInLab("clients that wait on ports that they have used before", { tags: "soak" }, () => {
  beforeAll(async () => {
    await openThreeNodes();
    for (const { host } of lab.nodes) await nft(host, `${STATEFUL}; ${REDIRECT}`);
  }, 240_000);
  afterAll(() => lab.close());

  /** Connects to each address, directly and through a translation, and loses the owner. */
  async function failOver(firstPort: number, kind: "isolate" | "hang"): Promise<void> {
    const node = owner();
    const targets = [WEB, WEB6].flatMap((address) => [ECHO_PORT, 99].map((port) => ({ address, port })));
    clients = await Promise.all(
      targets.map(({ address, port }, index) =>
        WaitingClients.connect(lab, address, COUNT, port, firstPort + index * COUNT),
      ),
    );
    await pause(LISTED_WITHIN_MS);
    await lab.inject({ kind, node });
    await expect.poll(ended).toEqual(targets.map(() => COUNT));
    // A tickle that comes late would end the next connections on these ports.
    await pause(TICKLED_WITHIN_MS);
    clients.splice(0).forEach((one) => one.close());
    if (kind === "hang") {
      await lab.node(node).killHard();
      await lab.start([node]);
    } else await lab.end({ kind, node });
    await healthy();
  }

  it.each([
    ["has stopped the address when it was cut off", "isolate", 10_000],
    ["has kept its sockets, because the guard has removed the address", "hang", 20_000],
  ] as const)("learn of a failover to a node that %s", async (_, kind, firstPort) => {
    const first = owner();
    await failOver(firstPort, kind);
    expect(owner()).not.toBe(first);
    await failOver(firstPort, "isolate");
    expect(owner()).toBe(first);
  });
});

describeInLab("clients that wait, with two nodes", () => {
  afterEach(() => lab.close());

  async function open(settings: string): Promise<void> {
    lab = await Lab.open({ nodes: TWO, settings });
    for (const { host } of lab.nodes) await startEchoServer(lab, host);
    await healthy();
    await connect([WEB]);
  }

  it("stay with their only owner while a firewall blocks heartbeats, and learn of its loss", async () => {
    await open("addresses: { tickle: on }");
    const holders = lab.watch(WEB, 20);
    for (const { host } of lab.nodes) await nft(host, NO_HEARTBEATS);
    await lab.until("the refusal", () => lab.node("bravo").logTail(50).includes("node.answering"));
    await pause(2000);
    expect([holders.timeWith((count) => count !== 1, 0, monotonicMs()), owner(), ...ended()]).toEqual([
      0,
      "alpha",
      0,
    ]);
    await lab.inject({ kind: "power-off", node: "alpha" });
    await expect.poll(ended).toEqual([COUNT]);
  });

  it("keep their connections to a second owner, with `probe: off`", { tags: "soak" }, async () => {
    await open("addresses: { probe: off }");
    for (const { host } of lab.nodes) await nft(host, NO_HEARTBEATS);
    await lab.until("two owners", () => lab.holdersOf(WEB).length === 2);
    await pause(TICKLED_WITHIN_MS);
    expect([tickles(), ...ended()]).toEqual([0, 0]);
  });

  it("are left alone with `tickle: off`", { tags: "soak" }, async () => {
    await open("addresses: { tickle: off }");
    await lab.inject({ kind: "power-off", node: "alpha" });
    await lab.until("the takeover", () => owner() === "bravo");
    await pause(TICKLED_WITHIN_MS);
    expect(ended()).toEqual([0]);
    expect(await clients[0]?.lost()).toBe(COUNT);
  });
});
