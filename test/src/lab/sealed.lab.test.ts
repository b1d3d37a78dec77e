// Changes a running cluster from signed to sealed frames, one node after the other, while a client sends requests; then changes a key,
// sends packets that must change nothing, and revokes a key.
import { afterAll, beforeAll, expect, it } from "vitest";
import { CLUSTER1, MASTER, NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, openStarted, PATIENCE_MS, settledOn, statusOf } from "../lab-kit/in-lab.js";
import { Intruder } from "../lab-kit/intruder.js";
import type { Lab } from "../lab-kit/lab.js";
import { monotonicMs, pause, waitFor } from "../lab-kit/wait.js";

const KEYS = "/etc/ha.d/keys";
const COPIES = 20;
/** The first bytes of a sealed and of a signed frame. */
const SEALED = Buffer.from("SEA1");
const SIGNED = Buffer.from("###\n");

interface KeyReport {
  readonly mode: string;
  readonly own: {
    readonly keys: readonly string[];
    readonly step: string;
    readonly waitsFor: readonly string[];
  };
  readonly peers: readonly {
    readonly node: string;
    readonly sends: string;
    readonly keys: readonly string[];
  }[];
  readonly revoked: readonly { readonly node: string; readonly key: string }[];
}

describeInLab("sealed frames", () => {
  let lab: Lab;
  let intruder: Intruder;
  let sinceMs: number;

  beforeAll(async () => {
    // Broadcasts, so that the gateway receives the frames.
    lab = await openStarted({ variant: { medium: "bcast" } });
    await settledOn(lab, "master");
    await joined(lab, "cluster1");
    intruder = new Intruder(lab);
    sinceMs = monotonicMs();
  });

  const keysOf = async (node: NodeName): Promise<KeyReport> =>
    JSON.parse(await lab.systole(node, "keys", "status", "--json")) as KeyReport;

  /** Changes the mode as an operator does: in the file, then by `systole keys reload`. */
  async function changeMode(node: NodeName, mode: string): Promise<void> {
    lab.node(node).write([{ path: "/etc/ha.d/systole.yaml", text: `security: { mode: ${mode} }\n` }]);
    expect(await lab.systole(node, "keys", "reload")).toMatch(new RegExp(`the mode is (now )?${mode}`));
  }

  /** The packets that were received in `forMs`, by sender. */
  async function heardIn(forMs: number): Promise<ReadonlyMap<string, readonly Buffer[]>> {
    intruder.heard.length = 0;
    await pause(forMs);
    return new Map(
      [MASTER, CLUSTER1].map((address) => [
        address,
        intruder.heard.filter(({ from }) => from === address).map(({ bytes }) => bytes),
      ]),
    );
  }

  const startsWith = (packets: readonly Buffer[] | undefined, mark: Buffer): boolean =>
    packets !== undefined &&
    packets.length > 0 &&
    packets.every((bytes) => bytes.subarray(0, mark.length).equals(mark));

  /** Since the beginning no answer was lost, no group has moved, and no node was declared dead. */
  function expectNothingChanged(): void {
    expect(lab.answers.since(sinceMs).length).toBeGreaterThan(10);
    expect(lab.answers.longestGap(sinceMs, monotonicMs())).toBe(0);
    expect(lab.holders.unchangedSinceMs()).toBeLessThan(sinceMs);
    for (const name of NODE_NAMES)
      expect(lab.node(name).read("/var/log/daemon.log")).not.toMatch(/node\.changed.* to=dead/);
  }

  it("can be prepared by a key on each node whose public half is copied, while nodes still sign", async () => {
    for (const name of NODE_NAMES) {
      expect(await lab.systole(name, "keys", "new", "--node", name)).toContain(`The key of ${name} is `);
    }
    lab
      .node("cluster1")
      .write([{ path: `${KEYS}/master.pub`, text: lab.node("master").read(`${KEYS}/master.pub`) }]);
    lab
      .node("master")
      .write([{ path: `${KEYS}/cluster1.pub`, text: lab.node("cluster1").read(`${KEYS}/cluster1.pub`) }]);
    expect(startsWith((await heardIn(500)).get(MASTER), SIGNED)).toBe(true);
  });

  it("cannot be turned on while the peer could not open them", async () => {
    lab.node("master").write([{ path: "/etc/ha.d/systole.yaml", text: "security: { mode: permissive }\n" }]);
    const { code, stderr } = await lab.run("master", "keys", "reload");
    expect(code).toBe(1);
    expect(stderr).toContain("cluster1 does not answer sealed frames; copy this node");
    expect(startsWith((await heardIn(300)).get(MASTER), SIGNED)).toBe(true);
    expectNothingChanged();
  });

  it("replace signed frames one node after the other without a lost answer", async () => {
    for (const mode of ["receive-only", "permissive", "enforce"]) {
      for (const name of NODE_NAMES) {
        await changeMode(name, mode);
        await pause(700);
      }
      const heard = await heardIn(500);
      const mark = mode === "receive-only" ? SIGNED : SEALED;
      for (const address of [MASTER, CLUSTER1]) expect(startsWith(heard.get(address), mark)).toBe(true);
    }
    for (const name of NODE_NAMES) {
      const { mode, peers } = await keysOf(name);
      expect(mode).toBe("enforce");
      expect(peers).toMatchObject([{ sends: "sealed" }]);
      expect(Object.keys((await statusOf(lab, name)).counters.framesRefused)).not.toContain("not-sealed");
    }
    expectNothingChanged();
  });

  it("keep working while a node changes its key, and each step is shown", async () => {
    const before = (await keysOf("master")).own.keys;
    const steps = await lab.systole("master", "keys", "rotate");
    expect(steps).toMatch(/^(add: .*\n)*activate: .*\ndone: .*\n$/);
    const { own } = await keysOf("master");
    expect(own).toMatchObject({ step: "steady", waitsFor: [] });
    expect(own.keys).not.toEqual(before);
    const known = await waitFor(
      "cluster1 to know the new key alone",
      async () => {
        const keys = (await keysOf("cluster1")).peers[0]?.keys ?? [];
        return keys.length === 1 ? keys : undefined;
      },
      { timeoutMs: PATIENCE_MS, everyMs: 100 },
    );
    expect(known).toEqual(own.keys);
    expectNothingChanged();
  });

  it("are refused when repeated, forged, cut, of an unknown key or not sealed", async () => {
    const [genuine] = (await heardIn(500)).get(MASTER) ?? [];
    if (genuine === undefined) throw new Error("master says nothing");
    const flipped = Buffer.from(genuine);
    flipped[flipped.length - 20] = (flipped[flipped.length - 20] ?? 0) ^ 1;
    const stranger = Buffer.from(genuine);
    stranger.fill(0x5a, 4, 12);
    const kinds: readonly (readonly [reason: string, bytes: Buffer])[] = [
      ["replayed", genuine],
      ["mismatch", withOtherCounter(flipped)],
      ["malformed", genuine.subarray(0, 60)],
      ["unknown-key", stranger],
      ["not-sealed", Buffer.from("###\n11:(0)t=status,%%%\n5:1 abc,")],
    ];
    const counted = new Map<string, number>();
    for (const [reason, bytes] of kinds) {
      const before = (await statusOf(lab, "cluster1")).counters.framesRefused[reason] ?? 0;
      for (let copy = 0; copy < COPIES; copy += 1) intruder.send(CLUSTER1, bytes);
      await waitFor(
        `cluster1 to refuse ${String(COPIES)} packets for ${reason}`,
        async () =>
          ((await statusOf(lab, "cluster1")).counters.framesRefused[reason] ?? 0) >= before + COPIES,
        { timeoutMs: PATIENCE_MS, everyMs: 100, describe: () => lab.node("cluster1").logTail() },
      );
      counted.set(reason, ((await statusOf(lab, "cluster1")).counters.framesRefused[reason] ?? 0) - before);
    }
    for (const [reason] of kinds) expect(counted.get(reason)).toBeGreaterThanOrEqual(COPIES);
    expectNothingChanged();
  });

  it("that were captured are refused after the daemon has restarted", async () => {
    const captured = (await heardIn(1000)).get(MASTER) ?? [];
    expect(captured.length).toBeGreaterThan(5);
    expect(await lab.node("cluster1").stop()).toBe(0);
    await lab.node("cluster1").start();
    await joined(lab, "cluster1");
    const generation = (await statusOf(lab, "cluster1")).nodes.find(
      ({ name }) => name === "master",
    )?.generation;
    const before = (await statusOf(lab, "cluster1")).counters;
    for (const bytes of captured) intruder.send(CLUSTER1, bytes);
    await waitFor(
      "cluster1 to refuse what was captured",
      async () =>
        ((await statusOf(lab, "cluster1")).counters.framesRefused["replayed"] ?? 0) >=
        (before.framesRefused["replayed"] ?? 0) + captured.length,
      { timeoutMs: PATIENCE_MS, everyMs: 100, describe: () => lab.node("cluster1").logTail() },
    );
    const after = (await statusOf(lab, "cluster1")).nodes.find(({ name }) => name === "master");
    expect(after).toMatchObject({ state: "active", generation });
    expect(lab.answers.longestGap(sinceMs, monotonicMs())).toBe(0);
  });

  it("serve a takeover as signed ones do", async () => {
    expect(await lab.node("master").stop()).toBe(0);
    expect(await settledOn(lab, "cluster1")).toBe("cluster1");
    await lab.node("master").start();
    expect(await settledOn(lab, "master")).toBe("master");
    await joined(lab, "cluster1");
  });

  it("of a revoked node are refused, until it has a new key", async () => {
    const refused = await lab.run("master", "keys", "revoke", "cluster1");
    expect(refused.code).toBe(1);
    expect(refused.stderr).toContain("stop its daemon first");
    const [stolen] = (await heardIn(500)).get(CLUSTER1) ?? [];
    if (stolen === undefined) throw new Error("cluster1 says nothing");
    expect(await lab.node("cluster1").stop()).toBe(0);
    await waitFor(
      "master to have heard nothing of cluster1 for a while",
      async () => (await keysOf("master")).peers[0]?.sends === "nothing",
      { timeoutMs: PATIENCE_MS, everyMs: 200 },
    );
    expect(await lab.systole("master", "keys", "revoke", "cluster1")).toContain("Revoked: ");
    intruder.send(MASTER, stolen);
    await waitFor(
      "master to refuse the revoked key",
      async () => ((await statusOf(lab, "master")).counters.framesRefused["revoked-key"] ?? 0) > 0,
      { timeoutMs: PATIENCE_MS, everyMs: 100 },
    );
    await lab.systole("cluster1", "keys", "new", "--replace", "--node", "cluster1");
    lab
      .node("master")
      .write([{ path: `${KEYS}/cluster1.pub`, text: lab.node("cluster1").read(`${KEYS}/cluster1.pub`) }]);
    await lab.systole("master", "keys", "reload");
    await lab.node("cluster1").start();
    await joined(lab, "master");
    await joined(lab, "cluster1");
    expect((await keysOf("master")).revoked).toHaveLength(1);
  });

  it("need a secret key that only root reads, and no TCP port", async () => {
    for (const name of NODE_NAMES) {
      const { host } = lab.node(name);
      expect((await host.must(["stat", "-c", "%a", `${KEYS}/node.key`])).trim()).toBe("600");
      expect(lab.node(name).daemonProcesses()).not.toEqual([]);
      const sockets = await host.must(["cat", "/proc/net/tcp", "/proc/net/tcp6"]);
      const listening = sockets.split("\n").filter((line) => / 0A /.test(line));
      // nginx's port 80 is the service.
      expect(listening.filter((line) => !/:0050 /.test(line))).toEqual([]);
    }
  });

  afterAll(async () => {
    intruder?.close();
    await lab.close();
  });
});

/** Sets a counter that has not been used, so that the frame is not refused as repeated. */
function withOtherCounter(frame: Buffer): Buffer {
  const copy = Buffer.from(frame);
  copy.writeUInt32BE(0x7fffffff, 4 + 8 + 16 + 4);
  return copy;
}
