// Planned moves between two hosts with the network of Linux, in front of a client with a download, a kept connection and new connections. Needs root,
// and the built programs.
import { execFileSync } from "node:child_process";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import type { Answers, Counts } from "./testing/move-programs.js";
import { canMakeSegment, type HostName, type HostProgram, Segment } from "./testing/segment.js";

const GUARD_MS = 700;
/** Longer than a busy machine delays a node that owns the address. */
const PATIENT_GUARD_MS = 5000;
/** For tests without connections. */
const SHORT_DRAIN_MS = 1000;
/** Longer than two moves take on a busy machine. */
const LONG_DRAIN_MS = 60_000;
/** SYSTOLE_MOVES changes the number. */
const MOVES = Number(process.env["SYSTOLE_MOVES"] ?? 3);
const stopped = { ok: true, state: "stopped" };
const running = { ok: true, state: "running" };
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe.skipIf(!canMakeSegment).each([
  { family: "IPv4", address: "10.77.0.10", resource: "10.77.0.10/24/eth0" },
  { family: "IPv6", address: "fd77::10", resource: "fd77::10/64/eth0" },
])("a switchover of an $family address", ({ address, resource }) => {
  const segment = new Segment();
  let nodes: Record<"a" | "b", HostProgram>;

  beforeAll(async () => {
    await segment.build();
    await segment.start("a", "serve", "a");
    await segment.start("b", "serve", "b");
    nodes = {
      a: await segment.start("a", "node", String(PATIENT_GUARD_MS)),
      b: await segment.start("b", "node", String(PATIENT_GUARD_MS)),
    };
  });
  afterAll(() => segment.remove());

  it(
    "loses no request and cuts no connection",
    async () => {
      expect(await nodes.a.ask(`start ${resource}`)).toEqual(running);
      for (let move = 0; move < MOVES; move += 1) {
        const [from, to] = move % 2 === 0 ? (["a", "b"] as const) : (["b", "a"] as const);
        const client = await segment.start("c", "ask", address);
        expect(await nodes[to].ask(`warm ${resource}`)).toEqual({ ...stopped, idle: true });
        expect(await nodes[from].ask(`warm ${resource}`)).toEqual({ ...stopped, idle: true });
        expect(await nodes[to].ask(`start ${resource}`)).toEqual(running);
        const drained = nodes[from].ask(`drain ${resource}`);
        const answers = (await client.ask("end")) as Answers;
        expect(answers).toMatchObject({ missing: 0, kept: { lost: 0 }, fresh: { lost: 0 } });
        // The kept connection stays with its node, new ones go to the new owner, and never do both answer for the address.
        expect(Object.keys(answers.kept.by)).toEqual([from]);
        expect(Object.keys(answers.fresh.by)).toEqual([from, to]);
        expect(answers.owners).toEqual([segment.mac(from), segment.mac(to)]);
        expect(await drained).toEqual({ ...stopped, idle: true });
        expect(await nodes[from].ask(`stop ${resource}`)).toEqual(stopped);
        expect(segment.rules(from)).toBe("");
        expect(nodes[from].complaints).not.toMatch(/not-handed-over|rules-|drain-expired/u);
        expect(segment.ip(from, "address show eth0")).not.toContain(`${address}/`);
      }
    },
    MOVES * 20_000,
  );
});

const ADDRESS = "10.77.0.10";
const RESOURCE = `${ADDRESS}/24/eth0`;
/** The steps of a switchover from `a` to `b`. */
const STEPS = [
  ["b", "warm"],
  ["a", "warm"],
  ["b", "start"],
] as const;

describe.skipIf(!canMakeSegment)("a move back while the former owner still has connections", () => {
  const segment = new Segment();
  beforeAll(() => segment.build());
  afterAll(() => segment.remove());

  it("cuts none, also if the first questions for the owner are lost", async () => {
    await segment.start("a", "serve", "a");
    await segment.start("b", "serve", "b");
    const a = await segment.start("a", "node", String(PATIENT_GUARD_MS), String(LONG_DRAIN_MS));
    const b = await segment.start("b", "node", String(PATIENT_GUARD_MS), String(LONG_DRAIN_MS));
    expect(await a.ask(`start ${RESOURCE}`)).toEqual(running);
    const first = await segment.start("c", "ask", ADDRESS);
    for (const [node, action] of [
      [b, "warm"],
      [a, "warm"],
      [b, "start"],
    ] as const)
      await node.ask(`${action} ${RESOURCE}`);
    const second = await segment.start("c", "ask", ADDRESS);
    segment.loseQuestions("b", "a");
    for (const [node, action] of [
      [a, "warm"],
      [b, "warm"],
      [a, "start"],
    ] as const)
      await node.ask(`${action} ${RESOURCE}`);
    const answers = (await Promise.all([first.ask("end"), second.ask("end")])) as Answers[];
    expect(answers.map(({ kept }) => Object.keys(kept.by))).toEqual([["a"], ["b"]]);
    for (const one of answers)
      expect(one).toMatchObject({ missing: 0, kept: { lost: 0 }, fresh: { lost: 0 } });
  });
});

describe.skipIf(!canMakeSegment)("a former owner that is frozen for longer than its guard waits", () => {
  const segment = new Segment();
  beforeAll(() => segment.build());
  afterAll(() => segment.remove());

  it("keeps the connections that it still serves", async () => {
    await segment.start("a", "serve", "a");
    await segment.start("b", "serve", "b");
    const a = await segment.start("a", "node", String(GUARD_MS));
    const b = await segment.start("b", "node", String(PATIENT_GUARD_MS));
    expect(await a.ask(`start ${RESOURCE}`)).toEqual(running);
    const client = await segment.start("c", "ask", ADDRESS);
    await b.ask(`warm ${RESOURCE}`);
    await a.ask(`warm ${RESOURCE}`);
    a.child.kill("SIGSTOP");
    await b.ask(`start ${RESOURCE}`);
    await pause(1.5 * GUARD_MS);
    a.child.kill("SIGCONT");
    expect(await client.ask("end")).toMatchObject({ missing: 0, kept: { lost: 0 }, fresh: { lost: 0 } });
    expect(await a.ask(`stop ${RESOURCE}`)).toEqual(stopped);
  });
});

describe.skipIf(!canMakeSegment)("a switchover in which a node crashes", () => {
  const segment = new Segment();
  beforeAll(() => segment.build());
  afterAll(() => segment.remove());

  it.each(STEPS.flatMap((_, index) => (["a", "b"] as const).map((dead) => ({ after: index + 1, dead }))))(
    "leaves one owner and no rules if $dead is killed after step $after",
    async ({ after, dead }) => {
      const nodes = {
        a: await segment.start("a", "node", String(GUARD_MS), String(SHORT_DRAIN_MS)),
        b: await segment.start("b", "node", String(GUARD_MS), String(SHORT_DRAIN_MS)),
      };
      const survivor = dead === "a" ? "b" : "a";
      expect(await nodes.a.ask(`start ${RESOURCE}`)).toEqual(running);
      for (const [name, action] of STEPS.slice(0, after)) await nodes[name].ask(`${action} ${RESOURCE}`);
      nodes[dead].child.kill("SIGKILL");
      const isClean = (name: "a" | "b"): boolean =>
        segment.rules(name) === "" && !segment.ip(name, "address show eth0").includes(`${ADDRESS}/`);
      await expect.poll(() => isClean(dead)).toBe(true);
      expect(await nodes[survivor].ask(`start ${RESOURCE}`)).toEqual(running);
      expect(await segment.owner(ADDRESS)).toBe(segment.mac(survivor));
      expect(await nodes[survivor].ask(`stop ${RESOURCE}`)).toEqual(stopped);
      expect(isClean(survivor)).toBe(true);
      nodes[survivor].child.stdin?.end();
    },
  );
});

describe.skipIf(!canMakeSegment)("the drain", () => {
  const segment = new Segment();
  const nothingLost = { missing: 0, kept: { lost: 0 }, fresh: { lost: 0 } };
  beforeEach(() => segment.build());
  afterEach(() => segment.remove());

  const daemon = (host: HostName, drainMs = LONG_DRAIN_MS): Promise<HostProgram> =>
    segment.start(host, "node", String(PATIENT_GUARD_MS), String(drainMs));
  async function node(host: HostName, drainMs?: number): Promise<HostProgram> {
    const [, program] = await Promise.all([segment.start(host, "serve", host), daemon(host, drainMs)]);
    return program;
  }
  async function move(from: HostProgram, to: HostProgram, resource = RESOURCE): Promise<void> {
    expect(await to.ask(`warm ${resource}`)).toMatchObject({ idle: true });
    expect(await from.ask(`warm ${resource}`)).toMatchObject({ idle: true });
    expect(await to.ask(`start ${resource}`)).toEqual(running);
  }

  it("ends busy kept connections between two requests, and not before its last seconds", async () => {
    const [a, b] = await Promise.all([node("a", 3000), node("b", 3000)]);
    await a.ask(`start ${RESOURCE}`);
    const client = await segment.start("c", "keep", ADDRESS, "100");
    await move(a, b);
    await a.ask(`drain ${RESOURCE}`);
    await a.ask(`stop ${RESOURCE}`);
    for (const { lost, by } of (await client.ask("end")) as Counts[])
      expect([lost, Object.keys(by)]).toEqual([0, ["a", "b"]]);
    expect(a.complaints).toMatch(/address\.drained .*"tookMs":[2-9]\d{3},"ended":10/u);
  });

  it("does not wait for connections with both ends on this node, which end with the address", async () => {
    const [a, b] = await Promise.all([node("a"), node("b")]);
    await a.ask(`start ${RESOURCE}`);
    const local = await segment.start("a", "keep", ADDRESS, "50");
    await move(a, b);
    await a.ask(`drain ${RESOURCE}`);
    await a.ask(`stop ${RESOURCE}`);
    // A request that hangs ends after 3 s.
    for (const { longestGapMs } of (await local.ask("end")) as Counts[])
      expect(longestGapMs).toBeLessThan(3000);
    expect(a.complaints).toMatch(/address\.connections-ended/u);
  });

  it("outlasts reloads of the firewall on both nodes, and new daemons", async () => {
    const [a, b] = await Promise.all([node("a"), node("b")]);
    await a.ask(`start ${RESOURCE}`);
    const older = await segment.start("c", "ask", ADDRESS);
    await move(a, b);
    const newer = await segment.start("c", "ask", ADDRESS);
    const reload = async (host: HostName, program: HostProgram): Promise<void> => {
      segment.run(host, "nft", "flush", "ruleset");
      await expect.poll(() => program.complaints).toContain("address.rules-restored");
    };
    await Promise.all([reload("a", a), reload("b", b)]);
    const [nextA, nextB] = await Promise.all([daemon("a"), daemon("b")]);
    for (const { child } of [a, b]) child.kill("SIGSTOP");
    for (const { child } of [a, b]) killWithChildren(child.pid);
    await expect.poll(() => segment.rules("a") + segment.rules("b")).not.toContain("_owned");
    expect(await nextA.ask(`status ${RESOURCE}`)).toEqual({ ...stopped, idle: true });
    expect(await nextB.ask(`adopt ${RESOURCE}`)).toEqual(running);
    await Promise.all([reload("a", nextA), reload("b", nextB)]);
    const answers = (await Promise.all([older.ask("end"), newer.ask("end")])) as Answers[];
    expect(answers).toMatchObject([
      { ...nothingLost, owners: [segment.mac("a"), segment.mac("b")] },
      { ...nothingLost, owners: [segment.mac("b")] },
    ]);
  });

  it("goes on while the address moves to a third node, and the second one removes it", async () => {
    const [a, b, d] = await Promise.all([node("a"), node("b"), node("d")]);
    await a.ask(`start ${RESOURCE}`);
    const client = await segment.start("c", "ask", ADDRESS);
    await move(a, b);
    await move(b, d);
    expect(await b.ask(`stop ${RESOURCE}`)).toEqual(stopped);
    const answers = (await client.ask("end")) as Answers;
    expect(answers).toMatchObject({ missing: 0, kept: { lost: 0 } });
    expect(Object.keys(answers.kept.by)).toEqual(["a"]);
    b.child.stdin?.end();
    await expect.poll(() => segment.rules("b")).toBe("");
  });

  /** Sends connections to `address` on to the web server of `d`, as a host does that publishes the port of a container. */
  function publish(host: HostName, address: string): void {
    const [ip, server, forwarding] = address.includes(":")
      ? ["ip6", "fd77::4", "ipv6/conf/all/forwarding"]
      : ["ip", "10.77.0.4", "ipv4/ip_forward"];
    segment.run(host, "sh", "-c", `echo 1 > /proc/sys/net/${forwarding}`);
    const chains = `
      chain pre { type nat hook prerouting priority -100; ${ip} daddr ${address} tcp dport 8080 dnat to ${server}; };
      chain post { type nat hook postrouting priority 100; ct status dnat masquerade; };`;
    segment.run(host, "nft", `table ${ip} published { ${chains} }`);
  }
  async function publishingNodes(address: string, drainMs: number) {
    for (const host of ["a", "b"] as const) publish(host, address);
    const server = segment.start("d", "serve", "d");
    return await Promise.all([daemon("a", drainMs), daemon("b", drainMs), server]);
  }

  it("waits for a download and a kept connection that the kernel translates, also after a move back", async () => {
    const [a, b] = await publishingNodes(ADDRESS, LONG_DRAIN_MS);
    await a.ask(`start ${RESOURCE}`);
    const client = await segment.start("c", "ask", ADDRESS);
    await move(a, b);
    await move(b, a);
    await move(a, b);
    const drained = a.ask(`drain ${RESOURCE}`);
    await pause(500);
    expect(a.complaints).not.toContain("address.drain");
    const answers = client.ask("end");
    await drained;
    await a.ask(`stop ${RESOURCE}`);
    expect(await answers).toMatchObject(nothingLost);
    expect(a.complaints).toContain("address.drained");
  });

  it("counts translated connections at its limit", async () => {
    const [address, resource] = ["fd77::10", "fd77::10/64/eth0"];
    const [a, b] = await publishingNodes(address, 300);
    await a.ask(`start ${resource}`);
    await segment.start("c", "keep", address, "50");
    await move(a, b, resource);
    await a.ask(`drain ${resource}`);
    await expect.poll(() => a.complaints).toMatch(/address\.drain-expired .*"ended":0,"cut":10,/u);
  });
});

/** The children first: a guard that outlives its daemon would remove the address. */
function killWithChildren(pid: number | undefined): void {
  const children = execFileSync("ps", ["-o", "pid=", "--ppid", String(pid)], { encoding: "utf8" });
  for (const one of [...children.trim().split(/\s+/u), pid]) process.kill(Number(one), "SIGKILL");
}
